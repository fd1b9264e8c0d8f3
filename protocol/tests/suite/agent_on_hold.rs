//! Repairs on hold: people are notified once with the reason, and the repair continues when the
//! rule permits it.

use crate::common::{
    Mesh, WEB, at,
    calls::{called, messages, notifier, of, recovers, state, told},
    driver::{Driver, Effect},
    id, name,
};
use protocol::{
    document::Selector,
    ledger::incident::NotificationKind,
    record::{Record, operator_command::Action},
    types::{incident_state::IncidentState, refusal::Refusal},
};

const STEP: &str = "[[runbook.step]]\nname = \"restart\"\nrun = \"restart\"\ntimeout = \"10s\"\n";

/// A mesh with one check, a runbook with these extra lines and steps, and one notifier.
fn mesh(size: u64, runbook: &str, more: &str) -> Driver {
    let runbook = format!("[[runbook]]\nname = \"web\"\non = {{ check = \"web\" }}\n{runbook}\n");
    Driver::with(size, &format!("{WEB}{runbook}{}{more}", notifier("ops", "")))
}

fn order(driver: &mut Driver, nonce: u64, action: Action) {
    let order = crate::common::ordered(nonce, at(driver.now + 60_000), action);
    driver.write(Record::Ordered { order }).expect("an order that is taken");
}

fn freeze(driver: &mut Driver) {
    order(driver, 1, Action::Freeze { reason: "a new switch".to_owned() });
}

fn once() -> [(String, NotificationKind); 1] {
    [("ops".to_owned(), NotificationKind::Called)]
}

#[test]
fn frozen_repair_sends_one_notification_and_continues_after_unfreeze() {
    let mut driver = mesh(3, STEP, "");
    freeze(&mut driver);
    driver.fails(2);
    driver.pass(290_000);
    assert_eq!(told(&driver), [], "{}", driver.history());
    driver.pass(20_000);
    assert_eq!(told(&driver), once(), "{}", driver.history());
    let text = messages(&driver).remove(0).text;
    assert!(text.contains("as it is.\nThe repair is on hold: frozen since"), "{text}");
    assert!(text.contains("a new switch"), "{text}");
    driver.pass(600_000);
    assert_eq!(told(&driver), once());
    assert_eq!(state(&driver), Some(IncidentState::Waiting));
    order(&mut driver, 2, Action::Unfreeze);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(2_000);
    assert_eq!(driver.executed(), [(2, "restart".to_owned())]);
    assert_eq!((told(&driver).len(), of(&driver, "ops", NotificationKind::Resolved)), (2, 1));
}

#[test]
fn cooldown_notification_respects_the_configured_delay() {
    let settings = "[mesh]\nnotify_on_hold = \"1m\"\n";
    let mut driver = mesh(3, &format!("cooldown = \"1h\"\n{STEP}"), settings);
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.fails(2);
    driver.pass(55_000);
    assert_eq!((state(&driver), told(&driver).len()), (Some(IncidentState::Waiting), 0));
    driver.pass(10_000);
    assert_eq!(told(&driver), once());
    let text = messages(&driver).remove(0).text;
    assert!(text.contains("on hold: cooldown: runbook \"web\""), "{text}");
    recovers(&mut driver);
}

#[test]
fn on_hold_notification_waits_until_maintenance_ends() {
    let mut driver = mesh(3, STEP, "");
    freeze(&mut driver);
    let (until, reason) = (at(driver.now + 400_000), "a new kernel".to_owned());
    let (name, selector) = (name("kernel"), Selector::default());
    let window = Action::StartMaintenance { name, peers: vec![id(2)], selector, until, reason };
    order(&mut driver, 2, window);
    driver.fails(2);
    driver.pass(390_000);
    assert_eq!(told(&driver), [], "{}", driver.history());
    driver.pass(15_000);
    assert_eq!(told(&driver), once(), "{}", driver.history());
}

#[test]
fn earlier_notification_does_not_suppress_the_on_hold_notification() {
    let first = "[[runbook.step]]\nname = \"tell\"\nnotify = \"ops\"\n";
    let mut driver = mesh(3, &format!("{first}{STEP}"), "");
    freeze(&mut driver);
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") == 1);
    driver.pass(290_000);
    assert_eq!(called(&driver, "ops"), 1);
    driver.pass(600_000);
    assert_eq!(told(&driver), [once(), once()].concat(), "{}", driver.history());
}

#[test]
fn approval_request_replaces_the_on_hold_notification() {
    let mut driver = mesh(3, &format!("mode = \"ask\"\n{STEP}"), "");
    driver.fails(2);
    driver.pass(600_000);
    assert_eq!(told(&driver), [("ops".to_owned(), NotificationKind::Asked)]);
}

#[test]
fn silent_host_and_its_failing_checks_share_one_notification() {
    let mut driver = mesh(6, STEP, "");
    freeze(&mut driver);
    driver.fails(5);
    driver.until("held", |driver| state(driver) == Some(IncidentState::Waiting));
    driver.kill(5);
    driver.pass(600_000);
    assert_eq!(told(&driver), once(), "{}", driver.history());
    let text = messages(&driver).remove(0).text;
    assert!(text.starts_with("web-5: the host is unreachable"), "{text}");
}

#[test]
fn early_or_repeated_on_hold_notification_is_refused() {
    let mut mesh = Mesh::ready(3);
    let reason = "a new switch".to_owned();
    mesh.order(Action::Freeze { reason: reason.clone() }).expect("frozen");
    let incident = mesh.open(2);
    let refusal = Refusal::Frozen { since: at(mesh.now), reason };
    mesh.done(1, Record::Held { incident, refusal, edit: None });
    let called = Record::CalledAgain { incident, notifier: name("ops") };
    mesh.wait(299);
    assert!(matches!(mesh.refused(1, called.clone()), Refusal::WrongState { .. }));
    mesh.wait(1);
    mesh.done(1, called.clone());
    mesh.wait(299);
    assert!(matches!(mesh.refused(1, called), Refusal::WrongState { .. }));
    assert_eq!(mesh.ledger.notices_due().count(), 1);
}

#[test]
fn repair_in_shadow_mode_is_reported_once() {
    let mut driver = mesh(3, &format!("mode = \"shadow\"\n{STEP}"), "");
    driver.fails(2);
    driver.pass(1_200_000);
    assert_eq!(told(&driver), once(), "{}", driver.history());
    let text = messages(&driver).remove(0).text;
    assert!(text.contains("on hold: shadow mode: step \"restart\" would run now"), "{text}");
    assert_eq!(driver.executed(), []);
}

#[test]
fn repair_that_waits_long_for_its_turn_is_reported_once() {
    // Each repair takes four minutes, so the last host waits for longer than five minutes.
    let gentle = "[[runbook.step]]\nname = \"gentle\"\nrun = \"gentle\"\nsettle = \"4m\"\n";
    let mut driver = mesh(4, &format!("{gentle}{STEP}"), "[limits]\nat_once = 1\n");
    driver.effects.insert("gentle".to_owned(), Effect::InVain);
    (2..=4).for_each(|n| driver.fails(n));
    driver.pass(300_000);
    driver.until("all are resolved", |driver| {
        let mut incidents = driver.ledger.incidents().values();
        driver.ledger.incidents().len() == 3
            && incidents.all(|incident| incident.state == IncidentState::Resolved)
    });
    assert_eq!(called(&driver, "ops"), 1, "{}", driver.history());
    let text = messages(&driver).remove(0).text;
    assert!(text.contains("on hold: blast radius: 1 repair is running in the mesh"), "{text}");
}

#[test]
fn hourly_limit_and_circuit_breaker_are_reported_with_the_reason() {
    for (rule, effect, reason) in [
        ("limits = { per_hour = 1 }", Effect::Heals, "hour"),
        ("breaker = { failures = 1, within = \"1h\" }", Effect::Fails, "breaker"),
    ] {
        let mut driver = mesh(5, &format!("{rule}\n{STEP}"), "");
        driver.effects.insert("restart".to_owned(), effect);
        driver.fails(2);
        driver.pass(60_000);
        driver.fails(3);
        driver.pass(310_000);
        let text = messages(&driver).pop().expect("a message").text;
        assert!(text.starts_with("web-3: check \"web\"") && text.contains(reason), "{text}");
        assert_eq!(driver.executed().len(), 1);
    }
}

#[test]
fn repair_without_a_worker_is_reported_with_the_reason() {
    let mut driver = mesh(1, &format!("{STEP}by = \"neighbor\"\n"), "");
    driver.fails(1);
    driver.pass(310_000);
    let text = messages(&driver).pop().expect("a message").text;
    assert!(text.contains("on hold") && text.contains("neighbor"), "{text}");
}
