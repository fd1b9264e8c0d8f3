//! Streams: events and their offset are written in one record, so each event is recorded exactly
//! once.

use crate::common::{Mesh, at, id, name};
use protocol::{
    ledger::{Ledger, alerts::WORDS_MAX, stream_offsets::PARTITIONS_MAX},
    record::{Entry, Position, Record},
    types::{
        alert::{Alert, AlertEvent},
        refusal::Refusal,
        stream_batch::Batch,
    },
};
use std::collections::BTreeMap;

const DOCUMENTS: &str = r#"
[[stream]]
name    = "events"
kind    = "kafka"
brokers = ["kafka-1:9092"]
topic   = "alerts"
labels  = { alertname = "/name" }
"#;

fn mesh() -> Mesh {
    let mut mesh = Mesh::of(2);
    mesh.documents(DOCUMENTS).expect("valid documents");
    mesh
}

fn alert(what: &str, since: u64) -> Alert {
    let labels = BTreeMap::from([("alertname".to_owned(), what.to_owned())]);
    Alert::new(labels, "", at(since), None).expect("it is an alert")
}

fn fires(what: &str, since: u64) -> AlertEvent {
    AlertEvent::Fires(alert(what, since))
}

fn ended(what: &str, since: u64) -> AlertEvent {
    AlertEvent::Ended { alert: alert(what, since).id(), starts_at: Some(at(since)), at: at(since) }
}

fn first(partition: u32, next: u64) -> Record {
    let batch = Batch::place(name("events"), "alerts".to_owned(), partition, next);
    Record::Streamed { batch }
}

fn batch(from: u64, next: u64, words: Vec<AlertEvent>) -> Batch {
    let place = Batch::place(name("events"), "alerts".to_owned(), 0, next);
    Batch { from: Some(from), words, ..place }
}

fn read(from: u64, next: u64, words: Vec<AlertEvent>) -> Record {
    Record::Streamed { batch: batch(from, next, words) }
}

fn firing(ledger: &Ledger) -> Vec<String> {
    let firing = ledger.alerts().firing(ledger.last_at());
    firing.map(|(_, firing)| firing.alert.labels["alertname"].clone()).collect()
}

fn next(ledger: &Ledger, partition: u32) -> Option<u64> {
    ledger
        .whole()
        .expect("it is whole")
        .streams()
        .place(&name("events"), "alerts", partition)
        .map(|place| place.next)
}

#[test]
fn stream_events_are_recorded_exactly_once() {
    let mut mesh = mesh();
    // The log refuses events of a partition until it has a start offset.
    let refusal = mesh.refused(1, read(0, 1, vec![fires("a", 1)]));
    assert!(matches!(refusal, Refusal::OffsetMoved { held: None, .. }), "{refusal}");
    mesh.done(1, first(0, 7));
    mesh.done(1, read(7, 9, vec![fires("a", 1), fires("b", 1)]));
    assert_eq!((firing(&mesh.ledger).len(), next(&mesh.ledger, 0)), (2, Some(9)));
    // All of these are refused: the same events from the same or another peer, an overlap, a gap,
    // and a second start offset.
    for (by, record) in [
        (1, read(7, 9, vec![fires("a", 1), fires("b", 1)])),
        (2, read(7, 9, vec![fires("c", 1)])),
        (1, read(8, 10, vec![fires("c", 1)])),
        (1, read(10, 11, vec![fires("c", 1)])),
        (1, first(0, 9)),
    ] {
        let refusal = mesh.refused(by, record);
        assert!(matches!(refusal, Refusal::OffsetMoved { held: Some(9), .. }), "{refusal}");
        assert!(refusal.to_string().contains("offset 9"), "{refusal}");
    }
    // Each partition has its own offset.
    mesh.done(1, first(1, 0));
    mesh.done(2, read(9, 10, vec![fires("c", 1)]));
    let numbers = (firing(&mesh.ledger).len(), next(&mesh.ledger, 0), next(&mesh.ledger, 1));
    assert_eq!(numbers, (3, Some(10), Some(0)));
    let streams = mesh.ledger.whole().expect("it is whole").streams();
    let place = streams.place(&name("events"), "alerts", 0).expect("it was read");
    assert_eq!((place.taken, place.skipped, place.lost), (3, 0, 0));
}

#[test]
fn stream_batch_from_a_former_leader_is_refused() {
    let mut mesh = mesh();
    mesh.done(1, first(0, 0));
    let late = Entry {
        at: at(mesh.now),
        by: id(1),
        term: mesh.term,
        record: read(0, 1, vec![fires("a", 1)]),
    };
    mesh.term += 1;
    mesh.index += 1;
    let position = Position { index: mesh.index, term: mesh.term };
    let refusal = mesh.ledger.apply(position, &late).expect_err("it is refused");
    assert!(matches!(refusal, Refusal::StaleTerm { .. }), "{refusal}");
    assert_eq!((firing(&mesh.ledger).len(), next(&mesh.ledger, 0)), (0, Some(0)));
    mesh.done(2, read(0, 1, vec![fires("a", 1)]));
    assert_eq!(firing(&mesh.ledger).len(), 1);
}

#[test]
fn invalid_or_oversized_stream_batches_do_not_move_the_offset() {
    let mut mesh = mesh();
    mesh.done(1, first(0, 5));
    for (wrong, why) in [
        (batch(5, 5, Vec::new()), "before it has begun"),
        (batch(5, 4, Vec::new()), "before it has begun"),
        (
            Batch { out_of_range: true, ..batch(5, 9, vec![fires("a", 1)]) },
            "cannot contain messages",
        ),
        (Batch { topic: "other".to_owned(), ..batch(5, 6, Vec::new()) }, "another topic"),
        (Batch { stream: name("gone"), ..batch(5, 6, Vec::new()) }, "no such stream"),
        (Batch { reason: Some("x".repeat(301)), ..batch(5, 6, Vec::new()) }, "too long"),
    ] {
        let refusal = mesh.refused(1, Record::Streamed { batch: wrong });
        assert!(refusal.to_string().contains(why), "{refusal}");
    }
    let whole = Batch { from: None, ..batch(0, 6, vec![fires("a", 1)]) };
    let whole = Record::Streamed { batch: Batch { partition: 1, ..whole } };
    assert!(mesh.refused(1, whole).to_string().contains("can only set the offset"));
    let many = (0..=WORDS_MAX).map(|_| fires("a", 1)).collect();
    assert!(matches!(mesh.refused(1, read(5, 6, many)), Refusal::TooLarge { .. }));
    let full = (0..10)
        .map(|turn| (0..WORDS_MAX).map(|n| fires(&format!("{turn}/{n}"), 1)).collect::<Vec<_>>());
    for (words, from) in full.zip(5..) {
        mesh.done(1, read(from, from + 1, words));
    }
    let refusal = mesh.apply(1, read(15, 16, vec![fires("more", 1)])).expect_err("it is full");
    assert!(matches!(refusal, Refusal::TooManyAlerts { .. }), "{refusal}");
    assert_eq!(next(&mesh.ledger, 0), Some(15), "it is read again when there is room");
}

#[test]
fn lost_and_skipped_stream_messages_are_counted() {
    let mut mesh = mesh();
    mesh.done(1, first(0, 5));
    let gone = |from, next| Record::Streamed {
        batch: Batch { out_of_range: true, ..batch(from, next, Vec::new()) },
    };
    mesh.done(1, gone(5, 9));
    let mut skipped = batch(9, 12, vec![fires("a", 1)]);
    skipped.skip("offset 9: no JSON");
    skipped.skip(&"ä".repeat(400));
    mesh.done(1, Record::Streamed { batch: skipped });
    // The topic was created again, so its offsets start at 0.
    mesh.done(1, gone(12, 0));
    mesh.done(1, read(0, 1, Vec::new()));
    let streams = mesh.ledger.whole().expect("it is whole").streams();
    let place = streams.place(&name("events"), "alerts", 0).expect("it was read");
    assert_eq!((place.next, place.lost, place.skipped, place.taken), (1, 4, 2, 1));
    assert!(place.reason.as_ref().is_some_and(|why| why.starts_with('ä') && why.len() == 300));
}

#[test]
fn untimed_stream_events_are_applied_in_order() {
    let mut mesh = mesh();
    mesh.done(1, first(0, 0));
    mesh.done(1, read(0, 3, vec![fires("a", 9), ended("a", 9), fires("a", 9)]));
    assert_eq!(firing(&mesh.ledger), ["a"], "its last word counts");
    mesh.done(1, read(3, 5, vec![fires("a", 1), ended("a", 1)]));
    assert!(firing(&mesh.ledger).is_empty());
}

#[test]
fn resent_timed_stream_events_change_nothing() {
    let mut mesh = mesh();
    mesh.done(1, first(0, 0));
    let scenario = || vec![fires("a", 10), ended("a", 20), fires("a", 30)];
    let timed = |from, words| Record::Streamed {
        batch: Batch { timed: true, ..batch(from, from + 1, words) },
    };
    mesh.done(1, timed(0, scenario()));
    let before = mesh.ledger.alerts().clone();
    mesh.done(1, timed(1, scenario()));
    assert_eq!(*mesh.ledger.alerts(), before);
    mesh.done(1, timed(2, vec![ended("a", 40)]));
    mesh.done(1, timed(3, scenario()));
    assert!(firing(&mesh.ledger).is_empty());
}

#[test]
fn restored_stream_keeps_its_offset_unless_the_topic_changed() {
    let mut mesh = mesh();
    mesh.done(1, first(0, 5));
    mesh.documents("[[remove]]\nkind = \"stream\"\nname = \"events\"\n").expect("valid");
    assert!(matches!(mesh.refused(1, read(5, 6, Vec::new())), Refusal::BadBatch { .. }));
    mesh.documents(DOCUMENTS).expect("valid");
    mesh.done(1, read(5, 6, Vec::new()));
    mesh.documents(&DOCUMENTS.replace("\"alerts\"", "\"other\"")).expect("valid");
    let place = Batch::place(name("events"), "other".to_owned(), 0, 0);
    mesh.done(1, Record::Streamed { batch: place });
    assert_eq!(next(&mesh.ledger, 0), None, "its offsets were the other topic's");
}

#[test]
fn partition_limit_drops_only_unused_partitions() {
    let mut mesh = mesh();
    let most = u32::try_from(PARTITIONS_MAX).expect("a number of partitions");
    for partition in 0..most {
        mesh.done(1, first(partition, 1));
    }
    let refusal = mesh.refused(1, first(most, 1));
    assert!(matches!(refusal, Refusal::TooManyPartitions { .. }), "{refusal}");
    mesh.documents(&format!("{DOCUMENTS}{}", DOCUMENTS.replace("events", "more"))).expect("valid");
    let other =
        || Record::Streamed { batch: Batch::place(name("more"), "alerts".to_owned(), 0, 1) };
    assert!(matches!(mesh.refused(1, other()), Refusal::TooManyPartitions { .. }));
    mesh.documents("[[remove]]\nkind = \"stream\"\nname = \"events\"\n").expect("valid");
    mesh.done(1, other());
    assert_eq!(next(&mesh.ledger, 0), None, "nobody reads it any more");
}
