//! A notification that cannot be delivered is given up, and the other notifiers report it.

use crate::common::{
    calls::{called, documents, messages, notifier, of, told},
    driver::Driver,
};
use protocol::{
    agent::{DeliveryError, RetryAfter},
    ledger::incident::{Incident, NotificationKind},
    record::{DeliveryStatus, Record, Trigger},
    types::{incident_state::IncidentState, refusal::Refusal, verdict::Verdict},
};

/// The notifier `ops` refuses every notification, but `boss` works.
fn mesh(refusal: DeliveryError) -> Driver {
    mesh_without(&["ops"], &refusal)
}

fn mesh_without(deaf: &[&str], refusal: &DeliveryError) -> Driver {
    let text = documents("ops", &(notifier("ops", "") + &notifier("boss", "")));
    let mut driver = Driver::with(3, &text);
    driver.refusing.extend(deaf.iter().map(|name| ((*name).to_owned(), refusal.clone())));
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") > 0);
    driver
}

fn busy() -> DeliveryError {
    DeliveryError::this_time("503: busy")
}

fn gone() -> DeliveryError {
    DeliveryError { again: RetryAfter::Never, ..DeliveryError::this_time("404: no_service") }
}

fn pass_quickly(driver: &mut Driver, minutes: u64) {
    for _ in 0..minutes {
        driver.now += 59_900;
        driver.pass(100);
    }
}

fn undelivered(driver: &Driver) -> Vec<&Incident> {
    let about = |incident: &&Incident| matches!(incident.trigger, Trigger::NotifierFailed { .. });
    driver.ledger.incidents().values().filter(about).collect()
}

fn until_undelivered(driver: &mut Driver) {
    driver.until("an incident about it", |driver| !undelivered(driver).is_empty());
    driver.pass(5_000);
}

#[test]
#[ignore = "slow"]
fn notification_is_given_up_after_a_day_despite_leader_changes() {
    let mut driver = mesh(busy());
    for leader in [2, 3, 1, 2, 3] {
        pass_quickly(&mut driver, 4 * 60);
        driver.elect(leader);
    }
    pass_quickly(&mut driver, 4 * 60 - 10);
    assert_eq!(undelivered(&driver).len(), 0, "there are minutes left");
    assert!(called(&driver, "ops") > 100 && called(&driver, "boss") == 0);
    pass_quickly(&mut driver, 20);
    let before = called(&driver, "ops");
    let undelivered = undelivered(&driver);
    let [incident] = undelivered.as_slice() else { panic!("{}", driver.history()) };
    assert_eq!((incident.state, incident.peer), (IncidentState::HandedOver, crate::common::id(3)));
    let first = driver.ledger.incidents().values().next().expect("the first");
    assert!(
        matches!(first.notices[0].done, Some((_, DeliveryStatus::Unknown, _))),
        "{:?}",
        first.notices
    );
    assert_eq!(called(&driver, "boss"), 1, "whoever it does not reach is not told by it");
    let message = messages(&driver).into_iter().find(|one| one.notifier.as_str() == "boss");
    let text = message.expect("a message").text;
    let wanted = format!("notifier \"ops\" does not work.\nIt could not report {}", first.id);
    assert!(text.contains(&wanted) && text.contains("503: busy"), "{text}");
    pass_quickly(&mut driver, 120);
    assert_eq!(called(&driver, "ops"), before, "it is not tried any more");
}

#[test]
fn permanent_refusal_opens_an_incident_until_the_notifier_works_again() {
    let mut driver = mesh(gone());
    until_undelivered(&mut driver);
    assert_eq!((called(&driver, "ops"), called(&driver, "boss")), (1, 1));
    // Another failure of the same notifier is not reported again.
    driver.fails(3);
    driver.until("called", |driver| called(driver, "ops") == 2);
    driver.pass(5_000);
    assert_eq!((undelivered(&driver).len(), called(&driver, "boss")), (1, 1));
    driver.refusing.clear();
    driver.fails(1);
    driver.until("told", |driver| of(driver, "boss", NotificationKind::Resolved) == 1);
    assert_eq!(undelivered(&driver)[0].state, IncidentState::Resolved);
    // A new failure after a recovery opens a new incident.
    driver.refusing.insert("ops".to_owned(), gone());
    driver.host(1).verdict = Verdict::Pass;
    driver.until("anew", |driver| undelivered(driver).len() == 2);
}

#[test]
fn failure_of_all_notifiers_causes_no_endless_notifications() {
    let mut driver = mesh_without(&["ops", "boss"], &gone());
    until_undelivered(&mut driver);
    driver.pass(60_000);
    assert_eq!((called(&driver, "ops"), called(&driver, "boss")), (1, 1));
    assert_eq!(driver.ledger.incidents().len(), 2, "{}", driver.history());
    assert_eq!(driver.ledger.notices_due().count(), 0);

    // There is no other notifier, so the failure is only visible in the incident.
    let mut driver = Driver::with(3, &documents("ops", &notifier("ops", "")));
    driver.refusing.insert("ops".to_owned(), gone());
    driver.fails(2);
    until_undelivered(&mut driver);
    assert_eq!(
        (undelivered(&driver)[0].state, told(&driver).len()),
        (IncidentState::HandedOver, 1)
    );
}

#[test]
fn changing_a_notifier_resolves_its_failure_incident() {
    let mut driver = mesh(gone());
    until_undelivered(&mut driver);
    let other = notifier("ops", "title = \"{host}\"");
    let text = documents("ops", &(other + &notifier("boss", "")));
    let bundle = crate::common::next_revision(&driver.ledger, &text);
    driver.write(Record::DocumentsApplied { bundle }).expect("documents that are taken");
    driver.until("over", |driver| undelivered(driver)[0].state == IncidentState::Resolved);
}

#[test]
fn leader_cannot_open_a_notifier_failure_incident_by_itself() {
    let mut driver = mesh(busy());
    let incident = driver.incident().id;
    let (notifier, since) = (crate::common::name("boss"), crate::common::at(driver.now));
    let trigger = Trigger::NotifierFailed { notifier, incident, detail: String::new(), since };
    let output = driver.write(Record::Opened { peer: crate::common::id(1), trigger });
    assert!(matches!(output, Err(Refusal::NotAllowed { .. })), "{output:?}");
}
