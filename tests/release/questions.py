"""Everything that a host can be asked about its data, as commands and HTTP requests."""

from concurrent.futures import ThreadPoolExecutor

LISTINGS = [
    "status", "host list", "document list", "document history", "document diff 0 1",
    "document diff 2 3", "check list", "runbook list", "incident list", "incident list --open",
    "job list", "alert list", "stream list", "agentless list", "maintenance list",
    "operator list", "review", "audit --limit 1000", "explain --check queue --host member",
    "runbook show unused", "runbook record restart-web", "hold list", "approve --list",
    *(f"stats --by {by}" for by in ["runbook", "step", "host", "problem"]),
    "GET /v1/status", "GET /v1/incidents", "GET /v1/hosts", "GET /v1/checks", "GET /v1/runbooks",
    "GET /v1/jobs", "GET /v1/alerts", "GET /v1/documents", "GET /v1/stats", "GET /v1/changes",
    "GET /api/v2/alerts", "GET /api/v2/silences", "GET /reservation", "GET /status",
    "GET /heartbeats?api_key=key", "GET /history?api_key=key&check=orders",
]  # fmt: skip

# The stream has no broker. The status says so after ten seconds, so only a slow run sees it.
NO_BROKER = 'stream "events" has made no progress'


def of(host):
    """Returns the listings, and a question about each of their rows."""

    def rows(listing, key):
        return ask(host, listing)[key]

    incidents = rows("incident list", "incidents")
    # One of each kind is enough, because `document diff 0 1` has the text of all documents.
    documents = {row["kind"]: row for row in rows("document list", "documents")}.values()
    return [
        *LISTINGS,
        *(f"host show {row['name']}" for row in rows("host list", "hosts")),
        *(f"document show {document_key(row)}" for row in documents),
        *(f"job show {row['name']}" for row in rows("job list", "jobs")),
        *(f"review {row['id']}" for row in rows("review", "proposals")),
        *(f"incident show {row['id']}" for row in incidents),
        *(f"incident explain {row['id']}" for row in incidents),
        *(f"incident evidence {row['id']}" for row in incidents if row["has_evidence"]),
    ]


def ask(host, question):
    if question.startswith("GET "):
        answer = host.http(*question.split())
    else:
        answer = host.status() if question == "status" else host.json(*question.split())
    if question in ("status", "GET /v1/status"):
        answer["host_problems"] = [one for one in answer["host_problems"] if NO_BROKER not in one]
        answer.get("alarms", {}).pop("stream-stuck", None)
    return answer


def ask_all(host, questions):
    with ThreadPoolExecutor(2) as pool:
        return dict(zip(questions, pool.map(lambda question: ask(host, question), questions)))


def document_key(row):
    return row["kind"] if row["kind"] in ("mesh", "limits") else f"{row['kind']}/{row['name']}"
