//! Every job has a deadline, also if its schedule gives none.

use crate::common::{
    calls::{notifier, order},
    driver::Driver,
    id,
    jobs::{job, ping, wait},
};
use protocol::{
    record::operator_command::Action,
    types::{job::Signal, time::Timestamp},
};
use std::time::Duration;

const DAY: Duration = Duration::from_secs(86_400);

#[test]
fn job_whose_schedule_has_ended_is_reported() {
    let check =
        "[[check]]\nname = 'work'\njob = 'work'\non_calendar = '@1800000300'\ngrace = '1m'\n";
    let runbook = "[[runbook]]\nname = 'again'\non = { check = 'work' }\nstep = [{ name = 'again', run = 'true' }]\n";
    let mut driver = Driver::with(1, &format!("{check}{runbook}{}", notifier("ops", "")));
    driver.now = 1_800_000_000_000;
    wait(&mut driver, 310);
    ping(&mut driver, "work", Signal::Success);
    assert!(driver.messages().is_empty());
    wait(&mut driver, 180);
    let messages = driver.messages();
    assert!(
        messages.iter().any(|text| text.contains("has no next run in its schedule")),
        "{messages:?}"
    );
    assert!(driver.steps().is_empty(), "the job has run, so it is not repaired");
}

#[test]
fn job_that_dies_before_its_pace_is_learned_is_missed() {
    let check = "[[check]]\nname = 'work'\njob = 'work'\nlearned = 'arrivals'\n";
    let mut driver = Driver::with(1, &(check.to_owned() + &notifier("ops", "")));
    ping(&mut driver, "work", Signal::Success);
    let last = Timestamp::from_millis(driver.now);
    let deadline = driver
        .ledger
        .whole()
        .expect("it is whole")
        .job_store()
        .deadline(job(&driver))
        .expect("a deadline")
        .at;
    assert_eq!(deadline, last.plus(8 * DAY));
    wait(&mut driver, 8 * DAY.as_secs() + 60);
    assert!(
        driver.messages().iter().any(|text| text.contains("did not check in")),
        "{:?}",
        driver.messages()
    );
}

#[test]
fn older_format_waits_for_a_learning_job_as_its_release_does() {
    let mut mesh = crate::common::Mesh::of(1);
    mesh.documents("[[check]]\nname = 'work'\njob = 'work'\nlearned = 'arrivals'\n")
        .expect("a job");
    let mut driver = Driver::keeping_format(mesh, 1);
    ping(&mut driver, "work", Signal::Success);
    assert_eq!(
        driver.ledger.whole().expect("it is whole").job_store().deadline(job(&driver)),
        None
    );
}

/// Removes the host of the first incident, and returns the number of open ones.
fn open_after_removal(keys: &str, host: u64) -> (Driver, usize) {
    let check =
        format!("[[check]]\nname = 'work'\njob = 'work'\nperiod = '1m'\ngrace = '1m'\n{keys}");
    let mut driver = Driver::with(4, &format!("{check}\n{}", notifier("ops", "")));
    driver.elect(3);
    wait(&mut driver, 300);
    assert_eq!(driver.incident().peer, id(host));
    order(&mut driver, Action::RemovePeer { peer: id(host) });
    wait(&mut driver, 300);
    let open = driver.ledger.open_incidents().filter(|it| it.trigger.job().is_some()).count();
    (driver, open)
}

#[test]
fn job_of_a_removed_host_is_reported_again_only_after_it_has_run_elsewhere() {
    let (mut driver, open) = open_after_removal("host = 'web-2'", 2);
    assert_eq!(open, 0, "{:?}", driver.messages());
    ping(&mut driver, "work", Signal::Success);
    wait(&mut driver, 300);
    assert_eq!(driver.ledger.open_incidents().filter(|it| it.trigger.job().is_some()).count(), 1);
}

#[test]
fn job_stays_missed_if_the_host_that_stood_in_for_it_is_removed() {
    assert_eq!(open_after_removal("", 1).1, 1);
}
