//! Storms from the leader's view: many hosts fall silent at once, no host is fenced, and one
//! notification is sent.

use crate::common::{
    DOCUMENTS,
    driver::{Driver, Effect},
    id,
};
use protocol::{
    agent::{Input, Output},
    explain::{narrative, why_not::Reason},
    ledger::{
        incident::{Incident, NotificationKind, Subject},
        repair_rules::RULES,
    },
    record::{ProbeResult, Record, StormCause, Trigger, operator_command::Action},
    types::incident_state::IncidentState,
};

fn storm(driver: &Driver) -> Option<&Incident> {
    driver
        .ledger
        .incidents()
        .values()
        .find(|incident| matches!(incident.trigger, Trigger::Storm { .. }))
}

fn called(driver: &Driver) -> usize {
    driver.count(
        |output| matches!(output, Output::Notify { message, .. } if message.news == NotificationKind::Called),
    )
}

fn silences(driver: &Driver) -> usize {
    let all = driver.ledger.incidents().values();
    all.filter(|incident| matches!(incident.trigger, Trigger::Silent { .. })).count()
}

/// Thirty hosts, ten in each zone. The hosts of zone `a` (3, 6, …, 30) are one rack.
fn thirty() -> Driver {
    let mut driver = Driver::with(30, &format!("{DOCUMENTS}[mesh]\nstorm_calm = '5m'\n"));
    driver.effects.insert("power".to_owned(), Effect::InVain);
    driver.pass(2_000);
    driver
}

fn rack() -> impl Iterator<Item = u64> {
    (1..=10).map(|n| n * 3)
}

/// Gossip reports peer `n` as down.
fn suspect(driver: &mut Driver, n: u64) {
    for other in (1..=30).filter(|other| *other != n) {
        driver.tell(other, Input::Liveness { peer: id(n), alive: false });
    }
}

fn unfreeze(driver: &mut Driver) {
    let order = crate::common::ordered(
        driver.index + 9_000,
        crate::common::at(driver.now + 60_000),
        Action::Unfreeze,
    );
    driver.write(Record::Ordered { order }).expect("unfrozen");
}

#[test]
fn rack_failure_starts_no_repairs_and_sends_one_notification() {
    let mut driver = thirty();
    rack().for_each(|n| driver.kill(n));
    driver.until("all are found", |driver| silences(driver) == 10);
    driver.pass(120_000);
    assert_eq!(driver.executed(), [], "nobody was fenced");
    assert_eq!(called(&driver), 1, "one message for the storm, not ten");
    let opened = storm(&driver).expect("a storm");
    assert_eq!(opened.state, IncidentState::HandedOver);
    let Trigger::Storm { silent, zone, cause, .. } = &opened.trigger else { panic!("a storm") };
    assert_eq!((silent.len(), zone.as_deref(), *cause), (10, Some("a"), StormCause::Zone));
    let texts: Vec<String> = driver
        .outputs
        .iter()
        .filter_map(|(_, _, output)| {
            let Output::Notify { message, .. } = output else { return None };
            Some(message.text.clone())
        })
        .collect();
    assert!(texts[0].contains("and 5 more: 10 hosts are silent at once"), "{texts:?}");
    assert!(texts[0].contains("the power or the network of zone \"a\""), "{texts:?}");
}

#[test]
fn storm_is_detected_before_any_repair_even_if_gossip_is_slow() {
    let mut driver = thirty();
    driver.gossip = false;
    let all: Vec<u64> = rack().collect();
    for n in &all {
        driver.kill(*n);
    }
    // All hosts die at once, but gossip notices only one per second.
    for n in &all {
        for other in (1..=30).filter(|other| !all.contains(other)) {
            driver.tell(other, Input::Liveness { peer: id(*n), alive: false });
        }
        driver.pass(1_000);
        assert_eq!(driver.executed(), [], "after {n}");
    }
    assert!(storm(&driver).is_some());
    assert_eq!(called(&driver), 1);
}

#[test]
fn repair_of_a_single_silent_host_starts_within_a_second() {
    let mut driver = thirty();
    driver.kill(3);
    let began = driver.now;
    driver.until("executed", |driver| !driver.executed().is_empty());
    assert!(driver.now - began <= 1_000, "{} ms", driver.now - began);
    assert!(storm(&driver).is_none());
}

#[test]
fn storm_is_detected_after_an_earlier_probe_found_none() {
    let mut driver = thirty();
    driver.gossip = false;
    // Peer 2 answers, so the first round of probes finds no storm. The ten hosts die after that.
    suspect(&mut driver, 2);
    assert!(driver.count(|output| matches!(output, Output::Probe { .. })) >= 29);
    let all: Vec<u64> = (21..=30).rev().collect();
    all.iter().for_each(|n| driver.kill(*n));
    for n in &all {
        suspect(&mut driver, *n);
        driver.pass(1_000);
        assert_eq!(driver.executed(), [], "after {n}");
    }
    assert!(storm(&driver).is_some());
}

#[test]
fn hosts_that_fall_silent_during_a_probe_are_probed_again() {
    let mut driver = thirty();
    driver.gossip = false;
    // In the first round, the answers of ten hosts are lost. They arrive in the second round.
    // Meanwhile, ten hosts that had answered lose power, and gossip suspects nine of them.
    driver.lies.insert(1, ProbeResult::NoAnswer);
    driver.lied_about = (21..=30).collect();
    suspect(&mut driver, 21);
    driver.lies.clear();
    (11..=20).for_each(|n| driver.kill(n));
    (12..=20).for_each(|n| suspect(&mut driver, n));
    driver.until("all are found", |driver| silences(driver) >= 9);
    driver.pass(5_000);
    assert_eq!(driver.executed(), []);
    assert!(storm(&driver).is_some());
}

#[test]
fn storm_brake_stays_engaged_after_a_leader_change() {
    let mut driver = thirty();
    rack().for_each(|n| driver.kill(n));
    driver.until("a storm", |driver| storm(driver).is_some());
    driver.kill(1);
    driver.elect(2);
    driver.pass(200_000);
    assert_eq!(driver.executed(), [], "the next leader is held back by the same brake");
    assert_eq!(called(&driver), 1, "and tells nobody again");
    driver
        .until("released", |driver| driver.ledger.whole().expect("not a slice").brake().is_none());
    driver.until("acted", |driver| !driver.executed().is_empty());
}

#[test]
fn waiting_repairs_continue_after_the_storm_brake_is_released() {
    let mut driver = thirty();
    rack().for_each(|n| driver.kill(n));
    driver.until("a storm", |driver| storm(driver).is_some());
    let engaged = driver.now;
    driver
        .until("released", |driver| driver.ledger.whole().expect("not a slice").brake().is_none());
    let took = driver.now - engaged;
    assert!((300_000..320_000).contains(&took), "{took} ms");
    driver.until("every silence was acted on", |driver| driver.executed().len() >= 10);
    assert!(
        driver.ledger.whole().expect("not a slice").brake().is_none(),
        "they are no storm again"
    );
    let resolved = driver.count(
        |output| matches!(output, Output::Notify { message, .. } if message.text.contains("the outage no longer spreads")),
    );
    assert_eq!(resolved, 1);
}

#[test]
fn clock_jump_does_not_release_the_storm_brake() {
    let mut driver = thirty();
    rack().for_each(|n| driver.kill(n));
    driver.until("a storm", |driver| storm(driver).is_some());
    driver.pass(5_000);
    driver.host(1).ahead = 3_600_000;
    driver.pass(60_000);
    assert!(
        driver.ledger.whole().expect("not a slice").brake().is_some(),
        "an hour by one clock, a minute by the other"
    );
    assert_eq!(driver.executed(), []);
}

#[test]
fn unfreeze_starts_the_repairs_and_opens_no_second_storm() {
    let mut driver = thirty();
    rack().for_each(|n| driver.kill(n));
    driver.until("all are found", |driver| silences(driver) == 10);
    unfreeze(&mut driver);
    driver.until("every silence was acted on", |driver| driver.executed().len() >= 10);
    let storms = driver.ledger.incidents().values();
    let storms = storms.filter(|i| Subject::of(&i.trigger) == Subject::Storm).count();
    assert_eq!(storms, 1);
}

#[test]
fn leader_that_reaches_only_half_of_the_mesh_starts_no_repairs() {
    // 3 of 6 hosts in different zones are silent. The configured storm share is higher than that.
    let mut driver = Driver::with(6, &format!("{DOCUMENTS}\n[mesh]\nstorm_share_percent = 60\n"));
    driver.effects.insert("power".to_owned(), Effect::InVain);
    driver.pass(2_000);
    [4, 5, 6].into_iter().for_each(|n| driver.kill(n));
    driver.until("a storm", |driver| storm(driver).is_some());
    driver.pass(60_000);
    assert_eq!(driver.executed(), []);
    // The brake is released only when the leader hears more than half of the mesh, however long it
    // is calm.
    driver.pass(600_000);
    assert!(driver.ledger.whole().expect("not a slice").brake().is_some());
    driver.restart(4);
    driver
        .until("released", |driver| driver.ledger.whole().expect("not a slice").brake().is_none());
}

#[test]
fn storm_brake_is_shown_as_the_reason_in_all_explanations() {
    let mut driver = thirty();
    rack().for_each(|n| driver.kill(n));
    driver.until("all are found", |driver| silences(driver) == 10);
    driver.pass(2_000);
    let now = driver.clock(1);
    let at = driver.hosts[&1].agent.log_now(now);
    let held = driver.ledger.incident_store().silence_of(id(3)).expect("silent");
    assert_eq!(held.held.as_ref().map(|refusal| refusal.word()), Some("storm-brake"));
    let answer = narrative(&driver.ledger, held, Some(id(1)), at);
    let last = &answer.last().expect("a story").text;
    assert!(last.starts_with("now: storm brake: 10 hosts are silent at once"), "{last}");
    assert!(last.contains("hearten unfreeze") && last.ends_with("left)"), "{last}");
    let why = driver.hosts[&1].agent.why_not(now, &crate::common::name("web"), id(3));
    assert_eq!(why.reason, Reason::StormBrake, "{why:?}");
    assert!(RULES.iter().any(|rule| rule.name == "storm brake"));
    let opened = storm(&driver).expect("a storm");
    let answer = narrative(&driver.ledger, opened, Some(id(1)), at);
    let answer: Vec<&str> = answer.iter().map(|sentence| sentence.text.as_str()).collect();
    assert!(answer[0].contains("web-1 saw 10 hosts silent at once"), "{answer:?}");
    assert!(
        answer.last().is_some_and(|now| now.contains("or until `hearten unfreeze`")),
        "{answer:?}"
    );
}

#[test]
fn false_suspicions_do_not_engage_the_storm_brake() {
    // Gossip suspects nine healthy hosts. Only one host is really silent.
    let mut driver = thirty();
    for n in rack().filter(|n| *n != 3) {
        for other in 1..=30 {
            if other != n {
                driver.tell(other, Input::Liveness { peer: id(n), alive: false });
            }
        }
    }
    driver.kill(3);
    driver.until("executed", |driver| !driver.executed().is_empty());
    assert!(storm(&driver).is_none(), "they answered when they were asked");
}

/// The leader suspects one dead host, and manages only a few probes at a time.
fn overloaded(mut driver: Driver, probes_at_once: usize) -> Driver {
    driver.effects.insert("power".to_owned(), Effect::InVain);
    driver.pass(2_000);
    (driver.probes_at_once, driver.gossip) = (probes_at_once, false);
    driver.kill(9);
    driver.post(1, Input::Liveness { peer: id(9), alive: false });
    driver
}

#[test]
#[ignore = "slow"]
fn overloaded_leader_finds_no_storm_and_repairs_the_silent_host() {
    for driver in [Driver::of(40), Driver::of(130), Driver::with(130, DOCUMENTS)] {
        let mut driver = overloaded(driver, 8);
        driver.until("it has decided", |driver| {
            storm(driver).is_some() || !driver.executed().is_empty()
        });
        assert!(storm(&driver).is_none(), "with {} hosts", driver.hosts.len());
    }
}

#[test]
fn overloaded_leader_reports_a_real_storm_once_and_names_only_dead_hosts() {
    let mut driver = overloaded(Driver::of(60), 8);
    (31..=60).for_each(|n| driver.kill(n));
    driver.pass(15_000);
    assert_eq!((called(&driver), driver.executed()), (1, vec![]));
    let Some(Trigger::Storm { silent, .. }) = storm(&driver).map(|storm| &storm.trigger) else {
        panic!("no storm")
    };
    assert_eq!(*silent, [9].into_iter().chain(31..=60).map(id).collect::<Vec<_>>());
}

#[test]
fn confirmed_silences_end_the_rechecks_and_all_missing_hosts_are_named() {
    let mut driver = overloaded(Driver::of(60), 60);
    (33..=60).for_each(|n| driver.kill(n));
    driver.pass(2_000);
    (40..=60).for_each(|n| suspect(&mut driver, n));
    driver.pass(3_000);
    let Some(Trigger::Storm { silent, .. }) = storm(&driver).map(|storm| &storm.trigger) else {
        panic!("no storm")
    };
    assert_eq!(silent.len(), 29);
}

#[test]
#[ignore = "slow"]
fn smallest_mesh_with_uplinks_is_only_sampled() {
    let mut driver = overloaded(Driver::with(129, DOCUMENTS), usize::MAX);
    driver.until("executed", |driver| !driver.executed().is_empty());
    let probes = driver.count(|output| matches!(output, Output::Probe { .. }));
    assert!((64..80).contains(&probes), "{probes} probes");
}

#[test]
#[ignore = "slow"]
fn leader_that_gets_hardly_any_answers_tells_someone() {
    let mut driver = overloaded(Driver::of(100), 1);
    driver.pass(28_000);
    assert_eq!(called(&driver), 0, "hosts still answer");
    driver.pass(7_000);
    assert_eq!((called(&driver), driver.executed()), (1, vec![]));
}

#[test]
fn check_in_url_is_called_only_by_the_current_leader() {
    let settings = "\n[mesh]\ncheck_in = { url = \"http://switch.example/x\", every = \"10s\" }\n";
    let mut driver = Driver::with(5, &format!("{DOCUMENTS}{settings}"));
    let calls = |driver: &Driver| -> Vec<(u64, u64)> {
        let calls = driver.outputs.iter().filter(|(_, _, out)| matches!(out, Output::CheckIn(_)));
        calls.map(|(n, at, _)| (*n, *at)).collect()
    };
    driver.pass(60_000);
    let made = calls(&driver);
    assert!((6..=7).contains(&made.len()), "{made:?}");
    assert!(made.iter().all(|(n, _)| *n == 1), "{made:?}");
    driver.kill(1);
    driver.pass(60_000);
    assert_eq!(calls(&driver).len(), made.len(), "without a leader nobody calls");
    driver.elect(2);
    driver.pass(10_000);
    let after = calls(&driver).split_off(made.len());
    assert!(after.iter().all(|(n, _)| *n == 2) && !after.is_empty(), "{after:?}");
    // After three failed calls, every agent knows about the problem.
    assert_eq!(driver.hosts[&3].agent.context().check_in_problem(), None);
    driver.switch = Err(());
    driver.pass(60_000);
    let answer = driver.hosts[&3].agent.context().check_in_problem().expect("a problem").to_owned();
    assert!(answer.contains(" calls failed since"), "{answer}");
    driver.switch = Ok(());
    driver.pass(30_000);
    assert_eq!(driver.hosts[&3].agent.context().check_in_problem(), None);
}
