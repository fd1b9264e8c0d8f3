//! Checks that cannot run: people are notified, and no runbook acts on them.

use crate::common::{
    WEB,
    calls::{called, messages, notifier, of, recovers, state, told},
    driver::Driver,
};
use protocol::{
    ledger::incident::NotificationKind,
    types::{incident_state::IncidentState, verdict::Verdict},
};

#[test]
fn check_that_cannot_run_causes_one_notification_and_no_repair() {
    let mut driver = Driver::of(3);
    driver.host(2).verdict = Verdict::Unknown;
    driver.pass(590_000);
    assert!(driver.ledger.incidents().is_empty(), "{}", driver.history());
    driver.pass(20_000);
    assert_eq!(called(&driver, "ops"), 1, "{}", driver.history());
    driver.pass(60_000);
    assert_eq!((told(&driver).len(), state(&driver)), (1, Some(IncidentState::HandedOver)));
    assert_eq!(driver.executed(), [], "its runbook is for failures");
    let text = messages(&driver).remove(0).text;
    let words = "web-2: check \"web\" has no clear result.\nit cannot run: as it is.";
    assert!(text.starts_with(words), "{text}");
    recovers(&mut driver);
    assert_eq!((told(&driver).len(), of(&driver, "ops", NotificationKind::Resolved)), (2, 1));
}

#[test]
fn runbook_runs_if_the_check_works_again_and_fails() {
    let mut driver = Driver::of(3);
    driver.host(2).verdict = Verdict::Unknown;
    driver.pass(60_000);
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    driver.fails(2);
    driver.until("repaired", |driver| !driver.executed().is_empty());
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(driver.executed(), [(2, "restart".to_owned())]);
    let opened = driver.ledger.incidents().values();
    let plans: Vec<bool> = opened.map(|incident| incident.plan.is_some()).collect();
    assert_eq!(plans, [false, true], "{}", driver.history());
}

#[test]
fn failing_check_mutes_dependent_checks_that_cannot_run() {
    let host = "depends_on = [\"host\"]\n[[check]]\nname = \"host\"\nevery = \"1s\"\n\
                timeout = \"1s\"\nfail_after = 1\ncommand = \"true\"\n";
    let mut driver = Driver::with(3, &format!("{WEB}{host}{}", notifier("ops", "")));
    let findings = [("host", Verdict::Fail), ("web", Verdict::Unknown)];
    driver.host(2).findings = findings.map(|(check, found)| (check.to_owned(), found)).into();
    driver.pass(700_000);
    assert_eq!(told(&driver).len(), 1, "{}", driver.history());
    assert!(
        messages(&driver)[0].text.starts_with("web-2: check \"host\" fails"),
        "{}",
        driver.history()
    );
}
