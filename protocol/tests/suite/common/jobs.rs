//! A mesh with the job "work", whose problems are reported to a person.

use super::{calls::notifier, driver::Driver};
use protocol::{
    ledger::jobs::Job,
    record::Record,
    types::{
        job::{Beat, Health, JobEvent, JobRef, JobRegistration, JobSchedule, Ping, Signal},
        time::Timestamp,
    },
};

/// `keys` are added to the check that declares the job.
pub(crate) fn declared(keys: &str) -> Driver {
    let check = format!("[[check]]\nname = 'work'\njob = 'work'\n{keys}\n");
    Driver::with(1, &(check + &notifier("ops", "")))
}

pub(crate) fn job(driver: &Driver) -> &Job {
    driver.ledger.whole().expect("it is whole").job_store().named("work").expect("the job exists")
}

pub(crate) fn send(driver: &mut Driver, event: JobEvent) {
    driver.write(Record::JobEventsReceived { words: vec![event], nonce: None }).expect("accepted");
}

/// Registers a daily job with the label `app = "shop"`, as a request does.
pub(crate) fn reserve(driver: &mut Driver, name: &str, notify: &str) {
    let mut job = JobRegistration::new(name, JobSchedule::USUAL);
    job.labels.insert("app".to_owned(), "shop".to_owned());
    job.labels.insert("notify".to_owned(), notify.to_owned());
    send(driver, JobEvent::Reserve(job));
}

pub(crate) fn ping(driver: &mut Driver, name: &str, signal: Signal) {
    let (job, at) = (JobRef::Name(name.to_owned()), Timestamp::from_millis(driver.now));
    send(driver, JobEvent::Ping(Ping { job, at, signal, run: None, body: String::new() }));
}

/// Sends a heartbeat with a metric that arrived `delay_ms` ago, and returns the verdict.
pub(crate) fn metric(driver: &mut Driver, value: f64, delay_ms: u64) -> Health {
    let beat = Beat {
        job: JobRef::Name("work".to_owned()),
        at: Timestamp::from_millis(driver.now - delay_ms),
        health: None,
        ttl: None,
        then: None,
        elapsed: None,
        value: Some(value.into()),
        summary: String::new(),
    };
    send(driver, JobEvent::Beat(beat));
    job(driver).feed.as_ref().and_then(|feed| feed.verdict_on(value)).expect("a verdict")
}

/// Advances the clock in steps that are too short to count as a gap in the log.
pub(crate) fn wait(driver: &mut Driver, seconds: u64) {
    let end = driver.now + seconds * 1_000;
    while driver.now < end {
        driver.now += (end - driver.now).min(20_000) - 100;
        driver.pass(100);
    }
}
