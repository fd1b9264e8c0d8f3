//! Retention: the ledger drops the oldest closed incidents and shortens old outputs, so that it
//! fits in memory and in snapshots.

use crate::common::{DOCUMENTS, Mesh, ended, id};
use protocol::{
    codec,
    ledger::{
        Ledger,
        apply::attempts::{OUTPUT_CUT_BYTES, OUTPUTS_KEPT_MAX},
        incident::Subject,
        record_limits::OUTPUT_BYTES_MAX,
    },
    record::Record,
    types::{id::IncidentId, refusal::Refusal},
};

/// A mesh whose runbook may run for every new incident at once.
fn restless(size: u64) -> Mesh {
    let mut mesh = Mesh::of(size);
    let at_once = "cooldown = \"0s\"\nrepeat = { within = \"0s\" }";
    let text = crate::common::without_evidence().replace("cooldown = \"60s\"", at_once);
    let text = text.replace("settle = \"2s\"\n", "");
    mesh.documents(&text).expect("valid");
    mesh
}

#[test]
#[ignore = "slow"]
fn oldest_closed_incidents_are_dropped_above_the_default_limit() {
    keeps(restless(3), 100_000);
}

#[test]
fn operators_can_lower_the_limit() {
    let mut mesh = restless(3);
    mesh.documents("[mesh]\nkeep_incidents = 100").expect("valid");
    keeps(mesh, 100);
}

fn keeps(mut mesh: Mesh, keep: usize) {
    // This incident stays open and is the oldest.
    let open = mesh.open(3);
    let mut opened = Vec::new();
    for _ in 0..keep + 20 {
        mesh.now += 1;
        let incident = mesh.open(2);
        mesh.resolve(incident);
        opened.push(incident);
    }
    let incidents = mesh.ledger.incidents();
    assert_eq!(incidents.len(), keep);
    assert!(incidents.contains_key(&open), "what is open is never forgotten");
    let gone = opened.iter().filter(|incident| !incidents.contains_key(incident)).count();
    assert_eq!(gone, 21, "the oldest, and no more than it takes");
    assert!(opened[..21].iter().all(|incident| !incidents.contains_key(incident)));
    // The index contains only incidents that are kept.
    let web = || Subject::Check(crate::common::name("web"));
    let latest =
        mesh.ledger.incident_store().latest_about(id(2), web()).map(|incident| incident.id);
    assert_eq!(latest, opened.last().copied());
    let refusal =
        mesh.refused(1, Record::Resolved { incident: opened[0], reason: "late".to_owned() });
    assert_eq!(refusal, Refusal::UnknownIncident { incident: opened[0] });
    assert_eq!(mesh.ledger.open_incidents().map(|one| one.id).collect::<Vec<_>>(), [open]);

    let bytes = codec::encode(&mesh.ledger);
    let read: Ledger = codec::decode(&bytes).expect("a full ledger fits a snapshot");
    assert!(read == mesh.ledger, "and is the same when it is read back");
}

#[test]
fn output_of_old_attempts_is_truncated() {
    let mut mesh = restless(3);
    let line = "a line of output that says what happened\n";
    let output = line.repeat(OUTPUT_BYTES_MAX / line.len());
    let mut reported: Vec<IncidentId> = Vec::new();
    for _ in 0..OUTPUTS_KEPT_MAX + 5 {
        mesh.now += 1;
        let incident = mesh.open(2);
        mesh.assign(incident, 2);
        let report = protocol::record::AttemptReport {
            output: output.clone(),
            ..ended(protocol::types::outcome::Outcome::Succeeded)
        };
        mesh.done(2, Record::Reported { incident, attempt: 1, report });
        mesh.resolve(incident);
        reported.push(incident);
    }
    let kept = |incident: &IncidentId| {
        let report = mesh.incident(*incident).attempts[0].report.as_ref().expect("reported");
        report.output.clone()
    };
    let whole = reported.iter().filter(|incident| kept(incident) == output).count();
    assert_eq!(whole, OUTPUTS_KEPT_MAX);
    for incident in &reported[..5] {
        let cut = kept(incident);
        assert!(cut.starts_with(line) && cut.ends_with("[the rest is no longer kept]"), "{cut}");
        assert!(cut.len() < OUTPUT_CUT_BYTES + 100, "{}", cut.len());
    }
    assert_eq!(kept(&reported[5]), output, "only as many as it takes are cut");
}

#[test]
fn runbook_lookup_works_after_a_ledger_is_decoded() {
    let mut mesh = Mesh::of(4);
    mesh.documents(DOCUMENTS).expect("valid");
    let read: Ledger = codec::decode(&codec::encode(&mesh.ledger)).expect("it was encoded");
    assert_eq!(read, mesh.ledger);
    let labels = crate::common::info(2).labels;
    for trigger in [crate::common::failing(1_000), crate::common::silent(1_000, &[])] {
        let answer = |ledger: &Ledger| {
            ledger.documents().runbook_for(&trigger, &labels).map(|runbook| runbook.name.clone())
        };
        assert!(answer(&read).is_some(), "{trigger:?} is answered");
        assert_eq!(answer(&read), answer(&mesh.ledger));
    }
}
