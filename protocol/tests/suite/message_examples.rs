//! Keeps `fixtures/messages.txt`, which has an example of each kind of message. After a change, run this test with
//! `HEARTEN_WRITE_FIXTURES=1`, and read the difference as someone who was just woken.

use crate::common::{
    calls::{messages, notifier, order},
    driver::{Driver, Effect},
    jobs, name,
};
use protocol::{
    agent::{DeliveryError, Observation, RetryAfter, alarms::Alarm},
    ledger::incident::NotificationKind,
    record::operator_command::Action,
    types::{
        id::IncidentId,
        job::Signal,
        report::{CheckDetails, Server, SharedCause},
        service_status::ServiceStatus,
        verdict::Verdict,
    },
};
use std::collections::BTreeSet;

const CHECK: &str = "[[check]]\nname = 'web'\ntcp = 'a:80'\nevery = '5s'\n";
const RUNBOOK: &str = "[[runbook]]\nname = 'web'\non = { check = 'web' }\ncooldown = '0s'\n";
const RESTART: &str = "[[runbook.step]]\nname = 'restart'\nrun = 'restart'\ntimeout = '10s'\n";
const CLEAN: &str = "[[runbook.step]]\nname = 'clean'\nrun = 'clean'\n";
const UNDO: &str = "[[runbook.step]]\nname = 'undo the change'\nrun = ['hearten', 'repair', 'undo']\napprove = { within = '7d' }\n";
const REFUSED: &str = "127.0.0.1:80: Connection refused";

#[derive(Default)]
struct Examples {
    text: String,
    kinds: BTreeSet<NotificationKind>,
}

impl Examples {
    fn add(&mut self, title: &str, documents: &[&str], play: impl FnOnce(&mut Driver)) {
        self.add_with(title, 3, "", documents, play);
    }

    /// `keys` are those of the notifier.
    fn add_with(
        &mut self,
        title: &str,
        hosts: u64,
        keys: &str,
        documents: &[&str],
        play: impl FnOnce(&mut Driver),
    ) {
        let mut driver = Driver::with(hosts, &(documents.concat() + &notifier("ops", keys)));
        driver.effects.insert("restart".to_owned(), Effect::InVain);
        driver.effects.insert("clean".to_owned(), Effect::InVain);
        driver.pass(15_000);
        play(&mut driver);
        driver.pass(40_000);
        let mut all = messages(&driver);
        all.retain(|message| message.notifier == name("ops"));
        assert!(!all.is_empty(), "{title}: {}", driver.history());
        self.text += &format!("\n# {title}\n");
        for mut message in all {
            let incident = driver.ledger.incidents().get(&message.incident);
            if incident.is_some_and(|it| it.asks_for_undo()) {
                let cause = "/etc/nginx/nginx.conf changed 34s before: listen 80 → 81";
                crate::common::calls::explain(&driver, &mut message, cause, "6ef538b0c9");
            }
            self.kinds.insert(message.news);
            self.text += &format!("\n{}\n", message.text);
        }
    }
}

fn says(driver: &mut Driver, host: u64, check: &str, verdict: Verdict, summary: &str) {
    driver.host(host).findings.insert(check.to_owned(), verdict);
    driver.host(host).summaries.insert(check.to_owned(), summary.to_owned());
}

fn fails(driver: &mut Driver, seconds: u64) {
    says(driver, 2, "web", Verdict::Fail, REFUSED);
    driver.pass(seconds * 1_000);
}

fn passes(driver: &mut Driver) {
    says(driver, 2, "web", Verdict::Pass, "connected");
}

fn open(driver: &Driver) -> IncidentId {
    driver.ledger.open_incidents().next().expect("an incident").id
}

fn of_repairs(all: &mut Examples) {
    all.add("No runbook", &[CHECK], |driver| {
        fails(driver, 60);
        passes(driver);
    });
    all.add(
        "No step helps, and a person repairs it",
        &[CHECK, RUNBOOK, RESTART, CLEAN],
        |driver| {
            driver.effects.insert("clean".to_owned(), Effect::Fails);
            fails(driver, 200);
            passes(driver);
        },
    );
    all.add("A step hangs", &[CHECK, RUNBOOK, RESTART], |driver| {
        driver.effects.insert("restart".to_owned(), Effect::Hangs);
        fails(driver, 90);
    });
    let repairs = "repairs = true";
    all.add_with("Repairs recur", 3, repairs, &[CHECK, RUNBOOK, RESTART], |driver| {
        for round in 1..=3 {
            fails(driver, 0);
            driver.until("the step", |driver| driver.executed().len() == round);
            passes(driver);
            driver.pass(200_000);
        }
    });
    all.add_with("A slow start", 3, repairs, &[CHECK, RUNBOOK, RESTART, CLEAN], |driver| {
        fails(driver, 0);
        driver.until("both steps", |driver| driver.executed().len() == 2);
        driver.pass(4_000);
        passes(driver);
    });
    all.add("A question is denied", &[CHECK, RUNBOOK, RESTART, "approve = true\n"], |driver| {
        fails(driver, 60);
        order(driver, Action::Deny { incident: open(driver), reason: "I am on it".to_owned() });
    });
    all.add("A change can be undone", &[CHECK, RUNBOOK, UNDO], |driver| {
        let details =
            CheckDetails { can_undo: true, service: "nginx".to_owned(), ..Default::default() };
        driver.host(2).details.insert("web".to_owned(), details);
        fails(driver, 30);
    });
    all.add("Repairs are frozen", &[CHECK, RUNBOOK, RESTART], |driver| {
        order(driver, Action::Freeze { reason: "audit".to_owned() });
        fails(driver, 330);
    });
    all.add("Shadow mode", &[CHECK, RUNBOOK, "mode = 'shadow'\n", RESTART], |driver| {
        fails(driver, 330);
    });
    all.add_with("A reminder, and a closed incident", 3, "repeat = '5m'", &[CHECK], |driver| {
        fails(driver, 340);
        order(driver, Action::Close { incident: open(driver), reason: "known bug".to_owned() });
    });
}

fn of_checks(all: &mut Examples) {
    all.add("A check has no result", &[CHECK], |driver| {
        says(driver, 2, "web", Verdict::Unknown, "check_web: No such file or directory");
        driver.pass(900_000);
    });
    all.add("A service was stopped", &[CHECK, "service = 'nginx'\n"], |driver| {
        let (status, service) = (Some(ServiceStatus::Stopped), "nginx.service".to_owned());
        let details = CheckDetails { status, service, ..Default::default() };
        driver.host(2).details.insert("web".to_owned(), details);
        says(
            driver,
            2,
            "web",
            Verdict::Warn,
            "nginx.service was stopped, probably by backup.service",
        );
        driver.pass(660_000);
    });
    all.add("Several hosts fail", &[CHECK], |driver| {
        (1..=3).for_each(|host| says(driver, host, "web", Verdict::Fail, REFUSED));
        driver.pass(30_000);
    });
    let disks = "[[check]]\nname = 'disks'\ndisk = '*'\nevery = '5s'\n";
    let runbook = RUNBOOK.replace("'web'", "'disks'");
    all.add("Several items fail", &[disks, &runbook, CLEAN, "approve = true\n"], |driver| {
        let items = ["/home", "/srv", "/var"];
        let found = Observation::Items(items.map(str::to_owned).into());
        driver.host(2).observations.insert("disks".to_owned(), found);
        driver.pass(15_000);
        for item in items {
            says(
                driver,
                2,
                &format!("disks:{item}"),
                Verdict::Fail,
                &format!("{item} is 99 % full"),
            );
        }
        driver.pass(30_000);
    });
    let database = "[[check]]\nname = 'database'\ntcp = 'a:5432'\nevery = '5s'\nfail_after = 3\n";
    all.add("A database fails, and so do its users", &[CHECK, database], |driver| {
        let (service, ports) = ("postgresql.service".to_owned(), [5432].into());
        let shared_cause = Some(SharedCause::Service(service.clone()));
        let details = CheckDetails { service, ports, shared_cause, ..Default::default() };
        driver.host(3).details.insert("database".to_owned(), details);
        says(driver, 3, "database", Verdict::Fail, "postgresql.service has failed");
        let server = Some(Server { host: "web-3".to_owned(), port: Some(5432) });
        let used_servers = server.iter().cloned().collect();
        driver
            .host(1)
            .details
            .insert("web".to_owned(), CheckDetails { used_servers, ..Default::default() });
        driver
            .host(2)
            .details
            .insert("web".to_owned(), CheckDetails { server, ..Default::default() });
        says(driver, 2, "web", Verdict::Fail, "the site answers 502");
    });
    let job = "[[check]]\nname = 'backup'\njob = 'backup'\ncron = '*/2 * * * *'\ngrace = '1m'\n";
    all.add("A job fails, recovers, and is missed", &[job], |driver| {
        for signal in [Signal::Fail(Some(1)), Signal::Success] {
            jobs::ping(driver, "backup", signal);
            driver.pass(60_000);
        }
        driver.pass(200_000);
    });
}

fn of_the_mesh(all: &mut Examples) {
    all.add_with("A host is silent", 5, "", &[CHECK], |driver| {
        driver.kill(5);
        driver.pass(90_000);
        driver.restart(5);
    });
    all.add("A voter is lost", &[CHECK], |driver| {
        driver.kill(3);
        driver.pass(900_000);
    });
    all.add_with("Many hosts are silent", 9, "", &[CHECK], |driver| {
        [6, 7, 8, 9].into_iter().for_each(|host| driver.kill(host));
        driver.pass(60_000);
        [6, 7, 8, 9].into_iter().for_each(|host| driver.restart(host));
        driver.pass(360_000);
    });
    all.add("The quorum is lost", &[CHECK], |driver| {
        driver.lose_leader();
        fails(driver, 90);
        passes(driver);
        driver.elect(1);
        driver.pass(65_000);
    });
    all.add("A notifier refuses messages", &[CHECK, &notifier("chat", "")], |driver| {
        let gone = DeliveryError { again: RetryAfter::Never, ..DeliveryError::this_time("404") };
        driver.refusing.insert("chat".to_owned(), gone);
        fails(driver, 30);
    });
    all.add("An agent has a problem of its own", &[CHECK], |driver| {
        let why = "the scheduled backup has failed: No space left on device";
        driver.host(1).agent.set_alarm(Alarm::BackupFails, Some(why.to_owned()));
        driver.pass(10_000);
        driver.host(1).agent.set_alarm(Alarm::BackupFails, None);
    });
}

#[test]
fn file_has_an_example_of_each_kind_of_message() {
    let mut all = Examples::default();
    [of_repairs, of_checks, of_the_mesh].into_iter().for_each(|add| add(&mut all));
    assert_eq!(all.kinds.len(), 6, "{:?}", all.kinds);
    let text = format!("# Generated by suite/message_examples.rs.\n{}", all.text);
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/messages.txt");
    if std::env::var_os("HEARTEN_WRITE_FIXTURES").is_some() {
        std::fs::write(path, &text).expect("the fixture can be written");
    }
    let expected = std::fs::read_to_string(path).expect("the fixture exists");
    for (found, expected) in text.lines().zip(expected.lines()) {
        assert_eq!(found, expected);
    }
    assert_eq!(text, expected);
}
