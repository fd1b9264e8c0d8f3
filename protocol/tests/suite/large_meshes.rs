//! The storm check, the cell and the uplinks of large meshes.

use crate::common::signed_in;
use crate::common::{Mesh, driver::Driver, id, info, trust};
use protocol::types::format::Format;
use protocol::{
    agent::{Agent, AgentConfig, Input, Output, RaftStatus},
    formats::report::SignedReport,
    record::{Position, ProbeResult, Record},
    types::{health_report::Report, time::Now},
    uplink::{Cursor, HealthTable, heartbeat_every, preferred_voters, suspect_after},
};
use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

#[test]
fn host_that_only_one_voter_reaches_is_not_silent() {
    // Whichever voter it is, with three witnesses among ten hosts.
    let mut voters = 0;
    for voter in 2..=11 {
        let mut driver = Driver::of(12);
        driver.pass(5_000);
        if !driver.host(1).agent.raft_status().voters.contains_key(&id(voter)) {
            continue;
        }
        voters += 1;
        driver.lied_about.insert(12);
        driver.lies.extend((1..=11).filter(|n| *n != voter).map(|n| (n, ProbeResult::NoAnswer)));
        driver.tell_liveness(12, false);
        driver.pass(3_000);
        assert_eq!(driver.ledger.incidents().len(), 0, "voter {voter}");
        driver.lies.insert(voter, ProbeResult::NoAnswer);
        driver.until("it is silent without that voter", |driver| {
            !driver.ledger.incidents().is_empty()
        });
    }
    assert!(voters >= 2);
}

fn first_agent(mesh: &Mesh) -> Agent {
    Agent::new(AgentConfig {
        card: signed_in(info(1), mesh.ledger.format()),
        trust: trust(),
        policy: Default::default(),
        ledger: mesh.ledger.clone(),
        started: BTreeSet::new(),
    })
}

/// The leader of 1,000 hosts learns only that host 1,000 is lost. The last ten are a zone. Returns whether it sees a storm
/// instead of assigning a step, and how many hosts it has probed.
fn storm_check(is_lost: impl Fn(u64) -> bool) -> (bool, usize) {
    let mut mesh = Mesh::ready(1_000);
    mesh.upgrade();
    for n in 991..=1_000 {
        let mut peer = info(n);
        peer.labels.insert("zone".to_owned(), "rack".to_owned());
        mesh.done(n, Record::PeerStarted { peer: signed_in(peer, Format::NEWEST) });
    }
    let (mut leader, mut probed, mut mono) = (first_agent(&mesh), BTreeSet::new(), Duration::ZERO);
    let mut inputs: VecDeque<Input> =
        (2..=1_000).map(|n| Input::Liveness { peer: id(n), alive: n < 1_000 }).collect();
    inputs.push_back(Input::Standing(RaftStatus {
        term: mesh.term,
        leader: Some(id(1)),
        leads: true,
        ..RaftStatus::default()
    }));
    let seen = |n| if is_lost(n) { ProbeResult::NoAnswer } else { ProbeResult::Reached };
    loop {
        assert!(mono.as_secs() < 60, "the leader decides nothing");
        let input = inputs.pop_front().unwrap_or_else(|| {
            mono += Duration::from_millis(100);
            Input::Tick
        });
        for output in leader.handle(Now { wall: mesh.ledger.last_at().plus(mono), mono }, input) {
            if let Output::Probe { peer } = output {
                probed.insert(peer);
                inputs.push_back(Input::Probed { peer, seen: seen(peer.bits()) });
            } else if let Output::RequestWitnessProbe { witness, peer } = output {
                inputs.push_back(Input::WitnessAnswered {
                    witness,
                    peer,
                    seen: Some(seen(peer.bits())),
                });
            } else if let Output::Propose { entry, .. } = output {
                if matches!(entry.record, Record::Assigned { .. }) {
                    return (false, probed.len());
                }
                mesh.index += 1;
                inputs.push_back(Input::Committed {
                    position: Position { index: mesh.index, term: mesh.term },
                    entry: Some(entry),
                });
            }
        }
        if leader.ledger().whole().expect("not a slice").brake().is_some() {
            return (true, probed.len());
        }
    }
}

#[test]
fn storm_in_a_large_mesh_is_found_before_the_first_step() {
    assert!(storm_check(|n| (630..990).contains(&n) || n == 1_000).0, "a third, but no whole zone");
    assert!(storm_check(|n| n > 990).0, "a small zone");
    assert!(!storm_check(|n| n % 4 == 0).0, "a quarter");
}

#[test]
fn one_lost_host_takes_only_a_sample() {
    let (is_storm, probed) = storm_check(|n| n == 1_000);
    assert!(!is_storm && probed < 70, "{probed}");
}

#[test]
fn few_hosts_gossip_once_a_large_mesh_is_upgraded() {
    for (size, expected) in [(128, None), (129, Some(3))] {
        let mut mesh = Mesh::ready(size);
        assert_eq!(first_agent(&mesh).context().gossip_core(), None);
        mesh.upgrade();
        let agent = first_agent(&mesh);
        let members = agent
            .context()
            .gossip_core()
            .map(|cell| cell.iter().filter(|peer| !mesh.ledger.may_vote(**peer)).count());
        assert_eq!(members, expected);
    }
}

#[test]
fn reader_of_a_table_gets_each_report_once_and_begins_again_after_a_restart() {
    let report = |peer, sequence| {
        Arc::new(SignedReport::new(
            Report {
                peer: id(peer),
                generation: 1,
                sequence,
                checks: [].into(),
                facts: [].into(),
                details: Default::default(),
            },
            Format::NEWEST,
            |_| [0; 64],
        ))
    };
    let (mut table, now) = (HealthTable::new(1), Duration::ZERO);
    (1..=300).for_each(|peer| table.add_report(report(peer, 2)));
    let first = table.page(Cursor::default(), now);
    table.add_report(report(1, 3));
    table.add_report(report(2, 1));
    let second = table.page(first.next, now);
    assert_eq!(
        (first.reports.len(), first.has_more, second.reports.len(), second.has_more),
        (256, true, 45, false)
    );
    assert!(table.page(second.next, now).reports.is_empty());

    let mut restarted = HealthTable::new(2);
    restarted.add_report(report(1, 3));
    assert_eq!(restarted.page(second.next, now).reports.len(), 1);
}

#[test]
fn heartbeat_keeps_its_age_when_it_is_passed_on() {
    let (mut table, second) = (HealthTable::new(1), Duration::from_secs(1));
    table.hear(id(1), second * 14, Duration::ZERO);
    table.hear(id(1), second * 15, Duration::ZERO);
    assert_eq!(table.page(Cursor::default(), second / 2).heard, [(id(1), 14_500)]);
    assert_eq!(
        [second / 2, second].map(|now| table.is_alive(id(1), now, second * 15)),
        [Some(true), Some(false)]
    );
}

#[test]
fn heartbeats_become_rarer_as_the_mesh_grows() {
    for (size, expected) in
        [(129, (5, 15)), (4_096, (5, 15)), (4_097, (10, 25)), (15_000, (20, 45))]
    {
        let ledger = Mesh::of(size).ledger;
        assert_eq!(
            (heartbeat_every(&ledger).as_secs(), suspect_after(&ledger).as_secs()),
            expected
        );
    }
}

#[test]
fn uplink_prefers_a_running_voter_of_its_own_site() {
    let mut mesh = Mesh::of(9);
    for n in [1, 6, 7] {
        let mut peer = info(n);
        peer.labels.insert("site".to_owned(), "paris".to_owned());
        mesh.done(n, Record::PeerStarted { peer });
    }
    mesh.done(6, Record::PeerStopped { peer: id(6) });
    let mut agent = first_agent(&mesh);
    agent.pin_trust(&mesh.ledger.mesh().unwrap().trust);
    let voters = preferred_voters(agent.context());
    assert_eq!((voters.len(), voters[0], voters[7]), (8, id(7), id(6)));
}
