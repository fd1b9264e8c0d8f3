//! `[mesh]` and `[[remove]]`.

use super::{
    forms::{NAME, URL},
    reader::Reader,
    standing_approval::{APPROVE_ALWAYS, StandingApproval},
};
use crate::{
    CheckIn, CheckInMethod, MeshSettings, SilencePolicy,
    schema::{DURATION_MAX, DURATION_OR_ZERO, Value, table, words},
    spec::connection::{CERTIFICATES, ClientSpec, PROXY},
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
    time::format_span,
};
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);
const STORM_CALM: Duration = Duration::from_secs(300);
const DAY: Duration = Duration::from_secs(86_400);

pub(super) const KINDS: [(&str, DocumentKind); 11] = [
    ("check", DocumentKind::Check),
    ("runbook", DocumentKind::Runbook),
    ("ladder", DocumentKind::Ladder),
    ("notifier", DocumentKind::Notifier),
    ("maintenance", DocumentKind::Maintenance),
    ("stream", DocumentKind::Stream),
    ("host", DocumentKind::Host),
    ("agentless", DocumentKind::AgentlessHost),
    ("secret", DocumentKind::Secret),
    ("limits", DocumentKind::Limits),
    ("mesh", DocumentKind::Mesh),
];

table! {
    /// Settings of the mesh itself.
    MESH = "[mesh]" => MeshSettings = mesh;
    /// The highest number of voters in the Raft group: 1, 3, 5 or 7.
    voters_max: Value::Number { min: 1, max: 7 }, default = "5";
    /// A voter that is silent for this long loses its vote to another host. A restart must be shorter.
    voter_gone_after: Value::Duration { min: Duration::from_secs(10), max: DURATION_MAX }, default = "5m";
    /// The number of hosts that monitor each host, and confirm that it is silent.
    witnesses: Value::Number { min: 2, max: 9 }, default = "3";
    /// How long a service manager has to restart a crashed agent before its host counts as silent.
    restart_grace: DURATION_OR_ZERO, default = "3s";
    /// If more than this share of the hosts fall silent within `storm_window`, this is a storm.
    storm_share_percent: Value::Number { min: 1, max: 100 }, default = "33";
    /// A storm has at least this many silent hosts.
    storm_at_least: Value::Number { min: 2, max: 10_000 }, default = "3";
    /// The time within which silent hosts are counted.
    storm_window: Value::Duration { min: Duration::from_secs(5), max: HOUR }, default = "1m";
    /// A storm is over when no other host has fallen silent for this long. Default: `5m`, or
    /// `storm_window` if that is longer. Without this key, a whole site or zone that is unreachable waits for a person, and the
    /// other hosts only for `storm_window`.
    storm_calm: Value::Duration { min: Duration::from_millis(1), max: DAY }, example = "5m";
    /// If a rule keeps a repair on hold for this long, people are notified.
    notify_on_hold: Value::Duration { min: Duration::from_secs(1), max: DAY }, default = "5m";
    /// An alert without an end expires if its sender doesn't repeat it for this long.
    alerts_expire_after: Value::Duration { min: Duration::from_secs(1), max: DURATION_MAX }, since = 6, default = "25h";
    /// How many incidents the mesh keeps in memory. Above it, or above 96 MiB, the oldest closed ones are deleted.
    keep_incidents: Value::Number { min: 100, max: 100_000 }, default = "100000";
    /// How long a budget for steps with `without_quorum` is valid. Other repairs may have to wait this long for
    /// the budget of an unreachable host.
    budget_lifetime: Value::Duration { min: Duration::from_secs(10), max: DAY }, default = "15m";
    /// Recipes only start what has crashed, and only restart what is frozen. They ask before any other repair.
    ask_before_healing: Value::Boolean, since = 9, default = "false";
    /// The repairs that need no further approval on any host.
    approve_always: Value::Tables(&APPROVE_ALWAYS, 64), since = 10, example = "[{ service = \"*\", repair = \"cleanup\" }]";
    /// Sends no weekly letter.
    no_letter: Value::Boolean, since = 9, default = "false";
    /// Ignores the labels that hosts report about themselves. Only those in `[[host]]` documents count.
    signed_labels: Value::Boolean, default = "false";
    /// The address of the web interface, or a list of up to eight. Notifications link to the first one that is up.
    web_url: Value::Either(&URL, &Value::List(&URL, 8)), example = "https://hearten.example.com";
    /// An external service that expects regular calls, and notifies someone if the whole mesh is gone.
    check_in: Value::Table(&CHECK_IN), example = "{ url = \"https://hc-ping.com/UUID\" }";
    /// Lets `amtool` and other clients of Alertmanager create silences, which need no signature.
    silences: Value::Table(&SILENCES), example = "{ via = [\"mon-1\"], where = { role = \"web\" } }";
}

table! {
    /// The limits for silences. Without this table, the mesh refuses them.
    SILENCES = "silences";
    /// The hosts that accept silences from their clients. Root on these hosts can create them too.
    via: Value::List(&NAME, 64), required = true, example = "[\"mon-1\"]";
    /// The hosts whose problems can be silenced. `{}` means all hosts.
    where: Value::Selector, required = true, example = "{ role = \"web\" }";
    /// How long one silence can last.
    longest: Value::Duration { min: Duration::from_secs(1), max: DAY.saturating_mul(30) }, default = "1d";
}

table! {
    /// An external dead man's switch.
    CHECK_IN = "check_in";
    /// The address to call.
    url: URL, required = true, example = "https://hc-ping.com/UUID";
    /// The HTTP method.
    method: Value::Choice(&words(&CheckInMethod::WORDS)), default = "GET";
    /// The time between two calls.
    every: Value::Duration { min: Duration::from_secs(1), max: DAY }, default = "1m";
    /// An HTTP proxy, as in a check.
    proxy: PROXY, example = "http://proxy:3128";
    /// The only certificates to trust, as in a check.
    ca: CERTIFICATES, example = "/etc/ssl/private-ca.pem";
}

table! {
    /// Removes a document that is no longer needed.
    REMOVE = "[[remove]]";
    /// The kind of document.
    kind: Value::Choice(&words(&KINDS)), required = true, example = "check";
    /// Its name. `limits` and `mesh` have none.
    name: NAME, example = "web-alive";
}

fn mesh(reader: &mut Reader<'_, '_>) -> Option<MeshSettings> {
    let check_in_client = ClientSpec::below(reader, "check_in");
    let voters_max = reader.number("voters_max")?;
    if voters_max.is_multiple_of(2) {
        let hint = "an even number of voters survives no more failures than one voter less";
        reader.complain("voters_max", "\"voters_max\" must be 1, 3, 5 or 7", Some(hint));
    }
    if reader.value("web_url").is_some_and(|value| value.is_array()) {
        reader.needs_format(6, "web_url");
    }
    let storm_window = reader.duration("storm_window")?;
    let calm = STORM_CALM.max(storm_window);
    let storm_calm = reader.duration("storm_calm").unwrap_or(calm);
    if storm_calm < storm_window {
        let message = format!(
            "\"storm_calm\" must not be shorter than \"storm_window\", {}",
            format_span(storm_window)
        );
        let hint = "otherwise the same silent hosts would be a storm again";
        reader.complain("storm_calm", &message, Some(hint));
    }
    Some(MeshSettings {
        voters_max,
        voter_gone_after: reader.duration("voter_gone_after")?,
        witnesses: reader.number("witnesses")?,
        restart_grace: reader.duration("restart_grace")?,
        storm_share_percent: reader.number("storm_share_percent")?,
        storm_at_least: reader.number("storm_at_least")?,
        storm_window,
        storm_calm,
        check_in: reader.table("check_in").and_then(|table| check_in(&table)),
        notify_on_hold: reader.duration("notify_on_hold")?,
        keep_incidents: reader.number("keep_incidents")?,
        budget_lifetime: reader.duration("budget_lifetime")?,
        silences: reader.table("silences").and_then(|table| silences(&table)),
        signed_labels: reader.boolean("signed_labels"),
        web_urls: reader
            .texts("web_url")
            .into_iter()
            .map(|url| url.trim_end_matches('/').to_owned())
            .collect(),
        check_in_client,
        has_storm_calm: reader.has("storm_calm"),
        alerts_expire_after: reader.duration("alerts_expire_after")?,
        ask_before_healing: reader.boolean("ask_before_healing"),
        no_letter: reader.boolean("no_letter"),
        standing_approvals: StandingApproval::all_in(reader)?,
    })
}

fn silences(table: &Reader<'_, '_>) -> Option<SilencePolicy> {
    let (via, selector) = (table.names("via"), table.selector("where"));
    Some(SilencePolicy { via, selector, longest: table.duration("longest")? })
}

fn check_in(table: &Reader<'_, '_>) -> Option<CheckIn> {
    let method = table.choice("method", &CheckInMethod::WORDS)?;
    Some(CheckIn { url: table.string("url")?, method, every: table.duration("every")? })
}

pub(super) fn remove(reader: &mut Reader<'_, '_>) -> Option<DocumentKey> {
    let kind = reader.choice("kind", &KINDS)?;
    let is_single = matches!(kind, DocumentKind::Limits | DocumentKind::Mesh);
    if is_single && reader.has("name") {
        let message = format!("\"{}\" has no name", kind.as_str());
        reader.complain("name", &message, Some("leave \"name\" out"));
    }
    if !is_single && !reader.has("name") {
        reader.complain("name", "\"name\" is missing", Some("write name = \"…\""));
    }
    let name = if is_single { Name::parse(kind.as_str()).ok() } else { reader.name("name") };
    Some(DocumentKey { kind, name: name? })
}
