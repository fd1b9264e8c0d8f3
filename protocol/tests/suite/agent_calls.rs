//! Notifications: recipients, text, repetition, quiet hours and escalation.

use crate::common::{
    WEB,
    calls::{called, documents, messages, notifier, order, recovers, state, told},
    driver::{Driver, Effect},
    key, name, trust,
};
use protocol::{
    agent::LocalPolicy,
    explain,
    ledger::incident::NotificationKind,
    record::operator_command::Action,
    types::{incident_state::IncidentState, operators::Trust, verdict::Verdict},
};

#[test]
fn notification_repeats_and_escalates_until_acknowledged() {
    let text = documents(
        "ops",
        &(notifier("ops", "repeat = \"1m\"\nescalate = { to = \"boss\", after = \"90s\" }")
            + &notifier("boss", "recovery = false")),
    );
    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") == 1);
    driver.pass(55_000);
    assert_eq!(told(&driver).len(), 1, "{:?}", told(&driver));
    driver.pass(8_000);
    assert_eq!((called(&driver, "ops"), called(&driver, "boss")), (2, 0));
    driver.pass(35_000);
    assert_eq!((called(&driver, "ops"), called(&driver, "boss")), (2, 1));
    let last = messages(&driver).pop().expect("a message");
    assert!(last.text.contains("Not acknowledged since "), "{}", last.text);
    // The next leader continues the schedule of the previous one.
    driver.elect(3);
    driver.pass(10_000);
    assert_eq!((called(&driver, "ops"), called(&driver, "boss")), (2, 1), "{:?}", told(&driver));
    driver.until("called again", |driver| called(driver, "ops") == 3);
    let incident = driver.incident().id;
    order(&mut driver, Action::Acknowledge { incident });
    driver.pass(600_000);
    assert_eq!((called(&driver, "ops"), called(&driver, "boss")), (3, 1), "it is seen");
    recovers(&mut driver);
    let over: Vec<_> =
        told(&driver).into_iter().filter(|(_, n)| *n == NotificationKind::Resolved).collect();
    assert_eq!(
        over,
        [("ops".to_owned(), NotificationKind::Resolved)],
        "and the boss hears nothing"
    );
}

#[test]
fn failed_delivery_does_not_delay_escalation() {
    let text = documents(
        "ops",
        &(notifier("ops", "escalate = { to = \"boss\", after = \"2m\" }") + &notifier("boss", "")),
    );
    let mut driver = Driver::with(3, &text);
    driver.channel = Err(());
    driver.fails(2);
    driver.pass(110_000);
    assert!(called(&driver, "ops") > 1 && called(&driver, "boss") == 0, "tried, in vain");
    driver.pass(20_000);
    assert!(called(&driver, "boss") > 0, "{:?}", told(&driver));
}

#[test]
#[ignore = "slow"]
fn quiet_hours_delay_notifications_except_configured_severities() {
    // The clock of the tests starts at midnight.
    let quiet = |more: &str| format!("quiet = {{ cron = \"0 0 * * *\", lasts = \"30m\"{more} }}");
    let text = documents(
        "both",
        &(notifier("night", &quiet(""))
            + &notifier("loud", &quiet(", except = \"critical\""))
            + "[[notifier]]\nname = \"both\"\nkind = \"route\"\n\
               [[notifier.route]]\nnotify = [\"night\", \"loud\"]\n"),
    );
    let mut driver = Driver::with(3, &text);
    let midnight = driver.now % 86_400_000;
    assert!(midnight < 25 * 60_000, "the tests' time begins at {midnight}");
    driver.fails(2);
    driver.until("called", |driver| called(driver, "loud") == 1);
    driver.pass(60_000);
    assert_eq!((called(&driver, "loud"), called(&driver, "night")), (1, 0));
    // Until then, the leader must not wake up again and again.
    assert!(!driver.hosts[&1].agent.sleep(driver.clock(1)).is_zero());
    driver.pass(30 * 60_000 - midnight);
    assert_eq!((called(&driver, "loud"), called(&driver, "night")), (1, 1));

    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("called", |driver| called(driver, "loud") == 1);
    recovers(&mut driver);
    driver.pass(30 * 60_000);
    let night = told(&driver).into_iter().filter(|(name, _)| name == "night");
    assert_eq!(night.count(), 0, "what was over before is no news");
}

const ROUTES: &str = r#"
[[notifier]]
name = "on-call"
kind = "route"

[[notifier.route]]
notify   = "chat"
severity = ["warning", "info"]

[[notifier.route]]
notify   = ["phone", "chat"]
where    = { role = "web" }

[[notifier.route]]
notify = "mail"
"#;

#[test]
fn first_matching_route_selects_the_notifiers() {
    let notifiers = ["chat", "phone", "mail"].map(|name| notifier(name, "")).concat();
    let text = documents("on-call", &(notifiers.clone() + ROUTES));
    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("called", |driver| called(driver, "phone") == 1);
    driver.pass(5_000);
    let names: Vec<String> = told(&driver).into_iter().map(|(name, _)| name).collect();
    assert_eq!(names, ["chat", "phone"]);

    let mut driver = Driver::with(3, &text);
    driver.host(2).verdict = Verdict::Warn;
    driver.until("called", |driver| called(driver, "chat") == 1);
    driver.pass(5_000);
    assert_eq!(told(&driver), [("chat".to_owned(), NotificationKind::Called)]);

    // If no runbook names a notifier, the routes choose it.
    let silent = documents("on-call", &(notifiers + ROUTES))
        .replace("notify = \"on-call\"", "run = \"restart\"\ntimeout = \"10s\"");
    let mut driver = Driver::with(3, &silent);
    driver.effects.insert("call a person".to_owned(), Effect::Fails);
    driver.fails(2);
    driver.until("called", |driver| called(driver, "phone") == 1);
    driver.pass(5_000);
    assert_eq!((called(&driver, "chat"), called(&driver, "mail")), (1, 0));
}

#[test]
fn placeholders_in_custom_notification_text_are_filled() {
    let words = "title = \"{severity}: {host} ({label.role}) {event}\"\n\
                 text = \"{incident} {check} {verdict} {runbook}/{step} {jobid} {notify} \
                 every {frequency} by {srv}; {app}|{explain}|{title}\"";
    let text = documents("ops", &notifier("ops", words));
    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") == 1);
    let message = messages(&driver).remove(0);
    let id = driver.incident().id;
    assert_eq!(message.title, "critical: web-2 (web) problem");
    assert_eq!(
        message.text,
        format!(
            "{id} web fail restart-web/call a person web ops every 1s by web-1; \
             |hearten incident explain {id}|{USUAL}",
        )
    );
}

#[test]
fn empty_custom_text_falls_back_to_the_default_text() {
    let words = "title = \"{label.none}\"\ntext = \" {label.none} \"";
    let mut driver = Driver::with(3, &documents("ops", &notifier("ops", words)));
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") == 1);
    let message = messages(&driver).remove(0);
    assert_eq!(message.title, USUAL);
    assert!(message.text.starts_with(&format!("{USUAL}.\nas it is.")), "{}", message.text);
}

/// The default title.
const USUAL: &str = "web-2: check \"web\" fails";

#[test]
fn notifier_command_runs_only_if_the_leader_trusts_its_signature() {
    let program = "[[notifier]]\nname = \"ops\"\nkind = \"command\"\nrun = [\"page\"]\n";
    let mut driver = Driver::with(3, &documents("ops", program));
    let other = Trust::of_admin(&key(99));
    driver.configure(1, other, LocalPolicy::default());
    driver.elect(1);
    driver.fails(2);
    driver.pass(60_000);
    assert_eq!(state(&driver), Some(IncidentState::HandedOver), "somebody is to be called");
    assert_eq!(told(&driver), [], "but not by a program that a stranger signed");
    driver.elect(3);
    driver.until("told", |driver| called(driver, "ops") == 1);
}

#[test]
fn failed_notification_is_shown_by_every_agent() {
    let mut driver = Driver::with(3, &documents("ops", &notifier("ops", "")));
    driver.channel = Err(());
    driver.fails(2);
    let undelivered =
        |driver: &Driver, n: u64| driver.hosts[&n].agent.context().undelivered(driver.incident());
    driver.until("tried twice", |driver| {
        !driver.ledger.incidents().is_empty()
            && undelivered(driver, 3).is_some_and(|text| text.contains("tried 2 times"))
    });
    let text = undelivered(&driver, 3).expect("told");
    let expected = "no one could be notified: notifier \"ops\": 503 (tried 2 times, next at ";
    assert!(text.starts_with(expected), "{text}");
    assert_eq!(undelivered(&driver, 1), Some(text), "the leader says the same");
    let waits = |driver: &Driver| {
        let (at, leader) = (crate::common::at(driver.now), Some(crate::common::id(1)));
        explain::waiting(&driver.ledger, driver.incident(), leader, at).expect("waits").text
    };
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    assert!(waits(&driver).starts_with("a person is being notified"), "{}", waits(&driver));
    // The next leader starts its own delivery attempts. It has no failure to report before the
    // first one.
    driver.elect(3);
    driver.until("tried by the next", |driver| undelivered(driver, 2).is_some());
    driver.channel = Ok(());
    driver.until("told", |driver| undelivered(driver, 2).is_none());
    driver.pass(5_000);
    assert!(waits(&driver).starts_with("a person was notified"), "{}", waits(&driver));
    assert_eq!((undelivered(&driver, 1), undelivered(&driver, 3)), (None, None));
}

#[test]
fn failed_approval_request_is_shown() {
    let text = format!("{}{}", approval(), notifier("ops", "") + &notifier("boss", ""));
    let mut driver = Driver::with(3, &text);
    driver.channel = Err(());
    driver.fails(2);
    driver.until("asked", |driver| {
        !driver.ledger.incidents().is_empty()
            && driver.hosts[&1].agent.context().undelivered(driver.incident()).is_some()
    });
    let text = driver.hosts[&1].agent.context().undelivered(driver.incident()).expect("told");
    assert!(text.contains("notifier \"boss\": 503") && text.contains("\"ops\": 503"), "{text}");
    let incident = driver.incident().id;
    order(&mut driver, Action::Acknowledge { incident });
    assert_eq!(driver.hosts[&1].agent.context().undelivered(driver.incident()), None, "it is seen");
}

/// One check with a repair step that needs approval.
fn approval() -> String {
    format!(
        r#"
{WEB}
[[runbook]]
name = "restart-web"
on = {{ check = "web" }}

[[runbook.step]]
name = "restart"
run = "restart"
approve = true
"#
    )
}

/// One check whose runbook has a repair step and a notification step.
fn repairing(notifiers: &str) -> String {
    let steps = "[[runbook.step]]\nname = \"restart\"\nrun = \"restart\"\ntimeout = \"10s\"\n\n\
                 [[runbook.step]]\nname = \"call a person\"";
    let text = documents("ops", notifiers);
    text.replace("[[runbook.step]]\nname = \"call a person\"", steps)
}

#[test]
fn repair_notification_names_the_step_that_helped() {
    let words = "text = \"{event} {state} {step}: {ran}|{text}\"";
    let chat = format!("repairs = true\n{words}");
    let text = repairing(&(notifier("ops", "") + &notifier("chat", &chat)));
    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(10_000);
    assert_eq!(
        told(&driver),
        [("chat".to_owned(), NotificationKind::Repaired)],
        "once, and nobody else"
    );
    let message = messages(&driver).remove(0);
    let id = driver.incident().id;
    let title = "web-2: check \"web\" passes again after step \"restart\"";
    assert_eq!(message.title, title);
    let expected = format!(
        "repaired OK restart: restart on web-2: succeeded|{title}.\nThe incident lasted 1s. ({id})"
    );
    assert_eq!(message.text, expected);

    // The step does not help and a person is notified, so the later recovery is not reported as a
    // repair.
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") == 1);
    recovers(&mut driver);
    assert_eq!(called(&driver, "ops"), 1);
    assert!(told(&driver).iter().all(|(name, _)| name == "ops"), "{:?}", told(&driver));

    // The outcome of the step is unknown, so no repair is reported.
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    driver.fails(2);
    driver.until("tried", |driver| driver.executed().len() == 1);
    driver.host(2).verdict = Verdict::Pass;
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(5_000);
    assert_eq!(told(&driver), []);
}

#[test]
fn repair_notification_follows_routes_and_is_not_sent_after_approval() {
    let route = "[[notifier]]\nname = \"repairs\"\nkind = \"route\"\nrepairs = true\n\
                 [[notifier.route]]\nnotify = \"chat\"\nwhere = { role = \"web\" }\n\
                 [[notifier.route]]\nnotify = \"other\"\n";
    let notifiers = ["chat", "other", "ops"].map(|name| notifier(name, "")).concat();
    let mut driver = Driver::with(3, &repairing(&(notifiers + route)));
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(5_000);
    assert_eq!(told(&driver), [("chat".to_owned(), NotificationKind::Repaired)]);

    // The person who approved the step still gets the usual message that the incident is resolved.
    let text = approval() + &notifier("ops", "repairs = true");
    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("asked", |driver| told(driver).len() == 1);
    let incident = driver.incident().id;
    order(&mut driver, Action::Approve { incident });
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(5_000);
    let news: Vec<NotificationKind> = told(&driver).into_iter().map(|(_, news)| news).collect();
    assert_eq!(news, [NotificationKind::Asked, NotificationKind::Resolved]);
}

#[test]
fn test_message_uses_the_notifier_text_and_is_never_a_duplicate() {
    let route = "[[notifier]]\nname = \"on-call\"\nkind = \"route\"\n\
                 [[notifier.route]]\nnotify = [\"phone\", \"chat\"]\n";
    let notifiers = notifier("phone", "title = \"{host}: {why}\"") + &notifier("chat", "");
    let program = "[[notifier]]\nname = \"modem\"\nkind = \"command\"\nrun = \"page\"\n";
    let mut driver = Driver::with(3, &(notifiers + route + program));
    let test = |driver: &Driver, notifier: &str| {
        driver.hosts[&1].agent.test_message(&name(notifier), driver.clock(1))
    };
    let (_, first) = test(&driver, "phone").expect("a message");
    assert_eq!(first.title, "web-1: test from web-1");
    assert!(first.text.ends_with("Nothing is wrong."), "{}", first.text);
    driver.pass(1_000);
    let (_, second) = test(&driver, "phone").expect("a message");
    assert_ne!(first.facts["key"], second.facts["key"]);
    let refused = |driver: &Driver, notifier: &str| {
        test(driver, notifier).expect_err("no message").to_string()
    };
    let unknown = refused(&driver, "phne");
    assert_eq!(unknown, "there is no notifier \"phne\"; did you mean \"phone\"?");
    assert!(refused(&driver, "on-call").ends_with("test chat or phone"));
    assert!(test(&driver, "modem").is_ok());
    // A host that only observes runs no program.
    driver.configure(1, trust(), LocalPolicy { observe_only: true, ..LocalPolicy::default() });
    assert!(refused(&driver, "modem").contains("observe_only"));
    assert!(test(&driver, "chat").is_ok());
}
