//! Voters that are lost: another host replaces them, or people are notified.

use crate::common::{
    at,
    driver::{Driver, Effect},
    id, ordered,
};
use protocol::{
    agent::Input,
    ledger::incident::{Incident, Subject},
    record::{ProbeResult, Record, operator_command::Action},
    types::{id::RaftId, incident_state::IncidentState, refusal::Refusal},
};

/// Three hosts that vote. Nothing brings back a silent host.
fn mesh() -> Driver {
    let mut driver = Driver::of(3);
    driver.effects.insert("power".to_owned(), Effect::Fails);
    driver.until("three vote", |driver| driver.hosts[&1].agent.raft_status().voters.len() == 3);
    driver
}

/// The incident about the vote of host 3.
fn about_vote(driver: &Driver) -> Option<&Incident> {
    driver.ledger.incident_store().latest_about(id(3), Subject::Vote)
}

/// The Raft store with which host 3 votes.
fn store(driver: &Driver) -> Option<RaftId> {
    driver.hosts[&1].agent.raft_status().voters.get(&id(3)).copied()
}

/// Host 3 starts with a new Raft store, because the old one was damaged.
fn lose_store(driver: &mut Driver, new: u64) {
    let mut info = driver.hosts[&3].agent.info().clone();
    info.generation += 1;
    info.raft_id = RaftId(new);
    driver.reboot(3, info);
}

#[test]
fn lost_voter_without_a_replacement_is_reported_until_it_returns() {
    let mut driver = mesh();
    driver.kill(3);
    driver.until("it is reported", |driver| about_vote(driver).is_some());
    assert_eq!(store(&driver), Some(RaftId(3)), "the group does not become smaller");
    driver.restart(3);
    driver.until("the incident is resolved", |driver| {
        about_vote(driver).is_some_and(|incident| incident.state == IncidentState::Resolved)
    });
}

#[test]
fn host_that_loses_its_store_twice_gets_no_vote_until_the_incident_is_closed() {
    let mut driver = mesh();
    lose_store(&mut driver, 33);
    driver.until("it votes again", |driver| store(driver) == Some(RaftId(33)));
    assert!(about_vote(&driver).is_none());

    lose_store(&mut driver, 34);
    driver.until("a person is notified", |driver| {
        about_vote(driver).is_some_and(|incident| incident.state == IncidentState::HandedOver)
    });
    driver.pass(120_000);
    assert_eq!(store(&driver), Some(RaftId(33)), "its new store gets no vote");
    assert!(driver.hosts[&1].agent.raft_status().voters.contains_key(&id(2)), "host 2 is healthy");

    let incident = about_vote(&driver).expect("it is open").id;
    let close = Action::Close { incident, reason: "it has a new disk".to_owned() };
    let order = ordered(1, at(driver.now + 60_000), close);
    driver.write(Record::Ordered { order }).expect("it is closed");
    driver.until("it votes again", |driver| store(driver) == Some(RaftId(34)));
}

#[test]
fn votes_can_only_be_taken_away_while_most_voters_stay_healthy() {
    let mut driver = mesh();
    let quorum =
        |driver: &Driver, lost: u64| driver.hosts[&1].agent.keeps_quorum(|peer| peer == id(lost));
    assert_eq!(quorum(&driver, 2), Ok(()));
    driver.kill(3);
    driver.pass(1_000);
    assert_eq!(quorum(&driver, 2), Err(Refusal::QuorumLost { healthy: 1, voters: 3 }));
    assert_eq!(quorum(&driver, 3), Ok(()), "the lost one can be removed");
    assert_eq!(quorum(&driver, 9), Ok(()), "it does not vote");
}

#[test]
fn demotion_waits_while_the_seat_of_the_only_voter_moves() {
    let mut driver = mesh();
    let (now, agent) = (driver.clock(2), &mut driver.host(2).agent);
    assert!(!agent.hand_over_seat(now, |peer| peer == id(1)), "three voters need no handover");
    let mut joint = agent.raft_status().clone();
    joint.voters.remove(&id(3));
    driver.tell(2, Input::Standing(joint));
    let agent = &mut driver.host(2).agent;
    assert!(agent.keeps_quorum(|peer| peer == id(1)).is_err());
    assert!(agent.hand_over_seat(now, |peer| peer == id(1)));
    assert!(!agent.hand_over_seat(now, |_| true));
}

#[test]
fn suspicion_does_not_make_a_healthy_voter_count_as_lost() {
    let mut driver = mesh();
    driver.pass(400_000);
    for _ in 0..20 {
        driver.tell(1, Input::Suspected { peer: id(3), seen: ProbeResult::NoAnswer });
        assert_eq!(driver.hosts[&1].agent.keeps_quorum(|peer| peer == id(2)), Ok(()));
        driver.pass(100);
    }
    assert!(about_vote(&driver).is_none(), "{}", driver.history());
}

#[test]
fn demotion_of_the_only_voter_waits_at_every_stage_unless_the_spare_is_gone() {
    for (asked, voter) in [(1, 1), (1, 2), (2, 1), (2, 2)] {
        let mut driver = Driver::of(2);
        driver.pass(10_000);
        let mut stage = driver.host(asked).agent.raft_status().clone();
        (stage.voters, stage.leads) = ([(id(voter), RaftId(voter))].into(), false);
        driver.tell(asked, Input::Standing(stage));
        let now = driver.clock(asked);
        assert!(
            driver.host(asked).agent.hand_over_seat(now, |peer| peer == id(1)),
            "{asked} {voter}"
        );
    }
    let mut driver = Driver::of(2);
    driver.effects.insert("power".to_owned(), Effect::Fails);
    driver.pass(10_000);
    driver.kill(2);
    let waits = |driver: &mut Driver| {
        let now = driver.clock(1);
        driver.host(1).agent.hand_over_seat(now, |peer| peer == id(1))
    };
    driver.until("it is unheard", |driver| {
        driver.hosts[&1].agent.view().is_alive(id(2)) == Some(false)
    });
    assert!(waits(&mut driver), "it may only be busy");
    driver.pass(10_000);
    assert!(!waits(&mut driver));
}
