//! Checks that follow the state of their service.

use crate::common::{
    driver::{Driver, Effect},
    id, name,
};
use protocol::{
    agent::{Observation, Output},
    types::{report::CheckDetails, service_status::ServiceStatus},
};

const NOTIFIER: &str =
    "[[notifier]]\nname = 'ops'\nkind = 'ntfy'\nurl = 'https://ntfy.example/ops'\n";

const WRITTEN: &str = r#"
[[check]]
name = "web"
tcp = "a:1"
service = "nginx"
every = "5s"

[[runbook]]
name = "web"
on = { check = "web" }
step = [{ name = "restart", run = "systemctl restart nginx" }]
"#;

const MESH_WIDE: &str = r#"
[[check]]
name = "runs"
unit = "*"
each = { unit = "nginx.service" }
service = true
every = "5s"

[[check]]
name = "sites"
site = "*"
every = "5s"

[[runbook]]
name = "runs"
on = { check = "runs" }
step = [
    { name = "start", run = ["hearten", "repair", "start", "$HEARTEN_ITEM"] },
    { name = "anyway", run = ["hearten", "repair", "start", "$HEARTEN_ITEM"], approve = { within = "7d" } },
]
"#;

const UNIT: &str = "runs:nginx.service";
const SITE: &str = "sites:http://shop/";

fn finds(driver: &mut Driver, check: &str, status: ServiceStatus) {
    let service = "nginx.service".to_owned();
    let details = CheckDetails { status: Some(status), service, ..CheckDetails::default() };
    driver.host(2).details.insert(check.to_owned(), details);
    driver.host(2).findings.insert(check.to_owned(), status.verdict());
}

fn steps(driver: &Driver) -> usize {
    driver.count(|output| matches!(output, Output::Execute(_)))
}

fn messages(driver: &Driver) -> usize {
    driver.count(|output| matches!(output, Output::Notify { .. }))
}

fn mesh_wide() -> Driver {
    let mut driver = Driver::with(3, &format!("{MESH_WIDE}{NOTIFIER}"));
    for (check, item) in [("runs", "nginx.service"), ("sites", "http://shop/")] {
        driver
            .host(2)
            .observations
            .insert(check.to_owned(), Observation::Items(vec![item.to_owned()]));
    }
    finds(&mut driver, UNIT, ServiceStatus::Serving);
    finds(&mut driver, SITE, ServiceStatus::Serving);
    driver.effects.insert("start".to_owned(), Effect::Fails);
    driver.pass(15_000);
    driver
}

#[test]
fn stop_shows_at_once_is_reported_after_ten_minutes_and_is_never_undone() {
    let mut driver = Driver::with(3, &format!("{WRITTEN}{NOTIFIER}"));
    driver.pass(10_000);
    finds(&mut driver, "web", ServiceStatus::Stopped);
    driver.pass(7_000);
    assert!(driver.hosts[&1].agent.view().details(id(2), &name("web")).is_stopped());
    driver.pass(540_000);
    assert_eq!((driver.ledger.incidents().len(), messages(&driver)), (0, 0));
    driver.pass(180_000);
    assert_eq!((messages(&driver), steps(&driver)), (1, 0), "{}", driver.history());
}

#[test]
fn crash_of_the_same_service_is_repaired() {
    let mut driver = Driver::with(3, &format!("{WRITTEN}{NOTIFIER}"));
    driver.pass(10_000);
    finds(&mut driver, "web", ServiceStatus::Crashed);
    driver.until("a step", |driver| steps(driver) == 1);
}

#[test]
fn rule_without_a_service_on_a_host_is_not_in_its_report() {
    let driver = mesh_wide();
    let reported = |host| {
        let report = driver.hosts[&1].agent.view().report(id(host)).expect("a report");
        Vec::from_iter(report.checks.keys().map(ToString::to_string))
    };
    assert_eq!(
        (reported(3), reported(2)),
        (vec!["sites".to_owned()], [UNIT, "sites", SITE].map(String::from).into())
    );
}

#[test]
fn sites_of_a_crashed_server_open_no_incident_of_their_own() {
    let mut driver = mesh_wide();
    finds(&mut driver, UNIT, ServiceStatus::Crashed);
    finds(&mut driver, SITE, ServiceStatus::Crashed);
    driver.pass(60_000);
    assert_eq!(driver.ledger.incidents().len(), 1, "{}", driver.history());
    finds(&mut driver, UNIT, ServiceStatus::Serving);
    finds(&mut driver, SITE, ServiceStatus::AnswersWrongly);
    driver.until("an incident about the site", |driver| driver.ledger.incidents().len() == 2);
}

#[test]
fn failed_start_is_tried_again_with_growing_waits_and_one_question() {
    for (has_failed_start, tries) in [(true, 5), (false, 1)] {
        let mut driver = mesh_wide();
        finds(&mut driver, UNIT, ServiceStatus::Crashed);
        driver.host(2).details.get_mut(UNIT).expect("set above").has_failed_start =
            has_failed_start;
        // The waits are 15, 30, 60, 120 and 240 seconds.
        driver.pass(400_000);
        assert_eq!((steps(&driver), messages(&driver)), (tries, 1), "{}", driver.history());
    }
}

#[test]
fn failed_starts_on_two_hosts_are_both_tried_again() {
    let mut driver = mesh_wide();
    finds(&mut driver, UNIT, ServiceStatus::Crashed);
    driver.host(2).details.get_mut(UNIT).expect("set above").has_failed_start = true;
    let first = driver.host(2);
    let copy = (first.observations.clone(), first.findings.clone(), first.details.clone());
    let other = driver.host(3);
    (other.observations, other.findings, other.details) = copy;
    driver.pass(300_000);
    let attempts = driver.ledger.open_incidents().map(|incident| incident.attempts.len());
    assert_eq!(Vec::from_iter(attempts), [5, 5], "{}", driver.history());
}

#[test]
fn failed_start_is_tried_again_soon_after_another_check_has_recovered() {
    for (status, tries) in [(ServiceStatus::Serving, 6), (ServiceStatus::AnswersWrongly, 5)] {
        let mut driver = mesh_wide();
        finds(&mut driver, SITE, ServiceStatus::AnswersWrongly);
        finds(&mut driver, UNIT, ServiceStatus::Crashed);
        driver.host(2).details.get_mut(UNIT).expect("set above").has_failed_start = true;
        driver.host(2).details.get_mut(SITE).expect("set above").service.clear();
        driver.pass(300_000);
        driver.host(2).findings.insert(SITE.to_owned(), status.verdict());
        driver.pass(100_000);
        assert_eq!(steps(&driver), tries, "{}", driver.history());
    }
}

#[test]
fn start_program_is_tried_again_only_while_a_person_is_asked() {
    let run = "run = ['hearten', 'repair', 'start-with', '/bin/shop']";
    for (question, is_repeated) in
        [(format!(", {{ name = 'now', {run}, approve = true }}"), true), (String::new(), false)]
    {
        let documents = format!(
            "[[check]]\nname = 'shop'\nprocess = 'shop'\nevery = '5s'\n\
             [[runbook]]\nname = 'shop'\non.check = 'shop'\nstep = [{{ name = 'start', {run} }}{question}]\n{NOTIFIER}"
        );
        let mut driver = Driver::with(3, &documents);
        driver.effects.insert("start".to_owned(), Effect::Fails);
        driver.pass(15_000);
        driver.host(2).findings.insert("shop".to_owned(), protocol::types::verdict::Verdict::Fail);
        driver.pass(200_000);
        assert_eq!(
            (steps(&driver) > 2, messages(&driver)),
            (is_repeated, 1),
            "{}",
            driver.history()
        );
    }
}
