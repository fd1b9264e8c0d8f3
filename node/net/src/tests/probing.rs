//! Probes of live, crashed and silent peers.

use super::*;
use crate::{Probed, tls};

#[tokio::test]
async fn probe_reaches_an_agent_with_and_without_an_open_connection() {
    let (a, b) = two();
    let probed = a.net.probe(b.id, SOON).await;
    assert!(matches!(probed, Probed::Reached { .. }), "{probed:?}");
    a.ask(b.id, "hello").await.unwrap();
    let before = b.net.shared.links.best(a.id).unwrap();
    let probed = a.net.probe(b.id, SOON).await;
    assert!(matches!(probed, Probed::Reached { .. }), "{probed:?}");
    assert!(Arc::ptr_eq(&before, &b.net.shared.links.best(a.id).unwrap()));
}

#[tokio::test]
async fn probe_succeeds_when_the_open_connection_is_dead() {
    let (a, b) = two();
    a.ask(b.id, "hello").await.unwrap();
    // Simulates a connection that the other side has forgotten.
    let link = a.net.shared.links.best(b.id).unwrap();
    link.connection.close(quinn::VarInt::from_u32(99), b"");
    let probed = a.net.probe(b.id, SOON).await;
    assert!(matches!(probed, Probed::Reached { .. }), "{probed:?}");
}

#[tokio::test]
async fn probe_of_a_stopped_agent_is_refused_by_the_kernel() {
    let (a, b) = two();
    a.ask(b.id, "hello").await.unwrap();
    let socket = std::net::UdpSocket::bind(LOOPBACK).unwrap();
    let vacant = socket.local_addr().unwrap();
    // A connected socket refuses all other senders, and no other test can take its port.
    socket.connect(vacant).unwrap();
    a.book.set(BTreeMap::from([b.contact(), contact(3, vacant)]));
    let started = Instant::now();
    let probed = tokio::time::timeout(PATIENCE, a.net.probe(id(3), PATIENCE * 60)).await;
    assert_eq!(probed.expect("the refusal ends the probe"), Probed::Refused);
    assert!(started.elapsed() >= Duration::from_millis(30), "it asks twice");
}

#[tokio::test]
async fn probe_of_a_stopping_agent_is_refused() {
    let (a, b) = two();
    b.net.shared.endpoint.close(quinn::VarInt::from_u32(0), b"");
    assert_eq!(a.net.probe(b.id, SOON).await, Probed::Refused);
}

#[tokio::test]
async fn frozen_agent_is_told_from_a_silent_host_by_its_kernel() {
    let (a, b) = two();
    let silent = std::net::UdpSocket::bind(LOOPBACK).unwrap();
    let address = silent.local_addr().unwrap();
    a.book.set(BTreeMap::from([b.contact(), contact(3, address)]));
    let within = Duration::from_millis(500);
    assert_eq!(a.net.probe(id(3), within).await, Probed::Refused);
    assert_eq!(a.net.probe(id(4), within).await, Probed::NoAnswer, "it is nowhere");
}

#[tokio::test]
async fn declined_probe_shows_that_only_the_host_works() {
    let (a, b) = two();
    b.recorder.unwilling.store(true, Ordering::SeqCst);
    a.ask(b.id, "hello").await.unwrap();
    assert_eq!(a.net.probe(b.id, Duration::from_secs(2)).await, Probed::Refused);
    assert!(b.counted("probe_unanswered") > 0);
}

#[tokio::test]
async fn probe_connection_accepts_only_probes() {
    let (a, b) = two();
    let shared = &a.net.shared;
    let connection = shared.connect(b.contact().1, tls::PROBE).await.unwrap();
    let (mut send, mut receive) = connection.open_bi().await.unwrap();
    send.write_all(&[StreamKind::Raft.byte(), 0, 0, 0, 1, 0]).await.unwrap();
    receive.read_to_end(100).await.unwrap_err();
    assert_eq!(b.counted("misplaced_stream"), 1);
    assert!(b.recorder.heard_nothing());
}
