//! Checks that are not repaired at once, because they flap, warn or depend on another failing
//! check: after a while, people are notified once.

use crate::common::{
    WEB,
    calls::{called, messages, notifier, order, state, told},
    driver::Driver,
    id, name,
};
use protocol::{
    document::Severity,
    explain::why_not::Reason,
    ledger::incident::NotificationKind,
    record::operator_command::Action,
    types::{incident_state::IncidentState, verdict::Verdict},
};

const RUNBOOK: &str = "[[runbook]]\nname = \"web\"\non = { check = \"web\" }\n\
    [[runbook.step]]\nname = \"restart\"\nrun = \"restart\"\ntimeout = \"10s\"\nsettle = \"3s\"\n";

fn find(driver: &mut Driver, check: &str, verdict: Verdict) {
    driver.host(2).findings.insert(check.to_owned(), verdict);
}

/// Lets the check alternate between `pass` and this verdict for some seconds.
fn flap(driver: &mut Driver, verdict: Verdict, seconds: u32) {
    for second in 0..seconds {
        find(driver, "web", if second % 2 == 0 { verdict } else { Verdict::Pass });
        driver.pass(1_000);
    }
}

#[test]
#[ignore = "slow"]
fn check_that_flaps_for_half_an_hour_is_reported_once_and_not_repaired() {
    let mut driver = Driver::with(3, &format!("{WEB}{RUNBOOK}{}", notifier("ops", "")));
    flap(&mut driver, Verdict::Fail, 1_780);
    let repairs = driver.executed().len();
    assert!(repairs <= 3, "only before the check counts as flapping: {repairs}");
    assert_eq!(told(&driver), [], "{}", driver.history());
    let why = driver.hosts[&1].agent.why_not(driver.clock(1), &name("web"), id(2));
    assert!([Reason::Flapping, Reason::Passing].contains(&why.reason), "{why:?}");
    flap(&mut driver, Verdict::Fail, 600);
    assert_eq!(told(&driver), [("ops".to_owned(), NotificationKind::Called)]);
    assert_eq!(driver.executed().len(), repairs);
    let text = messages(&driver).remove(0).text;
    assert!(text.starts_with("web-2: check \"web\" has no clear result.\nits result ch"), "{text}");
    // It is stable now, but fails. So the runbook repairs it.
    find(&mut driver, "web", Verdict::Fail);
    driver.until("repaired", |driver| driver.executed().len() > repairs);
}

#[test]
fn check_that_flaps_only_to_warnings_is_not_reported() {
    let mut driver = Driver::with(3, &format!("{WEB}{}", notifier("ops", "")));
    flap(&mut driver, Verdict::Warn, 2_400);
    assert_eq!(told(&driver), [], "{}", driver.history());
}

#[test]
fn check_behind_a_failure_that_an_operator_closed_is_reported_once() {
    let host = "depends_on = [\"host\"]\n[[check]]\nname = \"host\"\nevery = \"1s\"\n\
                timeout = \"1s\"\nfail_after = 1\ncommand = \"true\"\n";
    let mut driver = Driver::with(3, &format!("{WEB}{host}{RUNBOOK}{}", notifier("ops", "")));
    driver.pass(5_000);
    find(&mut driver, "host", Verdict::Fail);
    find(&mut driver, "web", Verdict::Fail);
    driver.pass(1_200_000);
    assert_eq!(called(&driver, "ops"), 1, "people know of the cause\n{}", driver.history());
    assert!(messages(&driver)[0].text.starts_with("web-2: check \"host\" fails"));
    let incident = driver.incident().id;
    order(&mut driver, Action::Close { incident, reason: "it will be replaced".to_owned() });
    driver.pass(60_000);
    assert_eq!(called(&driver, "ops"), 2, "{}", driver.history());
    let text = &messages(&driver).pop().expect("a message").text;
    let words = "web-2: check \"web\" has no clear result.\nit depends on check \"host\", which";
    assert!(text.starts_with(words), "{text}");
    driver.pass(1_200_000);
    assert_eq!(called(&driver, "ops"), 2, "{}", driver.history());
    assert_eq!(driver.executed(), [], "a repair could not help");
    find(&mut driver, "host", Verdict::Pass);
    driver.until("the remaining failure is repaired", |driver| !driver.executed().is_empty());
}

#[test]
fn lasting_warning_without_a_runbook_is_reported_once() {
    let runbook = RUNBOOK.replace("check = ", "verdict = \"fail\", check = ");
    let mut driver = Driver::with(3, &format!("{WEB}{runbook}{}", notifier("ops", "")));
    find(&mut driver, "web", Verdict::Warn);
    driver.pass(590_000);
    assert_eq!(told(&driver), [], "{}", driver.history());
    driver.pass(60_000);
    assert_eq!(told(&driver), [("ops".to_owned(), NotificationKind::Called)]);
    assert_eq!(driver.incident().severity, Severity::Warning);
    // The warning becomes a failure, which the runbook repairs.
    find(&mut driver, "web", Verdict::Fail);
    driver.until("repaired", |driver| driver.executed() == [(2, "restart".to_owned())]);
    find(&mut driver, "web", Verdict::Pass);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
}
