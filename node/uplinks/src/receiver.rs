//! Passes the frames of one follow stream to the agent.

use crate::{
    frames::{Frame, Subscription},
    uplink::Uplink,
};
use node_net::{FrameSource, NetError};
use protocol::{
    agent::{Input, RaftStatus},
    codec,
    ledger::{Ledger, slice::SliceUpdate},
    record::{Entry, Position},
    types::id::PeerId,
};
use std::time::Duration;
use tokio::time::timeout;

/// A follower of the log leaves a voter that has sent nothing for this long.
const SILENT_AFTER: Duration = Duration::from_secs(3);

/// In a large mesh, the uplink notices a dead voter. A busy one gets more time.
const SILENT_AFTER_IF_LARGE: Duration = Duration::from_secs(60);

/// The largest snapshot that a follower accepts, in bytes.
const SNAPSHOT_BYTES_MAX: usize = 2 << 30;

/// Why a stream has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// This host needs another stream, or the voter has one for it.
    Replaced,
    Failed(&'static str),
}

pub struct Receiver<'a> {
    uplink: &'a Uplink,
    source: FrameSource,
    may_vote: bool,
    asked_for_whole: bool,
    has_frames: bool,
    parts: Vec<u8>,
    /// Replaces the agent's slice once it is as new.
    next_ledger: Option<Box<Ledger>>,
}

impl<'a> Receiver<'a> {
    pub async fn subscribe(
        uplink: &'a Uplink,
        voter: PeerId,
        may_vote: bool,
    ) -> Result<Self, NetError> {
        if !may_vote {
            uplink.rested().await;
        }
        uplink.agent.drained().await;
        let (after, has_slice, is_large) = {
            let agent = uplink.agent.lock();
            (
                agent.ledger().position().index,
                agent.ledger().is_slice(),
                agent.context().gossip_core().is_some(),
            )
        };
        let wants_whole_ledger = is_large && (may_vote || uplink.demand.is_active());
        let slice = has_slice.then(|| uplink.slice.lock().digests());
        let request = if is_large {
            codec::encode(&Subscription { after, wants_whole_ledger, slice })
        } else {
            codec::encode(&after)
        };
        let source = uplink.net.follow(voter, &request).await?;
        Ok(Self {
            uplink,
            source,
            may_vote,
            asked_for_whole: wants_whole_ledger,
            has_frames: false,
            parts: Vec::new(),
            next_ledger: has_slice.then(Box::default),
        })
    }

    pub const fn voter(&self) -> PeerId {
        self.source.peer()
    }

    pub const fn has_frames(&self) -> bool {
        self.has_frames
    }

    /// This method is cancel safe.
    pub async fn next(&mut self) -> Result<Frame, End> {
        let (uplink, voter) = (self.uplink, self.voter());
        let is_large = uplink.agent.lock().context().gossip_core().is_some();
        if is_large && self.asked_for_whole != (self.may_vote || uplink.demand.is_active()) {
            return Err(End::Replaced);
        }
        let is_watched = !self.may_vote && uplink.voter() == Some(voter);
        // A new host knows the size of its mesh only from its address book.
        let is_new = uplink.agent.lock().ledger().mesh().is_none();
        let is_patient = is_watched || (is_new && !self.may_vote && uplink.net.book().is_large());
        let frame = tokio::select! {
        biased;
        () = uplink.demand.begins(), if is_large && !self.asked_for_whole => return Err(End::Replaced),
        () = uplink.leaves(voter), if is_watched => return Err(End::Replaced),
        frame = timeout(if is_patient { SILENT_AFTER_IF_LARGE } else { SILENT_AFTER }, self.source.next()) => frame,
        };
        match frame {
            Err(_elapsed) => Err(End::Failed("it fell silent")),
            Ok(Err(_)) => Err(End::Failed("the connection was lost")),
            Ok(Ok(None)) if self.has_frames && is_large => Err(End::Replaced),
            Ok(Ok(None)) => Err(End::Failed("it ended the stream")),
            Ok(Ok(Some(bytes))) => codec::decode(&bytes).map_err(|_malformed| INVALID),
        }
    }

    /// Returns the state of the Raft group if the frame has it.
    pub async fn take(&mut self, frame: Frame) -> Result<Option<RaftStatus>, End> {
        let agent = &self.uplink.agent;
        if !self.may_vote {
            self.uplink.turn_to(self.voter());
        }
        self.has_frames = true;
        match frame {
            Frame::RaftStatus { term, leader, voters, learners } => {
                return Ok(Some(RaftStatus { term, leader, leads: false, voters, learners }));
            }
            Frame::Committed(position, entry) => {
                self.commit(position, entry.map(|entry| *entry)).await
            }
            Frame::Snapshot { part, last } => {
                let Some(bytes) = self.collect(&part, last)? else { return Ok(None) };
                self.next_ledger = Some(decode_snapshot(bytes).await.ok_or(INVALID)?);
            }
            Frame::Slice { .. } if self.asked_for_whole => return Err(INVALID),
            Frame::Slice { part, last } => {
                if let Some(bytes) = self.collect(&part, last)? {
                    self.update_slice(codec::decode(&bytes).map_err(|_malformed| INVALID)?).await;
                }
                return Ok(None);
            }
        }
        let is_due = |ledger: &mut Box<Ledger>| {
            !agent.has_slice() || ledger.position().index >= agent.lock().ledger().position().index
        };
        if let Some(ledger) = self.next_ledger.take_if(is_due) {
            agent.send(Input::Restored(ledger)).await;
        }
        Ok(None)
    }

    async fn commit(&mut self, position: Position, entry: Option<Entry>) {
        match (&mut self.next_ledger, entry) {
            (None, entry) => self.uplink.agent.send(Input::Committed { position, entry }).await,
            // A refusal is a result like any other.
            (Some(ledger), Some(entry)) => drop(ledger.apply(position, &entry)),
            (Some(ledger), None) => ledger.skip(position),
        }
    }

    fn collect(&mut self, part: &[u8], is_last: bool) -> Result<Option<Vec<u8>>, End> {
        if self.parts.len() + part.len() > SNAPSHOT_BYTES_MAX {
            return Err(End::Failed("its snapshot is too large"));
        }
        self.parts.extend_from_slice(part);
        Ok(is_last.then(|| std::mem::take(&mut self.parts)))
    }

    async fn update_slice(&self, update: SliceUpdate) {
        let (agent, is_empty) = (&self.uplink.agent, update.is_empty());
        self.uplink.slice.lock().apply(update);
        let slice = self.uplink.slice();
        if is_empty {
            agent.lock().advance_slice(&slice);
        } else {
            agent.send(Input::Restored(slice.to_ledger().into())).await;
            // The next update must not overtake this one.
            agent.drained().await;
        }
    }
}

/// Takes another thread, because a full history needs a second. Logs a failure.
pub async fn decode_snapshot(bytes: Vec<u8>) -> Option<Box<Ledger>> {
    let decoded = node_disk::blocking::run_blocking(move || {
        codec::decode(&bytes).map_err(std::io::Error::other)
    })
    .await;
    decoded
        .map_err(std::io::Error::other)
        .flatten()
        .inspect_err(|error| tracing::error!(%error, "a snapshot of the ledger is unreadable"))
        .ok()
}

const INVALID: End = End::Failed("it sent an invalid frame");
