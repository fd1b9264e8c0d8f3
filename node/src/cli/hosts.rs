//! `hearten host`, which lists and shows hosts, and `hearten debug raft`.

use super::format::{
    age,
    table::{self, Cell, cells},
};
use node_api::views::{GroupView, PeerRow, PeerView, SilenceView};

pub(super) fn table(hosts: &[PeerRow]) -> String {
    table::of(hosts.iter().map(row), "no hosts")
}

pub(super) fn narrow_table(hosts: &[PeerRow]) -> String {
    table::narrow(hosts.iter().map(row), "no hosts")
}

fn row(host: &PeerRow) -> Vec<Cell> {
    // The age is easier to read than the time.
    let since = age::ago(host.since, age::now());
    cells!(host: name, state, role, health, zone, address, since = since, version, labels)
}

pub(super) fn host(host: &PeerView) -> String {
    let row = &host.row;
    let facts = [
        cells!(row: name, id, state, since, role, health, zone, address, labels, ignored, version),
        cells!(host: joined_at, generation, raft_id, open_incidents),
        Cell::all(&host.facts),
    ];
    let mut text = table::lines(facts.concat());
    if let Some(SilenceView { kind, since, incident, witnesses, .. }) = &host.silence {
        text.push_str(&format!("silence        {kind} since {since}, {incident}\n\n"));
        let witnesses = witnesses.iter().map(|one| cells!(one: witness, seen, at));
        text.push_str(&table::of(witnesses, "no witnesses"));
    }
    let checks = host
        .checks
        .iter()
        .map(|check| cells!(check: name, verdict, state, since, flapping, muted_by, summary));
    text + "\n" + &table::of(checks, "no checks")
}

/// `hearten debug raft`
pub(super) fn members(GroupView { term, applied, members, .. }: &GroupView) -> String {
    let members =
        table::of(members.iter().map(|one| cells!(one: name, role, id, raft_id)), "no members");
    format!("term {term}, log applied up to {applied} here\n\n{members}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn silent_host_is_shown_with_its_witnesses() {
        let answer = json!({
            "name": "web-2", "id": "paaaaaaad", "state": "unreachable",
            "schema": 1, "role": "member", "zone": "", "labels": {}, "address": "10.0.0.2:4327",
            "health": "unknown", "since": "2026-11-21T02:00:20Z", "version": "0.1.0", "generation": 1,
            "joined_at": "2026-11-20T02:00:00Z", "raft_id": "", "public_key": "", "open_incidents": [],
            "facts": { "kernel": "6.12" },
            "silence": {
                "kind": "unreachable", "since": "2026-11-21T02:00:20.000Z", "incident": "INC-9",
                "witnesses": [{ "witness": "db-1", "seen": "no answer", "at": "2026-11-21T02:00:21Z" }],
            },
            "checks": [],
        });
        let shown = host(&node_api::views::envelope::read(&answer).unwrap());
        for part in [
            "state          unreachable\n",
            "kernel         6.12",
            "db-1     no answer  2026-11-21T02:00:21",
        ] {
            assert!(shown.contains(part), "{shown}");
        }
        assert!(shown.ends_with("no checks\n"), "{shown}");
    }
}
