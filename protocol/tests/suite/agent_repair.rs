//! An incident from end to end, with real agents and a log that commits at once.

use crate::common::driver::{Driver, Effect};
use protocol::{
    agent::{Input, Output},
    ledger::incident::{Fact, NotificationKind},
    record::Record,
    types::{incident_state::IncidentState, outcome::Outcome, refusal::Refusal, verdict::Verdict},
};

fn state(driver: &Driver) -> Option<IncidentState> {
    driver.ledger.incidents().values().last().map(|incident| incident.state)
}

#[test]
fn failing_check_is_repaired_on_the_affected_host() {
    let mut driver = Driver::of(3);
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(driver.executed(), [(2, "restart".to_owned())]);
    let incident = driver.incident();
    assert!(
        matches!(
            incident.timeline.iter().map(|line| &line.fact).collect::<Vec<_>>()[..],
            [
                Fact::Opened,
                Fact::EvidenceTaken,
                Fact::Assigned(1),
                Fact::Reported(1),
                Fact::Resolved(_)
            ]
        ),
        "{:?}",
        incident.timeline
    );
    let place = |like: fn(&Output) -> bool| driver.outputs.iter().position(|(_, _, o)| like(o));
    let recorded = place(|output| matches!(output, Output::RecordStart { .. }));
    let executed = place(|output| matches!(output, Output::Execute(_)));
    let evidence = place(|output| matches!(output, Output::TakeEvidence { .. }));
    assert!(evidence.is_some() && evidence < recorded && recorded < executed);
}

#[test]
fn healthy_mesh_writes_nothing_to_the_log() {
    let mut driver = Driver::of(3);
    driver.pass(10_000);
    let (log, text) = (driver.log.len(), driver.outputs.len());
    driver.pass(10_000);
    assert_eq!(driver.log.len(), log, "nothing is written");
    let outputs = &driver.outputs[text..];
    assert!(outputs.iter().all(|(_, _, output)| matches!(output, Output::RunCheck { .. })));
    for (n, host) in &driver.hosts {
        let sleep = host.agent.sleep(driver.clock(*n));
        assert!(!sleep.is_zero(), "host {n} has nothing to do");
    }
}

#[test]
fn next_step_runs_after_an_ineffective_step_has_settled() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    let steps: Vec<String> = driver.executed().into_iter().map(|(_, step)| step).collect();
    assert_eq!(steps, ["restart", "reinstall"]);
    let attempts = &driver.incident().attempts;
    let settled = attempts[0].ended_at.map(|ended| ended.plus(crate::common::seconds(2)));
    assert!(settled.is_some_and(|settled| attempts[1].assigned_at >= settled));
}

#[test]
fn person_is_notified_at_handover_and_at_recovery() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.effects.insert("reinstall".to_owned(), Effect::Fails);
    driver.fails(2);
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    driver.pass(60_000);
    assert_eq!(driver.executed().len(), 2, "each step once");
    driver.host(2).verdict = Verdict::Pass;
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(2_000);
    let answer: Vec<NotificationKind> = driver
        .outputs
        .iter()
        .filter_map(|(_, _, output)| {
            if let Output::Notify { message, .. } = output { Some(message.news) } else { None }
        })
        .collect();
    assert_eq!(answer, [NotificationKind::Called, NotificationKind::Resolved]);
    assert!(driver.incident().notices.iter().all(|notice| notice.done.is_some()));
}

#[test]
fn check_gets_enough_time_for_all_required_passes() {
    let documents =
        crate::common::DOCUMENTS.replace("every = \"1s\"", "every = \"30s\"\npass_after = 3");
    let mut driver = Driver::with(3, &documents);
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(driver.executed(), [(2, "restart".to_owned())], "it was well after the first");
}

#[test]
fn step_with_unknown_outcome_is_not_repeated_and_notifies_once() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    driver.fails(2);
    driver.until("executed", |driver| !driver.executed().is_empty());
    driver.restart(2);
    driver.until("held", |driver| {
        matches!(driver.incident().held, Some(Refusal::UnknownOutcome { .. }))
    });
    driver.pass(60_000);
    assert_eq!(driver.executed().len(), 1, "never started again");
    let attempt = driver.incident().last_attempt().expect("an attempt").clone();
    assert_eq!(attempt.report.map(|report| report.outcome), Some(Outcome::Unknown));
    let calls = driver.count(|output| matches!(output, Output::Notify { .. }));
    assert_eq!(calls, 1, "a person is asked once");
}

#[test]
fn no_one_is_asked_about_an_interrupted_step_that_has_helped() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    driver.fails(2);
    driver.until("executed", |driver| !driver.executed().is_empty());
    driver.restart(2);
    driver.pass(2_000);
    driver.host(2).verdict = Verdict::Pass;
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    let is_call = |output: &Output| matches!(output, Output::Notify { message, .. } if message.news.is_call());
    assert_eq!(driver.count(is_call), 0, "{:#?}", driver.messages());
}

#[test]
fn late_report_of_an_unknown_outcome_sends_no_second_notification() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    driver.effects.insert("power".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("executed", |driver| !driver.executed().is_empty());
    driver.kill(2);
    driver.until("held", |driver| {
        let incident = driver.ledger.incidents().values().next();
        incident.is_some_and(|i| matches!(i.held, Some(Refusal::UnknownOutcome { .. })))
    });
    driver.pass(5_000);
    let calls = |driver: &Driver| {
        let incident = driver.ledger.incidents().values().next().expect("an incident");
        incident.timeline.iter().filter(|line| matches!(line.fact, Fact::Called(_))).count()
    };
    assert_eq!(calls(&driver), 1);
    driver.restart(2);
    driver.pass(20_000);
    assert_eq!(calls(&driver), 1);
}

#[test]
fn step_with_unknown_outcome_is_retried_if_the_runbook_allows_it() {
    let documents = crate::common::DOCUMENTS
        .replace("name = \"restart-web\"", "name = \"restart-web\"\non_unknown = \"retry\"");
    let mut driver = Driver::with(3, &documents);
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    driver.fails(2);
    driver.until("executed", |driver| !driver.executed().is_empty());
    driver.effects.insert("restart".to_owned(), Effect::Heals);
    driver.restart(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    let incident = driver.incident();
    let places: Vec<(u32, u32)> = incident.attempts.iter().map(|a| (a.number, a.step)).collect();
    assert_eq!(places, [(1, 0), (2, 0)]);
}

#[test]
fn new_leader_continues_an_unfinished_repair() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("executed", |driver| driver.executed().len() == 1);
    driver.kill(1);
    driver.pass(2_000);
    driver.elect(3);
    driver.until("resolved", |driver| {
        driver
            .ledger
            .incidents()
            .values()
            .next()
            .is_some_and(|i| i.state == IncidentState::Resolved)
    });
    let steps: Vec<String> = driver
        .executed()
        .into_iter()
        .filter(|(n, step)| *n == 2 && step != "power")
        .map(|(_, step)| step)
        .collect();
    assert_eq!(steps, ["restart", "reinstall"]);
}

#[test]
fn only_the_leader_proposes_probes_and_notifies() {
    let mut driver = Driver::of(3);
    driver.leader = None;
    driver.elect(1);
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    let leads = |output: &Output| {
        matches!(
            output,
            Output::Propose { .. }
                | Output::Probe { .. }
                | Output::RequestWitnessProbe { .. }
                | Output::Notify { .. }
                | Output::ChangeMembers(_)
        )
    };
    assert!(driver.outputs.iter().all(|(n, _, output)| *n == 1 || !leads(output)));
}

#[test]
fn failed_notification_is_retried_with_backoff_and_logged_once() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.effects.insert("reinstall".to_owned(), Effect::InVain);
    driver.channel = Err(());
    driver.fails(2);
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    driver.pass(20_000);
    let sent: Vec<u64> = driver
        .outputs
        .iter()
        .filter(|(_, _, output)| matches!(output, Output::Notify { .. }))
        .map(|(_, at, _)| *at)
        .collect();
    let waits: Vec<u64> = sent.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(waits, [2_000, 4_000, 8_000]);
    driver.channel = Ok(());
    driver.pass(60_000);
    let notified = |record: &&Record| matches!(record, Record::Notified { .. });
    assert_eq!(driver.records().into_iter().filter(notified).count(), 1);
}

#[test]
fn agent_start_is_announced_until_it_is_in_the_log() {
    let mut driver = Driver::of(3);
    driver.pass(2_000);
    driver.leader = None;
    driver.restart(2);
    driver.pass(5_000);
    let starts = driver.count(|output| {
        matches!(output, Output::Forward { entry, .. }
            if matches!(entry.record, Record::PeerStarted { .. }))
    });
    assert!((4..=40).contains(&starts), "again and again, but not at every look: {starts}");
    driver.elect(1);
    driver.pass(2_000);
    let info =
        driver.ledger.roster().member(crate::common::id(2)).map(|member| member.info().generation);
    assert_eq!(info, Some(2));
    let before = driver.outputs.len();
    driver.pass(5_000);
    assert!(
        driver.outputs[before..].iter().all(|(_, _, o)| !matches!(o, Output::Forward { .. })),
        "and then no more"
    );
}

#[test]
fn closed_problem_opens_no_new_incident_until_its_check_has_passed() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.effects.insert("reinstall".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    let action = protocol::record::operator_command::Action::Close {
        incident: driver.incident().id,
        reason: "known".to_owned(),
    };
    let order = crate::common::ordered(7, crate::common::at(u64::MAX), action);
    driver.write(Record::Ordered { order }).expect("closed");
    driver.pass(60_000);
    assert_eq!(driver.incident().state, IncidentState::Closed);
    driver.host(2).verdict = Verdict::Pass;
    driver.pass(5_000);
    driver.fails(2);
    driver.pass(5_000);
    assert_eq!(driver.ledger.incidents().len(), 2);
}

#[test]
fn warning_closed_by_an_operator_stays_closed() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.effects.insert("reinstall".to_owned(), Effect::InVain);
    driver.host(2).verdict = Verdict::Warn;
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    let incident = driver.incident().id;
    let action =
        protocol::record::operator_command::Action::Close { incident, reason: "known".to_owned() };
    let order = crate::common::ordered(7, crate::common::at(u64::MAX), action);
    driver.write(Record::Ordered { order }).expect("closed");
    driver.pass(60_000);
    assert_eq!(driver.incident().state, IncidentState::Closed);
}

#[test]
fn incident_resolves_after_a_host_clock_jumps_ahead_and_back() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    driver.host(2).ahead = 315_360_000_000;
    driver.fails(2);
    driver.until("opened", |driver| state(driver).is_some());
    driver.host(2).ahead = 0;
    driver.host(2).verdict = Verdict::Pass;
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
}

#[test]
fn incident_resolves_after_a_clock_jump_and_an_agent_restart() {
    let mut driver = Driver::of(3);
    driver.host(2).policy.observe_only = true;
    driver.host(2).ahead = 315_360_000_000;
    driver.fails(2);
    driver.until("opened", |driver| state(driver).is_some());
    driver.host(2).ahead = 0;
    driver.host(2).verdict = Verdict::Pass;
    driver.restart(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
}

#[test]
fn idle_agent_sleeps() {
    let mut driver = Driver::of(3);
    driver.fails(2);
    driver.until("reported", |driver| {
        driver.records().iter().any(|record| matches!(record, Record::Reported { .. }))
    });
    // The answer to the first report was lost, so the agent sends the report again.
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(10_000);
    for (n, host) in &driver.hosts {
        assert!(!host.agent.sleep(driver.clock(*n)).is_zero(), "host {n}");
    }
    driver.tell(2, Input::Stopping { for_good: false });
    driver.pass(5_000);
    let sleep = driver.hosts[&2].agent.sleep(driver.clock(2));
    assert!(!sleep.is_zero(), "a host that stops does not spin");
}
