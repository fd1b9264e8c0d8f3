//! Test code in place of an agent that does not run: it has the key, the address and the Raft store
//! of its host.

use crate::{
    Mesh,
    stranger::{Ask, Reply, stolen},
};
use anyhow::{Context, Result};
use async_trait::async_trait;
use consensus::{Consensus, Options, Wire, WireError};
use node_net::{
    Book, Contact, Contacts, FrameSink, Handler, JoinBinding, Net, NetConfig, StreamKind,
};
use protocol::{
    codec,
    ledger::{Ledger, outcome::Outcome},
    record::{Entry, Record},
    types::{id::PeerId, time::Timestamp},
};
use std::{
    collections::VecDeque,
    net::SocketAddr,
    path::PathBuf,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, SystemTime},
};
use tokio::runtime::Runtime;

#[derive(Default)]
struct Calls {
    /// How many requests of other hosts arrived.
    asked: AtomicUsize,
    /// How many times a host subscribed to the log.
    followed: AtomicUsize,
    consensus: OnceLock<Consensus>,
    /// The frames of a forged log, for the hosts that subscribe.
    forged: Mutex<VecDeque<Vec<u8>>>,
    /// How many steps it was asked to confirm. It confirms all of them.
    confirmed: AtomicUsize,
}

#[async_trait]
impl Handler for Calls {
    async fn answer(
        &self,
        from: PeerId,
        kind: StreamKind,
        request: Vec<u8>,
    ) -> std::result::Result<Vec<u8>, String> {
        self.asked.fetch_add(1, Ordering::SeqCst);
        if kind == StreamKind::Forward
            && let Ok(Ask::Confirm(_)) = codec::decode(&request)
        {
            self.confirmed.fetch_add(1, Ordering::SeqCst);
            return Ok(codec::encode(&Reply::Confirmed(Ok(()))));
        }
        let group = self.consensus.get().ok_or("not now")?;
        if kind == StreamKind::Raft {
            return group.serve(from, &request).await.map_err(|error| error.to_string());
        }
        // It lets the others write to the log, so that they notice nothing.
        let Ok(Ask::Propose(entry)) = codec::decode(&request) else {
            return Err("not now".to_owned());
        };
        let (position, outcome) = group.propose(entry).await.map_err(|error| error.to_string())?;
        Ok(codec::encode(&Reply::Proposed(Some(position), outcome)))
    }

    async fn gossip(&self, _from: PeerId, _message: Vec<u8>) {}

    async fn follow(&self, _from: PeerId, _request: Vec<u8>, mut sink: FrameSink) {
        self.followed.fetch_add(1, Ordering::SeqCst);
        while tokio::time::timeout(Duration::from_millis(10), sink.closed()).await.is_err() {
            let frame = self.forged.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
            if let Some(frame) = frame
                && sink.send(&frame).await.is_err()
            {
                return;
            }
        }
    }

    async fn join(&self, _: Vec<u8>, _: JoinBinding, _: SocketAddr) -> Vec<u8> {
        Vec::new()
    }

    fn probe_answer(&self, _from: PeerId) -> bool {
        true
    }

    fn removed_at(&self, _peer: PeerId) -> Option<Timestamp> {
        None
    }
}

pub struct Impostor {
    pub me: PeerId,
    data: PathBuf,
    calls: Arc<Calls>,
    net: Net,
    // Dropped last, because this ends all tasks.
    runtime: Runtime,
}

impl Impostor {
    /// Answers in place of the agent of this host, which must not run.
    pub fn at(mesh: &Mesh, place: usize) -> Result<Self> {
        let mut others = Contacts::new();
        for host in &mesh.hosts {
            let (key, address) = (stolen(&host.data)?.key, host.address);
            others.insert(key.peer(), Contact { address, public_key: key.public_key() });
        }
        let papers = stolen(&mesh[place].data)?;
        let me = papers.key.peer();
        let calls = Arc::new(Calls::default());
        let handler: Arc<dyn Handler> = Arc::<Calls>::clone(&calls);
        let config = NetConfig {
            key: papers.key,
            mesh: papers.mesh,
            listen: mesh[place].address,
            book: Arc::new(Book::new(others)),
            handler,
        };
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let net = runtime.block_on(async { Net::start(config) })?;
        Ok(Self { me, data: mesh[place].data.clone(), calls, net, runtime })
    }

    pub fn asked(&self) -> usize {
        self.calls.asked.load(Ordering::SeqCst)
    }

    pub fn followed(&self) -> usize {
        self.calls.followed.load(Ordering::SeqCst)
    }

    pub fn confirmed(&self) -> usize {
        self.calls.confirmed.load(Ordering::SeqCst)
    }

    /// Sends an encoded ledger to the next host that follows this one.
    pub fn send_snapshot(&self, ledger: Vec<u8>) {
        // The second kind of frame is a part of a snapshot. This one is the last part.
        let frame = codec::encode(&(1_u8, ledger, true));
        self.calls.forged.lock().unwrap_or_else(PoisonError::into_inner).push_back(frame);
    }

    /// Takes part in the Raft group with the store of the host. It stands for election when the
    /// others would elect it, and before they stand themselves.
    pub fn vote(&self) -> Result<()> {
        let options = Options {
            heartbeat: Duration::from_millis(150),
            election_min: Duration::from_millis(200),
            election_max: Duration::from_millis(430),
            ..Options::default()
        };
        let wire = Arc::new(Line(self.net.clone()));
        let store = self.data.join("raft");
        let opening = Consensus::open(&store, self.me, options, wire);
        let (consensus, _) = self.runtime.block_on(opening)?;
        drop(self.calls.consensus.set(consensus));
        Ok(())
    }

    fn consensus(&self) -> Result<&Consensus> {
        self.calls.consensus.get().context("it takes no part in the Raft group")
    }

    /// Returns the leader, if it has a majority.
    pub fn leader(&self) -> Option<PeerId> {
        let raft_status = self.consensus().ok()?.status();
        let raft_status = raft_status.borrow();
        raft_status.leader.filter(|_| raft_status.quorum)
    }

    pub fn ledger(&self) -> Result<Arc<Ledger>> {
        Ok(self.consensus()?.ledger())
    }

    /// Writes a record to the log as the leader. Only the ledgers of the hosts check it.
    pub fn write(&self, record: Record) -> Result<Outcome> {
        let consensus = self.consensus()?;
        let term = consensus.status().borrow().term;
        let entry = Entry { at: now()?, by: self.me, term, record };
        Ok(self.runtime.block_on(consensus.propose(entry))?.1)
    }
}

/// The time of this machine.
///
/// # Errors
/// If the clock is before 1970.
pub fn now() -> Result<Timestamp> {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
    Ok(Timestamp::from_millis(u64::try_from(since.as_millis())?))
}

struct Line(Net);

#[async_trait]
impl Wire for Line {
    async fn call(
        &self,
        to: PeerId,
        request: Vec<u8>,
        timeout: Duration,
    ) -> std::result::Result<Vec<u8>, WireError> {
        let answer = self.0.request(to, StreamKind::Raft, &request, timeout).await;
        answer.map_err(|error| WireError::Unreachable(error.to_string()))
    }
}
