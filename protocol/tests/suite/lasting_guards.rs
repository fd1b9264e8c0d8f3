//! Trials of updates outlast their leader, and holds end only on evidence.

use crate::{
    common::{Mesh, at, driver::Driver, id},
    shared_changes::{GUARD, breaks, mesh, mesh_in, obeys, order, serving, turn, version},
};
use protocol::{
    agent::leader::update_turns::{TurnRequest, UpdateStage},
    formats::orders::written_for,
    ledger::package_holds::PackageHold,
    record::{Record, operator_command::Action, updates::BadPackages},
    types::{format::Format, verdict::Verdict},
};

const HOUR: u64 = 3_600_000;

fn report(driver: &mut Driver, n: u64, request: TurnRequest) {
    let leader = driver.leader.expect("elected");
    let now = driver.clock(leader);
    driver.host(leader).agent.take_turn(now, id(n), request).expect("it leads");
    driver.pass(5_000);
}

#[test]
fn new_leader_knows_a_trial_that_no_host_repeats() {
    let driver = &mut mesh(GUARD);
    assert!(turn(driver, 4, "2", UpdateStage::Waiting).is_unlogged);
    driver.pass(3_000);
    assert!(!turn(driver, 4, "2", UpdateStage::Waiting).is_unlogged);
    driver.elect(2);
    driver.pass(60_000);
    assert_eq!(turn(driver, 3, "2", UpdateStage::Waiting).waits_for.as_deref(), Some("web-4"));
}

#[test]
fn update_that_takes_the_leader_down_is_held() {
    let driver = &mut mesh(GUARD);
    turn(driver, 1, "2", UpdateStage::Running);
    driver.pass(3_000);
    driver.kill(1);
    driver.elect(2);
    driver.pass(200_000);
    assert!(obeys(driver, 3), "{}", driver.history());
}

#[test]
fn version_that_no_service_has_loaded_proves_nothing() {
    let driver = &mut mesh(GUARD);
    let passed =
        TurnRequest { packages: version("2"), stage: UpdateStage::Passed, ..Default::default() };
    let unloaded = [("shop".to_owned(), "nginx".to_owned())].into();
    report(driver, 2, TurnRequest { unloaded, ..passed.clone() });
    assert_eq!(turn(driver, 3, "2", UpdateStage::Waiting).unproven.len(), 1);
    report(driver, 2, passed);
    assert_eq!(turn(driver, 3, "2", UpdateStage::Waiting), Default::default());
}

fn recovers(driver: &mut Driver) {
    driver.pass(60_000);
    driver.host(2).verdict = Verdict::Pass;
    driver.host(2).details.insert("site".to_owned(), serving("nginx"));
    driver.pass(60_000);
}

/// Host 2 has gone back to the good version.
fn held() -> (Driver, PackageHold) {
    let mut driver = mesh(GUARD);
    breaks(&mut driver, 2, version("2"));
    recovers(&mut driver);
    let hold = driver.ledger.package_holds(at(driver.now)).next().expect("a hold").clone();
    (driver, hold)
}

/// Returns whether the host that has failed and a similar one leave the version out then.
fn after(driver: &mut Driver, hours: u64) -> [bool; 2] {
    for _ in 0..hours {
        driver.now += HOUR;
        driver.pass(200);
    }
    driver.pass(60_000);
    [obeys(driver, 2), obeys(driver, 3)]
}

#[track_caller]
fn assert_said(driver: &Driver, words: &str, times: usize) {
    let all = driver.messages();
    assert_eq!(all.iter().filter(|it| it.contains(words)).count(), times, "{all:#?}");
}

#[test]
fn end_of_a_hold_is_announced_and_needs_the_proof_of_its_host() {
    let (mut driver, hold) = held();
    let proof = TurnRequest { proven_hold: Some(hold.number), ..Default::default() };
    assert_eq!(after(&mut driver, 49), [true, true]);
    report(&mut driver, 2, proof.clone());
    driver.elect(3);
    assert_eq!(after(&mut driver, 24), [false, true]);
    assert_said(&driver, "ends within a day", 1);
    report(&mut driver, 4, proof.clone());
    assert_eq!(after(&mut driver, 49), [false, true]);
    assert_said(&driver, "is still held", 2);
    report(&mut driver, 2, proof);
    assert_eq!(after(&mut driver, 0), [false, false]);
}

#[test]
fn version_that_fails_again_stays_held() {
    let (mut driver, _) = held();
    assert_eq!(after(&mut driver, 73), [false, true]);
    breaks(&mut driver, 2, version("2"));
    recovers(&mut driver);
    assert_said(&driver, "has failed again", 1);
    assert_eq!(after(&mut driver, 25), [true, true]);
}

#[test]
fn last_host_that_serves_does_not_try_a_held_version() {
    let (mut driver, _) = held();
    [1, 3, 4].into_iter().for_each(|n| driver.fails(n));
    assert_eq!(after(&mut driver, 97), [true, true]);
    assert_said(&driver, "no similar host serves", 1);
}

#[test]
fn operator_extends_and_lifts_a_hold_with_the_orders_of_both_formats() {
    for format in [Format(9), Format(10)] {
        let (mut driver, PackageHold { number: hold, .. }) = held();
        let (until, reason) = (at(driver.now + 100 * HOUR), String::new());
        let [extend, lift] =
            [Action::ExtendHold { hold, until, reason }, Action::LiftHold { hold }]
                .map(|it| written_for(it, format));
        order(&mut driver, extend.clone()).expect("it is active");
        assert_eq!(after(&mut driver, 99), [true, true]);
        assert_eq!(after(&mut driver, 2), [false, true]);
        order(&mut driver, lift).expect("it is active");
        assert_eq!(driver.ledger.package_holds(at(driver.now)).count(), 0);
        order(&mut driver, extend).expect_err("it was lifted");
    }
}

#[test]
fn mesh_of_format_9_writes_no_order_that_its_hosts_can_not_read() {
    let mut driver = mesh_in(Format(9), GUARD);
    let order = crate::common::ordered(1, at(driver.now), Action::LiftHold { hold: 1 });
    let record = Record::Ordered { order };
    let refusal = driver.ledger.check_writable(&record).unwrap_err();
    assert!(refusal.to_string().contains("still uses format 9"), "{refusal}");
    assert_eq!(driver.write(record), Err(refusal));
}

#[test]
fn hold_of_format_8_outlasts_its_time_after_an_upgrade() {
    for (format, count) in [(Format(8), 0), (Format::NEWEST, 1)] {
        let mut driver = mesh_in(Format(8), GUARD);
        breaks(&mut driver, 2, version("2"));
        let (incident, service) = (driver.incident().id.0, "nginx".to_owned());
        let bad = BadPackages { incident, service, packages: version("2") };
        driver.write(Record::PackagesHeld(bad.into())).expect("an old leader writes this");
        let hold = driver.ledger.package_holds(at(driver.now)).next().expect("a hold").clone();
        let mut mesh =
            Mesh { ledger: driver.ledger, now: driver.now, term: driver.term, index: driver.index };
        mesh.upgrade_to(format);
        assert_eq!(mesh.ledger.package_holds(hold.until).count(), count);
    }
}
