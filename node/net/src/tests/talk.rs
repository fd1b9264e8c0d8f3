//! Messages between two members.

use super::*;
use crate::NetError;

#[tokio::test]
async fn members_exchange_messages_both_ways_over_one_connection() {
    let (a, b) = two();
    for (from, to) in [(&a, &b), (&b, &a)] {
        for kind in [StreamKind::Raft, StreamKind::Forward] {
            let answer = from.net.request(to.id, kind, b"hello", SOON).await.unwrap();
            assert_eq!(answer, format!("{} {kind} hello", from.id).as_bytes());
        }
        from.net.send(to.id, StreamKind::Gossip, b"psst".to_vec()).await.unwrap();
        let heard = (from.id, b"psst".to_vec());
        until("the gossip arrives", || to.recorder.gossip.lock().contains(&heard)).await;
        let mut frames = from.net.follow(to.id, b"three").await.unwrap();
        for number in 0..3_u8 {
            let frame = frames.next().await.unwrap().unwrap();
            assert_eq!(frame, [b"three".as_slice(), &[number]].concat());
        }
        assert_eq!(frames.next().await.unwrap(), None);
    }
    assert_eq!(a.net.shared.links.open_with(b.id), 1);
    assert_eq!(b.net.shared.links.open_with(a.id), 1);
    assert!(a.counted("bytes_sent") > 0 && a.counted("bytes_received") > 0);
}

#[tokio::test]
async fn error_from_the_other_agent_is_returned() {
    let (a, b) = two();
    let error = a.ask(b.id, "fail").await.unwrap_err();
    assert_eq!(error, NetError::Failed { peer: b.id, message: "trigger".to_owned() });
    assert_eq!(a.ask(id(9), "hello").await.unwrap_err(), NetError::Unknown { peer: id(9) });
}

#[tokio::test]
async fn message_above_the_size_limit_is_not_sent() {
    let (a, b) = two();
    let kind = StreamKind::Forward;
    let message = vec![7; kind.request_max() - 64];
    let answer = a.net.request(b.id, kind, &message, SOON * 4).await.unwrap();
    assert!(answer.ends_with(&message));
    let message = vec![7; kind.request_max() + 1];
    let error = a.net.request(b.id, kind, &message, SOON).await.unwrap_err();
    assert!(matches!(error, NetError::TooLarge { .. }), "{error}");
    // The request fits but its answer does not, so the caller gets an error.
    let message = vec![7; kind.request_max()];
    let error = a.net.request(b.id, kind, &message, SOON * 4).await.unwrap_err();
    assert!(error.to_string().contains("too large to send"), "{error}");
}

#[tokio::test]
async fn simultaneous_requests_share_one_connection() {
    let (a, b) = two();
    let asking = (0..20).map(|_| a.ask(b.id, "hello"));
    for answer in futures::future::join_all(asking).await {
        answer.unwrap();
    }
    assert_eq!(b.net.shared.links.open_with(a.id), 1);
}

#[tokio::test]
async fn hosts_agree_on_one_of_two_simultaneous_connections() {
    let (a, b) = two();
    let (left, right) = tokio::join!(a.ask(b.id, "hello"), b.ask(a.id, "hello"));
    left.unwrap();
    right.unwrap();
    let preferred = |from: &Peer, to: &Peer| {
        let link = from.net.shared.links.best(to.id)?;
        let mut secret = [0_u8; 8];
        link.connection.export_keying_material(&mut secret, b"test", b"").ok()?;
        Some(secret)
    };
    until("both prefer the same", || {
        preferred(&a, &b).is_some() && preferred(&a, &b) == preferred(&b, &a)
    })
    .await;
    // If there is a second connection, it is closed, and requests are still answered meanwhile.
    until("one is left", || a.net.shared.links.open_with(b.id) == 1).await;
    a.ask(b.id, "hello").await.unwrap();
    b.ask(a.id, "hello").await.unwrap();
}

#[tokio::test]
async fn subscription_ends_when_either_side_closes_it() {
    let (a, b) = two();
    let mut frames = a.net.follow(b.id, b"endless").await.unwrap();
    assert!(frames.next().await.unwrap().is_some());
    drop(frames);
    until("the sink is closed", || b.recorder.followed.load(Ordering::SeqCst) == 0).await;

    let mut frames = a.net.follow(b.id, b"endless").await.unwrap();
    for _ in 0..3 {
        assert!(frames.next().await.unwrap().is_some());
    }
    b.net.close().await;
    let error = frames.next().await.unwrap_err();
    // Only the peer sends this reason. A timeout would give another error.
    assert!(error.to_string().contains("stopping"), "{error}");
    assert_eq!(b.ask(a.id, "hello").await.unwrap_err(), NetError::Closed);
}

#[tokio::test]
async fn canceled_wait_does_not_lose_a_frame() {
    let (a, b) = two();
    let mut frames = a.net.follow(b.id, b"endless").await.unwrap();
    let mut received = 0;
    while received < 3 {
        let wait = tokio::time::timeout(Duration::from_micros(50), frames.next());
        if let Ok(frame) = wait.await {
            let frame = frame.unwrap().unwrap();
            assert_eq!(frame, [b"endless".as_slice(), &[received]].concat());
            received += 1;
        }
    }
}

#[tokio::test]
async fn timeout_replaces_a_connection_only_if_nothing_arrives_on_it() {
    let (a, b) = two();
    a.ask(b.id, "hello").await.unwrap();
    let before = a.net.shared.links.best(b.id).unwrap();
    let within = Duration::from_secs(1);
    let error = a.net.request(b.id, StreamKind::Raft, b"hang", within).await.unwrap_err();
    assert_eq!(error, NetError::NoAnswer { peer: b.id, after: within });
    assert!(Arc::ptr_eq(&before, &a.net.shared.links.best(b.id).unwrap()));

    // On another port, the host gets none of the packets of this connection. quinn keeps one earlier socket.
    b.net.shared.endpoint.rebind(std::net::UdpSocket::bind("127.0.0.1:0").unwrap()).unwrap();
    b.net.shared.endpoint.rebind(std::net::UdpSocket::bind("127.0.0.1:0").unwrap()).unwrap();
    a.net.request(b.id, StreamKind::Raft, b"hang", within).await.unwrap_err();
    assert!(a.net.shared.links.best(b.id).is_none());
}
