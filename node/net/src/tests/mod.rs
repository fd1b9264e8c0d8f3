//! Tests with real endpoints on loopback, and with real keys.
//!
//! No test sleeps for a fixed time: [`until`] waits for a condition, with a time limit.

mod hostile;
mod joining;
mod membership;
mod probing;
mod restart;
mod talk;

use crate::{
    Book, Contact, FrameSink, Handler, JoinBinding, Net, NetConfig, StreamKind, identity::PeerKey,
};
use async_trait::async_trait;
use parking_lot::Mutex;
use protocol::types::{id::PeerId, time::Timestamp};
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

const LOOPBACK: &str = "127.0.0.1:0";
const SOON: Duration = Duration::from_secs(5);

/// Ends a test that would otherwise wait forever.
const PATIENCE: Duration = Duration::from_secs(60);

/// The ID of the mesh.
const MESH: [u8; 32] = [1; 32];

fn key(number: u8) -> PeerKey {
    PeerKey::from_seed(&[number; 32])
}

fn id(number: u8) -> PeerId {
    key(number).peer()
}

fn contact(number: u8, address: SocketAddr) -> (PeerId, Contact) {
    (id(number), Contact { address, public_key: key(number).public_key() })
}

async fn until(what: &str, condition: impl Fn() -> bool) {
    let started = Instant::now();
    while !condition() {
        assert!(started.elapsed() < PATIENCE, "never: {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Runs `work` while no timer of Tokio or quinn expires. Packets still arrive.
async fn with_stopped_clock<T>(what: &str, work: impl Future<Output = T>) -> T {
    let (_working, finished) = std::sync::mpsc::channel::<()>();
    // Tokio advances a paused clock when it is idle, unless a blocking task runs.
    let watchdog = tokio::task::spawn_blocking(move || finished.recv_timeout(PATIENCE));
    tokio::time::pause();
    let result = tokio::select! {
        biased;
        _ = watchdog => panic!("never, or only after a timer: {what}"),
        result = work => result,
    };
    tokio::time::resume();
    result
}

/// A handler that records what it receives.
#[derive(Default)]
struct Recorder {
    gossip: Mutex<Vec<(PeerId, Vec<u8>)>>,
    joins: Mutex<Vec<(Vec<u8>, JoinBinding)>>,
    requests: AtomicUsize,
    followed: AtomicUsize,
    unwilling: AtomicBool,
    /// Whether it gives false answers to applicants.
    lies: AtomicBool,
    removed: Mutex<BTreeMap<PeerId, Timestamp>>,
}

impl Recorder {
    fn heard_nothing(&self) -> bool {
        self.gossip.lock().is_empty()
            && self.joins.lock().is_empty()
            && self.requests.load(Ordering::SeqCst) == 0
    }
}

/// Counts a follower while it is served.
struct Following<'a>(&'a AtomicUsize);

impl<'a> Following<'a> {
    fn begin(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::SeqCst);
        Self(count)
    }
}

impl Drop for Following<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

#[async_trait]
impl Handler for Recorder {
    async fn answer(
        &self,
        from: PeerId,
        kind: StreamKind,
        request: Vec<u8>,
    ) -> Result<Vec<u8>, String> {
        self.requests.fetch_add(1, Ordering::SeqCst);
        match request.as_slice() {
            b"fail" => Err("trigger".to_owned()),
            b"hang" => std::future::pending().await,
            _ => Ok([format!("{from} {kind} ").as_bytes(), &request].concat()),
        }
    }

    async fn gossip(&self, from: PeerId, message: Vec<u8>) {
        self.gossip.lock().push((from, message));
    }

    async fn follow(&self, _from: PeerId, request: Vec<u8>, mut sink: FrameSink) {
        let _following = Following::begin(&self.followed);
        let closed = sink.closed();
        for number in 0..3_u8 {
            sink.send(&[request.as_slice(), &[number]].concat()).await.unwrap();
        }
        if request == b"endless" {
            closed.await;
        }
    }

    async fn join(&self, request: Vec<u8>, binding: JoinBinding, _remote: SocketAddr) -> Vec<u8> {
        self.joins.lock().push((request, binding));
        if self.lies.load(Ordering::SeqCst) { b"nonsense".to_vec() } else { b"welcome".to_vec() }
    }

    fn probe_answer(&self, _from: PeerId) -> bool {
        !self.unwilling.load(Ordering::SeqCst)
    }

    fn removed_at(&self, peer: PeerId) -> Option<Timestamp> {
        self.removed.lock().get(&peer).copied()
    }
}

struct Peer {
    id: PeerId,
    net: Net,
    book: Arc<Book>,
    recorder: Arc<Recorder>,
    number: u8,
}

impl Peer {
    fn start(number: u8) -> Self {
        Self::start_in(MESH, number, LOOPBACK.parse().unwrap()).unwrap()
    }

    fn start_in(mesh: [u8; 32], number: u8, listen: SocketAddr) -> Result<Self, crate::NetError> {
        let book = Arc::new(Book::default());
        let recorder = Arc::new(Recorder::default());
        let net = Net::start(NetConfig {
            key: key(number),
            mesh,
            listen,
            book: Arc::clone(&book),
            handler: recorder.clone(),
        })?;
        Ok(Self { id: id(number), net, book, recorder, number })
    }

    fn address(&self) -> SocketAddr {
        self.net.local_addr().unwrap()
    }

    fn contact(&self) -> (PeerId, Contact) {
        contact(self.number, self.address())
    }

    fn counted(&self, name: &str) -> u64 {
        self.net.counters()[name]
    }

    async fn ask(&self, peer: PeerId, text: &str) -> Result<Vec<u8>, crate::NetError> {
        self.net.request(peer, StreamKind::Raft, text.as_bytes(), SOON).await
    }
}

fn introduce(peers: &[&Peer]) {
    let all: BTreeMap<_, _> = peers.iter().map(|peer| peer.contact()).collect();
    for peer in peers {
        peer.book.set(all.clone());
    }
}

fn two() -> (Peer, Peer) {
    let (a, b) = (Peer::start(1), Peer::start(2));
    introduce(&[&a, &b]);
    (a, b)
}
