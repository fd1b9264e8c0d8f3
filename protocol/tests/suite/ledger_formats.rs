//! The mesh switches to a new format when all hosts support it, and then drops old revisions.

use crate::common::{Mesh, id, info, peer_key};
use ed25519_dalek::Signer;
use protocol::{
    codec,
    ledger::{Ledger, revisions::REVISIONS_KEPT},
    record::{Record, operator_command::Action},
    types::format::Format,
};

pub(crate) fn started(host: u64, format: Format) -> Record {
    let mut peer = info(host);
    peer.run.format = format;
    peer.run.signature = peer_key(host).sign(&peer.signed_start()).to_vec();
    Record::PeerStarted { peer }
}

fn apply_revisions(mesh: &mut Mesh, count: u64) {
    for _ in 0..count {
        let seconds = mesh.ledger.documents().revision() + 1;
        let text = format!("[[check]]\nname = 'busy'\nevery = '{seconds}s'\ncommand = 'true'\n");
        mesh.documents(&text).expect("the revision is valid");
    }
}

#[test]
fn format_rises_with_the_last_host_and_never_goes_back() {
    let mut mesh = Mesh::of(3);
    mesh.done(3, Record::PeerStopped { peer: id(3) });
    mesh.done(1, started(1, Format::NEWEST));
    mesh.done(2, started(2, Format(u32::MAX)));
    assert_eq!(mesh.ledger.format(), Format::OLDEST, "a stopped host counts");
    mesh.order(Action::RemovePeer { peer: id(3) }).unwrap();
    assert_eq!(mesh.ledger.format(), Format::NEWEST);
    let refusal = mesh.refused(2, started(2, Format::OLDEST)).to_string();
    assert!(refusal.contains("install the version of the other hosts"), "{refusal}");
}

#[test]
fn leader_cannot_raise_the_format_of_another_host() {
    let mut mesh = Mesh::of(2);
    mesh.done(1, started(1, Format::NEWEST));
    let Record::PeerStarted { mut peer } = started(2, Format::OLDEST) else { unreachable!() };
    peer.run.format = Format::NEWEST;
    mesh.done(2, Record::PeerStarted { peer });
    assert_eq!(mesh.ledger.format(), Format::OLDEST);
}

#[test]
fn old_revisions_are_dropped_once_all_hosts_can_do_it() {
    let mut mesh = Mesh::ready(2);
    mesh.done(1, started(1, Format::NEWEST));
    apply_revisions(&mut mesh, 2);
    let incident = mesh.open(2);
    apply_revisions(&mut mesh, REVISIONS_KEPT + 10);
    let complete = mesh.ledger.documents().clone();
    assert_eq!(complete.revisions().len(), 113);

    mesh.done(2, started(2, Format::NEWEST));
    apply_revisions(&mut mesh, 5);
    let ledger: Ledger = codec::decode(&codec::encode(&mesh.ledger)).unwrap();
    let documents = ledger.documents();
    let numbers: Vec<u64> = documents.revisions().iter().map(|one| one.number).collect();
    // The documents of revision 1 are still valid, and the incident began with revision 3.
    assert_eq!(numbers, [1, 3].into_iter().chain(19..=118).collect::<Vec<_>>());
    for number in [3, 19, 113] {
        assert_eq!(documents.valid_at(number), complete.valid_at(number));
    }
    assert!(documents.rollback(19).unwrap().0.text.contains("'19s'"));
    assert!(documents.rollback(18).is_none());

    mesh.order(Action::Close { incident, reason: String::new() }).unwrap();
    apply_revisions(&mut mesh, 1);
    assert_eq!(mesh.ledger.documents().revisions().len(), 101);
}

fn newest(size: u64) -> Mesh {
    let mut mesh = Mesh::of(size);
    (1..=size).for_each(|host| drop(mesh.done(host, started(host, Format::NEWEST))));
    mesh
}

#[test]
fn forms_that_older_releases_refuse_wait_for_the_newest_format() {
    let checks = [
        "job = 'a'\ncron = '@daily'",
        "job = 'a'\ncron = '*/60 * * * *'",
        "job = 'a'\ncron = ['0 3 * * *']",
        "job = 'a'\non_calendar = 'Mon-Fri 18:30'",
        "job = 'a'\non_calendar = '2040-01-01'",
        "job = 'a'\nservice_hours = { times = ['Mon-Fri 08:00-18:00'] }",
        "http = 'https://a/'\ninsecure = false",
        "http = 'https://a/'\n[[check.override]]\nwhere = { a = 'b' }\nset = { server_name = 'b' }",
        "disk = { path = '/', mounted = false }",
        "unit = 'nginx'",
        "tcp = '[fe80::1%eth0]:22'",
    ];
    let checks = checks.map(|keys| format!("[[check]]\nname = 'a'\n{keys}\n"));
    let others = [
        "[mesh]\nalerts_expire_after = '25h'",
        "[[maintenance]]\nname = 'a'\ncron = '@weekly'\nlasts = '1h'",
    ];
    for text in checks.iter().map(String::as_str).chain(others) {
        let refusal = Mesh::of(1).documents(text).expect_err(text).to_string();
        assert!(refusal.contains("does not exist in format 4"), "{text}: {refusal}");
        newest(1).documents(text).expect(text);
    }
    Mesh::of(1).documents("[[check]]\nname = 'a'\njob = 'a'\ncron = '0 3 * * *'").unwrap();
}

#[test]
fn alert_with_a_short_lifetime_lasts_while_it_is_repeated_also_after_a_snapshot() {
    use protocol::types::{
        alert::{Alert, AlertEvent},
        time::Timestamp,
    };
    let mut mesh = newest(1);
    mesh.now = 1_800_000_000_000;
    mesh.documents("[mesh]\nalerts_expire_after = '10m'").unwrap();
    let labels = [("alertname".to_owned(), "Down".to_owned())].into();
    let alert = Alert::new(labels, "", Timestamp::from_millis(mesh.now), None).unwrap();
    let fires =
        |mesh: &Mesh| mesh.ledger.alerts().fires(alert.id(), Timestamp::from_millis(mesh.now));
    for _ in 0..10 {
        mesh.ledger = codec::decode(&codec::encode(&mesh.ledger)).unwrap();
        mesh.done(1, Record::AlertEventsReceived { words: vec![AlertEvent::Fires(alert.clone())] });
        mesh.now += 9 * 60_000;
        assert!(fires(&mesh));
    }
    mesh.now += 61_000;
    assert!(!fires(&mesh));
}

#[test]
fn history_is_limited_by_bytes() {
    use protocol::ledger::history_size::{GROWTH_BYTES_MAX, HISTORY_BYTES_MAX};
    let mut mesh = newest(3);
    let steps = (0..16).map(|step| {
        format!("[[runbook.step]]\nname = 's{step}'\nrun = '{}'\n", "x".repeat(60_000))
    });
    let runbook = "[[check]]\nname = 'web'\ncommand = 'true'\n[[runbook]]\nname = 'large'\non = { check = 'web' }\n";
    mesh.documents(&(runbook.to_owned() + &steps.collect::<String>())).unwrap();
    let open = mesh.open(3);
    let mut last = open;
    // Without the limit, the ledger would have more than 256 MiB.
    for _ in 0..300 {
        mesh.now += 1;
        last = mesh.open(2);
        mesh.resolve(last);
        assert!(codec::size(mesh.ledger.incidents()) <= HISTORY_BYTES_MAX + GROWTH_BYTES_MAX);
    }
    let incidents = mesh.ledger.incidents();
    assert!(
        codec::size(incidents) > HISTORY_BYTES_MAX - GROWTH_BYTES_MAX,
        "no more is dropped than needed"
    );
    assert!(incidents.contains_key(&open) && incidents.contains_key(&last));
}

/// Logs of 0.4.0 have this upgrade. For one to a later format, see `stable_selection`.
#[test]
fn hosts_get_their_names_as_labels_when_the_last_one_reaches_format_8() {
    let mut mesh = Mesh::of(2);
    mesh.documents("[[check]]\nname = 'a'\ncommand = 'true'\nwhere = { host = 'web-1' }\n")
        .unwrap();
    for (host, label) in [(1, None), (2, Some("web-1"))] {
        mesh.done(host, started(host, Format(8)));
        let labels = &mesh.ledger.roster().member(id(1)).unwrap().labels;
        assert_eq!(labels.get("host").map(String::as_str), label);
    }
}
