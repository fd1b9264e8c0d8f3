//! Problems that no runbook covers: people are notified once, and again when the problem is over.

use crate::common::{
    WEB, at,
    calls::{called, messages, notifier, of, order, recovers, state, told},
    driver::Driver,
    id, name, next_revision,
};
use protocol::{
    document::Selector,
    explain,
    ledger::incident::{Incident, NotificationKind},
    record::{Record, operator_command::Action},
    types::{
        incident_state::IncidentState,
        job::{JobEvent, JobRef, Ping, Signal},
        refusal::Refusal,
    },
};

/// A mesh with the check of the tests and these notifiers, but without a runbook.
fn mesh(notifiers: &str) -> Driver {
    Driver::with(3, &format!("{WEB}{notifiers}"))
}

/// Returns what the only incident waits for.
fn waits_for(driver: &Driver) -> String {
    let now = at(driver.now);
    let waiting = explain::waiting(&driver.ledger, driver.incident(), Some(id(1)), now);
    waiting.expect("it waits").text
}

fn maintain(driver: &mut Driver, n: u64) {
    let (until, reason) = (at(driver.now + 60_000), "a new kernel".to_owned());
    let (name, selector) = (name("kernel"), Selector::default());
    order(driver, Action::StartMaintenance { name, peers: vec![id(n)], selector, until, reason });
}

fn once(notifier: &str) -> [(String, NotificationKind); 1] {
    [(notifier.to_owned(), NotificationKind::Called)]
}

#[test]
fn failing_check_causes_one_notification_and_another_at_recovery() {
    let mut driver = mesh(&notifier("ops", ""));
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") == 1);
    driver.pass(60_000);
    assert_eq!(told(&driver), once("ops"));
    assert_eq!(state(&driver), Some(IncidentState::HandedOver));
    let text = messages(&driver).remove(0).text;
    let words = "web-2: check \"web\" fails.\nas it is.\nHearten has no repair for this. For its results: `hearten check show web`. (INC-";
    assert!(text.starts_with(words), "{text}");
    let waits = waits_for(&driver);
    assert!(
        waits.starts_with("no runbook covers this problem, and a person was notified"),
        "{waits}"
    );
    recovers(&mut driver);
    assert_eq!((told(&driver).len(), of(&driver, "ops", NotificationKind::Resolved)), (2, 1));
}

#[test]
fn silent_host_causes_one_notification_and_another_at_its_return() {
    let mut driver = Driver::with(5, &notifier("ops", ""));
    driver.pass(2_000);
    driver.kill(5);
    driver.until("called", |driver| called(driver, "ops") == 1);
    driver.pass(60_000);
    assert_eq!(told(&driver), once("ops"));
    let text = messages(&driver).remove(0).text;
    let words = "web-5: the host is unreachable.\nNothing has answered there since";
    assert!(text.starts_with(words), "{text}");
    driver.restart(5);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(2_000);
    assert_eq!((told(&driver).len(), of(&driver, "ops", NotificationKind::Resolved)), (2, 1));
}

#[test]
fn many_silent_hosts_cause_one_storm_notification() {
    let mut driver = Driver::with(9, &notifier("ops", ""));
    driver.pass(2_000);
    [3, 6, 9].into_iter().for_each(|n| driver.kill(n));
    driver.until("called", |driver| called(driver, "ops") == 1);
    driver.pass(60_000);
    assert_eq!(told(&driver), once("ops"), "{}", driver.history());
}

#[test]
fn route_selects_the_notifier() {
    let route = "[[notifier]]\nname = \"on-call\"\nkind = \"route\"\n\
                 [[notifier.route]]\nnotify = \"phone\"\nwhere = { role = \"web\" }\n\
                 [[notifier.route]]\nnotify = \"mail\"\n";
    let mut driver = mesh(&(notifier("phone", "") + &notifier("mail", "") + route));
    driver.fails(2);
    driver.until("called", |driver| called(driver, "phone") == 1);
    driver.pass(5_000);
    assert_eq!(told(&driver), once("phone"));
}

#[test]
fn incident_waits_until_a_notifier_exists() {
    let mut driver = mesh("");
    driver.fails(2);
    driver.until("opened", |driver| state(driver) == Some(IncidentState::Waiting));
    driver.pass(60_000);
    assert_eq!(driver.incident().held, Some(Refusal::NoRunbook));
    assert!(waits_for(&driver).contains("there is no notifier"), "{}", waits_for(&driver));
    let bundle = next_revision(&driver.ledger, &notifier("ops", ""));
    driver.write(Record::DocumentsApplied { bundle }).expect("valid documents");
    driver.until("called", |driver| called(driver, "ops") == 1);
}

#[test]
fn notification_is_sent_after_maintenance_ends() {
    let mut driver = mesh(&notifier("ops", ""));
    maintain(&mut driver, 2);
    driver.fails(2);
    driver.pass(50_000);
    assert_eq!(told(&driver), []);
    let held = |incident: &Incident| matches!(incident.held, Some(Refusal::Maintenance { .. }));
    assert!(held(driver.incident()), "{}", driver.history());
    assert!(waits_for(&driver).starts_with("maintenance \"kernel\""), "{}", waits_for(&driver));
    driver.until("called", |driver| called(driver, "ops") == 1);
}

#[test]
fn host_maintenance_silences_only_jobs_of_that_host() {
    // The incident of a job without a host names the first host of the check, which is web-1.
    for (host, silenced) in [("host = \"web-1\"", true), ("", false)] {
        let job =
            format!("[[check]]\nname = \"orders\"\njob = \"orders\"\nperiod = \"1h\"\n{host}\n");
        let mut driver = Driver::with(3, &(job + &notifier("ops", "")));
        maintain(&mut driver, 1);
        let (job, signal) = (JobRef::Name("orders".to_owned()), Signal::Fail(None));
        let ping = Ping { job, at: at(driver.now), signal, run: None, body: String::new() };
        let words = vec![JobEvent::Ping(ping)];
        driver.write(Record::JobEventsReceived { words, nonce: None }).expect("it is taken");
        driver.pass(30_000);
        assert_eq!(driver.incident().peer, id(1));
        assert_eq!(called(&driver, "ops"), usize::from(!silenced), "{host}");
    }
}
