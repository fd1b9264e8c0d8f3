//! Incidents in the ledger: opening, witnesses, evidence, reports, lost workers, notifications and
//! ends. Refused records change nothing.

use crate::common::{Mesh, at, ended, evidence_by, failing, id, silent};
use ProbeResult::{Heard, NoAnswer, Reached, Refused, SelfDegraded, Unreachable};
use protocol::{
    ledger::{
        incident::{Fact, NotificationKind},
        record_limits::OUTPUT_BYTES_MAX,
    },
    record::{
        DeliveryStatus, ProbeResult, Record, Trigger, attempt_report::AttemptReport,
        operator_command::Action,
    },
    types::{id::IncidentId, incident_state::IncidentState, outcome::Outcome, refusal::Refusal},
};

const NOWHERE: IncidentId = IncidentId(1_000_000);

fn opening(peer: u64, trigger: Trigger) -> Record {
    Record::Opened { peer: id(peer), trigger }
}

fn reported(incident: IncidentId, attempt: u32, outcome: Outcome) -> Record {
    Record::Reported { incident, attempt, report: ended(outcome) }
}

fn lost(incident: IncidentId, attempt: u32) -> Record {
    Record::Lost { incident, attempt, reason: "nothing was heard".to_owned() }
}

fn held(incident: IncidentId, refusal: Refusal) -> Record {
    Record::Held { incident, refusal, edit: None }
}

fn close(mesh: &mut Mesh, incident: IncidentId) {
    mesh.order(Action::Close { incident, reason: "enough".to_owned() }).expect("closed");
}

fn acting(mesh: &mut Mesh) -> IncidentId {
    let incident = mesh.open(2);
    mesh.assign(incident, 2);
    incident
}

#[test]
fn incident_for_an_unknown_host_or_check_is_refused() {
    let mut mesh = Mesh::ready(3);
    let unknown = mesh.refused(1, opening(9, failing(1)));
    assert_eq!(unknown, Refusal::UnknownPeer { peer: id(9).to_string() });
    let Trigger::Check { verdict, since, summary, .. } = failing(1) else { panic!("a check") };
    let trigger = Trigger::Check { check: crate::common::name("other"), verdict, since, summary };
    assert!(matches!(mesh.refused(1, opening(2, trigger)), Refusal::Misassigned { .. }));
}

#[test]
fn duplicate_incident_for_the_same_failure_is_refused() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.opened(2, failing(500));
    let refusal = mesh.refused(1, opening(2, failing(600)));
    assert_eq!(refusal, Refusal::AlreadyOpen { incident });
    close(&mut mesh, incident);
    let refusal = mesh.refused(1, opening(2, failing(500)));
    assert_eq!(refusal, Refusal::IncidentOver { incident }, "the operator closed this episode");
    mesh.opened(2, failing(600));
}

#[test]
fn silence_requires_the_leader_and_most_available_witnesses() {
    // The size of the mesh, the witness reports about peer 2, and, if refused, how many agree and
    // how many are needed.
    type Row = (u64, &'static [(u64, ProbeResult)], Option<(u32, u32)>);
    let table: &[Row] = &[
        (2, &[(1, NoAnswer)], None),
        (2, &[], Some((0, 1))),
        (3, &[(1, NoAnswer)], Some((1, 2))),
        (3, &[(3, NoAnswer)], Some((1, 2))),
        (3, &[(1, NoAnswer), (3, Refused)], None),
        (3, &[(1, NoAnswer), (3, Reached)], Some((1, 2))),
        (3, &[(1, NoAnswer), (2, NoAnswer)], Some((1, 2))),
        (3, &[(1, NoAnswer), (1, NoAnswer)], Some((1, 2))),
        (3, &[(1, NoAnswer), (9, NoAnswer)], Some((1, 2))),
        (5, &[(1, NoAnswer), (3, NoAnswer)], Some((2, 3))),
        (5, &[(1, NoAnswer), (3, NoAnswer), (3, NoAnswer)], Some((2, 3))),
        (5, &[(3, NoAnswer), (4, NoAnswer), (5, NoAnswer)], Some((3, 2))),
        (5, &[(1, NoAnswer), (3, NoAnswer), (4, Unreachable)], None),
        (5, &[(1, NoAnswer), (3, NoAnswer), (4, SelfDegraded), (5, Unreachable)], None),
        (5, &[(1, NoAnswer), (3, SelfDegraded), (4, Unreachable)], Some((1, 2))),
        (5, &[(1, NoAnswer), (3, NoAnswer), (4, Heard)], Some((2, 2))),
        (5, &[(1, SelfDegraded), (3, NoAnswer), (4, NoAnswer)], Some((2, 2))),
        (5, &[(1, NoAnswer), (3, NoAnswer), (4, NoAnswer)], None),
        (5, &[(1, NoAnswer), (3, NoAnswer), (4, NoAnswer), (5, Reached)], Some((3, 2))),
        (5, &[(1, Reached), (3, NoAnswer), (4, NoAnswer)], Some((2, 2))),
    ];
    for (size, witnesses, refusal) in table {
        let mut mesh = Mesh::ready(*size);
        let record = opening(2, silent(900, witnesses));
        let alive = witnesses.iter().filter(|(_, seen)| seen.is_life()).count();
        let alive = u32::try_from(alive).unwrap();
        match refusal {
            None => drop(mesh.done(1, record)),
            Some((agreeing, needed)) => assert_eq!(
                mesh.refused(1, record),
                Refusal::NotAttested { agreeing: *agreeing, needed: *needed, alive },
                "{size} hosts, {witnesses:?}"
            ),
        }
    }
}

#[test]
fn silent_host_is_not_a_witness() {
    let mut mesh = Mesh::ready(4);
    mesh.opened(4, silent(900, &[(1, NoAnswer), (2, NoAnswer), (3, NoAnswer)]));
    let one_is_silent = silent(900, &[(1, NoAnswer), (4, NoAnswer)]);
    let refusal = mesh.refused(1, opening(3, one_is_silent));
    assert_eq!(refusal, Refusal::NotAttested { agreeing: 1, needed: 2, alive: 0 });
    mesh.opened(3, silent(900, &[(1, NoAnswer), (2, NoAnswer)]));
}

#[test]
fn stopped_host_is_not_considered_silent() {
    let mut mesh = Mesh::ready(3);
    mesh.done(2, Record::PeerStopped { peer: id(2) });
    let record = opening(2, silent(900, &[(1, NoAnswer), (3, NoAnswer)]));
    assert_eq!(mesh.refused(1, record), Refusal::PeerNotRunning);
}

#[test]
fn evidence_is_accepted_once_and_only_from_the_assigned_host() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    let taken = |evidence| Record::EvidenceTaken { incident, evidence };
    assert!(matches!(mesh.refused(3, taken(evidence_by(3))), Refusal::NotAllowed { .. }));
    assert!(matches!(mesh.refused(2, taken(evidence_by(3))), Refusal::NotAllowed { .. }));
    mesh.done(2, taken(evidence_by(2)));
    assert!(matches!(mesh.refused(2, taken(evidence_by(2))), Refusal::WrongState { .. }));
    mesh.resolve(incident);
    assert_eq!(mesh.refused(2, taken(evidence_by(2))), Refusal::IncidentOver { incident });
    let nowhere = Record::EvidenceTaken { incident: NOWHERE, evidence: evidence_by(2) };
    assert_eq!(mesh.refused(2, nowhere), Refusal::UnknownIncident { incident: NOWHERE });
}

#[test]
fn leader_collects_the_evidence_about_a_silent_host() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.opened(2, silent(900, &[(1, NoAnswer), (3, NoAnswer)]));
    let taken = |evidence| Record::EvidenceTaken { incident, evidence };
    assert!(matches!(mesh.refused(2, taken(evidence_by(2))), Refusal::NotAllowed { .. }));
    mesh.done(1, taken(evidence_by(1)));
}

#[test]
fn outcome_is_accepted_once_and_only_from_the_worker() {
    let mut mesh = Mesh::ready(3);
    let incident = acting(&mut mesh);
    let failed = |attempt| reported(incident, attempt, Outcome::Failed);
    assert!(matches!(mesh.refused(3, failed(1)), Refusal::NotAllowed { .. }));
    assert!(matches!(mesh.refused(2, failed(2)), Refusal::WrongState { .. }));
    let nowhere = reported(NOWHERE, 1, Outcome::Failed);
    assert_eq!(mesh.refused(2, nowhere), Refusal::UnknownIncident { incident: NOWHERE });
    let output = "x".repeat(OUTPUT_BYTES_MAX + 1);
    let report = AttemptReport { output, ..ended(Outcome::Failed) };
    let large = Record::Reported { incident, attempt: 1, report };
    assert!(matches!(mesh.refused(2, large), Refusal::TooLarge { .. }));
    mesh.done(2, failed(1));
    assert!(matches!(mesh.refused(2, failed(1)), Refusal::WrongState { .. }));
    assert_eq!(mesh.incident(incident).next_step_index, 1);
}

#[test]
fn attempt_is_lost_only_after_its_deadline() {
    let mut mesh = Mesh::ready(3);
    let incident = acting(&mut mesh);
    let until = mesh.incident(incident).attempts[0].until;
    assert_eq!(
        mesh.refused(1, lost(incident, 1)),
        Refusal::AttemptUnderWay { incident, attempt: 1, until }
    );
    mesh.now = until.millis();
    assert!(matches!(mesh.refused(1, lost(incident, 2)), Refusal::WrongState { .. }));
    mesh.done(1, lost(incident, 1));
    assert!(matches!(mesh.refused(1, lost(incident, 1)), Refusal::WrongState { .. }));
    assert_eq!(mesh.incident(incident).attempts[0].outcome(), Some(Outcome::Unknown));
}

#[test]
fn late_outcome_is_stored_without_changing_the_incident_state() {
    let mut mesh = Mesh::ready(3);
    let incident = acting(&mut mesh);
    mesh.wait(120);
    mesh.done(1, lost(incident, 1));
    let before = mesh.incident(incident).clone();
    mesh.done(2, reported(incident, 1, Outcome::Failed));
    let after = mesh.incident(incident);
    assert_eq!((after.next_step_index, after.state), (before.next_step_index, before.state));
    assert_eq!(after.attempts[0].ended_at, before.attempts[0].ended_at);
    assert_eq!(after.attempts[0].outcome(), Some(Outcome::Failed));
}

#[test]
fn late_outcome_ends_the_hold_for_an_unknown_outcome() {
    let mut mesh = Mesh::ready(3);
    let incident = acting(&mut mesh);
    mesh.wait(120);
    mesh.done(1, lost(incident, 1));
    let asked = Refusal::UnknownOutcome { incident, attempt: 1 };
    assert_eq!(mesh.assign_refused(incident, 2), asked);
    mesh.done(1, held(incident, asked));
    mesh.done(2, reported(incident, 1, Outcome::Failed));
    assert_eq!(mesh.incident(incident).held, None);
    mesh.wait(10);
    mesh.assign(incident, 2);
}

#[test]
fn late_unknown_outcome_keeps_the_incident_on_hold() {
    let mut mesh = Mesh::ready(3);
    let incident = acting(&mut mesh);
    mesh.wait(120);
    mesh.done(1, lost(incident, 1));
    let asked = Refusal::UnknownOutcome { incident, attempt: 1 };
    mesh.done(1, held(incident, asked.clone()));
    mesh.done(2, reported(incident, 1, Outcome::Unknown));
    assert_eq!(mesh.incident(incident).held, Some(asked));
}

#[test]
fn refused_step_is_attempted_at_most_three_times() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    for expected in [0, 0, 1] {
        mesh.climb(incident, 2, Outcome::Refused);
        assert_eq!(mesh.incident(incident).next_step_index, expected);
    }
}

#[test]
fn same_hold_reason_is_recorded_only_once() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    mesh.done(1, held(incident, Refusal::NoRunbook));
    let again = mesh.refused(1, held(incident, Refusal::NoRunbook));
    assert!(matches!(again, Refusal::WrongState { .. }));
    assert_eq!(mesh.incident(incident).state, IncidentState::Waiting);
}

#[test]
fn incident_state_cannot_change_during_an_attempt() {
    let mut mesh = Mesh::ready(3);
    let incident = acting(&mut mesh);
    let until = mesh.incident(incident).attempts[0].until;
    for record in [
        held(incident, Refusal::NoRunbook),
        Record::Resolved { incident, reason: String::new() },
        Record::HandedOver { incident, reason: String::new() },
        mesh.next(incident, 2),
    ] {
        assert_eq!(
            mesh.refused(1, record),
            Refusal::AttemptUnderWay { incident, attempt: 1, until }
        );
    }
    let called = mesh.refused(1, Record::Called { incident, step: 0 });
    assert!(matches!(called, Refusal::WrongState { .. }));
}

#[test]
fn resolved_incident_cannot_be_changed() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    mesh.resolve(incident);
    for record in [
        held(incident, Refusal::NoRunbook),
        lost(incident, 1),
        Record::Called { incident, step: 0 },
        Record::Resolved { incident, reason: String::new() },
        Record::HandedOver { incident, reason: String::new() },
        mesh.next(incident, 2),
    ] {
        assert_eq!(mesh.refused(1, record), Refusal::IncidentOver { incident });
    }
    let closed = mesh.order_refused(Action::Close { incident, reason: String::new() });
    assert_eq!(closed, Refusal::IncidentOver { incident });
    let unknown = Action::Close { incident: NOWHERE, reason: String::new() };
    assert_eq!(mesh.order_refused(unknown), Refusal::UnknownIncident { incident: NOWHERE });
}

#[test]
fn records_for_an_unknown_incident_are_refused() {
    let mut mesh = Mesh::ready(3);
    for record in [
        held(NOWHERE, Refusal::NoRunbook),
        lost(NOWHERE, 1),
        Record::Called { incident: NOWHERE, step: 0 },
        Record::Resolved { incident: NOWHERE, reason: String::new() },
        Record::HandedOver { incident: NOWHERE, reason: String::new() },
        Record::Notified {
            incident: NOWHERE,
            notice: 1,
            delivered: DeliveryStatus::Yes,
            detail: String::new(),
        },
    ] {
        assert_eq!(mesh.refused(1, record), Refusal::UnknownIncident { incident: NOWHERE });
    }
}

#[test]
fn notifications_are_due_at_the_notify_step_and_on_resolution() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    let called = |step| Record::Called { incident, step };
    assert!(matches!(mesh.refused(1, called(0)), Refusal::WrongState { .. }));
    for _ in 0..2 {
        mesh.climb(incident, 2, Outcome::Failed);
        mesh.wait(10);
    }
    assert!(matches!(mesh.refused(1, called(1)), Refusal::WrongState { .. }));
    assert!(matches!(mesh.assign_refused(incident, 2), Refusal::WrongState { .. }));
    mesh.done(1, called(2));
    assert_eq!(mesh.incident(incident).state, IncidentState::HandedOver);
    let again = mesh.refused(1, Record::HandedOver { incident, reason: String::new() });
    assert!(matches!(again, Refusal::WrongState { .. }));
    assert!(matches!(mesh.assign_refused(incident, 2), Refusal::WrongState { .. }));
    let answer = |notice| Record::Notified {
        incident,
        notice,
        delivered: DeliveryStatus::Yes,
        detail: "200".to_owned(),
    };
    let not_due = |notice| Refusal::NoticeNotDue { incident, notice };
    assert_eq!(mesh.refused(1, answer(2)), not_due(2));
    mesh.done(1, answer(1));
    assert_eq!(mesh.refused(1, answer(1)), not_due(1));
    mesh.resolve(incident);
    let news: Vec<NotificationKind> =
        mesh.ledger.notices_due().map(|(_, notice)| notice.news).collect();
    assert_eq!(news, [NotificationKind::Resolved]);
    mesh.done(1, answer(2));
    assert_eq!(mesh.ledger.notices_due().count(), 0);
}

/// An incident is resolved while a notification is still due.
fn over_while_due(mesh: &mut Mesh) -> IncidentId {
    let incident = mesh.open(2);
    mesh.done(1, Record::HandedOver { incident, reason: "enough".to_owned() });
    assert_eq!(mesh.ledger.notices_due().count(), 1);
    mesh.resolve(incident);
    incident
}

#[test]
fn resolution_is_notified_unless_the_first_notification_failed() {
    for (delivered, ends) in
        [(DeliveryStatus::No, 0), (DeliveryStatus::Unknown, 1), (DeliveryStatus::Yes, 1)]
    {
        let mut mesh = Mesh::ready(3);
        let incident = over_while_due(&mut mesh);
        assert_eq!(mesh.ledger.notices_due().count(), 1, "it may be out");
        let text = |notice| Record::Notified { incident, notice, delivered, detail: String::new() };
        mesh.done(1, text(1));
        let due: Vec<NotificationKind> =
            mesh.ledger.notices_due().map(|(_, notice)| notice.news).collect();
        assert_eq!(due, vec![NotificationKind::Resolved; ends], "{delivered:?}");
        if ends == 1 {
            mesh.done(1, text(2));
        }
        assert_eq!(mesh.ledger.notices_due().count(), 0, "and the end has no end");
    }
}

#[test]
fn notification_delayed_by_quiet_hours_is_dropped_on_resolution() {
    let mut mesh = Mesh::ready(3);
    let always = "quiet = { cron = \"0 0 * * *\", lasts = \"24h\" }\n";
    let kind = "kind = \"webhook\"\n";
    let quiet = crate::common::DOCUMENTS.replace(kind, &format!("{kind}{always}"));
    assert!(quiet.contains(always), "{quiet}");
    mesh.documents(&quiet).unwrap();
    over_while_due(&mut mesh);
    assert_eq!(mesh.ledger.notices_due().count(), 0);
}

#[test]
fn log_time_never_goes_back() {
    let mut mesh = Mesh::ready(3);
    mesh.now = 50_000;
    let first = mesh.open(2);
    mesh.now = 10;
    let second = mesh.opened(3, failing(1));
    assert_eq!(mesh.incident(first).opened_at, at(50_000));
    assert_eq!(mesh.incident(second).opened_at, at(50_000));
    let facts: Vec<&Fact> = mesh.incident(second).timeline.iter().map(|line| &line.fact).collect();
    assert_eq!(facts, [&Fact::Opened]);
}

#[test]
fn analysis_of_a_plugin_delays_the_repair_and_may_arrive_after_the_end() {
    let mut mesh = Mesh::ready(3);
    mesh.documents("[[check]]\nname = 'web'\nplugin = '/p'\ntimeout = '20s'").expect("valid");
    let incident = mesh.open(2);
    mesh.wait(20);
    assert!(matches!(mesh.assign_refused(incident, 2), Refusal::AwaitingEvidence { .. }));
    mesh.resolve(incident);
    mesh.done(2, Record::EvidenceTaken { incident, evidence: evidence_by(2) });
    assert_eq!(mesh.incident(incident).evidence, Some(evidence_by(2)));
}
