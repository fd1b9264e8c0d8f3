//! A host pauses its own repairs.

use crate::common::{
    CALL, DOCUMENTS, Mesh, WEB, at,
    driver::{Driver, Effect},
    id, seconds, silent,
};
use protocol::{
    agent::Input,
    ledger::changes::ChangeKind,
    record::{
        ProbeResult, Record,
        pause::{Pause, PauseSource},
    },
    types::{incident_state::IncidentState::Resolved, verdict::Verdict},
};

fn pause(lasts: u64) -> Pause {
    let reason = "new kernel".to_owned();
    Pause { source: PauseSource::Manual, lasts: seconds(lasts), reason, except: None }
}

pub(crate) fn paused(host: u64, number: u64, lasts: u64) -> Record {
    Record::HostPaused {
        peer: id(host),
        number: (1, number),
        pause: pause(lasts),
        left: seconds(lasts),
    }
}

fn set(mesh: &mut Driver, host: u64, pause: Pause) {
    let (now, left) = (mesh.clock(host), pause.lasts);
    mesh.host(host).agent.pause(now, pause, left).expect("a valid pause");
    mesh.tell(host, Input::Tick);
}

#[test]
fn pause_holds_only_the_steps_of_its_host_until_it_expires() {
    let mut mesh = Driver::with(5, DOCUMENTS);
    set(&mut mesh, 2, pause(900));
    mesh.fails(2);
    mesh.fails(3);
    mesh.pass(890_000);
    assert_eq!(mesh.executed(), [(3, "restart".to_owned())]);
    let [message] = mesh.messages()[..] else { panic!("{:?}", mesh.messages()) };
    assert!(
        message.contains("web-2 has paused") && message.contains("hearten unpause"),
        "{message}"
    );
    mesh.until_state(2, Resolved);
    assert_eq!(mesh.executed()[1], (2, "restart".to_owned()));
}

#[test]
fn no_one_is_told_to_end_a_pause_that_has_ended() {
    let mut mesh = Driver::with(3, DOCUMENTS);
    set(&mut mesh, 2, pause(600));
    mesh.fails(2);
    mesh.until("it is held", |mesh| mesh.ledger.open_incidents().any(|one| one.held.is_some()));
    set(&mut mesh, 2, pause(0));
    for _ in 0..10 {
        mesh.pass(1_000);
        let at = protocol::types::time::Timestamp::from_millis(mesh.now);
        let mut open = mesh.ledger.open_incidents();
        let why = open.find_map(|it| protocol::explain::waiting(&mesh.ledger, it, Some(id(1)), at));
        assert!(why.as_ref().is_none_or(|it| !it.text.contains("unpause")), "{why:?}");
    }
}

#[test]
fn service_that_was_started_during_the_pause_is_not_restarted() {
    let mut mesh = Driver::with(3, &DOCUMENTS.replace("every = \"1s\"", "every = \"1m\""));
    set(&mut mesh, 2, pause(600));
    mesh.fails(2);
    mesh.until("it is held", |mesh| mesh.ledger.open_incidents().any(|one| one.held.is_some()));
    mesh.host(2).verdict = Verdict::Pass;
    set(&mut mesh, 2, pause(0));
    mesh.until_state(1, Resolved);
    assert!(mesh.steps().is_empty());
    let kinds: Vec<_> = mesh.ledger.changes().newest_first().take(2).map(|one| one.kind).collect();
    assert_eq!(kinds, [ChangeKind::Unpause, ChangeKind::Pause]);
}

/// The check of host 2 still fails 20 seconds after its pause has ended.
fn after_pause(source: PauseSource, expires: bool, has_quorum: bool, keys: &str) -> Driver {
    let check = WEB.replace("every = \"1s\"", "every = \"1m\"");
    let runbook = format!("[[runbook]]\nname = 'fix'\non = {{ check = 'web'{keys} }}\n");
    let step = "step = [{ name = 'restart', run = 'true', without_quorum = true }]";
    let mut mesh = Driver::with(3, &format!("{check}{runbook}{step}\n[limits]\nat_once = 9"));
    mesh.pass(30_000);
    if !has_quorum {
        mesh.lose_leader();
    }
    set(&mut mesh, 2, Pause { source, ..pause(if expires { 70 } else { 600 }) });
    mesh.fails(2);
    mesh.pass(70_000);
    if !expires {
        set(&mut mesh, 2, Pause { source, ..pause(0) });
    }
    mesh.pass(20_000);
    assert!(mesh.steps().is_empty(), "{}", mesh.history());
    mesh
}

#[test]
fn only_a_service_that_stays_down_after_a_pause_is_restarted() {
    for (source, expires, has_quorum) in [
        (PauseSource::Manual, false, true),
        (PauseSource::Manual, true, true),
        (PauseSource::Manual, false, false),
        (PauseSource::Apt, false, true),
    ] {
        for (verdict, steps) in [(Verdict::Pass, 0), (Verdict::Fail, 1)] {
            let mut mesh = after_pause(source, expires, has_quorum, "");
            mesh.host(2).verdict = verdict;
            mesh.pass(20_000);
            assert_eq!(mesh.steps().len(), steps, "{source:?} {expires} {has_quorum}");
        }
    }
}

#[test]
fn start_delay_sets_the_time_after_a_pause() {
    let mut mesh = after_pause(PauseSource::Manual, false, true, ", start_delay = '90s'");
    mesh.pass(65_000);
    assert!(mesh.steps().is_empty());
    mesh.pass(15_000);
    assert_eq!(mesh.steps(), ["restart"]);
}

#[test]
fn pause_needs_no_quorum_and_reaches_the_log_later() {
    let runbook = "[[runbook]]\nname = 'fix'\non = { check = 'web' }\n\
        step = [{ name = 'restart', run = 'true', without_quorum = true }]\n[limits]\nat_once = 9";
    for (lasts, steps) in [(0, 1), (600, 0)] {
        let mut mesh = Driver::with(3, &format!("{WEB}{runbook}"));
        mesh.pass(30_000);
        mesh.lose_leader();
        set(&mut mesh, 2, pause(lasts));
        mesh.fails(2);
        mesh.pass(120_000);
        assert_eq!(mesh.steps().len(), steps);
        mesh.elect(1);
        mesh.pass(10_000);
        assert_eq!(mesh.steps().len(), steps);
        assert_eq!(mesh.ledger.pauses_of(id(2), at(mesh.now)).count(), 1 - steps);
    }
}

#[test]
fn step_that_runs_apt_does_not_hold_its_own_incident_or_end_a_manual_pause() {
    let steps = "[[runbook.step]]\nname = 'apt'\nrun = 'true'\n[[runbook.step]]\nname = 'restart'\nrun = 'true'";
    let runbook = format!("[[runbook]]\nname = 'fix'\non = {{ check = 'web' }}\n{steps}{CALL}");
    let mut mesh = Driver::with(3, &format!("{WEB}{runbook}"));
    mesh.effects.insert("apt".to_owned(), Effect::InVain);
    mesh.fails(2);
    mesh.until("apt runs", |mesh| !mesh.steps().is_empty());
    let by_apt =
        Pause { source: PauseSource::Apt, except: Some(mesh.incident().id), ..pause(1_800) };
    set(&mut mesh, 2, by_apt.clone());
    mesh.until_state(1, Resolved);

    set(&mut mesh, 2, pause(600));
    set(&mut mesh, 2, Pause { lasts: seconds(0), ..by_apt });
    assert_eq!(mesh.ledger.pauses_of(id(2), at(mesh.now)).count(), 1);
}

#[test]
fn neighbors_act_on_a_paused_host_that_is_silent() {
    let mut mesh = Mesh::newest(3, DOCUMENTS);
    mesh.done(2, paused(2, 1, 600));
    let trigger = silent(mesh.now, &[(1, ProbeResult::NoAnswer), (3, ProbeResult::NoAnswer)]);
    let incident = mesh.opened(2, trigger);
    mesh.assign(incident, 3);
}

#[test]
fn ledger_refuses_long_and_foreign_pauses_and_ignores_late_records() {
    assert!(Mesh::of(3).refused(2, paused(2, 1, 60)).to_string().contains("upgrade all hosts"));
    let mut mesh = Mesh::newest(3, DOCUMENTS);
    assert!(mesh.refused(2, paused(2, 1, 7_201)).to_string().contains("at most 2h"));
    mesh.refused(3, paused(2, 1, 60));
    for (number, lasts) in [(1, 7_200), (2, 0), (1, 7_200)] {
        mesh.done(2, paused(2, number, lasts));
    }
    assert_eq!(mesh.ledger.pauses_of(id(2), at(mesh.now)).count(), 0);
    let before = mesh.ledger.changes().head().number;
    for number in 3..200 {
        mesh.done(2, paused(2, number, number));
    }
    assert_eq!(mesh.ledger.changes().head().number - before, 58, "a flood of pauses");
}
