//! Jobs from the leader's view: a failure is reported after it has lasted long enough, and a job
//! that no longer checks in is forgotten.

use crate::common::{
    CALL, DOCUMENTS,
    driver::{Driver, Effect},
    id, name, ordered, seconds,
};
use protocol::{
    agent::Output,
    explain::why_not::Reason,
    record::{Record, Trigger, operator_command::Action},
    types::{
        incident_state::IncidentState,
        job::{
            Beat, DeadlineModel, Health, JobEvent, JobRef, JobRegistration, JobSchedule, Ping,
            Schedule, Signal,
        },
        refusal::Refusal,
        time::Timestamp,
    },
};
use std::{collections::BTreeMap, time::Duration};

fn documents(check: &str) -> String {
    format!(
        r#"
[[check]]
name      = "jobs"
job       = {{ app = "shop" }}
{check}

[[runbook]]
name     = "call"
on       = {{ check = "jobs" }}
cooldown = "0s"
{CALL}
"#
    )
}

fn driver(check: &str) -> Driver {
    let mut driver = Driver::with(2, &documents(check));
    let mut reservation = JobRegistration::new(
        "orders",
        JobSchedule {
            schedule: Schedule::Learned { by: DeadlineModel::PaceHb },
            grace: Duration::ZERO,
        },
    );
    reservation.labels = BTreeMap::from([("app".to_owned(), "shop".to_owned())]);
    tell(&mut driver, JobEvent::Reserve(reservation));
    driver
}

fn tell(driver: &mut Driver, word: JobEvent) {
    driver
        .write(Record::JobEventsReceived { words: vec![word], nonce: None })
        .expect("it is taken");
}

fn now(driver: &Driver) -> Timestamp {
    Timestamp::from_millis(driver.now)
}

fn beat(driver: &mut Driver, health: Health) {
    let beat = Beat {
        job: JobRef::Name("orders".to_owned()),
        at: now(driver),
        health: Some(health),
        ttl: None,
        then: None,
        elapsed: None,
        value: None,
        summary: String::new(),
    };
    tell(driver, JobEvent::Beat(beat));
}

fn ping(driver: &mut Driver, signal: Signal) {
    let (job, at) = (JobRef::Name("orders".to_owned()), now(driver));
    tell(driver, JobEvent::Ping(Ping { job, at, signal, run: None, body: String::new() }));
}

fn trigger(driver: &Driver) -> Trigger {
    let job = driver
        .ledger
        .whole()
        .expect("it is whole")
        .job_store()
        .named("orders")
        .expect("it is known");
    let since = job.trouble.as_ref().expect("it is in trouble").since;
    let summary = "it fails".to_owned();
    Trigger::Job { check: name("jobs"), job: "orders".to_owned(), since, summary }
}

fn open(driver: &Driver) -> usize {
    driver.ledger.incidents().len()
}

/// Advances the clock in large steps that are still too short to count as a gap in the log.
fn pass_quickly(driver: &mut Driver, minutes: u64) {
    for _ in 0..minutes * 2 {
        driver.now += 29_900;
        driver.pass(100);
    }
}

#[test]
fn incident_opens_only_after_a_job_fails_without_a_break() {
    let mut driver = driver("failing_for = \"2m\"");
    driver.pass(45_000);
    for _ in 0..3 {
        beat(&mut driver, Health::Critical);
        driver.pass(30_000);
    }
    beat(&mut driver, Health::Ok);
    assert_eq!(open(&driver), 0);
    driver.pass(30_000);
    // From here on, the failure lasts without a break.
    beat(&mut driver, Health::Critical);
    let began = driver.now;
    for _ in 0..3 {
        driver.pass(30_000);
        beat(&mut driver, Health::Critical);
    }
    driver.pass(29_900);
    assert_eq!(open(&driver), 0);
    let early = Record::Opened { peer: id(1), trigger: trigger(&driver) };
    let refused = driver.write(early).expect_err("it has not lasted");
    assert!(
        matches!(&refused, Refusal::Misassigned { why } if why.contains("keep failing for another 100ms")),
        "{refused:?}"
    );
    let why = driver.hosts[&1].agent.why_not(driver.clock(1), &name("jobs"), id(1));
    assert_eq!(why.reason, Reason::NotOftenEnough, "{why:?}");
    assert!(why.text.contains("opened if this lasts for another 100ms"), "{why:?}");
    driver.until("it is told", |driver| open(driver) == 1);
    assert!((120_000..121_000).contains(&(driver.now - began)), "{}", driver.now - began);
    beat(&mut driver, Health::Ok);
    driver.until("it is over", |driver| driver.incident().state == IncidentState::Resolved);
}

#[test]
fn repeated_failures_count_from_the_first_and_a_missed_run_at_once() {
    let mut driver = driver("failing_for = \"2m\"");
    driver.pass(45_000);
    let began = driver.now;
    for _ in 0..4 {
        ping(&mut driver, Signal::Fail(Some(3)));
        assert_eq!(open(&driver), 0);
        driver.pass(30_000);
    }
    driver.until("it is told", |driver| open(driver) == 1);
    assert!(driver.now - began < 121_000, "as long as since the first: {}", driver.now - began);
    ping(&mut driver, Signal::Success);
    driver.until("it is over", |driver| driver.incident().state == IncidentState::Resolved);
    let missed = |driver: &Driver| {
        driver
            .ledger
            .whole()
            .expect("it is whole")
            .job_store()
            .named("orders")
            .map(|job| job.misses)
    };
    driver.until("it is missed", |driver| missed(driver) == Some(1));
    driver.pass(2_000);
    assert_eq!(open(&driver), 2, "{}", driver.history());
}

#[test]
fn leader_change_delays_the_incident_of_a_failing_job() {
    let mut driver = driver("failing_for = \"2m\"");
    driver.pass(45_000);
    beat(&mut driver, Health::Critical);
    driver.pass(119_000);
    driver.elect(2);
    // This is the first entry of the term.
    beat(&mut driver, Health::Critical);
    driver.pass(39_000);
    assert_eq!(open(&driver), 0);
    driver.until("it is told", |driver| open(driver) == 1);
}

#[test]
fn silent_job_is_forgotten_and_its_incident_is_resolved() {
    let mut driver = driver("forget_after = \"2h\"");
    driver.pass(45_000);
    beat(&mut driver, Health::Ok);
    driver.until("it is missed", |driver| open(driver) == 1);
    pass_quickly(&mut driver, 112);
    assert!(driver.ledger.whole().expect("it is whole").job_store().named("orders").is_some());
    assert!(!driver.incident().state.is_over());
    pass_quickly(&mut driver, 3);
    assert!(
        driver.ledger.whole().expect("it is whole").job_store().named("orders").is_none(),
        "{}",
        driver.history()
    );
    driver.until("it is over", |driver| driver.incident().state == IncidentState::Resolved);
    let message = "did not check in for 2h";
    assert!(driver.history().contains(message), "{}", driver.history());
    assert!(driver.history().contains("and was forgotten"), "{}", driver.history());
    // A job that registers again is a new job and is monitored again.
    let mut again = JobRegistration::new("orders", JobSchedule::USUAL);
    again.labels = BTreeMap::from([("app".to_owned(), "shop".to_owned())]);
    tell(&mut driver, JobEvent::Reserve(again));
    assert!(driver.ledger.whole().expect("it is whole").job_store().forgotten("orders").is_none());
}

const RUN_AGAIN: &str = r#"
[[check]]
name      = "jobs"
job       = { app = "shop" }

[[runbook]]
name     = "run-again"
on       = { check = "jobs" }
cooldown = "0s"

[[runbook.step]]
name   = "run it"
run    = "run it"
settle = "1m"
"#;

/// A job fails, and its runbook runs it again.
fn that_fails(effect: Effect) -> Driver {
    let mut driver = Driver::with(2, &format!("{RUN_AGAIN}{CALL}"));
    driver.effects.insert("run it".to_owned(), effect);
    let mut reservation = JobRegistration::new("orders", JobSchedule::USUAL);
    reservation.labels = BTreeMap::from([("app".to_owned(), "shop".to_owned())]);
    tell(&mut driver, JobEvent::Reserve(reservation));
    driver.pass(45_000);
    ping(&mut driver, Signal::Fail(None));
    driver.until("it is run again", |driver| !driver.executed().is_empty());
    driver
}

fn proposed(driver: &Driver) -> usize {
    driver.count(|output| {
        matches!(
            output,
            Output::Propose { entry, .. } if matches!(entry.record, Record::Opened { .. })
        )
    })
}

#[test]
fn job_that_fails_again_after_a_rerun_is_handed_over_to_a_person() {
    let mut driver = that_fails(Effect::InVain);
    for _ in 0..4 {
        driver.pass(10_000);
        ping(&mut driver, Signal::Fail(Some(3)));
    }
    driver
        .until("a person is called", |driver| driver.incident().state == IncidentState::HandedOver);
    assert_eq!(driver.executed().len(), 1, "{}", driver.history());
    assert_eq!(proposed(&driver), 1);
    // Another failure or a missed deadline does not open a second incident.
    ping(&mut driver, Signal::Fail(None));
    pass_quickly(&mut driver, 26 * 60);
    assert_eq!(driver.incident().state, IncidentState::HandedOver, "{}", driver.history());
    ping(&mut driver, Signal::Success);
    driver.until("it is over", |driver| driver.incident().state == IncidentState::Resolved);
    assert!(driver.history().contains("checked in at"), "{}", driver.history());
    ping(&mut driver, Signal::Fail(None));
    driver.until("it is another one", |driver| open(driver) == 2);
}

#[test]
fn job_of_an_absent_host_is_not_repaired_on_another_host() {
    let host = "[[host]]\nname = \"db-9\"\n";
    let text = RUN_AGAIN.replace("{ app = \"shop\" }", "\"orders\"\nhost = \"db-9\"");
    let mut driver = Driver::with(2, &format!("{host}{text}{CALL}"));
    driver.pass(45_000);
    ping(&mut driver, Signal::Fail(None));
    driver
        .until("a person is called", |driver| driver.incident().state == IncidentState::HandedOver);
    assert_eq!(driver.executed(), [], "{}", driver.history());
    assert!(driver.history().contains("only stands in for it"), "{}", driver.history());
}

#[test]
fn failed_run_does_not_resolve_the_incident_of_a_missed_run() {
    let mut driver = driver("");
    driver.pass(45_000);
    beat(&mut driver, Health::Ok);
    driver.until("it is missed", |driver| open(driver) == 1);
    ping(&mut driver, Signal::Fail(None));
    driver.pass(10_000);
    assert_eq!(driver.incident().state, IncidentState::HandedOver, "{}", driver.history());
}

#[test]
fn new_job_failure_opens_no_incident_until_the_running_step_ends() {
    let mut driver = that_fails(Effect::Hangs);
    ping(&mut driver, Signal::Fail(None));
    driver.pass(5_000);
    assert_eq!((open(&driver), proposed(&driver)), (1, 1));
    // The job succeeds briefly. The next failure opens a new incident only after the running step
    // has ended.
    ping(&mut driver, Signal::Success);
    driver.pass(1_000);
    ping(&mut driver, Signal::Fail(Some(4)));
    driver.pass(5_000);
    assert_eq!((open(&driver), proposed(&driver)), (1, 1));
    let trigger = trigger(&driver);
    let refused = driver.write(Record::Opened { peer: id(2), trigger }).expect_err("one is open");
    let first = driver.incident().id;
    assert_eq!(refused, Refusal::AlreadyOpen { incident: first });
    driver.until("it is another one", |driver| open(driver) == 2);
    assert_eq!(driver.ledger.incidents()[&first].state, IncidentState::Resolved);
    assert_eq!(proposed(&driver), 2);
}

#[test]
fn job_gets_a_new_incident_after_a_close_only_if_it_fails_again() {
    let mut driver = that_fails(Effect::InVain);
    driver
        .until("a person is called", |driver| driver.incident().state == IncidentState::HandedOver);
    ping(&mut driver, Signal::Fail(None));
    let (incident, reason) = (driver.incident().id, "a disk is replaced".to_owned());
    let order = ordered(1, now(&driver).plus(seconds(60)), Action::Close { incident, reason });
    driver.write(Record::Ordered { order }).expect("it is closed");
    driver.pass(10_000);
    assert_eq!(open(&driver), 1, "{}", driver.history());
    ping(&mut driver, Signal::Fail(None));
    driver.until("it is another one", |driver| open(driver) == 2);
}

#[test]
fn job_incident_opens_on_another_host_when_the_first_host_leaves() {
    let mut driver = that_fails(Effect::InVain);
    driver
        .until("a person is called", |driver| driver.incident().state == IncidentState::HandedOver);
    ping(&mut driver, Signal::Fail(None));
    let first = driver.incident().peer;
    assert_eq!(first, id(1));
    driver.write(Record::PeerLeft { peer: first }).expect("it leaves");
    driver.elect(2);
    driver.until("it is told about another", |driver| open(driver) == 2);
    let peers: Vec<_> = driver.ledger.incidents().values().map(|one| one.peer).collect();
    assert_eq!(peers, [first, id(2)]);
}

/// A job on `web-2` with a repair step that has these extra lines.
fn of_host(step: &str) -> String {
    format!(
        r#"{DOCUMENTS}
[[check]]
name      = "orders"
job       = "orders"
period    = "1h"
host      = "web-2"

[[runbook]]
name = "run-again"
on   = {{ check = "orders" }}

[[runbook.step]]
name   = "run it"
run    = "run it"
{step}
"#
    )
}

#[test]
fn other_repairs_run_on_a_host_while_its_job_rerun_settles() {
    let mut driver = Driver::with(3, &of_host("settle = \"1h\""));
    driver.effects.insert("run it".to_owned(), Effect::InVain);
    driver.pass(45_000);
    ping(&mut driver, Signal::Fail(None));
    driver.until("it is run again", |driver| driver.executed() == [(2, "run it".to_owned())]);
    driver.fails(2);
    driver.until("the service is mended", |driver| driver.executed().len() == 2);
    assert_eq!(driver.executed()[1], (2, "restart".to_owned()));
    // The job itself still has its settle time of one hour.
    driver.pass(60_000);
    let job = driver
        .ledger
        .incidents()
        .values()
        .find(|incident| incident.trigger.check() == Some(&name("orders")));
    assert_eq!(job.expect("it is open").state, IncidentState::Verifying);
}

#[test]
fn other_repairs_wait_until_a_job_reboot_has_settled() {
    let mut driver = Driver::with(3, &of_host("settle = \"1m\"\nreboot = true"));
    driver.effects.insert("run it".to_owned(), Effect::InVain);
    driver.pass(45_000);
    ping(&mut driver, Signal::Fail(None));
    driver.until("it is rebooted", |driver| driver.executed() == [(2, "run it".to_owned())]);
    let rebooted = driver.now;
    driver.fails(2);
    driver.until("the service is mended", |driver| driver.executed().len() == 2);
    assert_eq!(driver.executed()[1], (2, "restart".to_owned()));
    assert!(driver.now - rebooted >= 60_000, "{}", driver.history());
}

#[test]
fn all_failed_jobs_are_reported_even_if_their_check_selects_no_host() {
    let mut driver = driver("where = { role = \"gone\" }");
    for number in 0..120 {
        let name = format!("job-{number}");
        let schedule = Schedule::Every { period: Duration::from_secs(3_600) };
        let mut job = JobRegistration::new(&name, JobSchedule { schedule, grace: Duration::ZERO });
        job.labels.insert("app".to_owned(), "shop".to_owned());
        tell(&mut driver, JobEvent::Reserve(job));
        let (job, at, signal) = (JobRef::Name(name), now(&driver), Signal::Fail(None));
        tell(&mut driver, JobEvent::Ping(Ping { job, at, signal, run: None, body: String::new() }));
    }
    driver.until("all are reported", |driver| {
        driver.ledger.open_incidents().filter(|one| !one.notices.is_empty()).count() >= 120
    });
}
