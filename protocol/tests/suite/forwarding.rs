//! Which records the leader accepts from other peers: a table of all records, sent by their author
//! and by another peer, and a table of all fields with a limited size.

use crate::common::{ended, evidence_by, failing, founding, id, info, name, ordered, signed};
use protocol::record::chat_answer::{ChatAnswer, Choice};
use protocol::{
    codec,
    document::bundle::BUNDLE_BYTES_MAX,
    ledger::{
        alerts,
        incident::CANDIDATES_MAX,
        jobs,
        record_limits::{
            BOOT_ID_BYTES_MAX, ORDER_BYTES_MAX, OUTPUT_BYTES_MAX, SIGNATURES_MAX,
            VERSION_BYTES_MAX, check_limits, may_forward,
        },
    },
    record::{
        Author, DeliveryStatus, Entry, Record,
        attempt_report::{AttemptReport, EvidenceSummary},
        operator_command::Action,
        token::TokenId,
    },
    types::{
        alert::{self, Alert, AlertEvent, AlertId},
        id::{IncidentId, LABEL_BYTES_MAX, LABELS_MAX, Labels},
        job::{JobEvent, JobId, JobRef, NAME_BYTES_MAX},
        outcome::Outcome,
        peer_info::PeerInfo,
        refusal::Refusal,
        stream_batch::Batch,
        time::Timestamp,
    },
};

const INCIDENT: IncidentId = IncidentId(9);

/// Every kind of record, about peer 2 if it is about a peer. The first flag says whether peer 2 may
/// submit it, the second whether only the leader decides it.
fn table() -> Vec<(Record, bool, bool)> {
    let (incident, attempt) = (INCIDENT, 1);
    let table = vec![
        (Record::Founded(founding()), false, false),
        (
            Record::Ordered { order: ordered(1, Timestamp::default(), Action::Unfreeze) },
            true,
            false,
        ),
        (Record::PeerJoined { token: TokenId(1), peer: info(2), vote: None }, false, true),
        (Record::PeerStarted { peer: info(2) }, true, false),
        (Record::PeerStopped { peer: id(2) }, true, false),
        (Record::PeerLeft { peer: id(2) }, true, false),
        (Record::DocumentsApplied { bundle: signed(1, "") }, true, false),
        (Record::TrustChanged { trust: founding().trust }, true, false),
        (
            Record::OperatorsChanged { trust: founding().trust, endorsed: Default::default() },
            true,
            false,
        ),
        (
            Record::Proposed {
                proposal: Box::new(protocol::record::proposal::Proposal::Trust(founding().trust)),
            },
            true,
            false,
        ),
        (Record::Opened { peer: id(2), trigger: failing(1) }, false, true),
        (Record::EvidenceTaken { incident, evidence: evidence_by(2) }, true, false),
        (
            Record::Assigned {
                incident,
                attempt,
                step: 0,
                part: protocol::types::outcome::Part::Act,
                worker: id(2),
                start_by: Timestamp::default(),
                until: Timestamp::default(),
                claim: None,
            },
            false,
            true,
        ),
        (Record::Reported { incident, attempt, report: ended(Outcome::Failed) }, true, false),
        (Record::Lost { incident, attempt, reason: String::new() }, false, true),
        (Record::Held { incident, refusal: Refusal::NoRunbook, edit: None }, false, true),
        (Record::Resolved { incident, reason: String::new() }, false, true),
        (Record::HandedOver { incident, reason: String::new() }, false, true),
        (Record::Called { incident, step: 0 }, false, true),
        (Record::Skipped { incident, step: 0, refusal: Refusal::NoRunbook }, false, true),
        (Record::Restarted { incident, is_for_undo: false }, false, true),
        (Record::CalledAgain { incident, notifier: name("ops") }, false, true),
        (Record::HostRebooted { peer: id(2), boot_id: "b".to_owned() }, true, false),
        (crate::common::budget_request(None), true, false),
        (crate::common::journal(incident, 1), true, false),
        (Record::BudgetExpired { budget: incident }, false, true),
        (Record::NotRebooted { incident, attempt }, false, true),
        (Record::AlertEventsReceived { words: Vec::new() }, true, false),
        (Record::JobEventsReceived { words: Vec::new(), nonce: None }, true, false),
        (Record::Missed { jobs: Vec::new() }, false, true),
        (Record::Forgotten { jobs: Vec::new() }, false, true),
        (crate::alert_silences::created("s", "host=web-2", 9), true, false),
        (crate::alert_silences::expired("s"), true, false),
        (Record::LogKeepalive, false, true),
        (crate::pauses::paused(2, 1, 60), true, false),
        (
            Record::ReplacementOffered {
                incident,
                attempt,
                token: TokenId(1),
                verifying_key: [1; 32],
            },
            true,
            false,
        ),
        (Record::PeerReplaced { token: TokenId(1), peer: info(2) }, false, true),
        (Record::ClockCorrected { by: std::time::Duration::from_secs(60) }, false, true),
        (Record::StartedLocally(Box::default()), true, false),
        (Record::PackagesHeld(Box::default()), false, true),
        (Record::UpdateProgressed(Box::default()), false, true),
        (Record::Announced(Box::default()), false, true),
        (Record::Narrated(Box::default()), false, true),
        (Record::Rated { incident, severity: protocol::document::Severity::Info }, false, true),
        (
            Record::Answered(Box::new(ChatAnswer {
                notifier: name("ops"),
                user: None,
                incident,
                choice: Choice::Acknowledge,
            })),
            false,
            true,
        ),
        (Record::Streamed { batch: Batch::place(name("s"), "t".to_owned(), 0, 0) }, false, true),
        (Record::Claimed { incident, attempt, operation: [1; 32] }, true, false),
        (Record::Operated { operation: 1, report: ended(Outcome::Failed) }, true, false),
        (Record::Withdrawn { incident, attempt, reason: String::new() }, false, true),
        (
            Record::Notified {
                incident,
                notice: 1,
                delivered: DeliveryStatus::Yes,
                detail: String::new(),
            },
            false,
            true,
        ),
    ];
    // A new kind of record fails to compile here. Add it to the table above.
    for (record, _, _) in &table {
        match record {
            Record::Founded(_)
            | Record::Ordered { .. }
            | Record::PeerJoined { .. }
            | Record::PeerStarted { .. }
            | Record::PeerStopped { .. }
            | Record::PeerLeft { .. }
            | Record::DocumentsApplied { .. }
            | Record::Opened { .. }
            | Record::EvidenceTaken { .. }
            | Record::Assigned { .. }
            | Record::Reported { .. }
            | Record::Lost { .. }
            | Record::Held { .. }
            | Record::Resolved { .. }
            | Record::HandedOver { .. }
            | Record::Called { .. }
            | Record::Notified { .. }
            | Record::Skipped { .. }
            | Record::Restarted { .. }
            | Record::CalledAgain { .. }
            | Record::BudgetRequested { .. }
            | Record::BudgetReturned { .. }
            | Record::BudgetExpired { .. }
            | Record::HostRebooted { .. }
            | Record::AlertEventsReceived { .. }
            | Record::Streamed { .. }
            | Record::JobEventsReceived { .. }
            | Record::Missed { .. }
            | Record::Forgotten { .. }
            | Record::SilenceCreated { .. }
            | Record::SilenceExpired { .. }
            | Record::LogKeepalive
            | Record::HostPaused { .. }
            | Record::ReplacementOffered { .. }
            | Record::PeerReplaced { .. }
            | Record::ClockCorrected { .. }
            | Record::Claimed { .. }
            | Record::Operated { .. }
            | Record::Withdrawn { .. }
            | Record::TrustChanged { .. }
            | Record::OperatorsChanged { .. }
            | Record::Proposed { .. }
            | Record::StartedLocally(_)
            | Record::PackagesHeld(_)
            | Record::UpdateProgressed(_)
            | Record::Announced(_)
            | Record::Narrated(_)
            | Record::Answered(_)
            | Record::Rated { .. }
            | Record::NotRebooted { .. } => {}
        }
    }
    table
}

fn entry(by: u64, record: &Record) -> Entry {
    Entry { at: Timestamp::default(), by: id(by), term: 1, record: record.clone() }
}

#[test]
fn hosts_can_forward_their_own_facts_but_no_leader_decisions() {
    for (record, allowed, decision) in table() {
        let answer = may_forward(id(2), &entry(2, &record));
        assert_eq!(answer.is_ok(), allowed, "{record:?}: {answer:?}");
        assert_eq!(record.author() == Author::Leader, decision, "{record:?}");
        assert!(!(allowed && decision), "{record:?}");
    }
}

#[test]
fn entries_authored_by_another_host_are_rejected() {
    for (record, _, _) in table() {
        let answer = may_forward(id(3), &entry(2, &record));
        assert!(matches!(answer, Err(Refusal::NotAllowed { by, .. }) if by == id(3)), "{record:?}");
    }
}

#[test]
fn status_records_about_another_host_are_rejected() {
    for record in [
        Record::PeerStarted { peer: info(2) },
        Record::PeerStopped { peer: id(2) },
        Record::PeerLeft { peer: id(2) },
        Record::HostRebooted { peer: id(2), boot_id: "b".to_owned() },
    ] {
        assert!(may_forward(id(3), &entry(3, &record)).is_err(), "{record:?}");
    }
}

fn text(bytes: usize) -> String {
    "x".repeat(bytes)
}

fn labels(count: usize) -> Labels {
    (0..count).map(|number| (format!("l{number}"), String::new())).collect()
}

fn started(labels: Labels) -> Record {
    Record::PeerStarted { peer: PeerInfo { labels, ..info(2) } }
}

fn alerted(labels: Labels, summary: String) -> Record {
    let alert = Alert { labels, summary, starts_at: Timestamp::default(), ends_at: None };
    Record::AlertEventsReceived { words: vec![AlertEvent::Fires(alert)] }
}

fn reported(bytes: usize) -> AttemptReport {
    AttemptReport { output: text(bytes), ..ended(Outcome::Failed) }
}

/// An order whose encoding has this size.
fn order_of(bytes: usize) -> Record {
    let order = |length| ordered(1, Timestamp::default(), Action::Freeze { reason: text(length) });
    let rest = codec::encode(&order(1_000)).len() - 1_000;
    Record::Ordered { order: order(bytes - rest) }
}

/// A field, the unit of its limit, the limit, and a record with a field of a given size.
type Limited = (&'static str, &'static str, usize, fn(usize) -> Record);

const LIMITED: [Limited; 16] = [
    ("the host", "labels", LABELS_MAX, |size| started(labels(size))),
    ("the key of a label", "bytes", LABEL_BYTES_MAX, |size| {
        started(Labels::from([(text(size), String::new())]))
    }),
    ("the value of label \"role\"", "bytes", LABEL_BYTES_MAX, |size| {
        started(Labels::from([("role".to_owned(), text(size))]))
    }),
    ("the version", "bytes", VERSION_BYTES_MAX, |size| Record::PeerStarted {
        peer: PeerInfo { version: text(size), ..info(2) },
    }),
    ("the boot ID", "bytes", BOOT_ID_BYTES_MAX, |size| Record::HostRebooted {
        peer: id(2),
        boot_id: text(size),
    }),
    ("the evidence", "copies", CANDIDATES_MAX, |size| Record::EvidenceTaken {
        incident: INCIDENT,
        evidence: EvidenceSummary { keepers: vec![id(1); size], ..evidence_by(2) },
    }),
    ("the output of the attempt", "bytes", OUTPUT_BYTES_MAX, |size| Record::Reported {
        incident: INCIDENT,
        attempt: 1,
        report: reported(size),
    }),
    ("the output of the attempt", "bytes", OUTPUT_BYTES_MAX, |size| Record::Operated {
        operation: 1,
        report: reported(size),
    }),
    ("the batch", "alert events", alerts::WORDS_MAX, |size| {
        let alert = AlertId::parse("0123456789abcdef").expect("an id");
        let ended = AlertEvent::Ended { alert, starts_at: None, at: Timestamp::default() };
        Record::AlertEventsReceived { words: vec![ended; size] }
    }),
    ("an alert", "labels", alert::LABELS_MAX, |size| alerted(labels(size), String::new())),
    ("the label set of an alert", "bytes", alert::LABELS_BYTES_MAX, |size| {
        alerted(Labels::from([("role".to_owned(), text(size - 4))]), String::new())
    }),
    ("the summary of an alert", "bytes", alert::SUMMARY_BYTES_MAX, |size| {
        alerted(labels(1), text(size))
    }),
    ("the batch", "job events", jobs::WORDS_MAX, |size| {
        let job = JobRef::Id(JobId(1));
        Record::JobEventsReceived { words: vec![JobEvent::Checkout { job }; size], nonce: None }
    }),
    ("the set of documents", "bytes", BUNDLE_BYTES_MAX, |size| Record::DocumentsApplied {
        bundle: signed(1, &text(size - "test.toml".len())),
    }),
    ("the set of documents", "signatures", SIGNATURES_MAX, |size| {
        let mut bundle = signed(1, "");
        bundle.signatures = vec![bundle.signatures[0].clone(); size];
        Record::DocumentsApplied { bundle }
    }),
    ("the order", "bytes", ORDER_BYTES_MAX, order_of),
];

#[test]
fn oversized_fields_are_rejected_with_the_field_name() {
    for (field, unit, most, record) in LIMITED {
        let fits = may_forward(id(2), &entry(2, &record(most)));
        assert_eq!(fits, Ok(()), "{field}");
        let why = format!("{field} has {} {unit}, but at most {most} are allowed", most + 1);
        let answer = may_forward(id(2), &entry(2, &record(most + 1)));
        assert_eq!(answer, Err(Refusal::NotAllowed { by: id(2), why: why.into() }));
    }
}

#[test]
fn job_name_length_and_joining_host_labels_are_limited() {
    let named = |size| {
        let words = vec![JobEvent::Checkout { job: JobRef::Name(text(size)) }];
        check_limits(&Record::JobEventsReceived { words, nonce: None })
            .map_err(|error| error.to_string())
    };
    assert_eq!(named(NAME_BYTES_MAX), Ok(()));
    let why = named(NAME_BYTES_MAX + 1).expect_err("too long");
    assert!(why.contains("1 to 256 bytes"), "{why}");
    let joined = |count| {
        let peer = PeerInfo { labels: labels(count), ..info(2) };
        check_limits(&Record::PeerJoined { token: TokenId(1), peer, vote: None })
            .map_err(|error| error.to_string())
    };
    assert_eq!(joined(LABELS_MAX), Ok(()));
    assert!(joined(LABELS_MAX + 1).is_err());
}
