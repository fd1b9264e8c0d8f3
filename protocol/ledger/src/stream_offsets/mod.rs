//! The offsets up to which event streams (Kafka topics) have been read, as replicated in the log.
//!
//! One log entry contains both the events and the new offset, so a change of leader neither skips a
//! message nor applies it twice. A batch from a former leader starts at an outdated offset and is
//! refused. The same happens to a batch that is read again because its commit was uncertain.

pub(crate) mod apply;

use crate::documents::DocumentStore;
use protocol_types::{id::Name, stream_batch::Batch, time::Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The maximum number of partitions of all streams together.
pub const PARTITIONS_MAX: usize = 4_096;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    pub next: u64,
    pub taken: u64,
    pub skipped: u64,
    /// Messages that were deleted from the topic before they were read.
    pub lost: u64,
    /// Why the last skipped message could not be used.
    pub reason: Option<String>,
    /// When the partition was last read.
    pub read_at: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Course {
    topic: String,
    partitions: BTreeMap<u32, Place>,
}

/// The offsets of all streams.
///
/// If the document of a stream is removed, its offsets are kept until the room is needed for
/// others. If the document comes back, reading continues where it stopped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Streams(pub(crate) BTreeMap<Name, Course>);

impl Streams {
    /// The partitions of a stream with their offsets, if they belong to this topic.
    pub fn of(&self, stream: &Name, topic: &str) -> impl Iterator<Item = (u32, &Place)> {
        let course = self.0.get(stream).filter(|course| course.topic == topic);
        course.into_iter().flat_map(|course| course.partitions.iter()).map(|(n, place)| (*n, place))
    }

    /// The offset of a partition. `None` before its first entry.
    pub fn place(&self, stream: &Name, topic: &str, partition: u32) -> Option<&Place> {
        let course = self.0.get(stream).filter(|course| course.topic == topic)?;
        course.partitions.get(&partition)
    }

    /// Counts the partitions of the streams for which `holds` returns `true`.
    pub fn count(&self, holds: impl Fn(&Name, &Course) -> bool) -> usize {
        let courses = self.0.iter().filter(|(name, course)| holds(name, course));
        courses.map(|(_, course)| course.partitions.len()).sum()
    }

    pub fn take(&mut self, batch: &Batch, at: Timestamp) {
        let new = || Course { topic: batch.topic.clone(), partitions: BTreeMap::new() };
        let course = self.0.entry(batch.stream.clone()).or_insert_with(new);
        if course.topic != batch.topic {
            *course = new();
        }
        let place = course.partitions.entry(batch.partition).or_default();
        if batch.out_of_range {
            place.lost = place.lost.saturating_add(batch.next.saturating_sub(place.next));
        }
        let count = u64::try_from(batch.words.len()).unwrap_or(u64::MAX);
        place.taken = place.taken.saturating_add(count);
        place.skipped = place.skipped.saturating_add(batch.skipped);
        place.reason = batch.reason.clone().or(place.reason.take());
        place.next = batch.next;
        place.read_at = at;
    }
}

/// Whether a document still declares this stream with the same topic.
pub(crate) fn is_read(documents: &DocumentStore, name: &Name, course: &Course) -> bool {
    documents.stream(name).is_some_and(|document| document.topic == course.topic)
}
