//! A mesh with hosts from before the previous release notifies, and starts crashed services. All else waits.

use crate::common::{
    CALL, Mesh, WEB, at,
    driver::{Driver, Effect},
    id, name, newest_info,
};
use protocol::{
    record::Record,
    types::{
        format::Format, id::IncidentId, incident_state::IncidentState, outcome::Part,
        peer_info::PeerInfo, refusal::Refusal,
    },
};

const OLD: [Format; 5] = [Format(4), Format(5), Format(6), Format(7), Format(8)];
const PROCESS: &str = "[[check]]\nname = 'web'\nevery = '1s'\nfail_after = 1\nprocess = 'nginx'\n";
const ALARM: &str = "an upgraded leader starts crashed services, but other repairs are off, until you upgrade or remove web-3";

/// Only host 3 still has the old release.
fn mixed(format: Format, check: &str, first_step: &str) -> Driver {
    with_runbook(format, check, "", first_step)
}

fn with_runbook(format: Format, check: &str, keys: &str, first_step: &str) -> Driver {
    let mut mesh = Mesh::of(3);
    mesh.upgrade_to(format);
    let documents = format!(
        "{check}\n[[runbook]]\nname = 'web'\non = {{ check = 'web' }}\n{keys}\n\
         [[runbook.step]]\nname = 'restart'\nrun = {first_step}\n\
         [[runbook.step]]\nname = 'reinstall'\nrun = 'reinstall'\n{CALL}"
    );
    mesh.documents(&documents).expect("valid documents");
    let mut driver = Driver::keeping_format(mesh, 3);
    upgrade(&mut driver, 1);
    upgrade(&mut driver, 2);
    assert_eq!(driver.ledger.format(), format);
    driver
}

fn upgrade(driver: &mut Driver, n: u64) {
    driver.reboot(n, PeerInfo { generation: 2, ..newest_info(n) });
    driver.pass(130_000);
}

fn assign_as_an_old_leader(driver: &mut Driver) {
    let (incident, start_by, until) =
        (driver.incident().id, at(driver.now + 10_000), at(driver.now + 400_000));
    let (attempt, step, part, worker) = (1, 0, Part::Act, id(2));
    driver
        .write(Record::Assigned {
            incident,
            attempt,
            step,
            part,
            worker,
            start_by,
            until,
            claim: None,
        })
        .expect("the ledger takes it");
}

fn is_held(driver: &Driver) -> bool {
    let held = driver.ledger.open_incidents().filter_map(|it| it.held.as_ref());
    held.map(Refusal::to_string).any(|why| why.contains("other repairs are off"))
}

fn alarms(driver: &Driver) -> Vec<&str> {
    driver.messages().into_iter().filter(|text| text.contains("until you upgrade")).collect()
}

#[test]
fn other_repair_waits_for_the_last_upgrade_and_people_hear_of_it() {
    for format in OLD {
        let mut driver = mixed(format, WEB, "'restart'");
        driver.fails(2);
        driver.until("it is on hold", is_held);
        driver.pass(320_000);
        assert_eq!(driver.executed(), [], "{format}");
        let messages = driver.messages();
        assert!(messages.iter().any(|it| it.contains("off: upgrade all hosts")), "{messages:?}");
        upgrade(&mut driver, 3);
        driver.until_state(1, IncidentState::Resolved);
        assert_eq!(driver.steps(), ["restart"], "{format}");
    }
}

#[test]
fn crashed_service_is_started_but_no_further_step_runs() {
    let start = "['hearten', 'repair', 'start', 'nginx']";
    let plain = OLD.map(|format| (format, "'systemctl start nginx'"));
    for (format, step) in plain.into_iter().chain([(Format(7), start), (Format(8), start)]) {
        let mut driver = mixed(format, PROCESS, step);
        driver.effects.insert("restart".to_owned(), Effect::Fails);
        driver.fails(2);
        driver.until("the second step is on hold", is_held);
        assert_eq!(driver.executed(), [(2, "restart".to_owned())], "{format}: {step}");
    }
}

#[test]
fn previous_release_holds_nothing_back() {
    let mut driver = mixed(Format::PREVIOUS, WEB, "'restart'");
    driver.fails(2);
    driver.until_state(1, IncidentState::Resolved);
    driver.pass(700_000);
    assert_eq!((driver.steps().len(), alarms(&driver)), (1, Vec::new()));
}

#[test]
fn one_host_raises_the_alarm_if_the_upgrade_lasts_and_ends_it() {
    let mut driver = mixed(Format(8), WEB, "'restart'");
    assert_eq!(alarms(&driver), [""; 0], "a usual upgrade wakes no one");
    driver.pass(700_000);
    assert_eq!(alarms(&driver), [format!("web-1: {ALARM}")]);
    upgrade(&mut driver, 3);
    assert_eq!(alarms(&driver)[1..], [format!("web-1 no longer reports: {ALARM}")]);
}

#[test]
fn worker_runs_the_repair_that_an_old_leader_assigns() {
    let mut driver = mixed(Format(8), WEB, "'restart'");
    driver.fails(2);
    driver.until("it is on hold", is_held);
    assign_as_an_old_leader(&mut driver);
    driver.pass(15_000);
    assert_eq!(driver.steps(), ["restart"], "a refusal would lead to the next step");
}

#[test]
fn sequence_does_not_begin_as_a_start_but_one_that_has_begun_is_finished() {
    let mut driver = with_runbook(Format(8), PROCESS, "sequence = true", "'drain'");
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("it is on hold", is_held);
    assert_eq!(driver.executed(), []);
    assign_as_an_old_leader(&mut driver);
    driver.until("it has gone on", |it| it.steps() == ["restart", "reinstall"]);
}

#[test]
fn step_that_an_old_ledger_would_not_skip_is_held() {
    let mut driver = mixed(Format(6), WEB, "['hearten', 'repair', 'undo']");
    driver.fails(2);
    driver.until("it is on hold", is_held);
    assert!(!driver.records().iter().any(|it| matches!(it, Record::Skipped { .. })));
}

#[test]
fn record_that_an_old_voter_could_not_decode_is_not_written() {
    let refusal = Refusal::StillStarting { check: name("web"), summary: String::new() };
    let incident = IncidentId(1);
    let held = Record::Held { incident, refusal: refusal.clone(), edit: None };
    let skipped = Record::Skipped { incident, step: 0, refusal };
    for format in OLD {
        let ledger = mixed(format, WEB, "'restart'").ledger;
        for record in [&held, &skipped] {
            assert_eq!(ledger.check_writable(record).is_ok(), format >= Format(6), "{format}");
        }
    }
}
