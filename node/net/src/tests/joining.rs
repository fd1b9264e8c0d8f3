//! How a host joins a mesh.

use super::*;
use crate::{
    JoinError, ask,
    error::Close,
    identity::{Token, verify},
    tls,
};

/// Asks to join with a token of this mesh. The request is the proof of the secret.
async fn join(mesh: [u8; 32], addresses: &[SocketAddr]) -> Result<Vec<u8>, JoinError> {
    let token = Token::create(1, [5; 32], mesh, 1);
    let build = |binding: &JoinBinding| token.sign(&binding.bytes()).to_vec();
    let read = |_: &JoinBinding, answer: &[u8]| match answer {
        b"welcome" => Ok(answer.to_vec()),
        _ => Err("a false answer".to_owned()),
    };
    ask(addresses, &token, &key(1), build, read).await
}

#[tokio::test]
async fn join_request_is_bound_to_its_connection() {
    let b = Peer::start(2);
    assert_eq!(join(MESH, &[b.address()]).await.unwrap(), b"welcome");
    let (request, binding) = b.recorder.joins.lock().pop().unwrap();
    assert_eq!(binding.public_key, key(1).public_key());
    let signature = <[u8; 64]>::try_from(request).unwrap();
    let token = Token::create(1, [5; 32], MESH, 1);
    assert!(verify(&token.verifying_key(), &binding.bytes(), &signature));
    assert_eq!(b.counted("join_misused"), 0);
    assert!(b.net.shared.links.open_with(id(1)) == 0);
}

#[tokio::test]
async fn joining_host_sends_nothing_to_another_mesh() {
    let b = Peer::start(2);
    let error = join([7; 32], &[b.address()]).await.unwrap_err();
    assert!(matches!(error, JoinError::AnotherMesh { .. }), "{error}");
    assert!(error.to_string().contains("070707"), "{error}");
    until("the failed handshake is seen", || b.counted("handshake_failed") == 1).await;
    assert_eq!(b.counted("bytes_received"), 0);
    assert!(b.recorder.heard_nothing());
}

#[tokio::test]
async fn the_addresses_are_tried_until_one_gives_a_valid_answer() {
    let (b, liar) = (Peer::start(2), Peer::start(3));
    liar.recorder.lies.store(true, Ordering::SeqCst);
    let silent = std::net::UdpSocket::bind(LOOPBACK).unwrap();
    let nobody = silent.local_addr().unwrap();
    join(MESH, &[nobody, liar.address(), b.address()]).await.unwrap();
    assert_eq!(b.recorder.joins.lock().len(), 1);
    let error = join(MESH, &[nobody, liar.address()]).await.unwrap_err().to_string();
    assert!(error.contains(&nobody.to_string()) && error.contains("a false answer"), "{error}");
    assert_eq!(join(MESH, &[]).await.unwrap_err(), JoinError::NoAddress);
}

/// Why an applicant's connection was closed. It must happen at once, not after a time limit.
async fn ended(connection: &quinn::Connection) -> Option<Close> {
    Close::from_close(&with_stopped_clock("it is cut off", connection.closed()).await)
}

/// Connects as an applicant, for requests that a real one would not send.
async fn applicant(to: &Peer) -> quinn::Connection {
    let identity = tls::TlsIdentity::new(&key(1), MESH).unwrap();
    let config = identity.client(tls::JOIN, None).unwrap();
    let endpoint = quinn::Endpoint::client(LOOPBACK.parse().unwrap()).unwrap();
    endpoint.connect_with(config, to.address(), tls::SERVER_NAME).unwrap().await.unwrap()
}

#[tokio::test]
async fn joining_host_may_only_send_one_join_request() {
    let b = Peer::start(2);
    for (number, kind) in
        [StreamKind::Raft, StreamKind::Forward, StreamKind::Follow, StreamKind::Probe]
            .into_iter()
            .enumerate()
    {
        let connection = applicant(&b).await;
        let (mut send, _receive) = connection.open_bi().await.unwrap();
        send.write_all(&[kind.byte(), 0, 0, 0, 1, 0]).await.unwrap();
        assert_eq!(ended(&connection).await, Some(Close::Misused), "{kind}");
        assert_eq!(usize::try_from(b.counted("join_misused")).unwrap(), number + 1);
    }
    // A second stream next to the first one, and gossip.
    let connection = applicant(&b).await;
    let (mut first, _receive) = connection.open_bi().await.unwrap();
    first.write_all(&[StreamKind::Join.byte()]).await.unwrap();
    let (mut second, _receive) = connection.open_bi().await.unwrap();
    second.write_all(&[StreamKind::Join.byte()]).await.unwrap();
    assert_eq!(ended(&connection).await, Some(Close::Misused));
    let connection = applicant(&b).await;
    let (mut first, _receive) = connection.open_bi().await.unwrap();
    first.write_all(&[StreamKind::Join.byte()]).await.unwrap();
    let mut gossip = connection.open_uni().await.unwrap();
    gossip.write_all(&[StreamKind::Gossip.byte(), 0, 0, 0, 1, 0]).await.unwrap();
    assert_eq!(ended(&connection).await, Some(Close::Misused));
    // A request that is too large.
    let connection = applicant(&b).await;
    let (mut send, _receive) = connection.open_bi().await.unwrap();
    send.write_all(&[StreamKind::Join.byte(), 1, 0, 0, 0]).await.unwrap();
    assert_eq!(ended(&connection).await, Some(Close::Misused));
    assert!(b.recorder.heard_nothing());
}
