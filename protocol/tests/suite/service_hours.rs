//! Service hours of checks and jobs. The clock of these meshes starts at midnight on Thursday,
//! 1 January 1970.

use crate::common::{
    Mesh, WEB,
    calls::{messages, notifier, state},
    driver::{Driver, Effect},
    id,
    jobs::{declared, job, metric, ping, reserve, wait},
    name,
};
use protocol::{
    agent::Output,
    document::ServiceHours,
    explain::why_not::Reason,
    types::{
        incident_state::IncidentState,
        job::{Due, Health, Signal},
        time::Timestamp,
        verdict::Verdict,
    },
};

const HOURS: &str = "service_hours = { times = ['01:00-02:00', '05:00-06:00'] }\n";

const RUNBOOK: &str = r#"
[[runbook]]
name = "web"
on   = { check = "web" }
step = [{ name = "restart", run = "restart", settle = "5m" }, { name = "reinstall", run = "reinstall" }]
"#;

fn wait_until(driver: &mut Driver, hour: u64, minute: u64) {
    let seconds = hour * 3_600 + minute * 60 - driver.now / 1_000;
    wait(driver, seconds);
}

fn web(more: &str) -> Driver {
    Driver::with(3, &format!("{WEB}stale_after = '1h'\n{HOURS}{more}{}", notifier("ops", "")))
}

fn deadline(driver: &Driver) -> String {
    let due = Due::read(&job(driver).pace.schedule).expect("a schedule");
    job(driver).deadline(&due).expect("a deadline").at.to_string()
}

#[test]
fn calendar_knows_weekends_holidays_nights_and_summer_time() {
    let at = |text: &str| Timestamp::from_rfc3339(&format!("2026-{text}:00Z")).expect("a time");
    for (times, now, opens) in [
        ("Mon..Fri 08:00-18:00", "01-09T06:59", Some("01-09T07:00")),
        ("Mon..Fri 08:00-18:00", "01-09T07:00", None),
        ("Mon..Fri 08:00-18:00", "01-09T17:00", Some("01-12T07:00")),
        ("Mon..Fri 08:00-18:00", "03-27T17:00", Some("03-30T06:00")),
        ("Mon..Fri 08:00-18:00", "12-24T12:00", Some("12-28T07:00")),
        ("Fri 22:00-06:00", "01-10T04:59", None),
        ("Fri 22:00-06:00", "01-10T05:00", Some("01-16T21:00")),
        ("Sun 00:00-24:00", "10-25T22:59", None),
        // The clock skips 02:30 in March, and repeats it in October.
        ("02:30-04:00", "03-29T00:00", Some("03-29T01:30")),
        ("02:30-04:00", "10-25T01:15", None),
        ("2025-*-* 08:00-18:00", "01-09T03:00", None),
    ] {
        let hours = ServiceHours {
            times: vec![times.to_owned()],
            except: vec!["*-12-24..26".to_owned()],
            time_zone: "Europe/Paris".to_owned(),
        };
        assert_eq!(hours.closed_until(at(now)), opens.map(at), "{times} at {now}");
    }
}

#[test]
fn invalid_service_hours_are_rejected_with_their_key() {
    for (key, keys) in [
        ("times", "time_zone = 'UTC'"),
        ("times", "times = []"),
        ("times", "times = ['Mon..Fri']"),
        ("times", "times = ['08:00-08:00']"),
        ("times", "times = ['08:00-24:01']"),
        ("times", "times = ['Mon UTC 08:00-18:00']"),
        ("except", "times = ['08:00-18:00'], except = ['']"),
        ("except", "times = ['08:00-18:00'], except = ['*-12-24 12:00']"),
        ("time_zone", "times = ['08:00-18:00'], time_zone = 'Mars'"),
    ] {
        let refusal = Mesh::of(1).documents(&format!("{WEB}service_hours = {{ {keys} }}"));
        let text = refusal.expect_err(keys).to_string();
        assert!(text.contains(&format!("\"{key}\"")), "{text}");
    }
}

#[test]
fn check_runs_and_is_repaired_only_within_its_service_hours() {
    let mut driver = web(RUNBOOK);
    driver.fails(2);
    wait_until(&mut driver, 0, 59);
    assert_eq!(driver.count(|output| matches!(output, Output::RunCheck { .. })), 0);
    let why = driver.hosts[&1].agent.why_not(driver.clock(1), &name("web"), id(2));
    assert_eq!(
        (why.reason, why.until.map(Timestamp::millis)),
        (Reason::ServiceHours, Some(3_600_000))
    );
    driver.until("repaired", |driver| state(driver) == Some(IncidentState::Resolved));
    wait_until(&mut driver, 2, 1);
    driver.fails(2);
    wait_until(&mut driver, 2, 30);
    assert_eq!(driver.incident().state, IncidentState::Resolved);
}

#[test]
fn open_incident_is_held_and_reported_after_hours_and_can_still_resolve() {
    for recovers in [true, false] {
        let mut driver = web(RUNBOOK);
        driver.effects.insert("restart".to_owned(), Effect::InVain);
        wait_until(&mut driver, 1, 58);
        driver.fails(2);
        driver.until("held", |driver| state(driver) == Some(IncidentState::Waiting));
        wait_until(&mut driver, 3, 0);
        let text = &messages(&driver)[0].text;
        assert!(text.contains("outside its service hours"), "{text}");
        assert_eq!(driver.executed().len(), 1);
        if recovers {
            driver.host(2).verdict = Verdict::Pass;
        } else {
            wait_until(&mut driver, 4, 59);
        }
        driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    }
}

#[test]
fn aggregate_follows_the_service_hours_of_the_counted_check() {
    let mut driver =
        web("[[check]]\nname = 'enough'\naggregate = { check = 'web', at_least = 9 }\n");
    wait_until(&mut driver, 0, 59);
    assert_eq!(state(&driver), None);
    driver.until("reported", |driver| state(driver).is_some());
}

#[test]
fn interval_of_a_job_starts_again_with_the_service_hours() {
    let mut driver = declared(&format!("{HOURS}period = '10m'\ngrace = '1m'"));
    wait_until(&mut driver, 1, 10);
    assert_eq!(state(&driver), None);
    wait_until(&mut driver, 1, 12);
    assert_eq!(job(&driver).misses, 1);
    wait_until(&mut driver, 1, 55);
    ping(&mut driver, "work", Signal::Success);
    assert_eq!(deadline(&driver), "1970-01-01T05:11:00.000Z");
}

#[test]
fn runs_on_holidays_are_skipped_but_a_job_that_never_runs_in_the_hours_is_watched() {
    let hours = "service_hours = { times = ['Mon..Fri 09:00-17:00'], except = ['*-01-01..02'] }";
    let of = |cron| {
        deadline(&declared(&format!("{hours}\ncron = '{cron}'\ntime_zone = 'Europe/Paris'")))
    };
    assert_eq!(of("0 9 * * *"), "1970-01-05T09:00:00.000Z");
    assert_eq!(of("0 3 * * *"), "1970-01-01T03:00:00.000Z");
    assert_eq!(deadline(&declared(&format!("{HOURS}period = '1d'"))), "1970-01-02T01:00:01.000Z");
}

#[test]
fn failure_after_hours_is_reported_when_they_begin() {
    let check = "[[check]]\nname = 'shop'\njob = { app = 'shop' }\n";
    let mut driver = Driver::with(1, &format!("{check}{HOURS}{}", notifier("ops", "")));
    reserve(&mut driver, "work", "");
    ping(&mut driver, "work", Signal::Fail(None));
    wait_until(&mut driver, 0, 59);
    assert_eq!((state(&driver), job(&driver).silent_since()), (None, None));
    driver.until("notified", |driver| !messages(driver).is_empty());
}

#[test]
fn breaks_and_metrics_after_hours_are_not_learned() {
    let mut driver = declared(&format!("{HOURS}regular = true"));
    for (hour, minute) in [(0, 30), (1, 50), (1, 55), (5, 5), (5, 10)] {
        wait_until(&mut driver, hour, minute);
        metric(&mut driver, 1.0, 0);
    }
    let intervals: Vec<u64> = job(&driver).rhythm.recent().map(|one| one.as_secs()).collect();
    assert_eq!((intervals, job(&driver).metric_values()), (vec![300, 300], Some(4)));
}

#[test]
fn daily_job_keeps_its_time_after_a_day_off() {
    let mut driver =
        declared("period = '1d'\nservice_hours = { times = ['Mon..Thu 00:00-08:00'] }");
    wait_until(&mut driver, 0, 30);
    ping(&mut driver, "work", Signal::Success);
    assert_eq!(deadline(&driver), "1970-01-05T01:30:00.000Z");
}

#[test]
fn job_that_only_calls_after_hours_still_learns_a_deadline() {
    let mut driver = declared(&format!("{HOURS}learned = 'arrivals'"));
    for minute in 1..12 {
        wait_until(&mut driver, 0, minute);
        ping(&mut driver, "work", Signal::Success);
    }
    assert!(deadline(&driver).starts_with("1970-01-01T01:0"), "{}", deadline(&driver));
}

#[test]
fn unusual_metric_does_not_recover_because_the_hours_end() {
    let mut driver = declared("service_hours = { times = ['00:00-00:10'] }");
    for _ in 0..120 {
        metric(&mut driver, 42.0, 0);
    }
    assert_eq!(metric(&mut driver, 0.0, 0), Health::Critical);
    wait_until(&mut driver, 0, 11);
    let verdicts = [0.0, 42.0, 0.0].map(|value| metric(&mut driver, value, 0));
    assert_eq!(verdicts, [Health::Critical, Health::Ok, Health::Ok]);
}
