//! The part of the log that is in memory: its first and last position, and the entries that are not
//! in sled yet. The writer changes it, and readers use it without a blocking call.

use crate::raft_types::{LogEntry, LogId};
use parking_lot::{Mutex, MutexGuard};
use std::{ops::Range, sync::Arc};

#[derive(Debug, Default)]
pub(crate) struct Extent {
    pub(crate) purged: Option<LogId>,
    pub(crate) last: Option<LogId>,
    pub(crate) committed: Option<LogId>,
    /// Whether the writer knows already that `committed` is not in sled.
    pub(crate) is_checkpoint_due: bool,
    /// The newest entries, with their encoding. All earlier ones are in sled.
    pub(crate) tail: Vec<(LogEntry, Vec<u8>)>,
}

impl Extent {
    /// Returns the part of `range` that is in sled, and the entries of the rest.
    pub(crate) fn split(&self, range: Range<u64>) -> (Range<u64>, Vec<LogEntry>) {
        let tail = self.tail.iter().map(|(entry, _)| entry);
        let first = self.tail.first().map_or(u64::MAX, |(entry, _)| entry.log_id.index);
        let entries = tail.filter(|entry| range.contains(&entry.log_id.index)).cloned().collect();
        (range.start..range.end.min(first), entries)
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct SharedExtent(Arc<Mutex<Extent>>);

impl SharedExtent {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Extent> {
        self.0.lock()
    }
}
