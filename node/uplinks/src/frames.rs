//! The messages of a follow stream.

use node_net::{FrameSink, NetError};
use protocol::{
    agent::RaftStatus,
    codec,
    ledger::slice::Digests,
    record::{Entry, Position},
    types::{
        escaped,
        id::{PeerId, RaftId},
    },
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Bytes of a snapshot or a slice in one frame. A follower waits only a few seconds for a frame.
pub(crate) const PART_BYTES: usize = 64 << 10;

/// Before format 6, only `after` is sent.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Subscription {
    pub after: u64,
    pub wants_whole_ledger: bool,
    /// A follower with a slice can't continue the log from `after`.
    pub slice: Option<Digests>,
}

impl Subscription {
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        codec::decode(bytes)
            .or_else(|_short| codec::decode(bytes).map(|after| Self { after, ..Self::default() }))
            .ok()
    }
}

/// Add variants only at the end.
#[derive(Debug, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum Frame {
    Committed(Position, Option<Box<Entry>>),
    /// Part of a ledger that replaces the follower's ledger.
    Snapshot {
        #[serde(with = "serde_bytes")]
        part: Vec<u8>,
        last: bool,
    },
    RaftStatus {
        term: u64,
        leader: Option<PeerId>,
        voters: BTreeMap<PeerId, RaftId>,
        learners: BTreeMap<PeerId, RaftId>,
    },
    /// Part of a [`SliceUpdate`](protocol::ledger::slice::SliceUpdate).
    Slice {
        #[serde(with = "serde_bytes")]
        part: Vec<u8>,
        last: bool,
    },
}

escaped!(Frame {
    0 => (position, entry) [Self::Committed(position, Some(entry))] if entry.record.is_escaped(),
});

impl From<RaftStatus> for Frame {
    fn from(RaftStatus { term, leader, voters, learners, .. }: RaftStatus) -> Self {
        Self::RaftStatus { term, leader, voters, learners }
    }
}

pub async fn send_in_parts(
    sink: &mut FrameSink,
    bytes: &[u8],
    frame: fn(Vec<u8>, bool) -> Frame,
) -> Result<(), NetError> {
    let mut parts = bytes.chunks(PART_BYTES).peekable();
    while let Some(part) = parts.next() {
        sink.send(&codec::encode(&frame(part.to_vec(), parts.peek().is_none()))).await?;
    }
    Ok(())
}
