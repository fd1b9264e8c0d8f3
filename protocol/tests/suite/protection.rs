//! People learn once that the mesh survives less than before, and a short gap wakes no one.

use crate::common::{
    at,
    calls::{messages, notifier},
    driver::Driver,
    id, name, trust_of,
};
use protocol::{
    agent::{Input, protection::couriers},
    record::Record,
};

fn mesh(size: u64, more: &str) -> Driver {
    let mut driver = Driver::with(size, &format!("{}{more}", notifier("ops", "")));
    driver.pass(40_000);
    driver
}

fn let_vote(driver: &mut Driver, voters: &[u64]) {
    let version = driver.ledger.next_trust().expect("it is founded").trust.version;
    driver.write(Record::TrustChanged { trust: trust_of(version, voters) }).expect("it is signed");
}

fn weaknesses(driver: &Driver) -> Vec<String> {
    driver.hosts[&1]
        .agent
        .context()
        .weaknesses(at(driver.now))
        .iter()
        .map(ToString::to_string)
        .collect()
}

fn texts(driver: &Driver) -> Vec<String> {
    messages(driver).into_iter().map(|message| message.text).collect()
}

fn lacks_secret(driver: &mut Driver, host: u64, lacks: bool) {
    let lacking = lacks.then(|| (name("ops"), name("ops-url")));
    driver.tell(host, Input::Facts(couriers::fact(lacking.into_iter()).into_iter().collect()));
}

#[test]
fn lost_vote_is_shown_at_once_reported_once_and_forgotten_after_a_promotion() {
    let mut driver = mesh(4, "");
    let_vote(&mut driver, &[1, 2, 3]);
    assert_eq!(weaknesses(&driver), [""; 0], "a fourth vote protects nothing");
    let_vote(&mut driver, &[1, 2]);
    let shown = weaknesses(&driver).remove(0);
    assert!(
        shown.starts_with("only one host votes now") && shown.contains("hearten host promote"),
        "{shown}"
    );
    driver.pass(120_000);
    driver.restart(1);
    driver.elect(1);
    driver.pass(120_000);
    assert_eq!(texts(&driver), [format!("the mesh is less protected: {shown}.")]);
    let_vote(&mut driver, &[1, 2, 4]);
    assert_eq!(weaknesses(&driver), [""; 0]);
}

#[test]
fn vote_that_moves_to_another_host_or_was_never_wanted_causes_no_message() {
    let mut driver = mesh(4, "");
    let_vote(&mut driver, &[1, 2]);
    driver.pass(20_000);
    let_vote(&mut driver, &[1, 2, 4]);
    driver.pass(120_000);
    assert_eq!(texts(&driver), [""; 0]);
    let mut driver = mesh(3, "[mesh]\nvoters_max = 1");
    let_vote(&mut driver, &[1]);
    assert_eq!(weaknesses(&driver), [""; 0]);
}

#[test]
fn mesh_that_has_become_small_is_green_after_a_day() {
    let mut driver = mesh(3, "");
    let_vote(&mut driver, &[1, 2]);
    driver.tell(3, Input::Stopping { for_good: true });
    driver.until("it has left", |driver| driver.ledger.roster().member(id(3)).is_none());
    let context = driver.hosts[&1].agent.context();
    assert_eq!(context.weaknesses(at(driver.now))[0].command, "hearten token create");
    assert_eq!(context.weaknesses(at(driver.now + 24 * 3_600_000)), []);
}

#[test]
fn secret_on_one_host_is_reported_once_and_on_two_hosts_not_at_all() {
    let mut driver = mesh(3, "");
    lacks_secret(&mut driver, 2, true);
    driver.pass(30_000);
    assert_eq!((weaknesses(&driver).len(), texts(&driver).len()), (0, 0));
    assert_eq!(driver.hosts[&2].agent.context().couriers(&name("ops")).len(), 2);
    assert_eq!(driver.hosts[&1].agent.context().couriers(&name("ops")), [id(3)]);
    for lacks in [true, false, true] {
        lacks_secret(&mut driver, 3, lacks);
        driver.pass(10_000);
    }
    let sent = texts(&driver);
    assert!(
        sent.len() == 1
            && sent[0].contains("only web-1 has the secret")
            && sent[0].contains("secret set ops-url"),
        "{sent:?}"
    );
}

fn gap(driver: &mut Driver, millis: u64) {
    driver.kill(5);
    driver.until("it is silent", |driver| driver.ledger.incident_store().is_silent(id(5)));
    driver.pass(millis);
    driver.restart(5);
    driver.until("it is back", |driver| !driver.ledger.incident_store().is_silent(id(5)));
    driver.pass(60_000);
}

#[test]
fn short_gap_is_recorded_and_only_its_recurrence_is_reported() {
    let mut driver = mesh(5, "");
    (0..2).for_each(|_| gap(&mut driver, 5_000));
    assert_eq!((driver.ledger.incidents().len(), texts(&driver).len()), (2, 0));
    (0..5).for_each(|_| gap(&mut driver, 5_000));
    let sent = texts(&driver);
    assert!(sent.len() == 2 && sent[0].contains("several times within an hour"), "{sent:?}");
}

#[test]
fn silence_that_lasts_is_reported_and_its_end_names_its_duration() {
    let mut driver = mesh(5, "");
    gap(&mut driver, 120_000);
    let sent = texts(&driver);
    assert!(sent.len() == 2 && sent[1].contains("\nThe incident lasted 2m"), "{sent:?}");
}

#[test]
fn return_of_the_quorum_names_the_duration_of_the_outage() {
    let mut driver = mesh(3, "");
    driver.lose_leader();
    driver.pass(180_000);
    driver.elect(1);
    driver.pass(90_000);
    let sent = texts(&driver);
    assert!(sent.len() == 2 && sent[1].ends_with("The outage lasted 3m."), "{sent:?}");
}
