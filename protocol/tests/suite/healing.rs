//! Restarts that ask no one, standing approvals, and failures that return.

use crate::common::{
    Mesh, at,
    calls::{messages, notifier, order},
    driver::{Driver, Effect},
    id, ordered,
};
use protocol::{
    ledger::incident::NotificationKind::{self, *},
    record::{Record, operator_command::Action},
    types::{
        format::Format,
        healing::{Cure, EarlierOutages, LeftDown},
        report::{CheckDetails, Server, SharedCause},
        service_status::ServiceStatus,
        shared_change::EditId,
        verdict::Verdict,
    },
};

const DOCUMENTS: &str = r#"
check = [{ name = "shop", tcp = "127.0.0.1:80", service = "shop", every = "5s", flapping = false }]

[[runbook]]
name     = "shop"
on       = { check = "shop" }
repeat   = { within = "0s" }
cooldown = "1s"
step = [
    { name = "heal", run = ["hearten", "repair", "heal"] },
    { name = "undo", run = ["hearten", "repair", "undo"], approve = { within = "7d" } },
    { name = "anyway", run = ["hearten", "repair", "heal"], approve = { within = "7d" } },
]
"#;
const RESTART: &str = "service = 'app.service', repair = 'restart'";

fn mesh(approval: &str, [heal, asked]: [Effect; 2]) -> Driver {
    let host = format!("[[host]]\nname = 'web-2'\napprove_always = [{{ {approval} }}]\n");
    let host = if approval.is_empty() { "" } else { &host };
    let mut driver = Driver::with(3, &format!("{DOCUMENTS}{host}{}", notifier("ops", "")));
    driver.effects.extend(
        [("heal", heal), ("undo", asked), ("anyway", asked)]
            .map(|(name, it)| (name.to_owned(), it)),
    );
    driver.pass(15_000);
    driver
}

/// The site of this host fails, with `app.service` as its backend.
fn fail(driver: &mut Driver, host: u64) -> &mut CheckDetails {
    driver.host(host).verdict = Verdict::Fail;
    let details = driver.host(host).details.entry("shop".to_owned()).or_default();
    *details = CheckDetails {
        status: Some(ServiceStatus::AnswersWrongly),
        service: "app.service".to_owned(),
        restart_of: "app.service".to_owned(),
        ..Default::default()
    };
    details
}

fn edit(driver: &mut Driver, difference: &str) {
    let details = fail(driver, 2);
    details.restart_of.clear();
    (details.can_undo, details.is_plain_edit, details.edit) =
        (true, true, Some(EditId::of(&difference)));
}

fn news(driver: &Driver) -> Vec<NotificationKind> {
    messages(driver).iter().map(|it| it.news).collect()
}

fn assert_last_says(driver: &Driver, words: &str) {
    let text = messages(driver).pop().map(|it| it.text).unwrap_or_default();
    assert!(text.contains(words), "{text}");
}

fn attempts_on(driver: &Driver, host: u64) -> usize {
    driver
        .ledger
        .incidents()
        .values()
        .filter(|it| it.peer == id(host))
        .map(|it| it.attempts.len())
        .sum()
}

#[test]
fn message_offers_a_restart_only_if_it_could_help() {
    for (heal, has_backend, expected) in [
        (Effect::Fails, true, "Restart app? `hearten approve"),
        (Effect::InVain, true, "\nA restart did not help. For its state"),
        (Effect::Heals, false, "\nFor its state"),
    ] {
        let mut driver = mesh("", [heal, Effect::Heals]);
        let details = fail(&mut driver, 2);
        details.restart_of.retain(|_| has_backend);
        driver.pass(120_000);
        assert_eq!(news(&driver).len(), 1, "{}", driver.history());
        assert_last_says(&driver, expected);
    }
}

#[test]
fn loop_gets_a_question_only_if_the_start_would_move_a_file_aside() {
    let documents = DOCUMENTS.replace(r#""heal"]"#, r#""revive", "app"]"#);
    for (leftover, expected) in [
        ("", "`hearten status app.service`"),
        ("/srv/app.pid", "Move /srv/app.pid aside, and start app?"),
    ] {
        let mut driver = Driver::with(3, &format!("{documents}{}", notifier("ops", "")));
        driver.effects.insert("heal".to_owned(), Effect::Fails);
        driver.pass(15_000);
        let details = fail(&mut driver, 2);
        (details.status, details.leftover) = (Some(ServiceStatus::Looping), leftover.to_owned());
        driver.pass(120_000);
        assert_last_says(&driver, expected);
    }
}

#[test]
fn others_follow_the_first_host_only_if_its_restart_has_helped() {
    for (heal, expected) in [(Effect::Heals, 3), (Effect::InVain, 1), (Effect::Hangs, 1)] {
        let mut driver = Driver::with(3, &format!("{DOCUMENTS}[limits]\nat_once = 9\n"));
        driver.effects.insert("heal".to_owned(), heal);
        driver.pass(15_000);
        (1..=3).for_each(|host| _ = fail(&mut driver, host));
        driver.pass(55_000);
        assert_eq!(
            (1..=3).map(|it| attempts_on(&driver, it)).sum::<usize>(),
            expected,
            "{}",
            driver.history()
        );
    }
}

#[test]
fn second_question_names_the_cure_and_the_way_to_end_the_questions() {
    let mut driver = mesh("", [Effect::Fails, Effect::Heals]);
    fail(&mut driver, 2).earlier =
        Some(EarlierOutages { count: 1, cure: Some(Cure::Restart("app.service".to_owned())) });
    driver.pass(60_000);
    assert_last_says(
        &driver,
        "It has failed 2 times in 30 days, and last time it ended with a restart of app.",
    );
    assert_last_says(&driver, "Add `--always`");
}

#[test]
fn standing_approval_is_reported_and_ends_with_its_budget() {
    let mut driver = mesh(&format!("{RESTART}, times = 3"), [Effect::Fails, Effect::Heals]);
    for _ in 0..4 {
        fail(&mut driver, 2);
        driver.pass(90_000);
    }
    assert_eq!(news(&driver), [Repaired, Repaired, Repaired, Asked], "{}", driver.history());
    assert!(messages(&driver)[1].text.contains("use 2 of 3 in 1d"));
    assert_last_says(&driver, "Its standing approval is used up until");
}

#[test]
fn standing_approval_covers_no_other_host_service_repair_or_stop() {
    let changes: [fn(&mut Driver); 5] = [
        |driver| {
            let details = fail(driver, 2);
            (details.status, details.left_down) =
                (Some(ServiceStatus::Stopped), Some(LeftDown::Exit));
        },
        |driver| _ = fail(driver, 3),
        |driver| fail(driver, 2).restart_of = "db.service".to_owned(),
        |driver| edit(driver, "typo"),
        |driver| fail(driver, 2).status = Some(ServiceStatus::NotOurs),
    ];
    for change in changes {
        let mut driver = mesh(RESTART, [Effect::Fails, Effect::Heals]);
        change(&mut driver);
        driver.pass(90_000);
        assert_eq!(news(&driver), [Asked], "{}", driver.history());
    }
}

#[test]
fn repair_that_has_not_helped_suspends_its_approval() {
    let mut driver = mesh(RESTART, [Effect::Fails, Effect::InVain]);
    fail(&mut driver, 2);
    driver.pass(120_000);
    driver.host(2).verdict = Verdict::Pass;
    driver.pass(30_000);
    fail(&mut driver, 2);
    driver.pass(120_000);
    assert_eq!(news(&driver), [Called, Resolved, Asked], "{}", driver.history());
    assert_last_says(&driver, "is suspended, because it has not helped in INC-");
}

#[test]
fn undo_is_approved_for_one_difference_until_something_keeps_bringing_it_back() {
    let approval =
        format!("service = 'app.service', repair = 'undo', change = '{}'", EditId::of(&"typo"));
    for (difference, expected) in
        [("typo", &[Repaired, Repaired, Repaired, Asked][..]), ("other", &[Asked])]
    {
        let mut driver = mesh(&approval, [Effect::Fails, Effect::Heals]);
        for _ in 0..4 {
            edit(&mut driver, difference);
            driver.pass(90_000);
        }
        assert_eq!(news(&driver), expected, "{}", driver.history());
    }
}

#[test]
fn approval_for_the_case_of_no_answer_waits_and_yields_to_a_person() {
    for (is_acknowledged, expected) in [(false, 2), (true, 1)] {
        let mut driver =
            mesh(&format!("{RESTART}, if_unanswered = '3m'"), [Effect::Fails, Effect::Heals]);
        fail(&mut driver, 2);
        driver.pass(150_000);
        assert_last_says(&driver, "Without an answer, it runs after 3m.");
        assert_eq!(attempts_on(&driver, 2), 1);
        if is_acknowledged {
            let incident = driver.ledger.open_incidents().next().unwrap().id;
            order(&mut driver, Action::Acknowledge { incident });
        }
        driver.pass(120_000);
        assert_eq!(attempts_on(&driver, 2), expected, "{}", driver.history());
    }
}

#[test]
fn repairs_that_are_hours_apart_are_reported_once_with_their_pattern() {
    let mut driver = mesh("", [Effect::Heals, Effect::Heals]);
    for _ in 0..4 {
        fail(&mut driver, 2);
        driver.pass(61 * 60_000);
    }
    assert_eq!(news(&driver), [Recurring], "{}", driver.history());
    assert_last_says(&driver, "3 repairs, about every 1h1m");
}

#[test]
fn mesh_of_format_8_refuses_the_new_repairs() {
    let mut mesh = Mesh::of(3);
    mesh.upgrade_to(Format(8));
    assert!(mesh.documents(DOCUMENTS).unwrap_err().to_string().contains("format 8"));
}

#[test]
fn backend_is_not_restarted_while_its_server_on_another_host_fails() {
    for (port, attempts) in [(5432, 0), (6379, 1)] {
        let mut driver = mesh("", [Effect::Heals; 2]);
        *fail(&mut driver, 3) = CheckDetails { ports: [5432].into(), ..CheckDetails::default() };
        driver.pass(30_000);
        fail(&mut driver, 2).server = Some(Server { host: "web-3".to_owned(), port: Some(port) });
        driver.pass(120_000);
        assert_eq!(
            (attempts_on(&driver, 2), news(&driver)),
            (attempts, vec![Called]),
            "{}",
            driver.history()
        );
    }
}

#[test]
fn client_of_a_dead_host_gets_no_restart_and_no_second_alarm() {
    for (used, expected) in [("web-3", &[Called][..]), ("web-1", &[Called, Asked])] {
        let mut driver = mesh("", [Effect::Fails; 2]);
        driver.kill(3);
        driver.until("the alarm about the host", |it| !news(it).is_empty());
        let server = Server { host: used.to_owned(), port: Some(5432) };
        fail(&mut driver, 2).used_servers = [server].into();
        driver.pass(120_000);
        assert_eq!(news(&driver), expected, "{}", driver.history());
    }
}

/// Someone has stopped `db.service` on this host, a while ago.
fn with_stopped_database(host: u64) -> Driver {
    let check = "{ name = 'db', unit = 'db' }, { name = \"shop\", tcp";
    let documents = DOCUMENTS.replace("{ name = \"shop\", tcp", check);
    let runbook = "[[runbook]]\nname = 'db'\non = { check = 'db' }\nstep = [{ name = 'start', \
        run = ['hearten', 'repair', 'revive', 'db'], approve = { within = '7d' } }]\n";
    let mut driver = Driver::with(3, &format!("{documents}{runbook}{}", notifier("ops", "")));
    driver.effects.insert("heal".to_owned(), Effect::Fails);
    for other in 1..=3 {
        let verdict = if other == host { Verdict::Warn } else { Verdict::Pass };
        driver.host(other).findings.insert("db".to_owned(), verdict);
    }
    let (status, service) = (Some(ServiceStatus::Stopped), "db.service".to_owned());
    let stopped = CheckDetails { status, service, ports: [5432].into(), ..Default::default() };
    driver.host(host).details.insert("db".to_owned(), stopped);
    driver.pass(120_000);
    assert_eq!(news(&driver), [], "a stop alone wakes no one");
    driver
}

fn assert_only_question(mut driver: Driver, question: &str) {
    driver.pass(120_000);
    assert_eq!(news(&driver), [Asked], "{}", driver.history());
    assert_last_says(&driver, question);
}

#[test]
fn stopped_server_gets_the_question_if_the_error_of_its_client_does_not_name_it() {
    for (port, question) in
        [(Some(5432), "Start db?"), (Some(6379), "Restart app?"), (None, "Restart app?")]
    {
        let mut driver = with_stopped_database(3);
        fail(&mut driver, 2).used_servers = [Server { host: "web-3".to_owned(), port }].into();
        assert_only_question(driver, question);
    }
}

#[test]
fn stopped_server_gets_the_question_if_a_client_on_another_host_fails() {
    for (port, question) in [(5432, "Start db?"), (6379, "Restart app?")] {
        let mut driver = with_stopped_database(3);
        fail(&mut driver, 2).server = Some(Server { host: "web-3".to_owned(), port: Some(port) });
        assert_only_question(driver, question);
    }
}

#[test]
fn stopped_database_gets_the_question_unless_its_client_can_start_it() {
    for (restart_of, question) in [("", "Start db?"), ("db.service", "Restart db?")] {
        let mut driver = with_stopped_database(2);
        let client = fail(&mut driver, 2);
        client.restart_of = restart_of.to_owned();
        client.shared_cause = Some(SharedCause::Service("db.service".to_owned()));
        assert_only_question(driver, question);
    }
}

#[test]
fn account_of_a_repair_names_the_service_and_only_the_steps_that_have_run() {
    let mut driver = mesh("", [Effect::Fails, Effect::Heals]);
    fail(&mut driver, 2);
    driver.pass(90_000);
    let incident = driver.ledger.open_incidents().next().expect("it asks").clone();
    let told = protocol::explain::account::account(
        driver.host(1).agent.context(),
        &incident,
        incident.opened_at,
    );
    let told = Vec::from_iter(told.into_iter().map(|it| it.text));
    let beginnings = [
        "the check of app.service fails on web-2",
        "step \"heal\" failed on web-2",
        "asked whether to run \"anyway\"",
        "notifier \"ops\" delivered",
        "now: ",
    ];
    let fits = told.iter().zip(beginnings).all(|(text, beginning)| text.starts_with(beginning));
    assert!(fits && told.len() == beginnings.len(), "{told:#?}");
}

#[test]
fn message_leaves_out_the_steps_that_did_nothing() {
    let documents = DOCUMENTS.replace(r#""heal"] }"#, r#""start", "app"] }"#);
    let mut driver = Driver::with(3, &format!("{documents}{}", notifier("ops", "")));
    driver.effects.insert("heal".to_owned(), Effect::Declines);
    driver.pass(15_000);
    fail(&mut driver, 2).restart_of.clear();
    driver.pass(120_000);
    assert_eq!(driver.steps(), ["heal"]);
    assert_last_says(&driver, "\nas it is.\nFor its state and its log");
}

#[test]
fn question_names_no_empty_target() {
    let mut driver = mesh("", [Effect::Fails, Effect::Heals]);
    // The message is sent again, and the backend is no suspect by then.
    driver.channel = Err(());
    fail(&mut driver, 2);
    driver.until("the question", |it| !messages(it).is_empty());
    fail(&mut driver, 2).restart_of.clear();
    driver.pass(120_000);
    let text = messages(&driver).into_iter().rfind(|it| it.news == Asked).unwrap().text;
    assert!(text.contains("Restart app? "), "{text}");
}

#[test]
fn message_about_a_failed_undo_does_not_offer_it_again() {
    let mut driver = mesh("", [Effect::Fails, Effect::Fails]);
    edit(&mut driver, "typo");
    driver.host(2).details.get_mut("shop").unwrap().restart_of.clear();
    driver.pass(60_000);
    let incident = messages(&driver).pop().unwrap().incident;
    order(&mut driver, Action::Approve { incident });
    driver.pass(60_000);
    let mut message = messages(&driver).pop().unwrap();
    crate::common::calls::explain(&driver, &mut message, "typo", "3f");
    let text = message.text;
    assert!(text.contains("The undo failed") && !text.contains("/a"), "{text}");
}

#[test]
fn approval_of_an_outdated_undo_leads_to_the_present_question() {
    for (latest, questions) in [("typo", 1), ("second typo", 2)] {
        let mut driver = mesh("", [Effect::Fails, Effect::Declines]);
        edit(&mut driver, "typo");
        driver.pass(60_000);
        let incident = messages(&driver).pop().unwrap().incident;
        edit(&mut driver, latest);
        order(&mut driver, Action::Approve { incident });
        driver.pass(300_000);
        let asked = news(&driver).into_iter().filter(|it| *it == Asked);
        assert_eq!(asked.count(), questions, "{}", driver.history());
        assert_eq!(driver.incident().asks_for_undo(), questions == 2);
        driver.effects.insert("undo".to_owned(), Effect::Fails);
        if questions == 2 {
            let order = ordered(8, at(driver.now), Action::Approve { incident });
            driver.write(Record::Ordered { order }).expect("it asks");
            driver.pass(60_000);
            assert_last_says(&driver, "The undo failed");
        }
    }
}

#[test]
fn approved_undo_says_why_it_did_nothing() {
    let mut driver = mesh("", [Effect::Fails, Effect::Declines]);
    edit(&mut driver, "typo");
    driver.host(2).details.get_mut("shop").unwrap().restart_of.clear();
    driver.pass(60_000);
    let incident = messages(&driver).pop().unwrap().incident;
    order(&mut driver, Action::Approve { incident });
    driver.pass(60_000);
    assert_last_says(&driver, "The undo did nothing: a person has to renew it.");
}
