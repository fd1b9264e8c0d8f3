//! The handle to the Raft group: open the store, found a group, propose entries, read the ledger,
//! shut down.

use crate::{
    election,
    log_subscription::Feed,
    network::Lines,
    options::Options,
    raft_types::{Answer, Member, Raft, State, StoredMembership, position},
    state_machine::continued,
    status::{self, GroupStatus, Heard},
    store::{self, OpenError, Opening, log::Log},
    transport::{FRAME_BYTES_MAX, Wire},
};
use node_disk::blocking::run_blocking;
use openraft::error::{ClientWriteError, ForwardToLeader, InitializeError, RaftError};
use parking_lot::Mutex;
use protocol_ledger::{Ledger, outcome::Outcome};
use protocol_records::{Entry, Position};
use protocol_types::{
    codec,
    id::{PeerId, RaftId},
};
use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{Semaphore, watch},
    task::AbortHandle,
    time::Instant,
};

/// Half a frame. This leaves room for the envelope and for other entries in the same call.
const ENTRY_BYTES_MAX: usize = FRAME_BYTES_MAX / 2;

/// So many proposals share a sync. The only voter syncs them one by one, and takes only as many as need so many milliseconds.
const QUEUE_MAX: u8 = 250;

/// A handle to this peer's Raft instance. Clones share the instance.
#[derive(Clone)]
pub struct Consensus {
    inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) raft: Raft,
    pub(crate) lines: Lines,
    pub(crate) options: Options,
    pub(crate) heard: Heard,
    pub(crate) status: watch::Receiver<GroupStatus>,
    me: PeerId,
    pub(crate) log: Log,
    pub(crate) state: watch::Receiver<State>,
    /// Until this time, this peer neither leads nor stands for election.
    pub(crate) steps_down: Mutex<Option<Instant>>,
    may_lead: AtomicBool,
    full_disk: store::error::FullDisk,
    watcher: AbortHandle,

    queue: Semaphore,
    encoding: crate::log_subscription::LatestEncoding,
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.watcher.abort();
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FoundError {
    /// The store already belongs to a group.
    #[error("this host already belongs to a group")]
    Member,
    #[error("the group has stopped here: {0}")]
    Fatal(String),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This peer does not lead. The caller should propose the entry to the new leader.
    ///
    /// This also happens if the leader is deposed while the entry waits: the new leader has
    /// overwritten the entry.
    #[error("this host does not lead the group")]
    NotLeader { leader: Option<PeerId> },
    /// No majority follows this leader. Nothing was proposed.
    #[error("no majority of the voters answers")]
    NoQuorum,
    /// The entry may still be committed. It is also the answer if too many others wait.
    #[error("the entry was not committed within {after:?}, but it may still be committed later")]
    Unknown { after: Duration },
    /// The entry does not fit into one call. Nothing was proposed.
    #[error("the entry has {bytes} bytes; the maximum is {ENTRY_BYTES_MAX}")]
    TooLarge { bytes: usize },
    /// The group has stopped on this host, because the store failed or was shut down.
    #[error("the group has stopped here: {0}")]
    Fatal(String),
}

impl Consensus {
    /// Opens or creates the store in `dir` and joins the group that the store belongs to. A new
    /// store belongs to no group until [`bootstrap`](Self::bootstrap) is called or a leader adds it.
    ///
    /// # Errors
    /// Returns an [`OpenError`]. If the disk is full, the caller can try again later.
    pub async fn open(
        dir: &Path,
        me: PeerId,
        options: Options,
        wire: Arc<dyn Wire>,
    ) -> Result<(Self, Opening), OpenError> {
        let config = options.raft_config().map_err(OpenError::Options)?;
        let path = dir.to_owned();
        let settings = options.clone();
        let opened = run_blocking(move || store::open(&path, me, &settings)).await;
        let mut store =
            opened.map_err(|error| OpenError::Raft(format!("opening the store: {error}")))??;
        store.log.state = Some(store.machine.follow());
        store.log.me = Some(store.raft_id.0);
        let lines = Lines {
            delays: store.log.delays.clone(),
            me: store.raft_id,
            wire,
            patience: options.election_max.max(options.heartbeat),
            pause: options.heartbeat,
            replication_paused: Arc::default(),
        };
        let (log, state) = (store.log.clone(), store.machine.follow());
        let full_disk = store.machine.full_disk();
        let (id, config) = (store.raft_id.0, Arc::new(config));
        let raft = Raft::new(id, config, lines.clone(), store.log, store.machine)
            .await
            .map_err(|error| OpenError::Raft(error.to_string()))?;
        let heard = Heard::default();
        let (status, watcher) =
            status::keep(&raft, options.clone(), heard.clone(), log.delays.clone());
        let inner = Arc::new(Inner {
            raft,
            lines,
            options,
            heard,
            status,
            me,
            full_disk,
            log,
            state,
            steps_down: Mutex::default(),
            may_lead: AtomicBool::new(true),
            queue: Semaphore::new(QUEUE_MAX.into()),
            encoding: Arc::default(),
            watcher,
        });
        election::watch(&inner);
        Ok((Self { inner }, store.opening))
    }

    pub(crate) fn inner(&self) -> &Inner {
        &self.inner
    }

    pub fn raft_id(&self) -> RaftId {
        self.inner.lines.me
    }

    /// The index of the last entry in the local log.
    pub fn last_index(&self) -> u64 {
        self.inner.log.last().map_or(0, |last| last.index)
    }

    /// Founds a group whose only member is this peer.
    ///
    /// # Errors
    /// Returns [`FoundError::Member`] if this store already belongs to a group.
    pub async fn bootstrap(&self) -> Result<(), FoundError> {
        let member = Member { peer: self.inner.me };
        let members = BTreeMap::from([(self.raft_id().0, member)]);
        match self.inner.raft.initialize(members).await {
            Ok(()) => Ok(()),
            Err(RaftError::APIError(
                InitializeError::NotAllowed(_) | InitializeError::NotInMembers(_),
            )) => Err(FoundError::Member),
            Err(RaftError::Fatal(error)) => Err(FoundError::Fatal(error.to_string())),
        }
    }

    /// Proposes an entry and waits until it is committed and applied on this peer.
    ///
    /// # Errors
    /// Returns a [`ProposeError`]. After [`ProposeError::Unknown`], the entry may still be
    /// committed.
    pub async fn propose(&self, entry: Entry) -> Result<(Position, Outcome), ProposeError> {
        let inner = &self.inner;
        // Callers check this first. An older host could never read past such an entry.
        self.ledger()
            .check_format(&entry.record)
            .map_err(|refusal| ProposeError::Fatal(refusal.to_string()))?;
        let bytes = codec::encode(&entry).len();
        if bytes > ENTRY_BYTES_MAX {
            return Err(ProposeError::TooLarge { bytes });
        }
        {
            let status = inner.status.borrow();
            // Without a quorum, proposals would only pile up.
            if status.is_leader && !status.quorum {
                return Err(ProposeError::NoQuorum);
            }
        }
        let after = inner.options.propose_timeout + inner.log.delays.own_margin();
        let (began, millis) = (
            Instant::now(),
            u8::try_from(inner.log.delays.write_time().as_millis()).unwrap_or(u8::MAX),
        );
        let is_alone = inner.status.borrow().voters.len() == 1;
        let turn = tokio::time::timeout(
            after,
            inner.queue.acquire_many(if is_alone { millis.clamp(3, QUEUE_MAX).into() } else { 1 }),
        )
        .await;
        // A proposal that times out frees its turn, but stays in openraft's queue. So each needs enough time left.
        let _turn = turn
            .ok()
            .filter(|_| began.elapsed() < after / 2)
            .ok_or(ProposeError::Unknown { after })?;
        let written = tokio::time::timeout(
            after.saturating_sub(began.elapsed()),
            inner.raft.client_write(entry),
        )
        .await
        .map_err(|_elapsed| ProposeError::Unknown { after })?;
        match written {
            Ok(done) => match done.data {
                Answer(Some(outcome)) => Ok((position(&done.log_id), outcome)),
                Answer(None) => Err(ProposeError::Fatal("a record was not applied".to_owned())),
            },
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to))) => Err(not_leader(&to)),
            Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error))) => {
                Err(ProposeError::Fatal(error.to_string()))
            }
            Err(RaftError::Fatal(error)) => Err(ProposeError::Fatal(error.to_string())),
        }
    }

    /// Stops sending as the leader, so that the voters elect another one. This peer does not stand
    /// for election for the duration `lasts`.
    ///
    /// Has no effect if this peer is the only voter.
    pub fn step_down(&self, lasts: Duration) {
        let until = Instant::now() + lasts;
        *self.inner.steps_down.lock() = Some(until);
    }

    /// With `false`, this peer steps down until it is called with `true`. It still votes.
    ///
    /// Has no effect if this peer is the only voter.
    pub fn set_may_lead(&self, may_lead: bool) {
        self.inner.may_lead.store(may_lead, Ordering::Relaxed);
        if !may_lead && self.inner.membership().voter_ids().count() > 1 {
            self.inner.lines.pause_replication(true);
        }
    }

    /// Whether a write of the store has failed for lack of space since it was opened.
    pub fn has_met_full_disk(&self) -> bool {
        self.inner.full_disk.has_happened()
    }

    /// Returns a receiver with the group's current status, which is updated on every change.
    pub fn status(&self) -> watch::Receiver<GroupStatus> {
        self.inner.status.clone()
    }

    /// Returns the current ledger without copying it. Drop it soon: while a reader holds it,
    /// the next entry waits, or copies the whole ledger.
    pub fn ledger(&self) -> Arc<Ledger> {
        Arc::clone(&self.inner.state.borrow().ledger)
    }

    /// Returns the ledger after all entries of the local log, also those that may not be committed.
    /// A leader that is lost may have acknowledged them.
    ///
    /// # Errors
    /// Returns [`ProposeError::Fatal`] if the log cannot be read.
    pub async fn ledger_with_pending(&self) -> Result<Ledger, ProposeError> {
        let ledger = Arc::unwrap_or_clone(self.ledger());
        let pending = ledger.position().index + 1..u64::MAX;
        let pending = self.inner.log.read_kept(pending, usize::MAX).await;
        Ok(continued(ledger, pending.map_err(|fault| ProposeError::Fatal(fault.to_string()))?))
    }

    /// Subscribes to the committed log after the index `after`; 0 starts at the beginning. If the
    /// log no longer reaches back that far, the first item is a snapshot.
    pub fn feed(&self, after: u64) -> Feed {
        Feed::new(
            self.inner.log.clone(),
            self.inner.state.clone(),
            Arc::clone(&self.inner.encoding),
            after,
        )
    }

    /// Requests a snapshot, for example before a backup. The snapshot is made in the background.
    ///
    /// # Errors
    /// Returns [`ProposeError::Fatal`] if the group has stopped on this host.
    pub async fn snapshot_now(&self) -> Result<(), ProposeError> {
        let asked = self.inner.raft.trigger().snapshot().await;
        asked.map_err(|error| ProposeError::Fatal(error.to_string()))
    }

    /// Stops this peer's Raft instance and makes everything durable. Clones of this handle cannot
    /// be used afterwards. The store can be opened again when the last clone is dropped.
    pub async fn shutdown(&self) {
        if let Err(error) = self.inner.raft.shutdown().await {
            tracing::warn!(%error, "the Raft task did not shut down cleanly");
        }
        if let Err(fault) = self.inner.log.stop().await {
            tracing::warn!(%fault, "the log was not closed cleanly");
        }
    }
}

impl Inner {
    /// Whether the period set by [`Consensus::step_down`](crate::Consensus::step_down) is still
    /// running, or this peer may not lead at all.
    pub(crate) fn has_stepped_down(&self) -> bool {
        let until = *self.steps_down.lock();
        until.is_some_and(|until| Instant::now() < until) || !self.may_lead.load(Ordering::Relaxed)
    }

    /// Returns the effective membership. In Raft, a membership takes effect when it is written, not
    /// when it is committed.
    pub(crate) fn membership(&self) -> Arc<StoredMembership> {
        Arc::clone(&self.raft.metrics().borrow().membership_config)
    }
}

fn not_leader(to: &ForwardToLeader<u64, Member>) -> ProposeError {
    ProposeError::NotLeader { leader: to.leader_node.map(|node| node.peer) }
}
