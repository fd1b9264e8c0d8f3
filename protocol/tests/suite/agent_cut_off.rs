//! A silent site or zone waits for a person, and the rest of the mesh doesn't.

use crate::common::{
    DOCUMENTS,
    calls::order,
    driver::{Driver, Effect},
    id,
};
use protocol::{
    agent::Output, ledger::incident::NotificationKind, record::operator_command::Action,
    types::id::PeerId,
};
use std::collections::BTreeSet;

/// Hosts 7 to 9 are in one site, and hosts 10 and 11 in another. Each site has several zones.
fn mesh(more: &str) -> Driver {
    let site = |n: u64| if n < 10 { "b" } else { "c" };
    let hosts = (7..=11)
        .map(|n| format!("[[host]]\nname = 'web-{n}'\nlabels = {{ site = '{}' }}\n", site(n)));
    let mut driver =
        Driver::with(15, &format!("{more}\n{DOCUMENTS}\n{}", String::from_iter(hosts)));
    driver.effects.insert("power".to_owned(), Effect::InVain);
    driver.pass(5_000);
    driver
}

fn cut_off(more: &str) -> Driver {
    let mut driver = mesh(more);
    (7..=9).for_each(|n| driver.kill(n));
    driver.pass(900_000);
    driver
}

/// The hosts against which a step has run.
fn targets(driver: &Driver) -> BTreeSet<PeerId> {
    driver
        .ledger
        .incidents()
        .values()
        .filter(|one| !one.attempts.is_empty())
        .map(|one| one.peer)
        .collect()
}

fn texts(driver: &Driver, news: NotificationKind) -> Vec<&str> {
    let all = driver.outputs.iter().filter_map(|(_, _, output)| {
        let Output::Notify { message, .. } = output else { return None };
        (message.news == news).then_some(message.text.as_str())
    });
    all.collect()
}

#[test]
fn silent_site_waits_for_a_person_while_another_host_is_repaired_at_once() {
    let mut driver = cut_off("");
    let [message] = texts(&driver, NotificationKind::Called)[..] else {
        panic!("{}", driver.history())
    };
    assert!(message.contains("neighbors wait for you"), "{message}");
    assert_eq!((targets(&driver), texts(&driver, NotificationKind::Resolved)), ([].into(), vec![]));
    driver.kill(13);
    driver.pass(20_000);
    assert_eq!(targets(&driver), [id(13)].into());
    order(&mut driver, Action::Unfreeze);
    driver.until("all are repaired", |driver| targets(driver).len() == 4);
    assert!(driver.ledger.cut_off().is_none());
}

#[test]
fn other_sites_are_repaired_after_a_minute_unless_the_line_does_not_explain_the_storm() {
    let repaired = |others: &[u64]| {
        let mut driver = mesh("mesh.storm_share_percent = 20");
        (7..=9).chain(others.iter().copied()).for_each(|n| driver.kill(n));
        driver.pass(100_000);
        targets(&driver)
    };
    assert_eq!(repaired(&[13]), [id(13)].into());
    assert_eq!(repaired(&[10, 12, 13, 14]), [].into());
}

#[test]
#[ignore = "slow"]
fn hosts_get_time_to_return_with_their_line_and_only_a_dead_one_is_repaired() {
    let mut driver = cut_off("");
    driver.restart(7);
    driver.pass(120_000);
    driver.restart(8);
    driver.pass(120_000);
    assert_eq!(targets(&driver), [].into());
    driver.until("the last one is repaired", |driver| !targets(driver).is_empty());
    assert_eq!(targets(&driver), [id(9)].into());
    driver.until("the all-clear", |driver| {
        texts(driver, NotificationKind::Resolved).concat().contains("answers again")
    });
}

#[test]
#[ignore = "slow"]
fn second_site_gets_its_own_message_and_both_wait() {
    let mut driver = cut_off("");
    (10..=11).for_each(|n| driver.kill(n));
    driver.pass(900_000);
    assert_eq!(
        (targets(&driver), texts(&driver, NotificationKind::Called).len()),
        ([].into(), 2),
        "{}",
        driver.history()
    );
    assert!(
        texts(&driver, NotificationKind::Resolved).concat().contains("further hosts are silent")
    );
    (10..=11).for_each(|n| driver.restart(n));
    driver.pass(900_000);
    assert_eq!(driver.ledger.cut_off().map(|it| it.silences.len()), Some(3));
    assert_eq!(targets(&driver), [].into());
}

#[test]
fn written_calm_and_a_site_that_still_answers_need_no_person() {
    assert_eq!(targets(&cut_off("mesh.storm_calm = '5m'")).len(), 3);
    let mut driver = mesh("");
    (7..=8).for_each(|n| driver.kill(n));
    driver.until("a repair", |driver| !targets(driver).is_empty());
    assert!(driver.ledger.incidents().values().all(|one| !one.trigger.is_storm()));
}
