//! Meshes in which not all hosts reach each other.

use crate::common::{
    at,
    calls::{messages, notifier},
    driver::Driver,
    id,
};
use protocol::agent::{Input, Output, paths::own::PathSurvey};

const CYCLE: &str = "[[runbook]]\nname = 'cycle'\non = { host = 'unreachable' }\n\
    step = [{ name = 'cycle', fence = { agent = 'fence_ipmilan', action = 'reboot' } }]\n";

fn mesh(size: u64, more: &str) -> Driver {
    let mut driver = Driver::with(size, &format!("{more}{}", notifier("ops", "")));
    driver.pass(40_000);
    driver
}

fn reached(is_open: bool) -> PathSurvey {
    let listed = ([10, 0, 0, 3], 4327).into();
    PathSurvey::Reached { listed, open_at: is_open.then_some(listed), has_kernel_answered: is_open }
}

fn survey(driver: &mut Driver, from: u64, to: u64, result: PathSurvey) {
    let now = driver.clock(from);
    while driver.host(from).agent.record_survey(now, id(to), result) {}
    driver.pass(10_000);
}

fn steps_down(driver: &Driver) -> bool {
    driver.count(|output| matches!(output, Output::StepDown { .. })) > 0
}

#[test]
fn only_a_host_that_holds_the_voters_together_is_a_weakness() {
    for (size, expected) in [(3, 1), (5, 0)] {
        let mut driver = mesh(size, "");
        let found = |it: &Driver| it.hosts[&1].agent.context().weaknesses(at(it.now));
        survey(&mut driver, 2, 3, PathSurvey::OnlyOthers);
        assert_eq!(found(&driver).len(), expected);
        let words = "most repairs stop if web-1 fails, because web-2 and web-3 don't reach";
        assert!(found(&driver).iter().all(|it| it.summary.starts_with(words)));
        assert!(!steps_down(&driver));
        survey(&mut driver, 2, 3, reached(true));
        assert_eq!(found(&driver), []);
    }
}

#[test]
fn leader_steps_down_for_a_voter_that_reaches_more_hosts() {
    let mut driver = mesh(3, "");
    let facts = |name: &str| Input::Facts([(name.to_owned(), "x".to_owned())].into());
    driver.tell(2, facts(protocol::types::health_report::CLOCK_PROBLEM));
    survey(&mut driver, 1, 3, PathSurvey::OnlyOthers);
    assert!(!steps_down(&driver), "that voter could not lead");
    driver.tell(2, facts("kernel"));
    driver.pass(5_000);
    assert!(steps_down(&driver));
}

#[test]
fn closed_host_needs_two_voters_and_is_reported_each_time() {
    let mut driver = mesh(3, CYCLE);
    let reports = |driver: &mut Driver| {
        driver.pass(60_000);
        messages(driver).iter().filter(|it| it.title == "web-3: nothing reaches the host").count()
    };
    for earlier in 0..2 {
        (1..=2).for_each(|voter| survey(&mut driver, voter, 3, reached(true)));
        survey(&mut driver, 1, 3, reached(false));
        assert_eq!(reports(&mut driver), earlier);
        survey(&mut driver, 2, 3, reached(false));
        assert_eq!(reports(&mut driver), earlier + 1);
    }
    assert_eq!(driver.executed(), []);
    (1..=2).for_each(|voter| driver.restart(voter));
    driver.elect(1);
    driver.pass(10_000);
    survey(&mut driver, 1, 3, reached(false));
    assert_eq!(driver.ledger.open_incidents().count(), 1, "a restart cures nothing");
}

#[test]
fn witness_that_a_kernel_has_never_answered_does_not_count_for_fencing() {
    for (witness, has_answered) in [(1, false), (2, false), (2, true)] {
        let mut driver = mesh(3, CYCLE);
        survey(&mut driver, witness, 3, reached(has_answered));
        driver.lies.extend([1, 2].map(|host| (host, protocol::record::ProbeResult::NoAnswer)));
        driver.lied_about.insert(3);
        driver.kill(3);
        driver.pass(60_000);
        assert_eq!(driver.executed().len(), usize::from(has_answered), "{}", driver.history());
    }
}

#[test]
fn only_a_stored_answer_lets_restarted_voters_fence() {
    let (answered, only_others) = (Some(reached(true)), Some(PathSurvey::OnlyOthers));
    for (found, reason) in [
        (answered, None),
        (Some(reached(false)), Some("answered no ping")),
        (only_others, Some("was not pinged")),
        (None, Some("was not pinged")),
    ] {
        let mut driver = mesh(3, CYCLE);
        for voter in 1..=2 {
            let now = driver.clock(voter);
            found.into_iter().for_each(|it| {
                driver.host(voter).agent.record_survey(now, id(3), it);
            });
            let stored = driver.host(voter).agent.pings();
            driver.restart(voter);
            driver.host(voter).agent.resume_surveys(stored);
        }
        driver.elect(1);
        driver.pass(10_000);
        driver.lies.extend([1, 2].map(|host| (host, protocol::record::ProbeResult::NoAnswer)));
        driver.lied_about.insert(3);
        driver.kill(3);
        driver.pass(120_000);
        assert_eq!(driver.executed().is_empty(), reason.is_some(), "{}", driver.history());
        let says = |reason| messages(&driver).iter().any(|it| it.text.contains(reason));
        assert!(reason.is_none_or(says), "{}", driver.history());
    }
}

#[test]
fn host_that_was_cut_off_does_not_call_the_others_down() {
    let mut driver = mesh(3, "");
    driver.lose_leader();
    driver.split(&[3]);
    driver.pass(100_000);
    let of_three = messages(&driver).into_iter().rfind(|it| it.peer == "web-3");
    assert!(of_three.expect("its message").text.starts_with("web-3 was cut off"));
}

#[test]
fn one_voter_cannot_send_people_to_another_address() {
    let mut driver = mesh(3, "");
    let (listed, public) = (driver.hosts[&1].agent.info().address, ([192, 0, 2, 1], 4327).into());
    for (voter, expected) in [(2, listed), (3, public)] {
        let seen = PathSurvey::Reached { listed, open_at: Some(public), has_kernel_answered: true };
        survey(&mut driver, voter, 1, seen);
        let context = driver.hosts[&1].agent.context();
        assert_eq!(context.entrance_of(id(1)), Some(expected));
        assert!(context.join_addresses(None).contains(&public));
    }
}
