//! Jobs that run for too long, or check in irregularly.

use crate::common::{
    calls::{messages, notifier, state},
    driver::Driver,
    jobs::{declared, job, ping, reserve, send, wait},
};
use protocol::{
    anomaly::Rhythm,
    ledger::jobs::TroubleKind,
    types::{
        incident_state::IncidentState,
        job::{JobEvent, JobRef, Signal},
        time::Timestamp,
    },
};
use sha2::{Digest, Sha256};

fn run(driver: &mut Driver, minutes: u64, end: Signal) {
    ping(driver, "work", Signal::Start);
    wait(driver, minutes * 60);
    ping(driver, "work", end);
}

fn check_in(driver: &mut Driver, intervals: &[u64]) {
    for seconds in intervals {
        wait(driver, *seconds);
        ping(driver, "work", Signal::Success);
    }
}

fn problem(driver: &Driver) -> Option<TroubleKind> {
    job(driver).trouble.as_ref().map(|trouble| trouble.kind)
}

fn regular() -> Driver {
    let mut driver = declared("period = '5m'\ngrace = '1m'\nregular = true");
    check_in(&mut driver, &[60; 40]);
    driver
}

#[test]
fn twenty_minute_job_that_takes_five_hours_is_reported_while_it_runs() {
    let mut driver = declared("grace = '6h'\nrun_time = 'learned'");
    for minutes in [19, 20, 21, 20, 18] {
        assert_eq!(job(&driver).run_limit().as_secs(), 6 * 3_600);
        run(&mut driver, minutes, Signal::Success);
    }
    ping(&mut driver, "work", Signal::Start);
    wait(&mut driver, 39 * 60);
    assert_eq!(state(&driver), None);
    wait(&mut driver, 3 * 60);
    assert!(messages(&driver)[0].text.contains("it may run for 40m"), "{:?}", messages(&driver));
    wait(&mut driver, 258 * 60);
    ping(&mut driver, "work", Signal::Success);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    run(&mut driver, 35, Signal::Fail(None));
    assert_eq!(job(&driver).run_limit().as_secs(), 42 * 60, "neither run counts as usual");
    run(&mut driver, 300, Signal::Success);
    assert_eq!(job(&driver).run_limit().as_secs(), 80 * 60, "the limit rises step by step");
}

#[test]
fn run_time_of_a_check_applies_to_registered_jobs() {
    let check = "[[check]]\nname = 'shop'\njob = { app = 'shop' }\nrun_time = '10m'\n";
    let mut driver = Driver::with(1, &format!("{check}{}", notifier("ops", "")));
    reserve(&mut driver, "work", "");
    run(&mut driver, 9, Signal::Success);
    assert_eq!(state(&driver), None);
    run(&mut driver, 11, Signal::Log);
    assert!(matches!(problem(&driver), Some(TroubleKind::Overran { .. })));
}

#[test]
fn run_can_exceed_the_grace_time_but_restarts_do_not_postpone_the_deadline() {
    let mut driver = declared("period = '10m'\ngrace = '1m'\nrun_time = '30m'");
    run(&mut driver, 29, Signal::Success);
    assert_eq!(state(&driver), None);
    for _ in 0..3 {
        run(&mut driver, 15, Signal::Log);
    }
    assert!(matches!(problem(&driver), Some(TroubleKind::Missed { .. })));
}

#[test]
fn fast_slow_and_erratic_check_ins_open_one_incident_until_they_are_regular() {
    for intervals in [[30, 30], [120, 120], [10, 110]] {
        let mut driver = regular();
        check_in(&mut driver, &intervals.repeat(50));
        assert_eq!((problem(&driver), job(&driver).misses), (Some(TroubleKind::Irregular), 0));
        let text = &messages(&driver)[0].text;
        assert!(text.contains("irregularly") && text.contains("47s to 1m15s is usual"), "{text}");
        check_in(&mut driver, &[60; 8]);
        assert_eq!(driver.incident().state, IncidentState::Resolved);
    }
}

#[test]
fn single_delays_and_elections_are_not_irregular() {
    let mut driver = regular();
    check_in(&mut driver, &[100, 20, 60, 100, 20]);
    for _ in 0..8 {
        driver.elect(1);
        check_in(&mut driver, &[120]);
    }
    assert_eq!(state(&driver), None);
}

#[test]
fn irregular_job_that_stops_is_reported_again() {
    let mut driver = regular();
    check_in(&mut driver, &[5; 8]);
    wait(&mut driver, 500);
    let texts: Vec<String> = messages(&driver).into_iter().map(|message| message.text).collect();
    let [_, ended, missed] = texts.as_slice() else { panic!("{texts:?}") };
    assert!(ended.contains("another problem") && missed.contains("did not check in"), "{texts:?}");
    assert!(matches!(problem(&driver), Some(TroubleKind::Missed { .. })));
}

#[test]
fn new_interval_is_accepted_after_six_hours_or_a_pause() {
    let mut driver = regular();
    check_in(&mut driver, &[240; 120]);
    assert_eq!(driver.incident().state, IncidentState::Resolved);
    check_in(&mut driver, &[10; 8]);
    assert_eq!(problem(&driver), Some(TroubleKind::Irregular));
    send(&mut driver, JobEvent::Pause { job: JobRef::Name("work".to_owned()), pauses: true });
    check_in(&mut driver, &[10; 8]);
    assert_eq!(problem(&driver), None);
}

#[test]
fn job_that_always_calls_at_random_times_is_not_irregular() {
    let (mut rhythm, mut now) = (Rhythm::default(), Timestamp::default());
    for number in 0..10_000_u32 {
        let hash = Sha256::digest(number.to_be_bytes());
        let uniform = (f64::from(u16::from_be_bytes([hash[0], hash[1]])) + 0.5) / 65_536.0;
        now = now.plus(std::time::Duration::from_secs_f64(-60.0 * uniform.ln()));
        rhythm.observe(now);
        assert!(!rhythm.is_irregular(), "{number}: {rhythm:?}");
    }
}
