//! A worker starts an attempt only if a majority of the voters has the same assignment in its log.

use crate::common::{at, driver::Driver, failing, id, trust_of, without_evidence};
use protocol::{
    agent::{Assignment, Input, Output},
    record::{Entry, Position, Record, trust_document::TrustChain},
    types::{
        id::IncidentId,
        outcome::{Outcome, Part},
        refusal::Refusal,
    },
};

/// Three voters, without an incident.
fn voters() -> Driver {
    let mut driver = Driver::with(3, &without_evidence());
    driver.until("all vote", |driver| driver.hosts[&2].agent.raft_status().voters.len() == 3);
    // An agent refuses steps that were assigned at the moment of its start.
    driver.pass(1_000);
    driver
}

/// The next two log entries: an incident on host 2, and its first attempt.
fn assignment(driver: &Driver) -> [Entry; 2] {
    let entry = |record| Entry { at: at(driver.now), by: id(1), term: driver.term, record };
    let opened = Record::Opened { peer: id(2), trigger: failing(driver.now) };
    let assigned = Record::Assigned {
        incident: IncidentId(1),
        attempt: 1,
        step: 0,
        part: Part::Act,
        worker: id(2),
        start_by: at(driver.now + 10_000),
        until: at(driver.now + 1_000_000),
        claim: None,
    };
    [entry(opened), entry(assigned)]
}

/// Sends these entries only to host 2.
fn send_to_worker(driver: &mut Driver, entries: &[Entry]) {
    let (first, term) = (driver.index + 1, driver.term);
    for (index, entry) in (first..).zip(entries.iter().cloned()) {
        let position = Position { index, term };
        driver.tell(2, Input::Committed { position, entry: Some(entry) });
    }
    assert_eq!(driver.count(|output| matches!(output, Output::RecordStart { .. })), 1);
}

fn asked(driver: &Driver) -> Assignment {
    let asked = driver.outputs.iter().find_map(|(_, _, output)| {
        let Output::Confirm { assignment, .. } = output else { return None };
        Some(assignment.clone())
    });
    asked.expect("a question")
}

#[test]
fn step_from_a_forged_log_does_not_run() {
    let mut driver = voters();
    let forged = assignment(&driver);
    send_to_worker(&mut driver, &forged);
    driver.pass(11_000);
    assert!(driver.executed().is_empty());
    let reports = driver.outputs.iter().find_map(|(_, _, output)| {
        let Output::Forward { entry, .. } = output else { return None };
        let Record::Reported { report, .. } = &entry.record else { return None };
        Some(report.clone())
    });
    let report = reports.expect("a report");
    assert_eq!(report.outcome, Outcome::Refused);
    assert!(report.output.contains("1 of the hosts with a vote agreed"), "{}", report.output);
    assert!(report.output.contains("2 are needed; web-"), "{}", report.output);
}

#[test]
fn step_runs_when_the_voters_have_caught_up() {
    let mut driver = voters();
    let entries = assignment(&driver);
    send_to_worker(&mut driver, &entries);
    assert!(driver.executed().is_empty());
    for entry in entries {
        driver.commit(entry).1.expect("accepted");
    }
    driver.until("it runs", |driver| !driver.executed().is_empty());
}

#[test]
fn step_runs_if_one_of_three_voters_is_down() {
    let mut driver = voters();
    driver.kill(3);
    driver.pass(100);
    driver.until("it runs", |driver| driver.executed().iter().any(|(_, step)| step == "power"));
}

#[test]
fn follower_does_not_believe_a_voter_that_claims_to_be_the_only_one() {
    let mut driver = Driver::with(4, &without_evidence());
    driver.pass(1_000);
    let mut claimed = driver.hosts[&2].agent.raft_status().clone();
    claimed.voters.retain(|voter, _| *voter == id(1));
    driver.tell(2, Input::Standing(claimed));
    let trust = TrustChain::bootstrap(trust_of(1, &[1, 3, 4])).expect("signed");
    driver.host(2).agent.pin_trust(&trust);
    assert_eq!(driver.hosts[&2].agent.raft_status().voters.len(), 1);
    let forged = assignment(&driver);
    send_to_worker(&mut driver, &forged);
    let incident = IncidentId(1);
    let agrees = |n| Input::Confirmed { voter: id(n), incident, attempt: 1, answer: Ok(()) };
    driver.tell(2, agrees(1));
    assert!(driver.executed().is_empty());
    driver.tell(2, agrees(3));
    assert_eq!(driver.executed().len(), 1, "two of three are enough");
}

#[test]
fn voter_confirms_only_its_own_log() {
    let mut driver = voters();
    for entry in assignment(&driver) {
        driver.commit(entry).1.expect("accepted");
    }
    // The start is never on disk, so the attempt stays in progress.
    driver.host(2).disk = false;
    driver.settle();
    let asked = asked(&driver);
    let answer = |driver: &Driver, worker, asked: &Assignment| {
        driver.hosts[&3].agent.context().confirm(driver.clock(3), id(worker), asked)
    };
    assert_eq!(answer(&driver, 2, &asked), Ok(()));
    let misassigned = |answer| matches!(answer, Err(Refusal::Misassigned { .. }));
    assert!(misassigned(answer(&driver, 1, &asked)), "another worker");
    let other = Assignment { content: [0; 32], ..asked.clone() };
    assert!(misassigned(answer(&driver, 2, &other)), "another command");
    let next = Assignment { attempt: 2, ..asked.clone() };
    assert!(matches!(answer(&driver, 2, &next), Err(Refusal::WrongState { .. })));
    driver.pass(10_100);
    assert!(matches!(answer(&driver, 2, &asked), Err(Refusal::TooLate { .. })), "too old");
}
