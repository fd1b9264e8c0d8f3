//! How watchers are chosen, what their reports cause, and when an agent does not trust its own
//! view.

use crate::common::{
    at,
    driver::{Driver, Effect},
    id, ordered,
};
use protocol::{
    agent::{
        Input, Output,
        failure_detector::{self_health, witnesses::SERVICE_MANAGER},
    },
    ledger::incident::{Incident, Subject},
    record::{
        ProbeResult, Record, Trigger,
        operator_command::{Action, Binary},
    },
    types::{id::PeerId, silence::Silence},
};
use std::collections::{BTreeMap, BTreeSet};

/// Default number of watchers per peer.
const WATCHERS: usize = 3;

fn silence(driver: &Driver, n: u64) -> Option<&Incident> {
    driver.ledger.incident_store().latest_about(id(n), Subject::Silence)
}

fn kind(driver: &Driver, n: u64) -> Option<Silence> {
    match &silence(driver, n)?.trigger {
        Trigger::Silent { kind, .. } => Some(*kind),
        Trigger::Check { .. }
        | Trigger::Ladder { .. }
        | Trigger::Operator { .. }
        | Trigger::Storm { .. }
        | Trigger::NotifierFailed { .. }
        | Trigger::VoterLost { .. }
        | Trigger::Unhandled { .. }
        | Trigger::Job { .. } => None,
    }
}

/// Returns the peers that each peer watches, from its latest output.
fn watched(driver: &Driver) -> BTreeMap<u64, BTreeSet<PeerId>> {
    let mut watched = BTreeMap::new();
    for (n, _, output) in &driver.outputs {
        if let Output::Watch { peers } = output {
            watched.insert(*n, peers.clone());
        }
    }
    watched
}

fn watchers(driver: &Driver, n: u64) -> BTreeSet<u64> {
    let watched = watched(driver);
    watched
        .iter()
        .filter(|(_, peers)| peers.contains(&id(n)))
        .map(|(watcher, _)| *watcher)
        .collect()
}

/// Every watcher of peer `n` reports this result.
fn all_see(driver: &mut Driver, n: u64, seen: ProbeResult) {
    for watcher in watchers(driver, n) {
        driver.tell(watcher, Input::PeerWatchChanged { peer: id(n), seen });
    }
}

#[test]
fn host_is_watched_by_three_others_and_a_silent_watcher_is_replaced() {
    let mut driver = Driver::of(12);
    driver.effects.insert("power".to_owned(), Effect::InVain);
    driver.pass(2_000);
    for n in 1..=12 {
        let watchers = watchers(&driver, n);
        assert_eq!(watchers.len(), WATCHERS, "of {n}: {watchers:?}");
        assert!(!watchers.contains(&n));
        // The zones alternate between a, b and c, so enough peers of other zones exist.
        assert!(watchers.iter().all(|watcher| watcher % 3 != n % 3), "of {n}: {watchers:?}");
    }
    let lost = *watchers(&driver, 1).first().expect("a watcher");
    driver.kill(lost);
    driver.until("it is silent", |driver| silence(driver, lost).is_some());
    driver.pass(1_000);
    driver.host(lost).up = false;
    let after: BTreeSet<u64> = watchers(&driver, 1).into_iter().filter(|n| *n != lost).collect();
    assert_eq!(after.len(), WATCHERS, "another one watches in its place");
}

#[test]
fn number_of_watchers_and_witnesses_is_configurable() {
    let mut driver = Driver::with(12, "[mesh]\nwitnesses = 5\n");
    driver.pass(2_000);
    for n in 1..=12 {
        assert_eq!(watchers(&driver, n).len(), 5, "of {n}");
    }
    driver.kill(7);
    driver.until("it is silent", |driver| silence(driver, 7).is_some());
    let Some(Trigger::Silent { witnesses, .. }) = silence(&driver, 7).map(|i| &i.trigger) else {
        panic!("a silence")
    };
    assert_eq!(witnesses.len(), 6, "five and the leader: {witnesses:?}");
}

#[test]
fn hosts_of_a_small_mesh_all_watch_each_other() {
    let mut driver = Driver::of(3);
    driver.pass(1_000);
    for n in 1..=3 {
        assert_eq!(watchers(&driver, n).len(), 2);
    }
}

#[test]
fn crash_reported_by_one_watcher_opens_an_incident_at_once() {
    let mut driver = Driver::of(5);
    driver.effects.insert("power".to_owned(), Effect::InVain);
    driver.gossip = false;
    driver.pass(2_000);
    driver.kill(5);
    driver.lied_about.insert(5);
    for witness in 1..=4 {
        driver.lies.insert(witness, ProbeResult::Refused);
    }
    let watcher = *watchers(&driver, 5).last().expect("a watcher");
    driver.tell(watcher, Input::PeerWatchChanged { peer: id(5), seen: ProbeResult::Refused });
    assert_eq!(kind(&driver, 5), Some(Silence::AgentDown), "without any time passing");
    driver.until("executed", |driver| !driver.executed().is_empty());
}

#[test]
fn unconfirmed_watcher_report_opens_no_incident_and_is_dropped() {
    let mut driver = Driver::of(5);
    driver.pass(2_000);
    for n in [2, 3] {
        driver.tell(n, Input::PeerWatchChanged { peer: id(5), seen: ProbeResult::NoAnswer });
    }
    driver.pass(5_000);
    assert!(silence(&driver, 5).is_none(), "it answers");
    all_see(&mut driver, 5, ProbeResult::Reached);
    let before = driver.count(|output| matches!(output, Output::RequestWitnessProbe { .. }));
    assert!(before > 0, "it was looked at");
    driver.pass(20_000);
    let after = driver.count(|output| matches!(output, Output::RequestWitnessProbe { .. }));
    assert_eq!(before, after, "and is not looked at any more");
}

#[test]
fn incident_resolves_when_watchers_reach_the_host_again() {
    let mut driver = Driver::of(5);
    driver.effects.insert("power".to_owned(), Effect::InVain);
    driver.pass(2_000);
    driver.kill(5);
    driver.until("opened", |driver| silence(driver, 5).is_some());
    driver.gossip = false;
    driver.host(5).up = true;
    driver.until("the step has ended", |driver| {
        silence(driver, 5).is_some_and(|incident| incident.in_flight().is_none())
    });
    all_see(&mut driver, 5, ProbeResult::Reached);
    driver.until("resolved", |driver| {
        silence(driver, 5).is_some_and(|incident| incident.state.is_over())
    });
}

#[test]
fn paused_agent_reports_no_silent_hosts_and_marks_itself_degraded() {
    let mut driver = Driver::of(5);
    driver.pass(2_000);
    let witness = *watchers(&driver, 5).iter().find(|n| **n != 1).expect("a watcher");
    // The watcher stands still for ten seconds, then processes its old input.
    let halted_at = driver.now;
    driver.now += 10_000;
    driver.tell(witness, Input::PeerWatchChanged { peer: id(5), seen: ProbeResult::NoAnswer });
    let accused = driver.outputs.iter().any(|(n, at, output)| {
        *n == witness && *at > halted_at && matches!(output, Output::Suspect { .. })
    });
    assert!(!accused, "what it saw is not told");
    let now = driver.clock(witness);
    let agent = &driver.hosts[&witness].agent;
    assert_eq!(
        agent.context().witness_answer(now, ProbeResult::NoAnswer),
        ProbeResult::SelfDegraded
    );
    assert_eq!(
        agent.context().witness_answer(now, ProbeResult::Reached),
        ProbeResult::Reached,
        "a sign of life is one"
    );
    let report = driver.hosts[&1].agent.view().report(id(witness)).expect("a report").clone();
    assert!(report.facts[self_health::FACT].contains("late"), "{:?}", report.facts);
    driver.pass(5_000);
    let report = driver.hosts[&1].agent.view().report(id(witness)).expect("a report").clone();
    assert!(!report.facts.contains_key(self_health::FACT), "it has passed: {:?}", report.facts);
    let now = driver.clock(witness);
    assert_eq!(
        driver.hosts[&witness].agent.context().witness_answer(now, ProbeResult::NoAnswer),
        ProbeResult::NoAnswer
    );
}

#[test]
fn paused_leader_opens_no_incidents_for_healthy_hosts() {
    let mut driver = Driver::of(5);
    driver.pass(2_000);
    driver.now += 10_000;
    // The queued input from the pause reports every other host as dead.
    for n in 2..=5 {
        driver.tell(1, Input::Liveness { peer: id(n), alive: false });
        driver.tell(1, Input::PeerWatchChanged { peer: id(n), seen: ProbeResult::NoAnswer });
    }
    assert_eq!(
        driver.count(|output| matches!(output, Output::RequestWitnessProbe { .. })),
        0,
        "it does not even look"
    );
    for n in 2..=5 {
        driver.tell(1, Input::Liveness { peer: id(n), alive: true });
        driver.tell(1, Input::PeerWatchChanged { peer: id(n), seen: ProbeResult::Reached });
    }
    driver.pass(20_000);
    assert!(driver.ledger.incidents().is_empty(), "{}", driver.history());
}

#[test]
fn paused_gossip_marks_the_agent_as_degraded() {
    let mut driver = Driver::of(3);
    driver.pass(2_000);
    driver.tell(2, Input::TaskDelayed { what: "its gossip paused for 3200 ms".to_owned() });
    let now = driver.clock(2);
    assert_eq!(
        driver.hosts[&2].agent.context().self_health().why(now.mono),
        Some("its gossip paused for 3200 ms")
    );
}

#[test]
fn agent_that_reaches_no_watched_host_marks_itself_degraded() {
    let mut driver = Driver::of(9);
    driver.pass(2_000);
    let (n, peers) = watched(&driver)
        .into_iter()
        .find(|(n, peers)| *n != 1 && peers.len() >= WATCHERS)
        .expect("one with three wards");
    let mut left = peers.len();
    for peer in peers {
        let now = driver.clock(n);
        assert!(
            !driver.hosts[&n].agent.context().self_health().is_degraded(now.mono),
            "{left} are still heard"
        );
        driver.tell(n, Input::PeerWatchChanged { peer, seen: ProbeResult::NoAnswer });
        left -= 1;
    }
    let now = driver.clock(n);
    assert!(driver.hosts[&n].agent.context().self_health().is_degraded(now.mono));
}

#[test]
fn agent_under_a_service_manager_gets_time_to_restart() {
    let answer = |managed: bool| {
        let mut driver = Driver::of(5);
        driver.effects.insert("power".to_owned(), Effect::InVain);
        let mut facts = BTreeMap::new();
        if managed {
            facts.insert(SERVICE_MANAGER.to_owned(), "systemd".to_owned());
        }
        driver.tell(5, Input::Facts(facts));
        driver.pass(2_000);
        driver.lied_about.insert(5);
        for witness in 1..=4 {
            driver.lies.insert(witness, ProbeResult::Refused);
        }
        driver.kill(5);
        let died = driver.now;
        driver.until("opened", |driver| silence(driver, 5).is_some());
        driver.now - died
    };
    assert!(answer(false) < 1_000);
    let waited = answer(true);
    assert!((3_000..6_000).contains(&waited), "after its grace: {waited} ms");
}

#[test]
fn slow_agent_during_an_upgrade_is_left_alone_but_a_dead_host_is_not() {
    let waited = |after_approval: u64, seen: ProbeResult| {
        let mut driver = Driver::of(5);
        driver.effects.insert("power".to_owned(), Effect::InVain);
        driver.pass(2_000);
        let binary = Binary { sha256: [7; 32], bytes: 100, version: "9.0.0".to_owned() };
        let order = ordered(1, at(driver.now + 120_000), Action::Upgrade(binary));
        driver.write(Record::Ordered { order }).expect("an approval");
        driver.pass(after_approval);
        driver.lied_about.insert(5);
        driver.lies.extend((1..=4).map(|witness| (witness, seen)));
        driver.kill(5);
        let died = driver.now;
        driver.until("opened", |driver| silence(driver, 5).is_some());
        (driver.now - died) / 1_000
    };
    assert!((30..33).contains(&waited(1_000, ProbeResult::Refused)));
    assert!(waited(1_000, ProbeResult::NoAnswer) < 3);
    assert!(waited(900_000, ProbeResult::Refused) < 3, "the upgrade is over");
}

#[test]
fn leader_that_reaches_a_minority_opens_no_incident_and_steps_down_once() {
    let mut driver = Driver::of(7);
    driver.pass(20_000);
    driver.until("several vote", |driver| driver.hosts[&1].agent.raft_status().voters.len() > 1);
    let leader = driver.leader.expect("a leader");
    let lost: Vec<u64> = (1..=7).filter(|n| *n != leader).take(4).collect();
    driver.lied_about.extend(lost.iter().copied());
    for n in &lost {
        driver.post(leader, Input::Liveness { peer: id(*n), alive: false });
    }
    for n in 1..=7 {
        driver.lies.insert(n, ProbeResult::NoAnswer);
    }
    driver.pass(1_000);
    assert_eq!(driver.count(|output| matches!(output, Output::StepDown { .. })), 0, "not at once");
    driver.pass(5_000);
    let stepped =
        |driver: &Driver| driver.count(|output| matches!(output, Output::StepDown { .. }));
    assert_eq!(stepped(&driver), 1);
    assert_eq!(driver.leader, None);
    driver.elect(leader);
    for n in &lost {
        driver.post(leader, Input::Liveness { peer: id(*n), alive: false });
    }
    driver.pass(20_000);
    assert_eq!(stepped(&driver), 1, "nobody else sees more: it leads on");
    assert!(lost.iter().all(|n| silence(&driver, *n).is_none()), "{}", driver.history());
    assert!(driver.executed().is_empty());
}
