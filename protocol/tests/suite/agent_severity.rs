//! Labels of alerts and jobs: they set the severity, choose the route, and fill the message.
//! Repairs receive them as values, never as commands.

use crate::common::{
    calls::{called, messages, notifier, state, told},
    driver::Driver,
};
use proptest::prelude::*;
use protocol::{
    agent::Output,
    document::Severity,
    ledger::incident::NotificationKind,
    record::Record,
    types::{
        alert::{Alert, AlertEvent},
        incident_state::IncidentState,
        job::{JobEvent as JobWord, JobRef, JobRegistration, JobSchedule, Ping, Signal},
        refusal::Refusal,
        time::Timestamp,
    },
};
use std::collections::BTreeMap;

/// A check of alerts and a check of jobs, with one runbook for both.
fn documents(runbook: &str, more: &str) -> String {
    format!(
        r#"
[[check]]
name       = "raid"
alert      = {{ alertname = "RaidDegraded" }}
fail_after = 1
where      = {{ role = "web" }}

[[check]]
name      = "jobs"
job       = {{ app = "shop" }}

[[runbook]]
name     = "raid"
on       = {{ check = "raid" }}
cooldown = "0s"
{runbook}

[[runbook]]
name     = "jobs"
on       = {{ check = "jobs" }}
cooldown = "0s"
{runbook}
{more}
"#
    )
}

const CALL: &str = "[[runbook.step]]\nname = \"call\"\nnotify = \"on-call\"\n";

const ROUTES: &str = r#"
[[notifier]]
name = "on-call"
kind = "route"

[[notifier.route]]
notify = "storage"
where  = { team = "storage" }

[[notifier.route]]
notify   = "phone"
severity = "critical"

[[notifier.route]]
notify   = "chat"
severity = "warning"

[[notifier.route]]
notify = "mail"
"#;

fn mesh(runbook: &str) -> Driver {
    let night = "quiet = { cron = \"0 0 * * *\", lasts = \"24h\", except = \"critical\" }\n";
    let words = "title = \"{severity} {alert.device}|{job.shard}|{alert.none}\"\n";
    let more = ["storage", "phone", "mail"].map(|name| notifier(name, words)).concat()
        + &notifier("chat", &(words.to_owned() + night))
        + ROUTES;
    Driver::with(3, &documents(runbook, &more))
}

fn alert(driver: &Driver, labels: &[(&str, &str)]) -> Alert {
    let usual = [("alertname", "RaidDegraded"), ("host", "web-2")];
    let labels = usual.iter().chain(labels);
    let labels = labels.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    Alert::new(labels, "", Timestamp::from_millis(driver.now), None).expect("an alert")
}

/// Fires an alert that the check sees.
fn fires(driver: &mut Driver, labels: &[(&str, &str)]) {
    let words = vec![AlertEvent::Fires(alert(driver, labels))];
    driver.write(Record::AlertEventsReceived { words }).expect("it is taken");
}

fn ends(driver: &mut Driver, labels: &[(&str, &str)]) {
    let (alert, at) = (alert(driver, labels).id(), Timestamp::from_millis(driver.now));
    let words = vec![AlertEvent::Ended { alert, starts_at: None, at }];
    driver.write(Record::AlertEventsReceived { words }).expect("it is taken");
}

fn is_called(driver: &mut Driver) {
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    driver.pass(1_000);
}

fn severity_for(labels: &[(&str, &str)]) -> (Severity, Vec<(String, NotificationKind)>) {
    let mut driver = mesh(CALL);
    fires(&mut driver, labels);
    is_called(&mut driver);
    (driver.incident().severity, told(&driver))
}

#[test]
fn alert_severity_comes_from_its_label_and_selects_the_route() {
    let to = |name: &str| vec![(name.to_owned(), NotificationKind::Called)];
    for word in ["critical", "page", "ERROR", "high"] {
        assert_eq!(
            severity_for(&[("severity", word)]),
            (Severity::Critical, to("phone")),
            "{word}"
        );
    }
    // Warnings wait until the quiet hours are over.
    for word in ["warning", "Warn", "minor"] {
        assert_eq!(severity_for(&[("severity", word)]), (Severity::Warning, Vec::new()), "{word}");
    }
    assert_eq!(severity_for(&[("severity", "notice")]), (Severity::Info, to("mail")));
    assert_eq!(severity_for(&[("level", "info")]), (Severity::Info, to("mail")));
    // A missing or unknown severity counts as critical.
    assert_eq!(severity_for(&[]), (Severity::Critical, to("phone")));
    assert_eq!(severity_for(&[("severity", "P5")]), (Severity::Critical, to("phone")));
}

#[test]
fn worst_alert_sets_the_severity_and_a_later_alert_can_raise_it() {
    let mut driver = mesh(CALL);
    let words =
        [("sda", "info"), ("sdb", "critical"), ("sdc", "warning")].map(|(device, severity)| {
            AlertEvent::Fires(alert(&driver, &[("device", device), ("severity", severity)]))
        });
    driver.write(Record::AlertEventsReceived { words: words.to_vec() }).expect("taken");
    fires(&mut driver, &[("device", "sdd"), ("severity", "info")]);
    is_called(&mut driver);
    assert_eq!(driver.incident().severity, Severity::Critical);
    assert_eq!(called(&driver, "phone"), 1);
    assert_eq!(messages(&driver)[0].title, "critical ||", "not every one is about the same device");

    let mut driver = mesh(CALL);
    fires(&mut driver, &[("device", "sda"), ("severity", "warning")]);
    is_called(&mut driver);
    assert_eq!(told(&driver), [], "it is quiet");
    let elsewhere = [("device", "sdb"), ("severity", "critical"), ("host", "web-9")];
    fires(&mut driver, &elsewhere);
    driver.pass(5_000);
    let [unknown] = driver.messages()[..] else { panic!("another host's makes it no worse") };
    assert!(unknown.contains("names no known host"), "{unknown}");
    driver.outputs.clear();
    fires(&mut driver, &[("device", "sda"), ("severity", "page")]);
    driver.until("told", |driver| called(driver, "chat") == 1);
    assert_eq!(messages(&driver)[0].title, "critical sda||");
    // The message about the end keeps the original severity and labels.
    for severity in ["warning", "page"] {
        ends(&mut driver, &[("device", "sda"), ("severity", severity)]);
    }
    driver.until_state(1, IncidentState::Resolved);
    driver.pass(2_000);
    let last = messages(&driver).pop().expect("a message");
    assert_eq!((last.news, last.title.as_str()), (NotificationKind::Resolved, "critical sda||"));
}

#[test]
fn alert_labels_select_the_route_but_cannot_override_host_labels() {
    assert_eq!(
        severity_for(&[("team", "storage")]).1,
        [("storage".to_owned(), NotificationKind::Called)]
    );
    // An alert's labels cannot override the labels of a host in the mesh.
    let more = notifier("web", "")
        + &notifier("db", "")
        + "
[[notifier]]
name = \"on-call\"
kind = \"route\"

[[notifier.route]]
notify = \"db\"
where  = { role = \"db\" }

[[notifier.route]]
notify = \"web\"
";
    let mut driver = Driver::with(3, &documents(CALL, &more));
    fires(&mut driver, &[("role", "db")]);
    is_called(&mut driver);
    assert_eq!(told(&driver), [("web".to_owned(), NotificationKind::Called)]);
}

fn job_fails(driver: &mut Driver, labels: &[(&str, &str)]) {
    let mut reservation = JobRegistration::new("orders", JobSchedule::USUAL);
    let labels = [("app", "shop"), ("host", "web-2")].iter().chain(labels);
    reservation.labels =
        labels.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let words = vec![JobWord::Reserve(reservation)];
    driver.write(Record::JobEventsReceived { words, nonce: None }).expect("it is taken");
    let (job, at) = (JobRef::Name("orders".to_owned()), Timestamp::from_millis(driver.now));
    let signal = Signal::Fail(Some(1));
    let ping = JobWord::Ping(Ping { job, at, signal, run: None, body: String::new() });
    driver
        .write(Record::JobEventsReceived { words: vec![ping], nonce: None })
        .expect("it is taken");
}

#[test]
fn job_severity_comes_from_its_level_label() {
    for (level, told_to, title) in [("page", "phone", "critical |7|"), ("info", "mail", "info |7|")]
    {
        let mut driver = mesh(CALL);
        job_fails(&mut driver, &[("level", level), ("shard", "7")]);
        is_called(&mut driver);
        assert_eq!(told(&driver), [(told_to.to_owned(), NotificationKind::Called)]);
        assert_eq!(messages(&driver)[0].title, title);
    }
}

/// A step with the parameter `device`, taken from a label.
fn step(from: &str, kind: &str) -> String {
    format!(
        "[runbook.params.device]\nfrom = \"{from}\"\n{kind}\n\
         [[runbook.step]]\nname = \"restart\"\nrun = \"mdadm --add \\\"$HEARTEN_PARAM_DEVICE\\\"\"\n\
         timeout = \"10s\"\n"
    )
}

/// Returns the variables of the step for an alert with this label, or why the step was refused.
fn handed(kind: &str, value: &str) -> Result<BTreeMap<String, String>, Refusal> {
    let mut driver = mesh(&step("alert:device", kind));
    fires(&mut driver, &[("device", value)]);
    ended(&mut driver)
}

fn ended(driver: &mut Driver) -> Result<BTreeMap<String, String>, Refusal> {
    driver.until("handed over or held", |driver| {
        driver
            .ledger
            .incidents()
            .values()
            .any(|incident| incident.held.is_some() || !incident.attempts.is_empty())
    });
    driver.pass(3_000);
    let order = driver.outputs.iter().find_map(|(_, _, output)| {
        if let Output::Execute(order) = output { Some(order.variables.clone()) } else { None }
    });
    match (order, driver.incident().held.clone()) {
        (Some(variables), _) => Ok(variables),
        (None, Some(refusal)) => Err(refusal),
        (None, None) => panic!("neither: {}", driver.history()),
    }
}

#[test]
fn alert_and_job_labels_become_step_parameters_only_if_valid() {
    let variables = handed("pattern = \"sd[a-z]\"", "sdb").expect("handed over");
    assert_eq!(variables["HEARTEN_PARAM_DEVICE"], "sdb");
    let mut driver = mesh(&step("job:shard", "type = \"number\""));
    job_fails(&mut driver, &[("shard", "7")]);
    assert_eq!(ended(&mut driver).expect("handed over")["HEARTEN_PARAM_DEVICE"], "7");

    for (kind, hostile) in [
        ("pattern = \"sd[a-z]\"", "sdb; reboot"),
        ("pattern = \"sd[a-z]\"", "sdb\nsdc"),
        ("pattern = \"sd[a-z]\"", "$(reboot)"),
        ("pattern = \"sd[a-z]\"", "--stop"),
        ("pattern = \"sd[a-z]\"", "ѕdb"),
        ("type = \"number\"", "7 7"),
        ("one_of = [\"sda\", \"sdb\"]", "sdc"),
        ("", "a\u{0}b"),
        ("", "a\nb"),
        ("", &"x".repeat(1_001)),
    ] {
        let refused = handed(kind, hostile);
        assert!(matches!(refused, Err(Refusal::Parameter { .. })), "{kind}, {hostile:?}");
    }
    // A missing label gives no value, and neither does a label of another trigger.
    let mut driver = mesh(&step("alert:device", ""));
    fires(&mut driver, &[]);
    assert!(matches!(ended(&mut driver), Err(Refusal::Parameter { .. })));
    let mut driver = mesh(&step("alert:device", ""));
    job_fails(&mut driver, &[("device", "sda")]);
    assert!(matches!(ended(&mut driver), Err(Refusal::Parameter { .. })));
    // Two alerts have different devices, so the value is ambiguous.
    let mut driver = mesh(&step("alert:device", ""));
    let both =
        ["sda", "sdb"].map(|device| AlertEvent::Fires(alert(&driver, &[("device", device)])));
    driver.write(Record::AlertEventsReceived { words: both.to_vec() }).expect("taken");
    assert!(matches!(ended(&mut driver), Err(Refusal::Parameter { .. })));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Either the step gets the exact label value in its own variable, or it does not run.
    #[test]
    fn alert_label_reaches_a_step_only_as_a_parameter_value(value in "\\PC{0,40}|[\\x00-\\x7f]{0,40}") {
        match handed("", &value) {
            Ok(variables) => {
                prop_assert_eq!(variables.get("HEARTEN_PARAM_DEVICE"), Some(&value));
                let others = variables.iter().filter(|(key, _)| *key != "HEARTEN_PARAM_DEVICE");
                let short = value.len() < 8;
                prop_assert!(short || others.into_iter().all(|(_, other)| !other.contains(&value)));
            }
            Err(refusal) => {
                let named = matches!(refusal, Refusal::Parameter { .. });
                prop_assert!(named && (value.is_empty() || value.chars().any(char::is_control)));
            }
        }
    }
}

/// A mesh whose alert check and runbooks have these additional lines.
fn declaring(check: &str, runbook: &str) -> Driver {
    let notifiers = ["storage", "phone", "chat", "mail"].map(|name| notifier(name, "")).concat();
    let routes = ROUTES.replace("team =", "owner =");
    let text = documents(&format!("{runbook}\n{CALL}"), &(notifiers + &routes));
    Driver::with(3, &text.replace("fail_after = 1", check))
}

#[test]
fn declared_severity_wins_over_alert_labels_and_the_runbook_over_the_check() {
    for (runbook, severity, route) in
        [("", Severity::Info, "mail"), ("severity = 'warning'", Severity::Warning, "chat")]
    {
        let mut driver = declaring("severity = 'info'", runbook);
        fires(&mut driver, &[("severity", "critical")]);
        is_called(&mut driver);
        fires(&mut driver, &[("severity", "critical"), ("device", "sdb")]);
        assert_eq!(driver.incident().severity, severity);
        assert_eq!(told(&driver), [(route.to_owned(), NotificationKind::Called)]);
    }
}

#[test]
fn owner_selects_the_route_and_is_named_in_the_message() {
    for (check, runbook) in [("owner = 'storage'", ""), ("owner = 'web'", "owner = 'storage'")] {
        let mut driver = declaring(check, runbook);
        fires(&mut driver, &[("owner", "sender")]);
        is_called(&mut driver);
        assert_eq!(told(&driver), [("storage".to_owned(), NotificationKind::Called)]);
        let message = &messages(&driver)[0];
        assert!(message.text.contains("\nOwner: storage."), "{}", message.text);
        assert_eq!(message.facts["owner"], "storage");
    }
}
