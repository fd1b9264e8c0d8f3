//! Lets the proposals of a leader share one sync.
//!
//! openraft appends them one by one, and waits for each. So the log accepts them before they are durable. That is safe,
//! because nothing leaves this host until they are: reads, commits and all other writes wait for them.

use super::error::Fault;
use crate::raft_types::LogEntry;
use tokio::sync::watch;

/// Clones share the queue.
#[derive(Debug, Clone, Default)]
pub(super) struct GroupCommit(watch::Sender<Queue>);

#[derive(Debug, Default)]
struct Queue {
    waiting: Vec<LogEntry>,
    /// The index of the first entry that is being written, or whose write has failed.
    first_unsynced: Option<u64>,
    fault: Option<Fault>,
}

impl GroupCommit {
    /// Returns `true` if the caller has to [`drain`](Self::drain) the queue.
    pub(super) fn push(&self, entries: Vec<LogEntry>) -> bool {
        self.0.send_if_modified(|queue| {
            let was_idle = queue.first_unsynced.is_none();
            queue.waiting.extend(entries);
            queue.first_unsynced = queue.first_unsynced.or(first_index(&queue.waiting));
            was_idle && queue.first_unsynced.is_some()
        })
    }

    pub(super) async fn drain<W: Future<Output = Result<(), Fault>>>(
        &self,
        write: impl Fn(Vec<LogEntry>) -> W,
    ) {
        loop {
            let mut batch = Vec::new();
            self.0.send_modify(|queue| {
                batch = std::mem::take(&mut queue.waiting);
                queue.first_unsynced = first_index(&batch);
            });
            if batch.is_empty() {
                return;
            }
            if let Err(fault) = write(batch).await {
                return self.0.send_modify(|queue| queue.fault = Some(fault));
            }
        }
    }

    /// Waits until all entries before `end` are durable. Returns the index of the first one that is not.
    pub(super) async fn synced(&self, end: u64) -> Result<u64, Fault> {
        let (mut changes, first) =
            (self.0.subscribe(), |queue: &Queue| queue.first_unsynced.unwrap_or(u64::MAX));
        let queue = changes.wait_for(|queue| first(queue) >= end || queue.fault.is_some()).await;
        let queue = queue.map_err(|error| Fault::GivenUp(error.to_string()))?;
        queue.fault.clone().filter(|_| first(&queue) < end).map_or(Ok(first(&queue)), Err)
    }
}

fn first_index(entries: &[LogEntry]) -> Option<u64> {
    entries.first().map(|entry| entry.log_id.index)
}
