//! Agents that share the result of an applied log entry behave like agents that apply it
//! themselves.

use crate::common::{Mesh, at, id, info, sign_report, trust};
use protocol::{
    agent::{
        Agent, AgentConfig, Input, LocalPolicy, shared_replica::Verified, simulation::Applied,
    },
    ledger::Ledger,
    record::{Entry, Position, Record},
    types::{
        health_report::Report,
        time::{Now, Timestamp},
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

const NOW: Now = Now { wall: Timestamp::from_millis(50_000), mono: Duration::from_secs(5) };

fn agent(n: u64, ledger: Ledger) -> Agent {
    Agent::new(AgentConfig {
        card: info(n),
        trust: trust(),
        policy: LocalPolicy::default(),
        ledger,
        started: BTreeSet::new(),
    })
}

fn next(mesh: &Mesh) -> (Position, Entry) {
    let position = Position { index: mesh.index + 1, term: mesh.term };
    (
        position,
        Entry { at: at(60_000), by: id(2), term: 1, record: Record::PeerStopped { peer: id(2) } },
    )
}

#[test]
fn adopted_entry_has_the_same_effect_as_an_applied_entry() {
    let mesh = Mesh::ready(3);
    let (position, entry) = next(&mesh);
    let mut alone = agent(1, mesh.ledger.clone());
    let mut sharing = agent(1, Ledger::default());
    let before = Arc::new(mesh.ledger);
    sharing.begin_at(Arc::clone(&before));

    let text = alone.handle(NOW, Input::Committed { position, entry: Some(entry.clone()) });
    let applied = Applied::new(before, position, Some(entry));
    let said_sharing = sharing.adopt(NOW, &applied).expect("it stands there");
    assert_eq!(format!("{text:?}"), format!("{said_sharing:?}"));
    assert_eq!(alone.ledger(), sharing.ledger());
    assert_eq!(alone.ledger().position(), position);
    assert!(!alone.ledger().roster().is_running(id(2)), "the entry was taken");
    // The rest of the state is equal, too: wards, clock and due work.
    let later = Now { wall: at(51_000), mono: Duration::from_secs(6) };
    let (one, other) = (alone.handle(later, Input::Tick), sharing.handle(later, Input::Tick));
    assert_eq!(format!("{one:?}"), format!("{other:?}"));
    assert_eq!(alone.sleep(later), sharing.sleep(later));
}

#[test]
fn agent_without_the_shared_ledger_does_not_adopt_an_entry() {
    let mesh = Mesh::ready(3);
    let (position, entry) = next(&mesh);
    let applied = Applied::new(Arc::new(mesh.ledger.clone()), position, Some(entry));
    // An equal ledger is not enough: it must be the same allocation.
    let mut other = agent(1, mesh.ledger.clone());
    assert!(other.adopt(NOW, &applied).is_none());
    assert_eq!(other.ledger(), &mesh.ledger);
}

#[test]
fn agent_that_applies_an_entry_does_not_change_the_shared_ledger() {
    let mesh = Mesh::ready(3);
    let (position, entry) = next(&mesh);
    let shared = Arc::new(mesh.ledger.clone());
    let mut one = agent(1, Ledger::default());
    let mut other = agent(3, Ledger::default());
    one.begin_at(Arc::clone(&shared));
    other.begin_at(shared);
    one.handle(NOW, Input::Committed { position, entry: Some(entry) });
    assert_eq!(one.ledger().position(), position);
    assert_eq!(other.ledger(), &mesh.ledger);
}

#[test]
fn report_is_dropped_if_another_host_signed_it() {
    let mesh = Mesh::ready(3);
    let report = |sequence| Report {
        peer: id(2),
        generation: 1,
        sequence,
        checks: BTreeMap::new(),
        facts: BTreeMap::new(),
        details: Default::default(),
    };
    let mut agent = agent(1, mesh.ledger);
    let signed = sign_report(2, report(1));
    assert!(Verified::new(signed.clone(), info(3).public_key).is_none(), "another's key");
    let verified = Verified::new(signed, info(2).public_key).expect("its own");
    agent.hear_verified(NOW, &verified);
    assert_eq!(agent.view().report(id(2)), Some(&report(1)));

    // Peer 3 signs a report in the name of peer 2 with its own valid key.
    let forged = Verified::new(sign_report(3, report(2)), info(3).public_key).expect("signed");
    agent.hear_verified(NOW, &forged);
    assert_eq!(agent.view().report(id(2)), Some(&report(1)));
    assert_eq!(agent.view().dropped, 1);
}
