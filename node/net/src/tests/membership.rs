//! Which callers are accepted, and which are refused.

use super::*;
use crate::{NetError, error::Close, tls};

/// Connects to `to` with this key and this `protocol`, and tries to send gossip at once. Returns why
/// the connection ended.
async fn call(key: &PeerKey, mesh: [u8; 32], to: &Peer, protocol: &[u8]) -> quinn::ConnectionError {
    let identity = tls::TlsIdentity::new(key, mesh).unwrap();
    let config = identity.client(protocol, None).unwrap();
    let endpoint = quinn::Endpoint::client(LOOPBACK.parse().unwrap()).unwrap();
    let connecting = endpoint.connect_with(config, to.address(), tls::SERVER_NAME).unwrap();
    let connection = match connecting.await {
        Ok(connection) => connection,
        Err(error) => return error,
    };
    if let Ok(mut stream) = connection.open_uni().await {
        let kind = StreamKind::Gossip.byte();
        let message = [kind, 0, 0, 0, 4, b'p', b's', b's', b't'];
        // The connection may already be closed.
        drop(stream.write_all(&message).await);
        drop(stream.finish());
    }
    tokio::time::timeout(SOON, connection.closed()).await.expect("the connection is closed in time")
}

#[tokio::test]
async fn stranger_is_refused_even_with_the_id_of_a_member() {
    let (a, b) = two();
    let stranger = key(9);
    // An attacker can find a key with the id of a member, because ids are short.
    let forged = Contact { address: a.address(), public_key: key(1).public_key() };
    for book in [BTreeMap::from([a.contact()]), BTreeMap::from([(stranger.peer(), forged)])] {
        b.book.set(book);
        for protocol in [tls::MEMBER, tls::PROBE] {
            let refused = b.counted("not_in_roster");
            let ended = call(&stranger, MESH, &b, protocol).await;
            assert_eq!(Close::from_close(&ended), Some(Close::NotInRoster), "{ended}");
            assert_eq!(b.counted("not_in_roster"), refused + 1);
        }
    }
    assert!(b.recorder.heard_nothing());
}

#[tokio::test]
async fn host_of_another_mesh_fails_in_the_handshake() {
    // Even the keys are the same.
    let b = Peer::start(2);
    let a = Peer::start_in([2; 32], 1, LOOPBACK.parse().unwrap()).unwrap();
    introduce(&[&a, &b]);
    let ended = call(&key(1), [2; 32], &b, tls::MEMBER).await;
    assert!(matches!(ended, quinn::ConnectionError::ConnectionClosed(_)), "{ended}");
    until("it is counted", || b.counted("handshake_failed") == 1).await;
    for (from, to) in [(&a, &b), (&b, &a)] {
        let error = from.ask(to.id, "hello").await.unwrap_err();
        assert!(matches!(error, NetError::Unreachable { .. }), "{error}");
        assert!(from.counted("dial_failed") > 0);
    }
    assert!(a.recorder.heard_nothing() && b.recorder.heard_nothing());
}

#[tokio::test]
async fn different_host_at_the_expected_address_is_rejected() {
    let (a, b, c) = (Peer::start(1), Peer::start(2), Peer::start(3));
    introduce(&[&a, &b, &c]);
    a.book.set(BTreeMap::from([contact(2, c.address())]));
    let error = a.ask(b.id, "hello").await.unwrap_err();
    assert!(matches!(error, NetError::Unreachable { .. }), "{error}");
    assert!(c.recorder.heard_nothing());
}

#[tokio::test]
async fn member_missing_from_the_roster_is_refused_with_a_reason() {
    let (a, b) = two();
    b.book.set(BTreeMap::new());
    let error = a.ask(b.id, "hello").await.unwrap_err();
    assert!(matches!(error, NetError::Refused { .. }), "{error}");
    assert!(error.to_string().contains("roster"), "{error}");
    assert!(b.counted("not_in_roster") > 0);
    let at = Timestamp::from_millis(1_795_226_400_000);
    b.recorder.removed.lock().insert(a.id, at);
    let error = a.ask(b.id, "hello").await.unwrap_err();
    assert_eq!(error, NetError::Removed { peer: b.id, at });
    assert!(b.recorder.heard_nothing());
}

#[tokio::test]
async fn host_removed_from_the_roster_is_disconnected_at_once() {
    let (a, b, c) = (Peer::start(1), Peer::start(2), Peer::start(3));
    introduce(&[&a, &b, &c]);
    let mut cut = a.net.follow(b.id, b"endless").await.unwrap();
    let mut kept = c.net.follow(b.id, b"endless").await.unwrap();
    for frames in [&mut cut, &mut kept] {
        for _ in 0..3 {
            assert!(frames.next().await.unwrap().is_some());
        }
    }
    b.book.set(BTreeMap::from([b.contact(), c.contact()]));
    let error = with_stopped_clock("it is cut off", cut.next()).await.unwrap_err();
    assert!(error.to_string().contains("roster"), "{error}");
    assert_eq!(b.counted("cut_off"), 1);
    until("its subscription is over", || b.recorder.followed.load(Ordering::SeqCst) == 1).await;
    assert!(a.ask(b.id, "hello").await.is_err());
    assert_eq!(b.ask(a.id, "hello").await.unwrap_err(), NetError::Unknown { peer: a.id });
    // The other members are not affected.
    c.ask(b.id, "hello").await.unwrap();
    let nothing = tokio::time::timeout(Duration::from_millis(50), kept.next()).await;
    assert!(nothing.is_err(), "{nothing:?}");
}

#[tokio::test]
async fn cloned_host_with_the_same_id_is_refused() {
    let b = Peer::start(2);
    let twin = Peer::start(2);
    twin.book.set(BTreeMap::from([b.contact()]));
    b.book.set(BTreeMap::from([b.contact()]));
    let error = twin.ask(b.id, "hello").await.unwrap_err();
    assert!(error.to_string().contains("cloned"), "{error}");
    assert_eq!(b.counted("own_name"), 1);
}

#[tokio::test]
async fn agent_that_calls_itself_finds_no_clone() {
    let own = Peer::start(2);
    assert_eq!(crate::twin::runs_at(own.address(), &key(2), MESH).await, Ok(false));
    assert_eq!(own.net.meet(own.address()).await, None);
    assert_eq!(own.counted("own_name"), 0);
}
