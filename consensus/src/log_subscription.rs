//! Subscriptions to the committed log.
//!
//! A subscriber is notified that more entries were applied, and then reads the log itself. So a
//! slow subscriber blocks nothing and needs no queue. If the log no longer reaches back far enough
//! for a subscriber, it gets a snapshot of the ledger and continues from there.

use crate::{
    raft_types::{LogEntry, State, position},
    store::log::Log,
};
use futures::{
    FutureExt,
    future::{BoxFuture, Shared, WeakShared},
};
use node_disk::blocking::run_blocking;
use openraft::EntryPayload;
use parking_lot::Mutex;
use protocol_records::{Entry, Position};
use protocol_types::codec;
use std::{collections::VecDeque, sync::Arc};
use tokio::sync::watch;

/// How many bytes of entries a subscriber reads ahead.
const AHEAD_BYTES: usize = 256 << 10;
const AHEAD_ENTRIES: u64 = 256;

#[derive(Debug, Clone)]
pub enum FeedItem {
    /// Replace the ledger by this encoded one: the entries up to its position are no longer in the log.
    /// All subscribers share the bytes.
    Snapshot(Position, Arc<Vec<u8>>),
    /// `None` stands for an entry of Raft itself, which the ledger skips.
    Committed(Position, Option<Box<Entry>>),
}

type Encoding = BoxFuture<'static, Option<Arc<Vec<u8>>>>;

/// The newest snapshot, for as long as a subscriber uses it.
pub(crate) type LatestEncoding = Arc<Mutex<Option<(Position, WeakShared<Encoding>)>>>;

/// A subscription to the committed log. Returns every entry once, in order.
#[derive(Debug)]
pub struct Feed {
    log: Log,
    state: watch::Receiver<State>,
    /// The index of the last entry that was returned or read ahead.
    reached: u64,
    ahead: VecDeque<LogEntry>,
    latest: LatestEncoding,
    /// It outlives a canceled call. Otherwise, steady writes would restart it forever.
    encoding: Option<(Position, Shared<Encoding>)>,
}

impl Feed {
    pub(crate) const fn new(
        log: Log,
        state: watch::Receiver<State>,
        latest: LatestEncoding,
        after: u64,
    ) -> Self {
        Self { log, state, reached: after, ahead: VecDeque::new(), latest, encoding: None }
    }

    /// Whether this subscriber has all entries that are committed.
    pub fn is_current(&self) -> bool {
        self.ahead.is_empty()
            && self.state.borrow().applied.is_none_or(|applied| applied.index <= self.reached)
    }

    /// Waits for the next item. Returns `None` if the group has stopped on this host or the log
    /// cannot be read.
    ///
    /// This method is cancel safe.
    pub async fn next(&mut self) -> Option<FeedItem> {
        self.encoding.take_if(|(position, _)| position.index <= self.reached);
        if self.encoding.is_some() {
            return self.snapshot().await;
        }
        loop {
            if let Some(entry) = self.ahead.pop_front() {
                return Some(committed(entry));
            }
            let reached = self.reached;
            let more = |state: &State| state.applied.is_some_and(|applied| applied.index > reached);
            let applied = match self.state.wait_for(more).await {
                Ok(state) => state.applied?.index,
                Err(_stopped) => return None,
            };
            let first = self.reached + 1;
            if self.log.is_purged(first) {
                return self.snapshot().await;
            }
            let end = applied.min(self.reached.saturating_add(AHEAD_ENTRIES)) + 1;
            let entries = match self.log.read_kept(first..end, AHEAD_BYTES).await {
                Ok(entries) => entries,
                Err(fault) => {
                    tracing::error!(%fault, "a subscriber could not read the log");
                    return None;
                }
            };
            match entries.first().map(|entry| entry.log_id.index) {
                Some(index) if index == first => {
                    self.reached = entries.last().map_or(reached, |entry| entry.log_id.index);
                    self.ahead = entries.into();
                }
                Some(_) | None => return self.snapshot().await,
            }
        }
    }

    async fn snapshot(&mut self) -> Option<FeedItem> {
        let (position, ledger) = self.encoded_ledger().await?;
        Some(FeedItem::Snapshot(position, ledger))
    }

    async fn encoded_ledger(&mut self) -> Option<(Position, Arc<Vec<u8>>)> {
        self.encoding = self.encoding.take().or_else(|| self.begin_encoding());
        let (position, encoding) = self.encoding.clone()?;
        let ledger = encoding.await?;
        self.reached = position.index;
        Some((position, ledger))
    }

    fn begin_encoding(&self) -> Option<(Position, Shared<Encoding>)> {
        let mut latest = self.latest.lock();
        if let Some((position, encoding)) = &*latest
            && position.index > self.reached
            && let Some(encoding) = encoding.upgrade()
        {
            return Some((*position, encoding));
        }
        let State { ledger, applied, .. } = self.state.borrow().clone();
        let encoding =
            async { run_blocking(move || Arc::new(codec::encode(ledger.as_ref()))).await.ok() };
        let (position, encoding) = (position(&applied?), encoding.boxed().shared());
        *latest = Some((position, encoding.downgrade()?));
        Some((position, encoding))
    }
}

fn committed(entry: LogEntry) -> FeedItem {
    let position = position(&entry.log_id);
    let entry = match entry.payload {
        EntryPayload::Normal(entry) => Some(entry),
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    };
    FeedItem::Committed(position, entry.map(Box::new))
}
