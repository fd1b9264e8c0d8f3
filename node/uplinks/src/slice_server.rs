//! Sends each member of a large mesh the changes of its slice.

use crate::frames::{Frame, PART_BYTES, Subscription, send_in_parts};
use node_agent::shared_agent::SharedAgent;
use node_net::{FrameSink, NetError};
use parking_lot::Mutex;
use protocol::{
    agent::{RaftStatus, TICK},
    codec,
    ledger::slice::{Affected, Slice, Slicer},
    types::id::PeerId,
    uplink::heartbeat_every,
};
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::{
    sync::{Notify, Semaphore, watch},
    time::{Instant, sleep, timeout},
};

/// New documents go to all members. Only so many copies are in memory at once.
const LARGE_UPDATES_MAX: usize = 32;
const SEND_WITHIN: Duration = Duration::from_secs(30);

/// An election is over by then. Members that left during one would all need new connections.
const LEADERLESS_FOR: Duration = Duration::from_secs(12);

pub struct SliceServer {
    agent: SharedAgent,
    /// `None` unless this host votes in a large mesh.
    slicer: Mutex<Option<Slicer>>,
    followers: Mutex<BTreeMap<PeerId, Weak<Notify>>>,
    had_quorum_at: Mutex<Option<Instant>>,
    large_updates: Semaphore,
}

// Callers may rely on this, and a lock of `parking_lot` does not imply it.
impl std::panic::RefUnwindSafe for SliceServer {}

impl SliceServer {
    pub fn new(agent: SharedAgent) -> Arc<Self> {
        Arc::new(Self {
            agent,
            slicer: Mutex::default(),
            followers: Mutex::default(),
            had_quorum_at: Mutex::default(),
            large_updates: Semaphore::new(LARGE_UPDATES_MAX),
        })
    }

    /// Whether members should stay with this host.
    pub fn is_useful(&self) -> bool {
        let (agent, mut at) = (self.agent.lock(), self.had_quorum_at.lock());
        if agent.context().has_quorum() {
            *at = Some(Instant::now());
        }
        agent.context().is_in_group() && at.is_some_and(|at| at.elapsed() < LEADERLESS_FOR)
    }

    pub fn has_slice_for(&self, peer: PeerId) -> bool {
        self.slicer.lock().as_ref().is_some_and(|slicer| slicer.has_slice(peer))
    }

    /// Like [`Self::has_slice_for`], but also knows a host that has just joined.
    pub fn offers_slice(&self, peer: PeerId) -> bool {
        if !self.has_slice_for(peer) {
            self.refresh();
        }
        self.has_slice_for(peer)
    }

    /// Sends this member an update now. After a heartbeat, it shares a packet with the answer.
    pub(crate) fn wake(&self, peer: PeerId) {
        if let Some(follower) = self.followers.lock().get(&peer).and_then(Weak::upgrade) {
            follower.notify_one();
        }
    }

    fn wake_all(&self) {
        self.followers
            .lock()
            .retain(|_, follower| follower.upgrade().inspect(|it| it.notify_one()).is_some());
    }

    fn refresh(&self) {
        let (agent, mut slicer) = (self.agent.lock(), self.slicer.lock());
        let (context, ledger) = (agent.context(), agent.ledger());
        if ledger.is_slice() || context.gossip_core().is_none() || !ledger.may_vote(agent.info().id)
        {
            *slicer = None;
        } else if slicer.as_ref().is_none_or(|it| it.position() != ledger.position()) {
            match slicer.get_or_insert_default().follow(ledger) {
                Affected::All => self.wake_all(),
                Affected::Hosts(hosts) => hosts.into_iter().for_each(|peer| self.wake(peer)),
            }
        }
    }

    /// Follows the ledger, with at most a twentieth of the time. Never returns.
    pub async fn run(self: Arc<Self>, mut applied: watch::Receiver<u64>) {
        let mut leader = None;
        loop {
            let began = Instant::now();
            self.refresh();
            let is_active = self.slicer.lock().is_some();
            let now = self.agent.lock().raft_status().leader.or(leader);
            if std::mem::replace(&mut leader, now) != now {
                self.wake_all();
            }
            sleep(if is_active { (began.elapsed() * 20).min(TICK) } else { TICK }).await;
            tokio::select! {
            Ok(()) = applied.changed() => {}
            () = sleep(TICK), if is_active => {}
            else => {}
            }
        }
    }

    /// Ends when the member needs the whole ledger, or another voter.
    pub async fn serve(
        &self,
        peer: PeerId,
        subscription: &Subscription,
        sink: &mut FrameSink,
    ) -> Result<(), NetError> {
        let wake = Arc::new(Notify::new());
        self.followers.lock().insert(peer, Arc::downgrade(&wake));
        let (mut sent, mut closed) = (None::<Slice>, std::pin::pin!(sink.closed()));
        while self.is_useful() {
            let slice = match &mut *self.slicer.lock() {
                Some(slicer) if slicer.has_slice(peer) => {
                    (slicer.position().index >= subscription.after).then(|| slicer.slice_for(peer))
                }
                Some(_) | None => break,
            };
            sink.send(&codec::encode(&Frame::from(self.raft_status()))).await?;
            if let Some(slice) = slice {
                let update = sent.as_ref().map_or_else(
                    || slice.update_for(&subscription.slice.unwrap_or_default()),
                    |sent| slice.update_since(sent),
                );
                let is_small =
                    usize::try_from(codec::size(&update)).is_ok_and(|bytes| bytes <= PART_BYTES);
                let _turn = if is_small { None } else { Some(self.large_updates.acquire().await) };
                timeout(
                    SEND_WITHIN,
                    send_in_parts(sink, &codec::encode(&update), |part, last| Frame::Slice {
                        part,
                        last,
                    }),
                )
                .await
                .map_err(|_elapsed| NetError::NoAnswer { peer, after: SEND_WITHIN })??;
                sent = Some(slice);
            }
            let interval = heartbeat_every(self.agent.lock().ledger());
            tokio::select! {
            () = &mut closed => break,
            _ = timeout(if sent.is_some() { interval * 2 } else { TICK / 4 }, wake.notified()) => {}
            }
        }
        Ok(())
    }

    fn raft_status(&self) -> RaftStatus {
        let agent = self.agent.lock();
        RaftStatus { leader: agent.context().acting_leader(), ..agent.raft_status().clone() }
    }
}
