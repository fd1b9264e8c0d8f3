//! The binary format of version 1, as stored in logs and snapshots and sent between agents.
//!
//! If a line no longer matches, agents cannot read each other's data. Make the change compatible
//! instead of updating the fixture. Only ever append values.

use crate::common::{
    Mesh, ended, evidence_by, failing, founding, id, info, name, ordered, sign_report_in, signed,
    silent, token, trust_of,
};
use protocol::{
    anomaly::FalseAlarmRate,
    codec,
    document::Selector,
    formats::report::SignedReport,
    ledger::Ledger,
    record::{
        DeliveryStatus, Entry, Failing, Missing, ProbeResult, Record, Silence, StormCause, Trigger,
        operator_command::{Action, SignedOrder},
        token::{TokenGrant, TokenId},
    },
    types::{
        alert::{Alert, AlertEvent},
        health_report::{CheckState, Report, Verification},
        id::IncidentId,
        job::{
            self, Beat, DeadlineModel, Health, JobId, JobRef, JobRegistration, JobSchedule, Ping,
            Schedule, Signal,
        },
        outcome::{Outcome, Part},
        refusal::Refusal,
        stream_batch::Batch,
        time::Timestamp,
        verdict::Verdict,
    },
};
use serde::{Serialize, de::DeserializeOwned};
use std::{collections::BTreeMap, fmt::Debug, time::Duration};

const FIXTURE: &str = include_str!("../fixtures/version-1.txt");

const DOCUMENTS: &str = "[[check]]\nname = \"web\"\ncommand = \"true\"\n\
    [[runbook]]\nname = \"again\"\non = { check = \"web\" }\n\
    [[runbook.step]]\nname = \"restart\"\nrun = [\"restart\"]\n\
    [limits]\nat_once = 2\n[mesh]\nvoters_max = 3\n";

fn moment(millis: u64) -> Timestamp {
    Timestamp::from_millis(millis)
}

fn records() -> Vec<(&'static str, Record)> {
    let (incident, attempt) = (IncidentId(300), 2);
    let grant = TokenGrant { name: Some(name("web-3")), votes_under: Some(1), ..token(5, 1) };
    let order = |action| Record::Ordered { order: ordered(77, moment(90_000), action) };
    let reason = || "a reason".to_owned();
    vec![
        ("founded", Record::Founded(founding())),
        ("host-paused", crate::pauses::paused(2, 3, 600)),
        (
            "replacement-offered",
            Record::ReplacementOffered {
                incident,
                attempt,
                token: TokenId(5),
                verifying_key: [3; 32],
            },
        ),
        ("peer-replaced", Record::PeerReplaced { token: TokenId(5), peer: info(3) }),
        ("clock-corrected", Record::ClockCorrected { by: Duration::from_secs(7_200) }),
        ("ordered-token", order(Action::CreateToken(grant))),
        ("ordered-remove", order(Action::RemovePeer { peer: id(3) })),
        ("ordered-freeze", order(Action::Freeze { reason: reason() })),
        ("ordered-unfreeze", order(Action::Unfreeze)),
        ("ordered-close", order(Action::Close { incident, reason: reason() })),
        (
            "joined",
            Record::PeerJoined { token: TokenId(5), peer: info(3), vote: Some(vec![7; 64]) },
        ),
        ("started", Record::PeerStarted { peer: info(3) }),
        ("stopped", Record::PeerStopped { peer: id(3) }),
        ("left", Record::PeerLeft { peer: id(3) }),
        ("documents", Record::DocumentsApplied { bundle: signed(1, DOCUMENTS) }),
        ("opened-check", Record::Opened { peer: id(2), trigger: failing(700) }),
        (
            "opened-silence",
            Record::Opened {
                peer: id(2),
                trigger: silent(
                    700,
                    &[
                        (1, ProbeResult::NoAnswer),
                        (3, ProbeResult::Refused),
                        (4, ProbeResult::Reached),
                    ],
                ),
            },
        ),
        ("evidence", Record::EvidenceTaken { incident, evidence: evidence_by(2) }),
        (
            "assigned",
            Record::Assigned {
                incident,
                attempt,
                step: 1,
                part: Part::Act,
                worker: id(2),
                start_by: moment(10_000),
                until: moment(80_000),
                claim: None,
            },
        ),
        ("reported", Record::Reported { incident, attempt, report: ended(Outcome::TimedOut) }),
        ("lost", Record::Lost { incident, attempt, reason: reason() }),
        (
            "held",
            Record::Held {
                incident,
                refusal: Refusal::BlastRadius {
                    scope: "in the mesh".to_owned(),
                    limit: 2,
                    in_flight: 2,
                },
                edit: None,
            },
        ),
        ("resolved", Record::Resolved { incident, reason: reason() }),
        ("handed-over", Record::HandedOver { incident, reason: reason() }),
        ("called", Record::Called { incident, step: 2 }),
        (
            "notified",
            Record::Notified {
                incident,
                notice: 1,
                delivered: DeliveryStatus::Yes,
                detail: "200".to_owned(),
            },
        ),
        ("ordered-approve", order(Action::Approve { incident })),
        ("ordered-deny", order(Action::Deny { incident, reason: reason() })),
        ("ordered-acknowledge", order(Action::Acknowledge { incident })),
        (
            "ordered-maintenance",
            order(Action::StartMaintenance {
                name: name("kernel"),
                peers: vec![id(2)],
                selector: Selector::default(),
                until: moment(900_000),
                reason: reason(),
            }),
        ),
        ("ordered-maintenance-end", order(Action::EndMaintenance { name: name("kernel") })),
        (
            "ordered-run",
            order(Action::RunRunbook { runbook: name("again"), peer: id(2), reason: reason() }),
        ),
        (
            "ordered-alert-end",
            order(Action::EndAlert { alert: words()[0].alert(), reason: reason() }),
        ),
        ("opened-ladder", Record::Opened { peer: id(2), trigger: on_a_ladder() }),
        ("skipped", Record::Skipped { incident, step: 1, refusal: Refusal::NoRunbook }),
        ("restarted", Record::Restarted { incident, is_for_undo: false }),
        ("booted", Record::HostRebooted { peer: id(2), boot_id: "3f-a".to_owned() }),
        ("budget-requested", crate::common::budget_request(Some(incident))),
        ("budget-returned", crate::common::journal(incident, 1)),
        ("budget-expired", Record::BudgetExpired { budget: incident }),
        ("not-rebooted", Record::NotRebooted { incident, attempt }),
        ("opened-storm", Record::Opened { peer: id(1), trigger: a_storm() }),
        (
            "held-storm",
            Record::Held {
                incident,
                refusal: Refusal::StormBrake {
                    since: moment(700),
                    silent: 10,
                    until: moment(300_700),
                },
                edit: None,
            },
        ),
        (
            "held-no-storm",
            Record::Held { incident, refusal: Refusal::NoStorm { silent: 3, of: 10 }, edit: None },
        ),
        ("alerted", Record::AlertEventsReceived { words: words() }),
        ("jobs-told", Record::JobEventsReceived { words: job_words(), nonce: Some(7) }),
        (
            "missed",
            Record::Missed {
                jobs: vec![Missing {
                    job: JobId(7),
                    version: 3,
                    deadline: moment(700),
                    of_run: true,
                }],
            },
        ),
        ("listening", Record::LogKeepalive),
        ("opened-job", Record::Opened { peer: id(2), trigger: a_job() }),
        ("called-again", Record::CalledAgain { incident, notifier: name("ops") }),
        ("streamed", Record::Streamed { batch: batch() }),
        ("jobs-told-beats", Record::JobEventsReceived { words: beats("shop/orders"), nonce: None }),
        ("claimed", Record::Claimed { incident, attempt: 3, operation: [7; 32] }),
        ("operated", Record::Operated { operation: 5_000_000_000, report: ended(Outcome::Failed) }),
        (
            "jobs-told-within",
            Record::JobEventsReceived {
                words: vec![job::JobEvent::Reserve(JobRegistration::new(
                    "shop/orders",
                    JobSchedule {
                        schedule: Schedule::Learned {
                            by: DeadlineModel::arrivals(
                                FalseAlarmRate::new(10_000),
                                Duration::from_secs(30),
                                Some(Duration::from_secs(600)),
                            ),
                        },
                        grace: Duration::ZERO,
                    },
                ))],
                nonce: None,
            },
        ),
        (
            "forgotten",
            Record::Forgotten { jobs: vec![Silence { job: JobId(7), since: moment(700) }] },
        ),
        ("withdrawn", Record::Withdrawn { incident, attempt: 3, reason: "late".to_owned() }),
        ("trust", Record::TrustChanged { trust: trust_of(2, &[1, 2]) }),
        (
            "operators-changed",
            Record::OperatorsChanged { trust: trust_of(3, &[1]), endorsed: Default::default() },
        ),
        ("silence-created", crate::alert_silences::created("s", "host=web-2 zone=~a|b", 9)),
        ("silence-expired", crate::alert_silences::expired("s")),
        (
            "proposed",
            Record::Proposed {
                proposal: Box::new(protocol::record::proposal::Proposal::Order(self::order())),
            },
        ),
    ]
}

fn batch() -> Batch {
    let place = Batch::place(name("events"), "alerts".to_owned(), 3, 1_000);
    Batch {
        from: Some(990),
        words: words(),
        timed: true,
        skipped: 2,
        reason: Some("offset 995: no JSON".to_owned()),
        ..place
    }
}

fn a_job() -> Trigger {
    let summary = "job \"shop/orders\" did not check in".to_owned();
    Trigger::Job { check: name("jobs"), job: "shop/orders".to_owned(), since: moment(700), summary }
}

fn job_words() -> Vec<job::JobEvent> {
    let job = || JobRef::Name("shop/orders".to_owned());
    let ping = |job: JobRef, signal: Signal, run: Option<u128>, body: &str| {
        let body = body.to_owned();
        job::JobEvent::Ping(Ping { job, at: moment(700), signal, run, body })
    };
    let reserved = |schedule: Schedule| {
        let pace = JobSchedule { schedule, grace: Duration::from_secs(60) };
        let mut reservation = JobRegistration::new("shop/orders", pace);
        reservation.uuid = Some(7);
        reservation.labels = BTreeMap::from([("app".to_owned(), "shop".to_owned())]);
        job::JobEvent::Reserve(reservation)
    };
    let (expression, time_zone) = (|| "daily".to_owned(), || "UTC".to_owned());
    vec![
        reserved(Schedule::Every { period: Duration::from_secs(300) }),
        reserved(Schedule::Cron { expression: "0 3 * * *".to_owned(), time_zone: time_zone() }),
        reserved(Schedule::Calendar { expression: expression(), time_zone: time_zone() }),
        ping(JobRef::Id(JobId(7)), Signal::Success, None, ""),
        ping(job(), Signal::Start, Some(9), ""),
        ping(job(), Signal::Fail(Some(3)), Some(9), "disk full"),
        ping(job(), Signal::Log, None, "a note"),
        job::JobEvent::Snooze { job: job(), lasts: Duration::from_secs(600) },
        job::JobEvent::Pause { job: job(), pauses: true },
        job::JobEvent::Checkout { job: job() },
    ]
}

fn beats(name: &str) -> Vec<job::JobEvent> {
    let job = || JobRef::Name(name.to_owned());
    let reserved = |by: DeadlineModel| {
        let pace = JobSchedule { schedule: Schedule::Learned { by }, grace: Duration::ZERO };
        job::JobEvent::Reserve(JobRegistration::new(name, pace))
    };
    let at_least = Duration::from_secs(30);
    let beat = Beat {
        job: job(),
        at: moment(700),
        health: Some(Health::Critical),
        ttl: Some(-1),
        then: Some(Health::Unknown),
        elapsed: Some(110),
        value: Some(42.5.into()),
        summary: "slow".to_owned(),
    };
    vec![
        reserved(DeadlineModel::Arrivals { one_in: FalseAlarmRate::new(10_000), at_least }),
        reserved(DeadlineModel::PaceHb),
        job::JobEvent::Beat(beat),
        job::JobEvent::Vote { job: job(), up: true },
    ]
}

fn words() -> Vec<AlertEvent> {
    let labels = BTreeMap::from([("alertname".to_owned(), "Down".to_owned())]);
    let alert =
        Alert::new(labels, "it is down", moment(700), Some(moment(900))).expect("it is an alert");
    let ended =
        AlertEvent::Ended { alert: alert.id(), starts_at: Some(moment(700)), at: moment(800) };
    vec![AlertEvent::Fires(alert), ended]
}

fn a_storm() -> Trigger {
    let (silent, zone) = (vec![id(2), id(3)], Some("a".to_owned()));
    Trigger::Storm { silent, zone, cause: StormCause::Zone, since: moment(700) }
}

fn on_a_ladder() -> Trigger {
    let failing = vec![Failing { peer: id(2), check: name("web"), since: moment(700) }];
    Trigger::Ladder { ladder: name("shop"), level: 3, failing, since: moment(800) }
}

fn report() -> SignedReport {
    let verified = Verification { incident: IncidentId(300), attempt: 2, settled: true };
    let state = CheckState {
        verdict: Verdict::Fail,
        since: moment(700),
        summary: "no such file".to_owned(),
        verified: Some(verified),
        flapping: true,
        muted_by: Some(name("host")),
        unstable_since: Some(moment(600)),
    };
    let report = Report {
        peer: id(2),
        generation: 3,
        sequence: 4,
        checks: BTreeMap::from([(name("web"), state)]),
        facts: BTreeMap::from([("kernel".to_owned(), "6.1".to_owned())]),
        details: Default::default(),
    };
    sign_report_in(2, report, protocol::types::format::Format::OLDEST)
}

fn order() -> SignedOrder {
    ordered(77, moment(90_000), Action::Unfreeze)
}

fn ledger() -> Ledger {
    let mut mesh = Mesh::of(2);
    mesh.documents(DOCUMENTS).expect("valid");
    let incident = mesh.open(2);
    mesh.done(1, Record::Held { incident, refusal: Refusal::NoRunbook, edit: None });
    mesh.assign(incident, 2);
    mesh.report(incident, 2, Outcome::Failed);
    mesh.done(
        1,
        Record::JobEventsReceived { words: job_words().into_iter().take(7).collect(), nonce: None },
    );
    mesh.done(1, Record::JobEventsReceived { words: beats("shop/pace"), nonce: Some(9) });
    mesh.ledger
}

/// The value encodes to the bytes of the fixture and decodes from them.
fn holds<T: Serialize + DeserializeOwned + PartialEq + Debug>(name: &str, value: &T) {
    let hex = |bytes: &[u8]| data_encoding::HEXLOWER.encode(bytes);
    let line = FIXTURE.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    let encoded = hex(&codec::encode(value));
    if line.is_none() && std::env::var_os("HEARTEN_WRITE_FIXTURES").is_some() {
        // Writes to the working tree. The next build includes the new line.
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/version-1.txt");
        let mut file = std::fs::File::options().append(true).open(path).expect("the fixture");
        std::io::Write::write_all(&mut file, format!("{name} {encoded}\n").as_bytes())
            .expect("written");
        return;
    }
    let Some(line) = line else { panic!("the fixture lacks this line:\n{name} {encoded}") };
    let bytes = data_encoding::HEXLOWER.decode(line.as_bytes()).expect("hex");
    let read: T = codec::decode(&bytes).expect("version 1 is readable");
    assert_eq!(&read, value, "{name} reads as it was written");
    assert_eq!(encoded, line, "{name} is written as it was");
}

#[test]
fn version_1_records_keep_their_format() {
    for (name, record) in records() {
        holds(name, &Entry { at: moment(60_000), by: id(1), term: 7, record });
    }
}

#[test]
fn version_1_reports_and_orders_keep_their_format_and_signatures() {
    holds("report", &report());
    assert!(report().is_by(&info(2).public_key));
    holds("order", &order());
    assert!(order().is_authorised(&crate::common::trust()));
}

#[test]
fn version_1_ledger_keeps_its_format() {
    holds("ledger", &ledger());
}

#[test]
fn refusals_and_outcomes_keep_their_numbers() {
    // Only append to enums that are sent or stored: the number is the position of the variant.
    let number = |bytes: Vec<u8>| bytes[1];
    assert_eq!(number(codec::encode(&Refusal::AlreadyFounded)), 0);
    assert_eq!(number(codec::encode(&Refusal::TokenUsed)), 9);
    assert_eq!(number(codec::encode(&Refusal::NoRunbook)), 26);
    assert_eq!(number(codec::encode(&Refusal::OrderSpent)), 36);
    assert_eq!(number(codec::encode(&Refusal::PeerNotRunning)), 37);
    assert_eq!(number(codec::encode(&Outcome::Unknown)), 4);
}

#[test]
fn slice_keeps_its_format() {
    let (mut mesh, mut slicer) = (Mesh::of(4), protocol::ledger::slice::Slicer::default());
    mesh.upgrade_to(protocol::types::format::Format(6));
    mesh.documents(DOCUMENTS).expect("valid documents");
    mesh.open(2);
    slicer.follow(&mesh.ledger);
    let stored = codec::encode(&slicer.slice_for(id(2)));
    holds("slice", &stored);
    let read: protocol::ledger::slice::Slice = codec::decode(&stored).expect("a slice");
    assert_eq!(read.to_ledger().incidents(), mesh.ledger.incidents());
}
