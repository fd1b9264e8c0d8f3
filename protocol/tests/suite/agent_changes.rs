//! The question about an undo, and one message for one cause.

use crate::common::{
    at,
    calls::{messages, notifier},
    driver::{Driver, Effect},
    name, ordered,
};
use protocol::{
    agent::{Notification, Output},
    ledger::{Ledger, apply::recovery::Recovery},
    record::{
        Record,
        operator_command::{Action, Approval},
    },
    types::{
        report::{CheckDetails, Server, SharedCause},
        service_status::ServiceStatus,
        verdict::Verdict,
    },
};

const DOCUMENTS: &str = r#"
[[check]]
name = "shop"
unit = "shop"
service = true
every = "5s"

[[check]]
name = "site"
tcp = "a:1"
service = "nginx"
every = "5s"

[[check]]
name = "disk"
disk = { path = "/" }
every = "5s"

[[runbook]]
name = "shop"
on = { check = "shop" }
step = [
    { name = "start", run = ["hearten", "repair", "start", "shop"] },
    { name = "undo", run = ["hearten", "repair", "undo"], approve = { within = "7d" } },
    { name = "anyway", run = ["hearten", "repair", "start", "shop"], approve = { within = "7d" } },
]

[[runbook]]
name = "site"
on = { check = "site" }
step = [{ name = "undo", run = ["hearten", "repair", "undo"], approve = { within = "7d" } }]
"#;

fn mesh() -> Driver {
    let mut driver = Driver::with(3, &format!("{DOCUMENTS}{}", notifier("ops", "")));
    driver.effects.insert("start".to_owned(), Effect::Fails);
    driver.pass(15_000);
    driver
}

fn fails(driver: &mut Driver, check: &str, can_undo: bool, shared_cause: Option<SharedCause>) {
    let (status, service) = (Some(ServiceStatus::AnswersWrongly), check.to_owned());
    let details =
        CheckDetails { status, service, can_undo, shared_cause, ..CheckDetails::default() };
    driver.host(2).details.insert(check.to_owned(), details);
    driver.host(2).findings.insert(check.to_owned(), Verdict::Fail);
}

fn passes(driver: &mut Driver, check: &str) {
    driver.host(2).details.remove(check);
    driver.host(2).findings.insert(check.to_owned(), Verdict::Pass);
}

fn calls(driver: &Driver) -> Vec<Notification> {
    messages(driver).into_iter().filter(|message| message.news.is_call()).collect()
}

fn full_disk() -> Option<SharedCause> {
    Some(SharedCause::Disk("/".to_owned()))
}

#[test]
fn person_is_only_asked_about_an_undo_if_the_host_has_one() {
    for (check, can_undo, expected) in [
        ("shop", true, "Undo the change?"),
        ("shop", false, "Start shop?"),
        ("site", true, "Undo the change?"),
        ("site", false, "\nas it is.\nFor its state and its log"),
    ] {
        let mut driver = mesh();
        fails(&mut driver, check, can_undo, None);
        driver.pass(60_000);
        let [message] = &calls(&driver)[..] else { panic!("{}", driver.history()) };
        assert!(
            message.text.contains(expected) && !message.text.contains("skipped"),
            "{}",
            message.text
        );
    }
}

#[test]
fn failed_start_is_tried_again_with_and_without_an_undo() {
    for can_undo in [true, false] {
        let mut driver = mesh();
        fails(&mut driver, "shop", can_undo, None);
        driver.host(2).details.get_mut("shop").expect("set above").has_failed_start = true;
        driver.pass(400_000);
        let steps = driver.count(|output| matches!(output, Output::Execute(_)));
        assert_eq!((steps, calls(&driver).len()), (5, 1), "{}", driver.history());
    }
}

#[test]
fn start_that_a_change_makes_fail_is_not_offered_but_tried_again_until_someone_stops_it() {
    let steps = |driver: &Driver| driver.count(|output| matches!(output, Output::Execute(_)));
    let mut driver = mesh();
    fails(&mut driver, "shop", false, None);
    let details = driver.host(2).details.get_mut("shop").expect("set above");
    (details.has_failed_start, details.is_broken_by_change) = (true, true);
    driver.pass(400_000);
    let [message] = &calls(&driver)[..] else { panic!("{}", driver.history()) };
    assert!(!message.text.contains("anyway"), "{}", message.text);
    assert!(message.text.contains("is tried again for six hours"), "{}", message.text);
    assert_eq!(steps(&driver), 5, "{}", driver.history());

    driver.host(2).details.get_mut("shop").expect("set above").has_failed_start = false;
    driver.pass(400_000);
    assert_eq!(steps(&driver), 5, "{}", driver.history());
}

#[test]
fn recovery_of_the_mesh_ends_the_tries() {
    let mut driver = mesh();
    fails(&mut driver, "shop", false, None);
    let details = driver.host(2).details.get_mut("shop").expect("set above");
    (details.has_failed_start, details.is_broken_by_change) = (true, true);
    driver.pass(400_000);
    let mut ledger = Ledger::clone(&driver.ledger);
    let goes_on = |ledger: &Ledger| {
        let incident = ledger.open_incidents().next().expect("it still fails");
        ledger.next_start_at(incident, false).is_some()
    };
    assert!(goes_on(&ledger), "{}", driver.history());
    ledger.recover(Recovery {
        trust: ledger.mesh().expect("founded").trust.clone(),
        endorsed: Vec::new(),
        reached: ledger.position(),
        at: ledger.last_at(),
        host: crate::common::id(1),
        reason: "records were lost".to_owned(),
    });
    assert!(!goes_on(&ledger));
}

#[test]
#[ignore = "slow"]
fn end_of_the_tries_is_told_if_no_question_is_open() {
    let mut driver = mesh();
    fails(&mut driver, "shop", false, None);
    let details = driver.host(2).details.get_mut("shop").expect("set above");
    (details.has_failed_start, details.is_broken_by_change) = (true, true);
    driver.pass(7 * 3_600_000);
    let mut told = calls(&driver);
    told.retain(|it| it.news == protocol::ledger::incident::NotificationKind::Called);
    let [first, last] = &told[..] else { panic!("{told:?}") };
    assert_eq!([first, last].map(|it| it.text.contains("is tried again")), [true, false]);
    assert!(last.text.contains("A start failed (31 times)"), "{}", last.text);
}

#[test]
fn worker_takes_the_change_from_the_signed_approval() {
    for (format, expected) in [(9, Some("3fa9c1")), (10, Some("3fa9c1")), (9, None), (10, None)] {
        let mut driver = mesh();
        fails(&mut driver, "site", true, None);
        driver.pass(60_000);
        let incident = driver.ledger.open_incidents().next().expect("a question").clone();
        let (until, host) = (incident.asked.expect("a question").until, "web-2".to_owned());
        let action = Action::ApproveStep(Approval {
            incident: incident.id,
            runbook: name("site"),
            host,
            step: 0,
            until,
            reason: "my typo".to_owned(),
            change: expected.map(str::to_owned),
        });
        let action =
            protocol::formats::orders::written_for(action, protocol::types::format::Format(format));
        driver
            .write(Record::Ordered { order: ordered(1, at(driver.now), action) })
            .expect("signed");
        driver.until("the undo", |driver| !driver.executed().is_empty());
        let order = protocol::agent::WorkOrder {
            incident: incident.id,
            attempt: 1,
            work: protocol::agent::Work::RestartContainer(None),
            timeout: std::time::Duration::ZERO,
            variables: Default::default(),
            privileges: Box::default(),
            secrets: protocol::document::privileges::StepSecrets::NONE,
        };
        assert_eq!(driver.hosts[&2].agent.approved_change(&order).as_deref(), expected);
        assert_eq!(driver.hosts[&3].agent.approved_change(&order), None, "it is for another host");
    }
}

#[test]
fn undo_is_offered_after_a_slow_search() {
    let mut driver = mesh();
    fails(&mut driver, "site", false, None);
    driver.host(2).details.get_mut("site").expect("set above").is_searching = true;
    driver.pass(70_000);
    assert_eq!(calls(&driver), []);
    fails(&mut driver, "site", true, None);
    driver.pass(60_000);
    assert!(calls(&driver)[0].text.contains("Undo the change?"), "{:?}", calls(&driver));
}

#[test]
fn diagnosis_comes_before_the_result_and_the_command_names_the_change() {
    let mut driver = mesh();
    fails(&mut driver, "site", true, None);
    driver.pass(60_000);
    let mut message = calls(&driver).remove(0);
    let id = message.incident;
    assert!(message.text.contains(&format!("`hearten incident explain {id}`")), "{}", message.text);
    crate::common::calls::explain(&driver, &mut message, "it is full", "3fa9c1");
    let lines = Vec::from_iter(message.text.lines());
    assert!(lines[0].starts_with("site has errors on web-2."), "{lines:?}");
    assert_eq!(
        lines[1..],
        ["it is full; as it is.", &format!("Restore /a? `hearten approve {id} --change 3fa9c1`")]
    );
}

#[test]
fn one_cause_sends_one_message_and_two_causes_send_two() {
    for (cause, expected) in
        [(full_disk(), 1), (Some(SharedCause::Service("shop".to_owned())), 2), (None, 2)]
    {
        let mut driver = mesh();
        fails(&mut driver, "disk", false, full_disk());
        driver.pass(15_000);
        fails(&mut driver, "shop", false, cause);
        driver.pass(300_000);
        assert_eq!(calls(&driver).len(), expected, "{}", driver.history());
    }
}

#[test]
fn failure_that_outlasts_its_cause_or_ten_minutes_gets_its_own_message() {
    for (recovered, lasts, expected) in
        [(&["disk", "shop"][..], 900_000, 1), (&["disk"], 150_000, 2), (&[], 700_000, 2)]
    {
        let mut driver = mesh();
        fails(&mut driver, "disk", false, full_disk());
        driver.pass(15_000);
        fails(&mut driver, "shop", false, full_disk());
        driver.pass(100_000);
        for check in recovered {
            passes(&mut driver, check);
            driver.pass(20_000);
        }
        driver.pass(lasts);
        let all = calls(&driver);
        assert_eq!(all.len(), expected, "{recovered:?}: {}", driver.history());
        let names_other = all.iter().any(|one| one.text.contains("disk fails too."));
        assert_eq!(names_other, recovered.is_empty(), "{all:?}");
    }
}

#[test]
fn question_does_not_wait_behind_a_message_that_offers_nothing() {
    let (mut driver, cause) = (mesh(), Some(SharedCause::Service("shop".to_owned())));
    fails(&mut driver, "site", false, cause.clone());
    driver.pass(60_000);
    fails(&mut driver, "shop", true, cause);
    driver.pass(60_000);
    assert_eq!(calls(&driver).len(), 2);
}

#[test]
fn repair_by_a_person_does_not_count_as_a_recurring_one() {
    for (is_by_person, warnings) in [(false, 1), (true, 0)] {
        let mut driver = mesh();
        driver.effects.insert("start".to_owned(), Effect::InVain);
        for round in 1..=3 {
            fails(&mut driver, "shop", false, None);
            driver.until("the start", |driver| driver.executed().len() == round);
            if is_by_person && round == 3 {
                driver.until("the question", |driver| !calls(driver).is_empty());
            }
            passes(&mut driver, "shop");
            driver.pass(200_000);
        }
        let all = messages(&driver);
        assert_eq!(
            all.iter().filter(|one| one.text.contains("again and again")).count(),
            warnings,
            "{all:?}"
        );
    }
}

#[test]
fn repairs_of_different_items_do_not_recur_together() {
    let documents = "[[check]]\nname = 'units'\nunit = '*'\nevery = '5s'\n[[runbook]]\nname = 'units'\n\
        on = { check = 'units' }\nstep = [{ name = 'start', run = 'true' }]\n";
    for (items, warnings) in [(["a", "b", "c"], 0), (["a", "a", "a"], 1)] {
        let mut driver = Driver::with(3, &format!("{documents}{}", notifier("ops", "")));
        driver.effects.insert("start".to_owned(), Effect::InVain);
        let all = protocol::agent::Observation::Items(["a", "b", "c"].map(str::to_owned).into());
        driver.host(2).observations.insert("units".to_owned(), all);
        driver.pass(15_000);
        for (done, item) in items.iter().enumerate() {
            driver.host(2).findings.insert(format!("units:{item}"), Verdict::Fail);
            driver.until("the start", |driver| driver.executed().len() > done);
            passes(&mut driver, &format!("units:{item}"));
            driver.pass(700_000);
        }
        assert_eq!(messages(&driver).len(), warnings, "{}", driver.history());
    }
}

fn server(host: &str, port: Option<u16>) -> Server {
    Server { host: host.to_owned(), port }
}

#[test]
#[ignore = "slow"]
fn service_on_another_host_leads_if_an_error_names_its_port() {
    for (server, expected) in [
        (server("web-3.lan", Some(5432)), 1),
        (server("web-3", None), 1),
        (server("web-3", Some(80)), 2),
        (server("web-1", Some(5432)), 2),
    ] {
        let mut driver = mesh();
        let (ports, service) = ([5432].into(), "postgresql".to_owned());
        let details = CheckDetails { ports, service, ..CheckDetails::default() };
        driver.host(3).details.insert("disk".to_owned(), details);
        driver.host(3).findings.insert("disk".to_owned(), Verdict::Fail);
        driver.pass(15_000);
        fails(&mut driver, "shop", false, None);
        driver.host(2).details.get_mut("shop").expect("set above").server = Some(server.clone());
        driver.pass(300_000);
        assert_eq!(calls(&driver).len(), expected, "{server:?}: {}", driver.history());
        driver.pass(450_000);
        let names_it = calls(&driver)[1].text.contains("It needs postgresql on web-3, which fails");
        assert_eq!(names_it, expected == 1, "{:?}", calls(&driver));
    }
}

#[test]
fn freeze_does_not_delay_the_message_about_a_site() {
    for can_undo in [true, false] {
        let mut driver = mesh();
        crate::common::calls::order(&mut driver, Action::Freeze { reason: "audit".to_owned() });
        fails(&mut driver, "site", can_undo, None);
        driver.pass(30_000);
        assert_eq!(calls(&driver).len(), 1, "{}", driver.history());
    }
}

#[test]
fn user_of_a_server_waits_for_its_message_but_not_for_ever() {
    for (effect, expected) in [(Effect::InVain, "web-3"), (Effect::Hangs, "web-2")] {
        let patient = DOCUMENTS.replace("name = \"start\",", "name = \"start\", timeout = \"1h\",");
        let mut driver = Driver::with(3, &(patient + &notifier("ops", "")));
        driver.effects.insert("start".to_owned(), effect);
        driver.pass(15_000);
        let details = CheckDetails { ports: [5432].into(), ..CheckDetails::default() };
        driver.host(3).details.insert("shop".to_owned(), details);
        driver.host(3).findings.insert("shop".to_owned(), Verdict::Fail);
        driver.until("the start", |driver| !driver.executed().is_empty());
        let details =
            CheckDetails { server: Some(server("web-3", Some(5432))), ..CheckDetails::default() };
        driver.host(2).details.insert("disk".to_owned(), details);
        driver.host(2).findings.insert("disk".to_owned(), Verdict::Fail);
        driver.pass(150_000);
        let [message] = &calls(&driver)[..] else { panic!("{:?}", calls(&driver)) };
        assert_eq!(message.peer, expected);
    }
}

#[test]
fn undo_that_is_found_after_the_message_is_still_offered_once() {
    for check in ["shop", "site"] {
        let mut driver = mesh();
        for can_undo in [false, true] {
            fails(&mut driver, check, can_undo, None);
            driver.pass(120_000);
        }
        let [_, question] = &calls(&driver)[..] else { panic!("{}", driver.history()) };
        assert!(
            driver.count(|output| matches!(output, Output::Execute(_))) < 2,
            "{}",
            driver.history()
        );
        assert!(question.text.contains("Undo the change?"), "{}", question.text);
    }
}

#[test]
fn undo_is_offered_after_an_approved_start_has_failed_and_that_start_is_not_repeated() {
    let approve = |driver: &mut Driver, nonce| {
        let incident = driver.incident().id;
        let order = ordered(nonce, at(driver.now), Action::Approve { incident });
        driver.write(Record::Ordered { order }).expect("it asks");
        driver.pass(120_000);
    };
    let mut driver = mesh();
    driver.effects.extend(["anyway", "undo"].map(|it| (it.to_owned(), Effect::Fails)));
    // The service has crashed beside an edit that it has not loaded, so there is nothing to undo yet.
    fails(&mut driver, "shop", false, None);
    driver.pass(60_000);
    approve(&mut driver, 1);
    fails(&mut driver, "shop", true, None);
    driver.pass(120_000);
    let question = calls(&driver).pop().expect("a message").text;
    assert!(question.contains("Undo the change?"), "{question}");
    approve(&mut driver, 2);
    let incident = driver.incident();
    assert_eq!(Vec::from_iter(incident.attempts.iter().map(|it| it.step)), [0, 2, 1]);
    assert_eq!(incident.asked.map(|it| it.step), Some(2), "{}", driver.history());
}

#[test]
fn crash_loop_is_only_offered_a_start_if_its_manager_has_given_up_and_no_change_explains_it() {
    for (is_given_up, has_change, is_offered) in
        [(false, false, false), (true, false, true), (true, true, false)]
    {
        let mut driver = mesh();
        fails(&mut driver, "shop", false, None);
        let details = driver.host(2).details.get_mut("shop").expect("set above");
        (details.status, details.is_given_up) = (Some(ServiceStatus::Looping), is_given_up);
        details.is_broken_by_change = has_change;
        driver.pass(60_000);
        let [message] = &calls(&driver)[..] else { panic!("{}", driver.history()) };
        assert_eq!(message.text.contains("Start shop?"), is_offered, "{}", message.text);
    }
}

#[test]
fn cause_that_is_found_after_the_message_is_sent_once() {
    let mut driver = mesh();
    fails(&mut driver, "site", false, None);
    for _ in 0..3 {
        driver.pass(60_000);
        let (now, incident) = (driver.clock(2), driver.ledger.open_incidents().next().cloned());
        driver.host(2).agent.tell_late_cause(now, &incident.expect("it fails"), "/ is full");
    }
    let late =
        messages(&driver).into_iter().filter(|it| it.text.contains("was found.\n/ is full."));
    assert_eq!(late.count(), 1, "{}", driver.history());
}
