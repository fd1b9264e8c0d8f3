//! The end of a service makes its check run at once, and only a crash starts a repair that early.

use crate::common::{driver::Driver, name};
use protocol::{
    agent::{Input, Observation},
    types::verdict::Verdict,
};

fn documents(keys: &str) -> String {
    format!(
        "[[check]]\nname = 'web'\nprocess = 'nginx'\n{keys}\n\
         [[runbook]]\nname = 'mend'\non = {{ check = 'web' }}\n[[runbook.step]]\nname = 'restart'\nrun = 'true'\n"
    )
}

fn passing(keys: &str) -> Driver {
    let mut driver = Driver::with(3, &documents(keys));
    driver.pass(5_000);
    driver
}

fn ends(driver: &mut Driver, is_crash: bool) {
    driver.fails(2);
    driver.tell(2, Input::ServiceEnded { check: name("web"), is_crash });
}

fn incidents_after(driver: &mut Driver, millis: u64) -> usize {
    driver.pass(millis);
    driver.ledger.incidents().len()
}

#[test]
fn crash_is_repaired_without_a_second_run() {
    let mut driver = passing("");
    ends(&mut driver, true);
    driver.pass(100);
    assert_eq!(driver.executed(), [(2, "restart".to_owned())]);
}

#[test]
fn crash_that_leaves_the_check_passing_is_forgotten() {
    let mut driver = passing("");
    driver.tell(2, Input::ServiceEnded { check: name("web"), is_crash: true });
    driver.fails(2);
    assert_eq!(incidents_after(&mut driver, 45_000), 0, "the next failure needs a second run");
    assert_eq!(incidents_after(&mut driver, 20_000), 1);
}

#[test]
fn workers_that_end_after_a_crash_are_part_of_it() {
    let mut driver = passing("");
    driver.tell(2, Input::ServiceEnded { check: name("web"), is_crash: true });
    driver.pass(100);
    ends(&mut driver, false);
    assert_eq!(incidents_after(&mut driver, 100), 1);
}

#[test]
fn crash_that_a_run_finds_needs_no_second_one() {
    let mut driver = passing("");
    driver.fails(2);
    driver.host(2).observations.insert("web".to_owned(), Observation::Crash);
    assert_eq!(incidents_after(&mut driver, 30_000), 1);
}

#[test]
fn written_fail_after_applies_to_a_crash_even_if_it_is_the_default() {
    for keys in
        ["fail_after = 2", "[[check.override]]\nwhere = { role = 'web' }\nset = { fail_after = 2 }"]
    {
        let mut driver = passing(keys);
        ends(&mut driver, true);
        assert_eq!(incidents_after(&mut driver, 29_000), 0, "{keys}");
        assert_eq!(incidents_after(&mut driver, 2_000), 1, "{keys}");
    }
}

#[test]
fn restart_has_a_whole_interval_whatever_fail_after_is() {
    for keys in ["", "fail_after = 1"] {
        let mut driver = passing(keys);
        driver.host(2).observations.insert("web".to_owned(), Observation::Refusal);
        ends(&mut driver, false);
        driver.pass(1_000);
        ends(&mut driver, false);
        assert_eq!(incidents_after(&mut driver, 27_000), 0, "{keys}");
        driver.host(2).verdict = Verdict::Pass;
        assert_eq!(incidents_after(&mut driver, 120_000), 0, "{keys}");
    }
}

#[test]
fn service_that_stays_stopped_is_repaired_after_one_interval() {
    let mut driver = passing("");
    ends(&mut driver, false);
    assert_eq!(incidents_after(&mut driver, 29_000), 0);
    assert_eq!(incidents_after(&mut driver, 2_000), 1);
}

#[test]
fn second_restart_soon_after_the_first_starts_no_repair() {
    let mut driver = passing("");
    for _ in 0..2 {
        ends(&mut driver, false);
        driver.pass(3_000);
        driver.host(2).verdict = Verdict::Pass;
        driver.pass(25_000);
    }
    assert_eq!(incidents_after(&mut driver, 60_000), 0);
}

#[test]
fn early_runs_do_not_hide_a_service_that_is_mostly_down() {
    let mut driver = passing("");
    for _ in 0..20 {
        ends(&mut driver, false);
        driver.pass(4_000);
        driver.host(2).verdict = Verdict::Pass;
        driver.pass(1_700);
    }
    assert!(incidents_after(&mut driver, 0) > 0);
}

#[test]
fn refused_connection_is_tried_again_soon() {
    for (keys, expected) in [("", 1), ("fail_after = 2", 0)] {
        let mut driver = passing(keys);
        driver.fails(2);
        driver.host(2).observations.insert("web".to_owned(), Observation::Refusal);
        assert_eq!(incidents_after(&mut driver, 33_000), expected, "{keys}");
    }
}
