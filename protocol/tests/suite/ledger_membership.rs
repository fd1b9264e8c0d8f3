//! Founding, joining, starting, stopping and leaving. Refused records change nothing.

use crate::common::{Mesh, at, founding, id, info, name, ordered, stranger, token};
use protocol::{
    record::{
        Entry, Position, Record,
        operator_command::{Action, Order},
        token::{TokenGrant, TokenId},
    },
    types::{member::MemberStatus, peer_info::PeerInfo, refusal::Refusal},
};

fn joining(n: u64) -> Record {
    Record::PeerJoined { token: TokenId(7), peer: info(n), vote: None }
}

fn with_token(grant: TokenGrant) -> Mesh {
    let mut mesh = Mesh::of(2);
    mesh.order(Action::CreateToken(grant)).expect("a token");
    mesh
}

fn one_use() -> TokenGrant {
    token(7, 1)
}

#[test]
fn records_before_founding_and_second_founding_are_refused() {
    let mut mesh = Mesh::unfounded();
    let start = Record::PeerStarted { peer: info(1) };
    assert_eq!(mesh.refused(1, start), Refusal::NotFounded);
    mesh.done(1, Record::Founded(founding()));
    assert_eq!(mesh.refused(1, Record::Founded(founding())), Refusal::AlreadyFounded);
    assert_eq!(mesh.ledger.roster().members().count(), 1);
}

#[test]
fn decisions_from_an_old_term_are_refused_but_facts_are_accepted() {
    let mut mesh = Mesh::ready(3);
    let trigger = crate::common::failing(mesh.now);
    let mut opened = mesh.entry(1, Record::Opened { peer: id(2), trigger });
    opened.term = 4;
    let position = Position { index: 100, term: 5 };
    let refusal = mesh.ledger.apply(position, &opened).expect_err("stale");
    assert_eq!(refusal, Refusal::StaleTerm { decided: 4, appended: 5 });
    let fact = Entry { term: 4, ..mesh.entry(3, Record::PeerStopped { peer: id(3) }) };
    assert!(mesh.ledger.apply(Position { index: 101, term: 5 }, &fact).is_ok());
}

#[test]
fn joining_with_an_unknown_token_is_refused() {
    assert_eq!(Mesh::of(2).refused(1, joining(3)), Refusal::TokenUnknown);
}

#[test]
fn token_cannot_be_used_more_often_than_allowed() {
    let mut mesh = with_token(one_use());
    mesh.done(1, joining(3));
    assert_eq!(mesh.refused(1, joining(4)), Refusal::TokenUsed);
}

#[test]
fn expired_token_is_refused() {
    let mut mesh = with_token(TokenGrant { expires: at(2_000), ..one_use() });
    mesh.now = 2_001;
    assert_eq!(mesh.refused(1, joining(3)), Refusal::TokenExpired { expired: at(2_000) });
}

#[test]
fn token_bound_to_a_name_admits_only_that_host() {
    let mut mesh = with_token(TokenGrant { name: Some(name("web-4")), ..one_use() });
    assert_eq!(mesh.refused(1, joining(3)), Refusal::TokenBound { bound_to: name("web-4") });
    mesh.done(1, joining(4));
}

#[test]
fn host_names_and_ids_are_unique_and_ids_are_never_reused() {
    let mut mesh = with_token(token(7, 9));
    let peer = PeerInfo { id: id(3), ..info(2) };
    let joined = Record::PeerJoined { token: TokenId(7), peer, vote: None };
    assert_eq!(mesh.refused(1, joined), Refusal::NameTaken { name: name("web-2") });
    let peer = PeerInfo { id: id(2), ..info(3) };
    let joined = Record::PeerJoined { token: TokenId(7), peer, vote: None };
    assert_eq!(mesh.refused(1, joined.clone()), Refusal::IdTaken { id: id(2) });
    mesh.done(2, Record::PeerLeft { peer: id(2) });
    assert_eq!(mesh.refused(1, joined), Refusal::IdTaken { id: id(2) });
    let peer = PeerInfo { id: id(3), ..info(2) };
    mesh.done(1, Record::PeerJoined { token: TokenId(7), peer, vote: None });
}

#[test]
fn host_status_from_another_host_is_refused() {
    let mut mesh = Mesh::of(3);
    for record in [
        Record::PeerStarted { peer: info(2) },
        Record::PeerStopped { peer: id(2) },
        Record::PeerLeft { peer: id(2) },
    ] {
        assert!(matches!(mesh.refused(3, record), Refusal::NotAllowed { .. }));
    }
}

#[test]
fn start_with_changed_key_taken_name_or_old_generation_is_refused() {
    let mut mesh = Mesh::of(2);
    let second = PeerInfo { generation: 2, ..info(2) };
    mesh.done(2, Record::PeerStarted { peer: second.clone() });
    let started = |peer: PeerInfo| Record::PeerStarted { peer };
    let other_key = PeerInfo { public_key: [1; 32], ..second.clone() };
    assert!(matches!(mesh.refused(2, started(other_key)), Refusal::NotAllowed { .. }));
    assert!(matches!(mesh.refused(2, started(info(2))), Refusal::NotAllowed { .. }));
    let other_name = PeerInfo { name: name("web-1"), ..second };
    assert_eq!(mesh.refused(2, started(other_name)), Refusal::NameTaken { name: name("web-1") });
    let unknown = mesh.refused(9, started(info(9)));
    assert_eq!(unknown, Refusal::UnknownPeer { peer: id(9).to_string() });
}

#[test]
fn host_with_too_long_label_cannot_start() {
    let mut mesh = Mesh::of(2);
    let started = |length: usize| {
        let mut peer = info(2);
        peer.labels.insert("role".to_owned(), "x".repeat(length));
        Record::PeerStarted { peer }
    };
    let refusal = mesh.refused(2, started(64)).to_string();
    assert!(refusal.contains("label \"role\" has 64 bytes"), "{refusal}");
    mesh.done(2, started(63));
}

#[test]
fn records_from_a_host_that_left_are_refused() {
    let mut mesh = Mesh::of(3);
    mesh.done(3, Record::PeerLeft { peer: id(3) });
    let unknown = Refusal::UnknownPeer { peer: id(3).to_string() };
    for record in [
        Record::PeerStarted { peer: info(3) },
        Record::PeerStopped { peer: id(3) },
        Record::PeerLeft { peer: id(3) },
    ] {
        assert_eq!(mesh.refused(3, record), unknown);
    }
    assert_eq!(mesh.order_refused(Action::RemovePeer { peer: id(3) }), unknown);
    assert_eq!(
        mesh.ledger.roster().current_or_former(id(3)).map(|m| m.status()),
        Some(MemberStatus::Left)
    );
}

fn unfreeze(mesh: [u8; 32]) -> Order {
    Order { mesh, nonce: 1, expires: at(50_000), action: Action::Unfreeze }
}

#[test]
fn foreign_replayed_or_expired_order_is_refused() {
    let mut mesh = Mesh::of(2);
    let refused = |mesh: &mut Mesh, order| mesh.refused(1, Record::Ordered { order });
    let foreign = unfreeze(*crate::common::MESH).sign(&stranger());
    assert_eq!(refused(&mut mesh, foreign), Refusal::OrderNotSigned);
    let elsewhere = unfreeze([1; 32]).sign(&crate::common::operator());
    assert_eq!(refused(&mut mesh, elsewhere), Refusal::OrderNotSigned);
    let order = ordered(1, at(50_000), Action::Unfreeze);
    mesh.done(1, Record::Ordered { order: order.clone() });
    assert_eq!(refused(&mut mesh, order.clone()), Refusal::OrderSpent);
    mesh.now = 50_001;
    assert_eq!(refused(&mut mesh, order), Refusal::OrderExpired { expired: at(50_000) });
}

#[test]
fn refused_order_can_be_submitted_again() {
    let mut mesh = Mesh::of(2);
    mesh.done(1, Record::Ordered { order: ordered(1, at(2_000), Action::Unfreeze) });
    mesh.now = 3_000;
    let order = ordered(2, at(50_000), Action::RemovePeer { peer: id(9) });
    let refused = mesh.refused(1, Record::Ordered { order: order.clone() });
    assert!(matches!(refused, Refusal::UnknownPeer { .. }));
    let again = mesh.refused(1, Record::Ordered { order });
    assert!(matches!(again, Refusal::UnknownPeer { .. }), "it is not spent");
}

#[test]
fn too_long_reason_is_refused() {
    let mut mesh = Mesh::of(2);
    let refusal = mesh.order_refused(Action::Freeze { reason: "x".repeat(1_001) });
    assert!(matches!(refusal, Refusal::TooLarge { .. }));
    mesh.order(Action::Freeze { reason: "x".repeat(1_000) }).expect("it fits");
    assert!(mesh.ledger.frozen().is_some());
    mesh.order(Action::Unfreeze).expect("unfrozen");
    assert!(mesh.ledger.frozen().is_none());
}

#[test]
fn former_member_is_deleted_after_thirty_days_unless_something_names_it() {
    const DAY: u64 = 24 * 3_600_000;
    let missing = |mesh: &Mesh| {
        Vec::from_iter(
            (1..=13).filter(|n| mesh.ledger.roster().current_or_former(id(*n)).is_none()),
        )
    };
    for (format, deleted) in [(6, vec![]), (7, vec![11])] {
        let mut mesh = Mesh::ready(13);
        mesh.upgrade_to(protocol::types::format::Format(format));
        let incident = mesh.open(10);
        mesh.resolve(incident);
        // Host 9 may vote, host 10 has had an incident, and host 13 is only stopped.
        for n in [9, 10, 11] {
            mesh.done(n, Record::PeerLeft { peer: id(n) });
        }
        mesh.done(13, Record::PeerStopped { peer: id(13) });
        mesh.now += 29 * DAY;
        mesh.done(12, Record::PeerLeft { peer: id(12) });
        assert!(missing(&mesh).is_empty());
        mesh.now += 2 * DAY;
        mesh.done(1, Record::LogKeepalive);
        assert_eq!(missing(&mesh), deleted);
        assert!(mesh.ledger.roster().by_name("web-11").is_none());
        assert_eq!(mesh.ledger.roster().topology().running, 8);
    }
}
