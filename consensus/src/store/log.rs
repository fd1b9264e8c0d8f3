//! Implements openraft's log storage. Writes go to the [writer](crate::store::writer), and reads go
//! to sled on blocking threads. The newest entries are read from memory.

use super::group_commit::GroupCommit;
use crate::delays::Delays;
use crate::{
    raft_types::{Group, LogEntry, LogId, StorageError, StorageIoError, Vote},
    store::{
        encoding::Meta,
        error::{Fault, guarded},
        extent::SharedExtent,
        sled_log::SledLog,
        writer::{Change, Order, Orders},
    },
};
use node_disk::blocking::run_blocking;
use openraft::{
    AnyError, LogState, OptionalSend, RaftLogReader,
    storage::{LogFlushed, RaftLogStorage},
};
use std::{
    fmt::Debug,
    ops::{Bound, Range, RangeBounds},
    sync::Arc,
};
use tokio::sync::oneshot;

/// How many bytes of entries are read for one call to another peer.
const BATCH_BYTES: usize = 1 << 20;

/// The log. Clones share it, but only openraft's core writes to it.
#[derive(Debug, Clone)]
pub(crate) struct Log {
    sled_log: Arc<SledLog>,
    extent: SharedExtent,
    orders: Orders,
    pub(crate) delays: Delays,
    proposals: GroupCommit,
    /// The ID of this store. Without it, no entry counts as a proposal.
    pub(crate) me: Option<u64>,
    /// Whether the latest vote has made this store the leader.
    leads: bool,
    /// It passes the end of a received snapshot only when that is stored.
    pub(crate) state: Option<tokio::sync::watch::Receiver<crate::raft_types::State>>,
}

impl Log {
    pub(crate) fn new(sled_log: Arc<SledLog>, extent: SharedExtent, orders: Orders) -> Self {
        Self {
            sled_log,
            extent,
            orders,
            delays: Delays::default(),
            proposals: GroupCommit::default(),
            me: None,
            leads: false,
            state: None,
        }
    }

    /// Reads entries from `range` in order, and stops after about `bytes_max` bytes.
    async fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<LogEntry>, Fault> {
        let (in_sled, tail) = self.extent.lock().split(range);
        if in_sled.is_empty() {
            return Ok(tail);
        }
        let (sled_log, end) = (Arc::clone(&self.sled_log), in_sled.end);
        let mut entries =
            blocking("reading the log", move || sled_log.entries(in_sled, bytes_max)).await?;
        if entries.last().is_none_or(|last| last.log_id.index + 1 == end) {
            entries.extend(tail);
        }
        Ok(entries)
    }

    /// Like [`read`](Self::read), but for subscribers, for which the log does not keep entries.
    /// Returns nothing if the start of the range has been removed, even if this happens during the
    /// read.
    pub(crate) async fn read_kept(
        &self,
        range: Range<u64>,
        bytes_max: usize,
    ) -> Result<Vec<LogEntry>, Fault> {
        let start = range.start;
        let read = self.read(range, bytes_max).await;
        if self.is_purged(start) {
            return Ok(Vec::new());
        }
        read
    }

    pub(crate) fn is_purged(&self, index: u64) -> bool {
        self.extent.lock().purged.is_some_and(|purged| index <= purged.index)
    }

    /// Returns the last entry. It may not be durable yet.
    pub(crate) fn last(&self) -> Option<LogId> {
        self.extent.lock().last
    }

    /// Makes everything durable and stops the writer.
    pub(crate) async fn stop(&self) -> Result<(), Fault> {
        let synced = self.proposals.synced(u64::MAX).await;
        synced.and(self.write_now(Change::Stop).await)
    }

    fn note_vote(&mut self, vote: &Vote) {
        self.leads = vote.committed && self.me == Some(vote.leader_id.node_id);
    }

    async fn write(&self, change: Change) -> Result<(), Fault> {
        self.proposals.synced(u64::MAX).await?;
        self.write_now(change).await
    }

    async fn write_now(&self, change: Change) -> Result<(), Fault> {
        let (done, result) = oneshot::channel();
        let is_vote = matches!(change, Change::Vote(_));
        self.orders.give(Order::Write(change, done))?;
        self.delays
            .time_write(is_vote, result)
            .await
            .unwrap_or_else(|error| Err(Fault::GivenUp(error.to_string())))
    }

    async fn meta<T>(&self, meta: Meta) -> Result<Option<T>, Fault>
    where
        T: serde::de::DeserializeOwned + Send + 'static,
    {
        let sled_log = Arc::clone(&self.sled_log);
        blocking("reading the store", move || sled_log.meta(meta)).await
    }
}

/// Runs file I/O away from the runtime's threads.
pub(crate) async fn blocking<T: Send + 'static>(
    doing: &'static str,
    work: impl FnOnce() -> Result<T, Fault> + Send + 'static,
) -> Result<T, Fault> {
    run_blocking(move || guarded(doing, work))
        .await
        .unwrap_or_else(|error| Err(Fault::GivenUp(format!("{doing}: {error}"))))
}

fn any(fault: &Fault) -> AnyError {
    AnyError::new(fault)
}

impl RaftLogReader<Group> for Log {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<LogEntry>, StorageError> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        if start >= end {
            return Ok(Vec::new());
        }
        self.proposals
            .synced(end)
            .await
            .map_err(|fault| StorageIoError::write_logs(any(&fault)))?;
        let read = self.read(start..end, usize::MAX).await;
        read.map_err(|fault| StorageIoError::read_logs(any(&fault)).into())
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<LogEntry>, StorageError> {
        if start >= end {
            return Ok(Vec::new());
        }
        let synced = self
            .proposals
            .synced(start + 1)
            .await
            .map_err(|fault| StorageIoError::write_logs(any(&fault)))?;
        let read = self.read(start..end.min(synced), BATCH_BYTES).await;
        read.map_err(|fault| StorageIoError::read_logs(any(&fault)).into())
    }
}

impl RaftLogStorage<Group> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Group>, StorageError> {
        let extent = self.extent.lock();
        Ok(LogState { last_purged_log_id: extent.purged, last_log_id: extent.last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        self.note_vote(vote);
        let saved = self.write(Change::Vote(*vote)).await;
        saved.map_err(|fault| StorageIoError::write_vote(any(&fault)).into())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        let read = self.meta(Meta::Vote).await;
        read.iter().flatten().for_each(|vote| self.note_vote(vote));
        read.map_err(|fault| StorageIoError::read_vote(any(&fault)).into())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        // The only voter commits without sending anything.
        let synced = self.proposals.synced(committed.map_or(0, |id| id.index + 1)).await;
        synced.map_err(|fault| StorageIoError::write_logs(any(&fault)))?;
        let mut extent = self.extent.lock();
        extent.committed = committed;
        if std::mem::replace(&mut extent.is_checkpoint_due, true) {
            return Ok(());
        }
        let saved = self.orders.give(Order::Committed);
        saved.map_err(|fault| StorageIoError::write(any(&fault)).into())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        Ok(self.extent.lock().committed)
    }

    async fn append<I>(
        &mut self,
        entries: I,
        flushed: LogFlushed<Group>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        // A membership takes effect at once.
        if !self.leads
            || entries
                .iter()
                .any(|entry| !matches!(entry.payload, openraft::EntryPayload::Normal(_)))
        {
            let written = self.write(Change::Append(entries)).await;
            written.map_err(|fault| StorageIoError::write_logs(any(&fault)))?;
        } else if self.proposals.push(entries) {
            let log = self.clone();
            tokio::spawn(async move {
                log.proposals.drain(|batch| log.write_now(Change::Append(batch))).await
            });
        }
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, since: LogId) -> Result<(), StorageError> {
        let done = self.write(Change::Truncate(since.index)).await;
        done.map_err(|fault| StorageIoError::write_logs(any(&fault)).into())
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), StorageError> {
        // openraft purges while it installs a snapshot. A crash in between would leave neither.
        if let Some(state) = &mut self.state {
            let stored = state.wait_for(|state| state.applied >= Some(upto)).await.map(drop);
            stored.map_err(|stopped| StorageIoError::write_logs(AnyError::new(&stopped)))?;
        }
        let done = self.write(Change::Purge(upto)).await;
        done.map_err(|fault| StorageIoError::write_logs(any(&fault)).into())
    }
}
