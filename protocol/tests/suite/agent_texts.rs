//! The texts of notifications. The first 60 characters, which a locked phone shows, name the host and
//! the problem.
//!
//! To read all texts: `cargo test -p protocol --test suite agent_texts -- --nocapture`

use crate::common::{
    WEB,
    calls::{messages, notifier, order, recovers, state},
    driver::{Driver, Effect},
};
use protocol::{
    ledger::incident::NotificationKind,
    record::operator_command::Action,
    types::{incident_state::IncidentState, verdict::Verdict},
};

fn step(name: &str) -> String {
    format!("[[runbook.step]]\nname = \"{name}\"\nrun = \"{name}\"\ntimeout = \"10s\"\n")
}

/// A mesh with one check, a runbook with these steps, and a notifier.
fn mesh(steps: &str) -> Driver {
    let runbook = "[[runbook]]\nname = \"restart-web\"\non = { check = \"web\" }\n";
    let runbook = if steps.is_empty() { String::new() } else { format!("{runbook}{steps}") };
    let mut driver = Driver::with(5, &format!("{WEB}{runbook}{}", notifier("ops", "")));
    driver.pass(2_000);
    driver
}

/// Prints all notifications, and checks their beginnings. Returns the texts.
fn read(driver: &Driver, subject: &str) -> Vec<String> {
    let all = messages(driver);
    for message in &all {
        eprintln!("{}\n    {}\n", message.title, message.text);
        for text in [&message.title, &message.text] {
            let beginning: String = text.chars().take(60).collect();
            assert!(beginning.contains("web-"), "no host: {text}");
            assert!(beginning.contains(subject), "no {subject}: {text}");
        }
        assert!(!message.text.contains("..") && !message.text.contains("  "), "{}", message.text);
    }
    all.into_iter().map(|message| message.text).collect()
}

/// The titles of the alarm and the all-clear, for a check that fails with this result.
fn titles(keys: &str, result: &str) -> Vec<String> {
    let check = format!("[[check]]\nname = 'own'\n{keys}\nevery = '1s'\n");
    let mut driver = Driver::with(3, &format!("{check}{}", notifier("ops", "")));
    driver.host(2).summaries.insert("own".to_owned(), result.to_owned());
    for verdict in [Verdict::Pass, Verdict::Fail, Verdict::Pass] {
        driver.host(2).verdict = verdict;
        driver.pass(120_000);
    }
    messages(&driver).into_iter().map(|it| it.title).collect()
}

#[test]
fn problems_of_recipes_are_not_named_after_their_checks() {
    let expiry = "/etc/letsencrypt/live/shop.example/cert.pem expires in less than 3 days";
    let renewed = "/etc/letsencrypt/live/shop.example/cert.pem is fine again";
    for (keys, words) in [
        ("memory = { fail = 95 }", ["memory is running out", "memory is sufficient again"]),
        (
            "smart = '/dev/sda'",
            ["the drive /dev/sda reports a problem", "the drive /dev/sda is fine again"],
        ),
        ("unit = 'dump.timer'", ["dump.timer doesn't start its job", "dump.timer is active again"]),
        (
            "guard = 'updates'",
            [
                "the guard against bad updates doesn't work",
                "the guard against bad updates works again",
            ],
        ),
        ("command = 'openssl'", [expiry, renewed]),
    ] {
        assert_eq!(titles(keys, expiry), words.map(|it| format!("{it} on web-2")), "{keys}");
    }
}

#[test]
fn error_that_begins_with_a_path_is_no_title() {
    assert_eq!(
        titles("command = 'x'", "/bin/sh: 1: x: not found")[0],
        "web-2: check \"own\" fails"
    );
}

const CHECK: &str = "check \"web\"";

#[test]
fn step_that_did_nothing_is_not_named() {
    let mut driver = mesh(&step("look"));
    driver.effects.insert("look".to_owned(), Effect::Declines);
    driver.fails(2);
    driver.until("handed over", |driver| state(driver) == Some(IncidentState::HandedOver));
    let text = read(&driver, CHECK).remove(0);
    assert!(
        text.contains("\nHearten has left it alone, because a person has to renew it."),
        "{text}"
    );
    assert!(!text.contains("look"), "{text}");
}

#[test]
fn reason_to_do_nothing_does_not_repeat_the_result() {
    let mut driver = mesh(&step("look"));
    driver.effects.insert("look".to_owned(), Effect::Declines);
    driver.host(2).summaries.insert("web".to_owned(), "a person has to renew it".to_owned());
    driver.fails(2);
    driver.until("handed over", |driver| state(driver) == Some(IncidentState::HandedOver));
    let text = read(&driver, CHECK).remove(0);
    assert!(text.contains("a person has to renew it.\nHearten has left it alone. "), "{text}");
}

#[test]
fn notification_says_what_was_tried_and_why_it_did_not_help() {
    let mut driver = mesh(&(step("restart") + &step("clean up") + &step("reinstall")));
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.effects.insert("clean up".to_owned(), Effect::Fails);
    driver.effects.insert("reinstall".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("handed over", |driver| state(driver) == Some(IncidentState::HandedOver));
    recovers(&mut driver);
    let id = driver.incident().id;
    assert_eq!(
        read(&driver, CHECK),
        [
            format!(
                "web-2: check \"web\" fails.\nas it is.\nStep \"restart\" did not help. \
                 Step \"clean up\" failed: no space left on device. \
                 Step \"reinstall\" did not help. No step is left. ({id})"
            ),
            format!(
                "web-2: check \"web\" passes again; step \"reinstall\" had not helped in time.\nThe incident lasted 1m1s. ({id})"
            ),
        ]
    );
}

#[test]
fn notification_in_the_middle_of_a_runbook_names_the_next_step() {
    let call = "[[runbook.step]]\nname = \"tell\"\nnotify = \"ops\"\n";
    let mut driver = mesh(&(call.to_owned() + &step("restart")));
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(2_000);
    let texts = read(&driver, CHECK);
    assert!(texts[0].contains("as it is.\nNext: step \"restart\". (INC-"), "{texts:?}");
}

#[test]
fn end_of_a_closed_incident_does_not_claim_that_the_problem_is_gone() {
    for is_repaired in [false, true] {
        let mut driver = mesh("");
        driver.fails(2);
        driver.until("handed over", |driver| state(driver) == Some(IncidentState::HandedOver));
        driver.pass(2_000);
        let incident = driver.incident().id;
        if is_repaired {
            // The mesh has no leader that could resolve the incident.
            driver.lose_leader();
            driver.host(2).verdict = Verdict::Pass;
            driver.pass(2_000);
        }
        order(&mut driver, Action::Close { incident, reason: "known bug".to_owned() });
        driver.elect(1);
        driver.pass(2_000);
        let news: Vec<_> = messages(&driver).iter().map(|message| message.news).collect();
        assert_eq!(news, [NotificationKind::Called, NotificationKind::Closed]);
        let what = if is_repaired { ": an" } else { " fails, but an" };
        let text = format!(
            "web-2: check \"web\"{what} operator closed the incident.\nReason: known bug. ({incident})"
        );
        assert_eq!(read(&driver, CHECK)[1], text);
    }
}

#[test]
fn question_ends_with_the_command_that_approves() {
    let mut driver = mesh(&(step("restart") + "approve = true\n"));
    driver.fails(2);
    driver.pass(5_000);
    let text = read(&driver, CHECK).remove(0);
    let id = driver.incident().id;
    assert!(text.ends_with(&format!("Run step \"restart\"? `hearten approve {id}`")), "{text}");
}

#[test]
fn other_problems_begin_with_the_host_too() {
    let mut driver = mesh("");
    driver.kill(5);
    driver.until("handed over", |driver| state(driver) == Some(IncidentState::HandedOver));
    driver.restart(5);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(2_000);
    let texts = read(&driver, "the host ");
    assert_eq!(texts.len(), 2, "{texts:?}");

    let mut driver = mesh("");
    [3, 4, 5].into_iter().for_each(|n| driver.kill(n));
    driver.pass(20_000);
    let texts = read(&driver, "hosts are silent at once");
    assert!(texts[0].contains("`hearten unfreeze` lets them act at once"), "{texts:?}");

    let mut driver = mesh("");
    driver.lose_leader();
    driver.pass(65_000);
    driver.elect(1);
    driver.pass(65_000);
    assert_eq!(read(&driver, "quorum").len(), 2);
}

#[test]
fn failed_repair_is_reported_although_the_runbook_notified_first() {
    let call = "[[runbook.step]]\nname = \"tell\"\nnotify = \"ops\"\n";
    let mut driver = mesh(&(call.to_owned() + &step("restart")));
    driver.effects.insert("restart".to_owned(), Effect::Fails);
    driver.fails(2);
    driver.until("handed over", |driver| state(driver) == Some(IncidentState::HandedOver));
    let texts = read(&driver, CHECK);
    assert!(texts[1].contains("Step \"restart\" failed"), "{texts:?}");
}

#[test]
fn equal_attempts_are_named_once() {
    let mut driver = mesh(&format!("{}retries = 2\n", step("clean")));
    driver.effects.insert("clean".to_owned(), Effect::Fails);
    driver.fails(2);
    driver.until("handed over", |driver| state(driver) == Some(IncidentState::HandedOver));
    let text = read(&driver, CHECK).remove(0);
    assert!(text.contains("Step \"clean\" failed (3 times)."), "{text}");
}

#[test]
fn address_for_phones_is_only_linked_while_a_browser_is_invited() {
    use crate::common::{calls::documents, key, name, operator};
    for (has_browser, host) in [(false, "hearten.example"), (true, "10.0.0.1:4329")] {
        let mesh = "[mesh]\nweb_url = ['https://10.0.0.1:4329', 'https://hearten.example']\n";
        let mut driver = Driver::with(3, &documents("ops", &(notifier("ops", "") + mesh)));
        let mut trust = driver.ledger.next_trust().expect("a mesh");
        let browser = (name("anna"), key(77).verifying_key().to_bytes());
        trust.browsers.extend(has_browser.then_some(browser));
        let trust = trust.sign(&operator());
        driver.write(protocol::record::Record::TrustChanged { trust }).expect("it is signed");
        driver.fails(2);
        driver.until("a message", |driver| !messages(driver).is_empty());
        let text = messages(&driver).remove(0).text;
        assert!(text.ends_with(&format!("\nhttps://{host}/incidents/INC-1")), "{text}");
    }
}
