//! A peer that is killed and comes back at the same address.

use super::*;
use tokio::runtime::Runtime;

/// Starts a peer in its own runtime, so that a test can kill both.
fn start_apart(number: u8, listen: SocketAddr) -> (Runtime, Peer) {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let started = Instant::now();
    loop {
        let peer = runtime.block_on(async { Peer::start_in(MESH, number, listen) });
        match peer {
            Ok(peer) => return (runtime, peer),
            // The previous peer may not have released the port yet.
            Err(error) => assert!(started.elapsed() < PATIENCE, "{error}"),
        }
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn requests_work_soon_after_a_killed_agent_restarts() {
    let own = Runtime::new().unwrap();
    let a = own.block_on(async { Peer::start(1) });
    let (runtime, b) = start_apart(2, LOOPBACK.parse().unwrap());
    introduce(&[&a, &b]);
    let listen = b.address();
    own.block_on(a.ask(b.id, "hello")).unwrap();
    let mut frames = own.block_on(a.net.follow(b.id, b"endless")).unwrap();
    for _ in 0..3 {
        own.block_on(frames.next()).unwrap();
    }

    // Killed: no connection is closed.
    drop(b);
    runtime.shutdown_background();
    let (runtime, b) = start_apart(2, listen);
    introduce(&[&a, &b]);

    // This request starts on the old connection, which the new process rejects.
    let first = own.block_on(a.ask(b.id, "hello"));
    if let Err(error) = &first {
        assert!(error.to_string().contains("reset by peer"), "{error}");
    }
    own.block_on(a.ask(b.id, "hello")).unwrap();
    // The reset also ends a subscription to the old process. A timeout would give another error.
    let error = own.block_on(frames.next()).unwrap_err();
    assert!(error.to_string().contains("reset by peer"), "{error}");
    runtime.shutdown_background();
}
