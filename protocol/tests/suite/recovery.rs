//! A mesh that continues after a loss of records, and hosts that see two epochs.

use crate::common::{
    Mesh, calls::messages, driver::Driver, id, operator, stranger, without_evidence,
};
use protocol::{
    agent::alarms::state::Alarm,
    ledger::apply::recovery::Recovery,
    record::{
        Record,
        epoch::EpochId,
        operator_command::Action,
        proposal::Proposal,
        trust_document::{TrustChain, TrustDocument},
    },
    types::{
        incident_state::IncidentState,
        outcome::Outcome,
        refusal::{Refusal, trust::TrustError},
    },
};

fn chain(mesh: &Mesh) -> TrustChain {
    mesh.ledger.mesh().expect("founded").trust.clone()
}

fn in_epoch(chain: &TrustChain, id: u64) -> TrustDocument {
    let mut next = chain.next();
    next.voters.retain(|peer, _| *peer == crate::common::id(1));
    next.epoch.id = EpochId(id);
    next
}

#[test]
fn open_incidents_run_no_further_step_after_a_recovery() {
    let mut mesh = Mesh::ready(5);
    let (running, waiting) = (mesh.open(2), mesh.open(3));
    mesh.assign(running, 2);
    let (trust, reached, at) = (chain(&mesh), mesh.ledger.position(), mesh.ledger.last_at());
    let reason = "records were lost".to_owned();
    mesh.ledger.recover(Recovery { trust, endorsed: Vec::new(), reached, at, host: id(1), reason });
    assert!(
        mesh.ledger.frozen().is_some()
            && mesh.ledger.whole().expect("not a slice").tokens().is_empty()
    );
    assert!(mesh.ledger.position().index > reached.index + 999_999, "new incident numbers");
    assert_eq!(mesh.incident(running).attempts[0].outcome(), Some(Outcome::Unknown));
    mesh.order(Action::Unfreeze).expect("signed");
    mesh.wait(86_400);
    for (incident, worker) in [(running, 2), (waiting, 3)] {
        assert_eq!(mesh.incident(incident).state, IncidentState::HandedOver);
        mesh.assign_refused(incident, worker);
    }
}

#[test]
fn log_record_cannot_change_the_epoch() {
    let mut mesh = Mesh::of(3);
    let trust = in_epoch(&chain(&mesh), 7).sign(&operator());
    let proposal = Box::new(Proposal::Trust(trust.clone()));
    assert!(mesh.refused(1, Record::Proposed { proposal }).to_string().contains("epoch"));
    let refusal = mesh.refused(1, Record::TrustChanged { trust });
    assert_eq!(refusal, Refusal::TrustRefused(TrustError::OtherEpoch));
}

#[test]
fn only_epochs_that_admins_have_signed_are_believed() {
    let first = chain(&Mesh::of(3));
    let [one, other] = [1, 2].map(|id| {
        let mut chain = first.clone();
        chain.accept(in_epoch(&first, id).sign(&operator())).expect("signed");
        chain
    });
    assert!(first.believes(&one) && one.believes(&other));
    // A chain is encoded as its three fields.
    let later = vec![in_epoch(&first, 3).sign(&stranger())];
    let forged =
        protocol::codec::encode(&(crate::common::founding().trust, later, Vec::<u8>::new()));
    let forged = protocol::codec::decode(&forged).expect("a chain");
    assert!(!first.believes(&forged) && !one.believes(&forged));
}

#[test]
fn leader_that_sees_two_epochs_holds_repairs_and_notifies_once() {
    let mut driver = Driver::with(3, &without_evidence());
    for host in 1..=3 {
        driver.host(host).agent.set_alarm(Alarm::TwoEpochs, Some("choose one".to_owned()));
    }
    driver.fails(2);
    driver.pass(120_000);
    assert_eq!(driver.incident().held, Some(Refusal::TwoEpochs));
    assert_eq!(messages(&driver).iter().filter(|one| one.text.contains("choose one")).count(), 1);
    for host in 1..=3 {
        driver.host(host).agent.set_alarm(Alarm::TwoEpochs, None);
    }
    driver.until("the repair starts", |driver| !driver.executed().is_empty());
}

#[test]
fn worker_that_sees_two_epochs_refuses_steps() {
    let mut driver = Driver::with(3, &without_evidence());
    driver.host(2).agent.set_alarm(Alarm::TwoEpochs, Some(String::new()));
    driver.fails(2);
    driver.pass(10_000);
    assert_eq!(driver.incident().attempts[0].outcome(), Some(Outcome::Refused));
}
