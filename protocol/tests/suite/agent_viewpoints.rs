//! A check with `from` runs on a few hosts, and opens one incident if enough of them agree.

use crate::common::{
    driver::{Driver, Effect},
    id, name,
};
use protocol::{record::Trigger, types::verdict::Verdict};
use std::collections::BTreeSet;

fn mesh(hosts: u64, from: &str) -> Driver {
    let documents = format!(
        "[[check]]\nname = 'site'\nhttp = 'http://site/'\nevery = '1s'\nfrom = {{ {from} }}\n\
         [[runbook]]\nname = 'mend'\non = {{ check = 'site' }}\n[[runbook.step]]\nname = 'restart'\nrun = 'true'\n"
    );
    let mut driver = Driver::with(hosts, &documents);
    driver.effects.insert("restart".to_owned(), Effect::HealsAll);
    driver.pass(5_000);
    driver
}

fn viewpoints(driver: &Driver) -> Vec<u64> {
    let runs = driver
        .hosts
        .iter()
        .filter(|(_, host)| host.up && host.agent.runs_check(&name("site").remote()));
    runs.map(|(number, _)| *number).collect()
}

fn opened_with(driver: &Driver) -> (Verdict, &str) {
    let Trigger::Check { verdict, summary, .. } = &driver.incident().trigger else {
        panic!("a check")
    };
    (*verdict, summary)
}

#[test]
fn one_host_wakes_no_one_and_two_repair_the_named_host() {
    let mut driver = mesh(7, "hosts = 3, agree = 2, host = 'web-7'");
    let chosen = viewpoints(&driver);
    let zones: BTreeSet<&str> = chosen
        .iter()
        .filter_map(|number| Some(driver.ledger.roster().member(id(*number))?.zone()))
        .collect();
    assert_eq!((chosen.len(), zones.len(), chosen.contains(&7)), (3, 3, false));
    driver.fails(chosen[0]);
    driver.pass(700_000);
    assert!(driver.ledger.incidents().is_empty());
    assert!(driver.hosts[&1].agent.view().is_healthy(id(chosen[0])), "the host itself is well");

    driver.fails(chosen[1]);
    driver.pass(10_000);
    let expected = format!(
        "fails from web-{}, web-{} (as it is); no failure so far from web-{}",
        chosen[0], chosen[1], chosen[2]
    );
    assert_eq!(opened_with(&driver), (Verdict::Fail, expected.as_str()));
    assert_eq!(driver.executed(), [(7, "restart".to_owned())]);
    assert_eq!((driver.ledger.incidents().len(), driver.ledger.open_incidents().count()), (1, 0));
}

#[test]
fn another_host_takes_over_from_a_silent_one() {
    let mut driver = mesh(7, "");
    let lost = *viewpoints(&driver).last().expect("three hosts");
    driver.kill(lost);
    driver.pass(30_000);
    assert_eq!(viewpoints(&driver).len(), 3);
}

#[test]
fn failure_is_only_reported_if_too_few_can_agree_or_its_host_is_unknown() {
    for (hosts, from, why) in
        [(1, "", "2 hosts must agree, but only 1"), (3, "host = 'gone'", "there is no host gone")]
    {
        let mut driver = mesh(hosts, from);
        (1..=hosts).for_each(|number| driver.fails(number));
        driver.pass(620_000);
        let (verdict, summary) = opened_with(&driver);
        assert!(verdict == Verdict::Unknown && summary.contains(why), "{summary}");
        assert_eq!(driver.executed(), []);
    }
}

#[test]
fn warning_of_enough_hosts_is_not_lost() {
    let mut driver = mesh(3, "");
    for number in [1, 2] {
        driver.host(number).verdict = Verdict::Warn;
    }
    driver.pass(10_000);
    assert_eq!(opened_with(&driver).0, Verdict::Warn);
}
