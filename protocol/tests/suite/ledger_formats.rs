//! The mesh switches to a new format when all hosts support it, and then drops old revisions.

use crate::common::{Mesh, card, id, peer_key};
use ed25519_dalek::Signer;
use protocol::{
    codec,
    ledger::{Ledger, revisions::REVISIONS_KEPT},
    record::{Record, operator_command::Action},
    types::format::Format,
};

fn started(host: u64, format: Format) -> Record {
    let mut peer = card(host);
    peer.run.format = format;
    peer.run.signature = peer_key(host).sign(&peer.signed_start()).to_vec();
    Record::PeerStarted { peer }
}

fn apply_revisions(mesh: &mut Mesh, count: u64) {
    for _ in 0..count {
        let seconds = mesh.ledger.library().revision() + 1;
        let text = format!("[[check]]\nname = 'busy'\nevery = '{seconds}s'\ncommand = 'true'\n");
        mesh.documents(&text).expect("the revision is valid");
    }
}

#[test]
fn format_rises_with_the_last_host_and_never_goes_back() {
    let mut mesh = Mesh::of(3);
    mesh.done(3, Record::PeerStopped { peer: id(3) });
    mesh.done(1, started(1, Format::NEWEST));
    mesh.done(2, started(2, Format(u32::MAX)));
    assert_eq!(mesh.ledger.format(), Format::OLDEST, "a stopped host counts");
    mesh.order(Action::RemovePeer { peer: id(3) }).unwrap();
    assert_eq!(mesh.ledger.format(), Format::NEWEST);
    let refusal = mesh.refused(2, started(2, Format::OLDEST)).to_string();
    assert!(refusal.contains("install the version of the other hosts"), "{refusal}");
}

#[test]
fn leader_cannot_raise_the_format_of_another_host() {
    let mut mesh = Mesh::of(2);
    mesh.done(1, started(1, Format::NEWEST));
    let Record::PeerStarted { mut peer } = started(2, Format::OLDEST) else { unreachable!() };
    peer.run.format = Format::NEWEST;
    mesh.done(2, Record::PeerStarted { peer });
    assert_eq!(mesh.ledger.format(), Format::OLDEST);
}

#[test]
fn old_revisions_are_dropped_once_all_hosts_can_do_it() {
    let mut mesh = Mesh::ready(2);
    mesh.done(1, started(1, Format::NEWEST));
    apply_revisions(&mut mesh, 2);
    let incident = mesh.open(2);
    apply_revisions(&mut mesh, REVISIONS_KEPT + 10);
    let complete = mesh.ledger.library().clone();
    assert_eq!(complete.revisions().len(), 113);

    mesh.done(2, started(2, Format::NEWEST));
    apply_revisions(&mut mesh, 5);
    let ledger: Ledger = codec::decode(&codec::encode(&mesh.ledger)).unwrap();
    let library = ledger.library();
    let numbers: Vec<u64> = library.revisions().iter().map(|one| one.number).collect();
    // The documents of revision 1 are still valid, and the incident began with revision 3.
    assert_eq!(numbers, [1, 3].into_iter().chain(19..=118).collect::<Vec<_>>());
    for number in [3, 19, 113] {
        assert_eq!(library.valid_at(number), complete.valid_at(number));
    }
    assert!(library.rollback(19).unwrap().0.text.contains("'19s'"));
    assert!(library.rollback(18).is_none());

    mesh.order(Action::Close { incident, reason: String::new() }).unwrap();
    apply_revisions(&mut mesh, 1);
    assert_eq!(mesh.ledger.library().revisions().len(), 101);
}
