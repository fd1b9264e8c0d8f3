//! Hosts that are shut down on purpose: people are notified if one does not return, and no neighbor
//! acts on it.

use crate::common::{
    Mesh, at,
    calls::{called, messages, of, order, state, told},
    driver::Driver,
    id, name, silent,
};
use protocol::{
    agent::Input,
    document::Selector,
    ledger::incident::NotificationKind,
    record::{Record, operator_command::Action},
    types::{incident_state::IncidentState, refusal::Refusal},
};

/// A mesh whose fifth host has just been shut down. The sixth can take its vote.
fn stopped(for_good: bool) -> Driver {
    let mut driver = Driver::of(6);
    driver.pass(2_000);
    driver.tell(5, Input::Stopping { for_good });
    driver.pass(1_000);
    driver.kill(5);
    driver
}

#[test]
fn host_missing_after_a_shutdown_is_reported_once_but_not_repaired() {
    let mut driver = stopped(false);
    driver.pass(595_000);
    assert!(driver.ledger.incidents().is_empty(), "{}", driver.history());
    driver.pass(10_000);
    assert_eq!(called(&driver, "ops"), 1, "{}", driver.history());
    driver.pass(60_000);
    assert_eq!((told(&driver).len(), state(&driver)), (1, Some(IncidentState::HandedOver)));
    assert_eq!(driver.executed(), [], "its runbook is for hosts that fail");
    let text = messages(&driver).remove(0).text;
    assert!(text.starts_with("web-5: the host has not returned.\nIt was shut down at"), "{text}");
    driver.restart(5);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(2_000);
    assert_eq!((told(&driver).len(), of(&driver, "ops", NotificationKind::Resolved)), (2, 1));
}

#[test]
fn host_that_crashes_after_its_return_is_repaired() {
    let mut driver = stopped(false);
    driver.pass(60_000);
    driver.until("missed", |driver| state(driver) == Some(IncidentState::HandedOver));
    driver.restart(5);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(2_000);
    driver.kill(5);
    driver.until("repaired", |driver| !driver.executed().is_empty());
}

#[test]
fn host_that_left_or_is_in_maintenance_is_not_reported_as_missing() {
    let mut driver = stopped(true);
    driver.pass(700_000);
    assert!(driver.ledger.incidents().is_empty(), "{}", driver.history());

    let mut driver = stopped(false);
    let (until, reason) = (at(driver.now + 700_000), "a new disk".to_owned());
    let (name, selector) = (name("disk"), Selector::default());
    let peers = vec![id(5)];
    order(&mut driver, Action::StartMaintenance { name, peers, selector, until, reason });
    driver.pass(690_000);
    assert!(driver.ledger.incidents().is_empty(), "{}", driver.history());
    driver.pass(15_000);
    assert_eq!(called(&driver, "ops"), 1, "{}", driver.history());
}

#[test]
fn ephemeral_host_is_not_reported_as_missing() {
    let mut driver = Driver::of(6);
    let mut info = driver.hosts[&5].agent.info().clone();
    info.labels.insert("ephemeral".to_owned(), "true".to_owned());
    driver.reboot(5, info);
    driver.pass(2_000);
    driver.tell(5, Input::Stopping { for_good: false });
    driver.pass(1_000);
    driver.kill(5);
    driver.pass(1_300_000);
    assert!(driver.ledger.incidents().is_empty(), "{}", driver.history());
}

#[test]
fn new_leader_waits_again_before_it_reports_a_stopped_host() {
    let mut driver = stopped(false);
    driver.pass(590_000);
    // The next leader has just started.
    driver.elect(2);
    driver.pass(590_000);
    assert!(driver.ledger.incidents().is_empty(), "{}", driver.history());
    driver.pass(15_000);
    assert_eq!(called(&driver, "ops"), 1, "{}", driver.history());
}

#[test]
fn incident_for_a_stopped_host_is_refused_before_ten_minutes() {
    let mut mesh = Mesh::ready(3);
    mesh.wait(1);
    let since = mesh.now;
    let missed = |since: u64| Record::Opened { peer: id(2), trigger: silent(since, &[]) };
    let refusal = mesh.refused(1, missed(since));
    assert!(matches!(refusal, Refusal::NotAttested { .. }), "it runs: {refusal}");
    mesh.done(2, Record::PeerStopped { peer: id(2) });
    mesh.wait(599);
    assert_eq!(mesh.refused(1, missed(since)), Refusal::PeerNotRunning);
    mesh.wait(1);
    assert_eq!(mesh.refused(1, missed(since + 1)), Refusal::PeerNotRunning);
    let incident = mesh.opened(2, silent(since, &[]));
    assert!(mesh.incident(incident).plan.is_none(), "no runbook is for a host that was shut down");
}

#[test]
fn host_that_never_started_is_not_reported_as_missing() {
    let mut mesh = Mesh::of(2);
    mesh.wait(1);
    let joined = Record::PeerJoined {
        token: protocol::record::token::TokenId(1),
        peer: crate::common::info(3),
        vote: None,
    };
    mesh.done(1, joined);
    let since = mesh.now;
    mesh.wait(3_600);
    let record = Record::Opened { peer: id(3), trigger: silent(since, &[]) };
    assert_eq!(mesh.refused(1, record), Refusal::PeerNotRunning);
}
