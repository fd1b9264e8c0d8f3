//! Assignments: every rule for which the ledger refuses one.

use crate::common::{DOCUMENTS, Mesh, at, evidence_by, failing, id, silent, without_evidence};
use protocol::{
    record::{ProbeResult, Record, Trigger, operator_command::Action},
    types::{
        id::IncidentId,
        outcome::{Outcome, Part},
        refusal::Refusal,
        silence::Silence,
        time::Timestamp,
    },
};

fn limited(size: u64, limits: &str) -> Mesh {
    let mut mesh = Mesh::of(size);
    mesh.documents(&format!("{}\n[limits]\n{limits}\n", without_evidence())).expect("valid");
    mesh
}

/// The fields of a valid assignment to peer 2. Each test makes one of them wrong.
fn given(mesh: &Mesh, incident: IncidentId) -> (u32, u32, u64, Timestamp, Timestamp) {
    let Record::Assigned { attempt, step, start_by, until, .. } = mesh.next(incident, 2) else {
        panic!("an assignment")
    };
    (attempt, step, 2, start_by, until)
}

fn assigned(
    incident: IncidentId,
    (attempt, step, worker, start_by, until): (u32, u32, u64, Timestamp, Timestamp),
) -> Record {
    let part = Part::Act;
    Record::Assigned {
        incident,
        attempt,
        step,
        part,
        worker: id(worker),
        start_by,
        until,
        claim: None,
    }
}

#[test]
fn step_is_assigned_only_to_a_host_allowed_by_the_runbook() {
    let mut mesh = Mesh::ready(4);
    let incident = mesh.open(2);
    for worker in [1, 3, 9] {
        let refusal = mesh.assign_refused(incident, worker);
        assert!(matches!(refusal, Refusal::Misassigned { .. }), "affected, not {worker}");
    }
    mesh.assign(incident, 2);
    let three = [1, 3, 4].map(|n| (n, ProbeResult::NoAnswer));
    let silence = mesh.opened(2, silent(900, &three));
    for worker in [2, 9] {
        let refusal = mesh.assign_refused(silence, worker);
        assert!(matches!(refusal, Refusal::Misassigned { .. }), "a neighbor, not {worker}");
    }
    mesh.assign(silence, 3);
}

#[test]
fn leader_step_is_assigned_only_to_the_leader() {
    let mut mesh = Mesh::of(3);
    let text = without_evidence().replace("by = \"neighbor\"", "by = \"leader\"");
    mesh.documents(&text).expect("valid");
    let silence =
        mesh.opened(2, silent(900, &[(1, ProbeResult::NoAnswer), (3, ProbeResult::NoAnswer)]));
    assert!(matches!(mesh.assign_refused(silence, 3), Refusal::Misassigned { .. }));
    mesh.assign(silence, 1);
}

#[test]
fn assignment_with_wrong_attempt_step_or_deadline_is_refused() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    let right = given(&mesh, incident);
    let wrong_attempt = assigned(incident, (2, right.1, right.2, right.3, right.4));
    assert_eq!(
        mesh.refused(1, wrong_attempt),
        Refusal::AttemptOutOfOrder { incident, attempt: 2, expected: 1 }
    );
    let wrong_step = assigned(incident, (1, 1, right.2, right.3, right.4));
    assert!(matches!(mesh.refused(1, wrong_step), Refusal::Misassigned { .. }));
    let too_short =
        assigned(incident, (1, 0, right.2, right.3, right.3.plus(crate::common::seconds(11))));
    assert!(matches!(mesh.refused(1, too_short), Refusal::Misassigned { .. }));
    mesh.done(1, assigned(incident, right));
}

#[test]
fn incident_has_only_one_attempt_at_a_time() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    mesh.assign(incident, 2);
    let until = mesh.incident(incident).attempts[0].until;
    let under_way = Refusal::AttemptUnderWay { incident, attempt: 1, until };
    assert_eq!(mesh.assign_refused(incident, 2), under_way);
    mesh.wait(3_600);
    assert_eq!(mesh.assign_refused(incident, 2), under_way, "until the log says that it is lost");
}

#[test]
fn host_that_stopped_or_left_is_not_assigned_a_step() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    mesh.done(2, Record::PeerStopped { peer: id(2) });
    assert_eq!(mesh.assign_refused(incident, 2), Refusal::PeerNotRunning);
    mesh.done(2, Record::PeerLeft { peer: id(2) });
    assert!(matches!(mesh.assign_refused(incident, 2), Refusal::Misassigned { .. }));
}

#[test]
fn no_step_is_assigned_without_a_runbook() {
    let mut mesh = Mesh::of(3);
    let check = "[[check]]\nname = \"web\"\ncommand = \"true\"\n";
    mesh.documents(check).expect("valid");
    let incident = mesh.open(2);
    assert_eq!(mesh.assign_refused(incident, 2), Refusal::NoRunbook);
}

#[test]
fn first_step_waits_for_evidence_or_its_deadline() {
    for taken in [true, false] {
        let mut mesh = Mesh::of(3);
        mesh.documents(DOCUMENTS).expect("valid");
        let incident = mesh.open(2);
        let until = mesh.incident(incident).evidence_until;
        assert_eq!(until, at(mesh.now + 10_000), "the step's limit and a margin");
        assert_eq!(mesh.assign_refused(incident, 2), Refusal::AwaitingEvidence { until });
        if taken {
            mesh.done(2, Record::EvidenceTaken { incident, evidence: evidence_by(2) });
        } else {
            mesh.now = until.millis();
        }
        mesh.assign(incident, 2);
    }
}

#[test]
fn no_step_is_assigned_while_the_host_settles() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    mesh.climb(incident, 2, Outcome::Failed);
    let until = at(mesh.now + 2_000);
    assert_eq!(mesh.assign_refused(incident, 2), Refusal::Settling { until });
    let silence =
        mesh.opened(2, silent(900, &[(1, ProbeResult::NoAnswer), (3, ProbeResult::NoAnswer)]));
    assert_eq!(mesh.assign_refused(silence, 3), Refusal::Settling { until });
    mesh.wait(2);
    mesh.assign(incident, 2);
}

#[test]
fn short_settle_time_does_not_shorten_a_longer_one() {
    let mut mesh = Mesh::of(3);
    let text = without_evidence().replace("name = \"power\"", "name = \"power\"\nsettle = \"0s\"");
    let text = text.replacen(
        "timeout = \"10s\"\nsettle = \"2s\"\n\n[[runbook.step]]\nname = \"tell\"",
        "timeout = \"10s\"\n\n[[runbook.step]]\nname = \"tell\"",
        1,
    );
    let text = text.replacen("settle = \"2s\"", "settle = \"60s\"", 1);
    mesh.documents(&text).expect("valid");
    let incident = mesh.open(2);
    let silence =
        mesh.opened(2, silent(900, &[(1, ProbeResult::NoAnswer), (3, ProbeResult::NoAnswer)]));
    mesh.assign(incident, 2);
    mesh.assign(silence, 3);
    mesh.report(incident, 2, Outcome::Failed);
    let until = at(mesh.now + 60_000);
    mesh.report(silence, 3, Outcome::Failed);
    assert_eq!(mesh.assign_refused(incident, 2), Refusal::Settling { until });
}

#[test]
fn cooldown_delays_the_next_repair_of_the_same_host() {
    let mut mesh = Mesh::ready(3);
    mesh.documents("[limits]\nat_once = 2").expect("valid");
    let incident = mesh.open(2);
    mesh.climb(incident, 2, Outcome::Succeeded);
    let acted = mesh.now;
    mesh.resolve(incident);
    mesh.wait(10);
    let again = mesh.open(2);
    let runbook = crate::common::name("restart-web");
    let until = at(acted + 60_000);
    assert_eq!(mesh.assign_refused(again, 2), Refusal::CoolDown { runbook, until });
    let elsewhere = mesh.open(3);
    mesh.assign(elsewhere, 3);
    mesh.now = until.millis();
    mesh.assign(again, 2);
}

#[test]
fn cooldown_of_a_crashed_agent_does_not_delay_the_repair_of_an_unreachable_host() {
    let mut mesh = Mesh::ready(3);
    let silence = |mesh: &mut Mesh, seen: Silence| {
        let mut trigger =
            silent(mesh.now, &[(1, ProbeResult::NoAnswer), (3, ProbeResult::NoAnswer)]);
        if let Trigger::Silent { kind, .. } = &mut trigger {
            *kind = seen;
        }
        mesh.opened(2, trigger)
    };
    let crashed = silence(&mut mesh, Silence::AgentDown);
    mesh.climb(crashed, 3, Outcome::Succeeded);
    mesh.resolve(crashed);
    mesh.wait(8);
    let unplugged = silence(&mut mesh, Silence::Unreachable);
    mesh.climb(unplugged, 3, Outcome::Succeeded);
    mesh.resolve(unplugged);
    mesh.wait(8);
    let again = silence(&mut mesh, Silence::Unreachable);
    assert!(matches!(mesh.assign_refused(again, 3), Refusal::CoolDown { .. }));
}

#[test]
fn refused_attempt_does_not_start_the_cooldown() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    mesh.climb(incident, 2, Outcome::Refused);
    mesh.assign(incident, 2);
    mesh.report(incident, 2, Outcome::Refused);
    mesh.resolve(incident);
    mesh.wait(1);
    let again = mesh.open(2);
    mesh.assign(again, 2);
}

#[test]
fn concurrent_repairs_are_limited() {
    let mut mesh = limited(5, "at_once = 2");
    let incidents: Vec<IncidentId> = (2..=4).map(|n| mesh.open(n)).collect();
    mesh.assign(incidents[0], 2);
    mesh.assign(incidents[1], 3);
    let full = Refusal::BlastRadius { scope: "in the mesh".to_owned(), limit: 2, in_flight: 2 };
    assert_eq!(mesh.assign_refused(incidents[2], 4), full);
    mesh.report(incidents[0], 2, Outcome::Succeeded);
    assert_eq!(mesh.assign_refused(incidents[2], 4), full, "its effect is still looked at");
    mesh.resolve(incidents[0]);
    mesh.assign(incidents[2], 4);
}

#[test]
fn share_limit_counts_all_hosts_and_allows_at_least_one_repair() {
    for (size, percent, allowed) in [(2, 1, 1), (5, 30, 1), (8, 25, 2), (9, 34, 3)] {
        let mut mesh = limited(size, &format!("share_percent = {percent}"));
        for n in 1..=allowed {
            let incident = mesh.open(n);
            mesh.assign(incident, n);
        }
        let incident = mesh.open(allowed + 1);
        let count = |n: u64| u32::try_from(n).expect("few");
        assert_eq!(
            mesh.assign_refused(incident, allowed + 1),
            Refusal::Share {
                scope: "that this runbook is for".to_owned(),
                limit: count(allowed),
                share_percent: percent,
                in_flight: count(allowed),
                of: count(size)
            }
        );
    }
}

#[test]
fn two_repairs_of_one_host_count_as_one() {
    let mut mesh = limited(4, "share_percent = 1");
    let incident = mesh.open(2);
    mesh.assign(incident, 2);
    let silence = mesh.opened(
        2,
        silent(
            900,
            &[(1, ProbeResult::NoAnswer), (3, ProbeResult::NoAnswer), (4, ProbeResult::NoAnswer)],
        ),
    );
    mesh.assign(silence, 3);
}

#[test]
fn no_step_is_assigned_while_the_mesh_is_frozen() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.open(2);
    mesh.order(Action::Freeze { reason: "a move".to_owned() }).expect("frozen");
    let since = at(mesh.now);
    let reason = "a move".to_owned();
    assert_eq!(mesh.assign_refused(incident, 2), Refusal::Frozen { since, reason });
    mesh.order(Action::Unfreeze).expect("unfrozen");
    mesh.assign(incident, 2);
}

#[test]
fn attempt_of_a_closed_incident_counts_toward_limits_until_it_ends() {
    let mut mesh = limited(5, "at_once = 1");
    let first = mesh.open(2);
    mesh.assign(first, 2);
    let until = mesh.incident(first).attempts[0].until;
    mesh.order(Action::Close { incident: first, reason: "mine".to_owned() }).expect("closed");
    mesh.wait(1);
    let second = mesh.open(3);
    let full = Refusal::BlastRadius { scope: "in the mesh".to_owned(), limit: 1, in_flight: 1 };
    assert_eq!(mesh.assign_refused(second, 3), full);
    let same = mesh.open(2);
    let acting = Refusal::AttemptUnderWay { incident: first, attempt: 1, until };
    assert_eq!(mesh.assign_refused(same, 2), acting);
    let mut reported = mesh.clone();
    reported.report(first, 2, Outcome::Succeeded);
    reported.assign(second, 3);
    mesh.now = until.millis();
    mesh.assign(second, 3);
}

#[test]
fn document_change_does_not_affect_open_incidents() {
    let mut mesh = Mesh::ready(3);
    let incident = mesh.opened(2, failing(1));
    let text = without_evidence().replace("name = \"restart\"", "name = \"other\"");
    mesh.documents(&text).expect("valid");
    let step = mesh.incident(incident).next_step().map(|step| step.name.clone());
    assert_eq!(step.as_deref(), Some("restart"));
}
