//! `hearten host`, which lists and shows hosts, and `hearten debug raft`.

use super::format::{age, table};
use serde_json::Value;

const COLUMNS: &str = "name state role health zone address since version labels";

pub(super) fn table(hosts: &Value) -> String {
    table::of(&with_ages(hosts), COLUMNS, "no hosts")
}

pub(super) fn narrow_table(hosts: &Value) -> String {
    table::narrow(&with_ages(hosts), COLUMNS, "no hosts")
}

fn with_ages(hosts: &Value) -> Value {
    let now = age::now();
    // The age is easier to read than the time.
    let hosts = table::list(hosts).map(|host| {
        let mut host = host.clone();
        host["since"] = age::ago(&host["since"], now).into();
        host
    });
    hosts.collect()
}

pub(super) fn host(host: &Value) -> String {
    let keys = "name id state since role health zone address labels version joined_at generation \
                raft_id open_incidents";
    let mut text = table::lines(host, keys);
    for fact in host["facts"].as_object().into_iter().flat_map(serde_json::Map::keys) {
        text.push_str(&table::lines(&host["facts"], fact));
    }
    let silence = &host["silence"];
    if silence.is_object() {
        let [kind, since, incident] =
            ["kind", "since", "incident"].map(|key| table::text(&silence[key]));
        text.push_str(&format!("silence        {kind} since {since}, {incident}\n\n"));
        text.push_str(&table::of(&silence["witnesses"], "witness seen at", "no witnesses"));
    }
    let columns = "name verdict since flapping muted_by summary";
    text + "\n" + &table::of(&host["checks"], columns, "no checks")
}

/// `hearten debug raft`
pub(super) fn members(group: &Value) -> String {
    let [term, applied] = ["term", "applied"].map(|key| table::text(&group[key]));
    let members = table::of(&group["members"], "name role id raft_id", "no members");
    format!("term {term}, log applied up to {applied} here\n\n{members}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn silent_host_is_shown_with_its_witnesses() {
        let shown = host(&json!({
            "name": "web-2", "id": "paaaaaaad", "state": "unreachable",
            "facts": { "kernel": "6.12" },
            "silence": {
                "kind": "unreachable", "since": "2026-11-21T02:00:20.000Z", "incident": "INC-9",
                "witnesses": [{ "witness": "db-1", "seen": "no answer", "at": "02:00:21" }],
            },
            "checks": [],
        }));
        for part in
            ["state          unreachable\n", "kernel         6.12", "db-1     no answer  02:00:21"]
        {
            assert!(shown.contains(part), "{shown}");
        }
        assert!(shown.ends_with("no checks\n"), "{shown}");
    }
}
