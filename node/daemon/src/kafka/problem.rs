//! Remembers why streams cannot be read, so that the leader can report it.

use node_api::stream_problem::StreamProblem;
use parking_lot::{Mutex, MutexGuard};
use protocol::types::{id::Name, time::Timestamp};
use std::collections::BTreeMap;

/// For each stream or partition, the start of the problem and its description.
type Kept = BTreeMap<(Name, Option<u32>), (Timestamp, String)>;

/// All current problems.
#[derive(Debug, Default)]
pub(crate) struct Troubles(Mutex<Kept>);

impl Troubles {
    fn kept(&self) -> MutexGuard<'_, Kept> {
        self.0.lock()
    }

    /// Records a problem. It is only logged if it is new.
    pub(super) fn note(&self, now: Timestamp, stream: &Name, partition: Option<u32>, why: String) {
        let mut kept = self.kept();
        let known = kept.get(&(stream.clone(), partition));
        if known.is_none_or(|(_, known)| *known != why) {
            tracing::warn!(%stream, ?partition, %why, "a stream cannot be read; it will be tried again");
        }
        let since = known.map_or(now, |(since, _)| *since);
        kept.insert((stream.clone(), partition), (since, why));
    }

    pub(super) fn over(&self, stream: &Name, partition: Option<u32>) {
        if self.kept().remove(&(stream.clone(), partition)).is_some() {
            tracing::info!(%stream, ?partition, "a stream is read again");
        }
    }

    /// Removes the problems of a stream that this host no longer reads.
    pub(super) fn forget(&self, stream: &Name) {
        self.kept().retain(|(of, _), _| of != stream);
    }

    pub(crate) fn all(&self) -> Vec<StreamProblem> {
        let reported =
            |((stream, partition), (since, why)): (&(Name, Option<u32>), &(_, String))| {
                StreamProblem {
                    stream: stream.clone(),
                    partition: *partition,
                    since: *since,
                    why: why.clone(),
                }
            };
        self.kept().iter().map(reported).collect()
    }
}
