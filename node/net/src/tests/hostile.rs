//! Attacks by a compromised member or by another host on the network.

use super::*;
use crate::{authorization, tls};

/// Opens a stream as a member and writes these raw bytes to it.
async fn raw(from: &Peer, to: &Peer, bytes: &[u8]) -> (quinn::SendStream, quinn::RecvStream) {
    let link = from.net.shared.link(to.id).await.unwrap();
    let (mut send, receive) = link.connection.open_bi().await.unwrap();
    send.write_all(bytes).await.unwrap();
    (send, receive)
}

fn announcing(kind: StreamKind, bytes: usize) -> Vec<u8> {
    let length = u32::try_from(bytes).unwrap().to_be_bytes();
    [&[kind.byte()], length.as_slice()].concat()
}

#[tokio::test]
async fn oversized_frame_is_refused_and_the_connection_stays_open() {
    let (a, b, c) = (Peer::start(1), Peer::start(2), Peer::start(3));
    introduce(&[&a, &b, &c]);
    a.ask(b.id, "hello").await.unwrap();
    let before = a.net.shared.links.best(b.id).unwrap();
    for kind in [StreamKind::Raft, StreamKind::Follow, StreamKind::Forward, StreamKind::Probe] {
        let refused = b.counted("oversized_frame");
        let (_send, mut receive) = raw(&a, &b, &announcing(kind, kind.request_max() + 1)).await;
        let error = receive.read_to_end(100).await.unwrap_err();
        assert!(error.to_string().contains("reset by peer: error 1"), "{kind}: {error}");
        assert_eq!(b.counted("oversized_frame"), refused + 1);
    }
    a.ask(b.id, "hello").await.unwrap();
    c.ask(b.id, "hello").await.unwrap();
    assert!(Arc::ptr_eq(&before, &a.net.shared.links.best(b.id).unwrap()));
}

#[tokio::test]
async fn unknown_and_misplaced_streams_are_refused() {
    let (a, b) = two();
    let (_send, mut receive) = raw(&a, &b, &[77]).await;
    receive.read_to_end(100).await.unwrap_err();
    assert_eq!(b.counted("unknown_kind"), 1);
    for kind in [StreamKind::Join, StreamKind::Gossip] {
        let misplaced = b.counted("misplaced_stream");
        let (_send, mut receive) = raw(&a, &b, &announcing(kind, 1)).await;
        receive.read_to_end(100).await.unwrap_err();
        assert_eq!(b.counted("misplaced_stream"), misplaced + 1, "{kind}");
    }
    let link = a.net.shared.link(b.id).await.unwrap();
    let mut send = link.connection.open_uni().await.unwrap();
    send.write_all(&announcing(StreamKind::Raft, 1)).await.unwrap();
    until("it is refused", || b.counted("misplaced_stream") == 3).await;
    assert!(b.recorder.heard_nothing());
    a.ask(b.id, "hello").await.unwrap();
}

#[tokio::test]
async fn large_announced_frames_delay_only_their_sender() {
    let (a, b, c) = (Peer::start(1), Peer::start(2), Peer::start(3));
    introduce(&[&a, &b, &c]);
    let most = StreamKind::Forward.request_max();
    let _first = raw(&a, &b, &announcing(StreamKind::Forward, most)).await;
    let _second = raw(&a, &b, &announcing(StreamKind::Raft, StreamKind::Raft.request_max())).await;
    let entry = b.net.shared.links.add(&b.net.shared.link(a.id).await.unwrap()).0;
    let unit = 1 << 10;
    until("the first has its share", || {
        entry.available_permits() * unit < crate::framing::BUDGET_BYTES - most
    })
    .await;
    c.ask(b.id, "hello").await.unwrap();
    let short = Duration::from_millis(100);
    let waits = a.net.request(b.id, StreamKind::Raft, &vec![0; 5 << 20], short).await;
    assert!(waits.is_err(), "it waits for its own earlier ones");
}

#[tokio::test]
async fn failed_handshakes_do_not_pile_up() {
    let b = Peer::start(2);
    let identity = tls::TlsIdentity::new(&key(9), MESH).unwrap();
    // The caller expects another key, so it aborts each handshake.
    let config = identity.client(tls::MEMBER, Some(key(3).public_key())).unwrap();
    let endpoint = quinn::Endpoint::client(LOOPBACK.parse().unwrap()).unwrap();
    let call = || endpoint.connect_with(config.clone(), b.address(), tls::SERVER_NAME).unwrap();
    let open = || b.net.shared.endpoint.open_connections();
    let max = authorization::STRANGERS_MAX * authorization::CONNECTIONS_PER_HANDSHAKE;
    // quinn keeps a failed connection until a timer expires.
    with_stopped_clock("each call fails or is ignored", async {
        for number in 1..=max + 1 {
            let _call = call();
            let calls = u64::try_from(number).unwrap();
            while b.counted("handshake_failed") + b.counted("too_many_handshakes") < calls {
                tokio::task::yield_now().await;
            }
            assert_eq!(open(), number.min(max), "after {number} calls");
        }
    })
    .await;
    until("the failed connections are released", || open() == 0).await;
}

#[tokio::test]
async fn random_datagrams_are_ignored() {
    let (a, b) = two();
    let socket = tokio::net::UdpSocket::bind(LOOPBACK).await.unwrap();
    for length in [0, 1, 20, 100, 1_199, 1_200, 1_452, 9_000] {
        for _ in 0..20 {
            let noise: Vec<u8> = (0..length).map(|_| rand::random()).collect();
            socket.send_to(&noise, b.address()).await.unwrap();
            // The first bytes of an initial packet and of a later one.
            for first in [0xc0, 0x40] {
                let mut formed = noise.clone();
                if let Some(byte) = formed.first_mut() {
                    *byte = first;
                }
                if let Some(version) = formed.get_mut(1..5) {
                    version.copy_from_slice(&[0, 0, 0, 1]);
                }
                socket.send_to(&formed, b.address()).await.unwrap();
            }
        }
    }
    a.ask(b.id, "hello").await.unwrap();
    assert_eq!(b.net.shared.endpoint.open_connections(), 1);
}
