//! The Raft network: sends openraft's calls to the other members.
//!
//! An attempt to replicate is canceled after one heartbeat (250 ms), and openraft repeats it. If
//! the network's round trip is longer than that, no attempt would ever succeed. So a canceled
//! attempt continues in the background. When openraft repeats it, it gets the answer that is
//! already on its way.
//!
//! An answer can therefore be older than openraft assumes.
//! [`GroupStatus`](crate::GroupStatus) allows for this.
//!
//! After each commit, openraft sends a call that only contains the commit index, and the next entry
//! waits for its answer. During a burst of writes, this call is postponed and gets the previous answer.
//! Usually, the next entry then makes it unnecessary.

use crate::delays::{Delays, MARGIN_MAX};
use crate::{
    raft_types::{Group, LogId, Member, Vote},
    rpc::{Call, Envelope, Reply},
    transport::{FRAME_BYTES_MAX, Wire, WireError},
};
use openraft::{
    RaftNetwork, RaftNetworkFactory,
    error::{
        InstallSnapshotError, NetworkError, PayloadTooLarge, RPCError, RaftError, RemoteError,
        Unreachable,
    },
    network::{Backoff, RPCOption},
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest,
        InstallSnapshotResponse, VoteRequest, VoteResponse,
    },
};
use protocol_types::{
    codec,
    id::{PeerId, RaftId},
};
use std::{
    iter,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{task::JoinHandle, time::Instant};

/// Entries that a member confirms within this time after each other are a burst.
const BURST_WITHIN: Duration = Duration::from_millis(5);

/// How long a new commit index waits for the next entry of a burst.
const POSTPONED_FOR: Duration = Duration::from_millis(1);

type Failure<E> = RPCError<u64, Member, RaftError<u64, E>>;

#[derive(Clone)]
pub(crate) struct Lines {
    pub(crate) me: RaftId,
    pub(crate) wire: Arc<dyn Wire>,
    pub(crate) delays: Delays,
    /// How long an attempt to replicate may continue after openraft has canceled it.
    pub(crate) patience: Duration,
    /// The pause before the next attempt to reach an unreachable peer.
    pub(crate) pause: Duration,
    /// Whether this leader has stopped sending, because no majority answers it or because it
    /// stepped down.
    pub(crate) replication_paused: Arc<AtomicBool>,
}

impl RaftNetworkFactory<Group> for Lines {
    type Network = PeerConnection;

    async fn new_client(&mut self, target: u64, node: &Member) -> PeerConnection {
        PeerConnection {
            lines: self.clone(),
            to: RaftId(target),
            peer: node.peer,
            attempt: None,
            confirmed: None,
            timeouts: 0,
            postponed: None,
        }
    }
}

pub(crate) struct PeerConnection {
    lines: Lines,
    to: RaftId,
    peer: PeerId,
    attempt: Option<Attempt>,
    confirmed: Option<Confirmed>,
    /// Each one in a row doubles the time limit, up to twice.
    timeouts: u32,
    /// Nothing waits for its answer. If it fails, the next heartbeat carries the commit index.
    postponed: Option<Attempt>,
}

/// The last entries that the member has confirmed.
#[derive(Clone, Copy)]
struct Confirmed {
    text: Statement,
    at: Instant,
    is_burst: bool,
}

impl Confirmed {
    fn is_recent(self) -> bool {
        self.at.elapsed() < BURST_WITHIN
    }

    /// Whether this is also the answer to a call without entries.
    fn answers(self, call: Statement) -> bool {
        let repeated = Statement { vote: self.text.vote, after: self.text.last, last: None };
        self.is_burst && self.is_recent() && call == repeated
    }
}

/// Identifies an attempt to replicate. Two attempts with equal values get the same answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Statement {
    vote: Vote,
    after: Option<LogId>,
    last: Option<LogId>,
}

impl Statement {
    /// Whether `call` repeats this attempt. During steady writes, it has more entries each time.
    fn begins(self, call: Self) -> bool {
        self == call
            || (self.vote, self.after) == (call.vote, call.after)
                && self.last.is_some()
                && self.last < call.last
    }
}

struct Attempt {
    text: Statement,
    answer: JoinHandle<Result<Vec<u8>, WireError>>,
}

impl Drop for Attempt {
    fn drop(&mut self) {
        self.answer.abort();
    }
}

impl Lines {
    /// Stops this leader from sending entries and heartbeats, or lets it resume.
    pub(crate) fn pause_replication(&self, replication_paused: bool) {
        self.replication_paused.store(replication_paused, Ordering::Relaxed);
    }

    pub(crate) fn is_replication_paused(&self) -> bool {
        self.replication_paused.load(Ordering::Relaxed)
    }

    /// Sends a call to a peer and decodes the answer.
    pub(crate) async fn ask(
        &self,
        peer: PeerId,
        to: RaftId,
        call: Call,
        timeout: Duration,
    ) -> Result<Reply, WireError> {
        let request = codec::encode(&Envelope { from: self.me, to, call });
        read(&self.call(peer, request, timeout).await?)
    }

    async fn call(
        &self,
        peer: PeerId,
        request: Vec<u8>,
        timeout: Duration,
    ) -> Result<Vec<u8>, WireError> {
        let began = Instant::now();
        self.wire
            .call(peer, request, timeout)
            .await
            .inspect(|_| self.delays.answered(peer, began.elapsed()))
    }
}

fn read(answer: &[u8]) -> Result<Reply, WireError> {
    codec::decode_within(answer, u64::try_from(FRAME_BYTES_MAX).unwrap_or(u64::MAX))
        .map_err(|error| WireError::Refused(format!("the answer cannot be decoded: {error}")))
}

/// openraft also pauses after a refusal, because the other store may be gone for good.
fn failure<E: std::error::Error>(error: &WireError) -> Failure<E> {
    match error {
        WireError::Unreachable(_) | WireError::Refused(_) => {
            RPCError::Unreachable(Unreachable::new(error))
        }
        WireError::TimedOut(_) => RPCError::Network(NetworkError::new(error)),
    }
}

fn unexpected<E: std::error::Error>() -> Failure<E> {
    failure(&WireError::Refused("the answer does not match the request".to_owned()))
}

impl RaftNetwork<Group> for PeerConnection {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Group>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, Failure<openraft::error::Infallible>> {
        if self.lines.is_replication_paused() {
            self.attempt = None;
            return Err(failure(&WireError::Unreachable(
                "this leader has stopped sending".to_owned(),
            )));
        }
        let entries = rpc.entries.len();
        let text = Statement {
            vote: rpc.vote,
            after: rpc.prev_log_id,
            last: rpc.entries.last().map(|entry| entry.log_id),
        };
        if self.attempt.as_ref().is_none_or(|attempt| !attempt.text.begins(text)) {
            let call = Call::Append(rpc);
            let request = codec::encode(&Envelope { from: self.lines.me, to: self.to, call });
            if request.len() > FRAME_BYTES_MAX && entries > 1 {
                let half = u64::try_from(entries / 2).unwrap_or(1);
                return Err(PayloadTooLarge::new_entries_hint(half).into());
            }
            let (lines, peer) = (self.lines.clone(), self.peer);
            let patience = lines.patience * (1 << self.timeouts) + lines.delays.margin();
            let is_postponed = self.confirmed.is_some_and(|confirmed| confirmed.answers(text));
            let answer = tokio::spawn(async move {
                if is_postponed {
                    tokio::time::sleep(POSTPONED_FOR).await;
                }
                lines.call(peer, request, patience).await
            });
            // The new call has a commit index that is at least as high.
            drop(self.postponed.take());
            if is_postponed {
                self.postponed = Some(Attempt { text, answer });
                return Ok(AppendEntriesResponse::Success);
            }
            self.attempt = Some(Attempt { text, answer });
        }
        // A change of the members waits for this call, so it gives up soon. The attempt itself stays in `self`.
        let Some(attempt) = self.attempt.as_mut() else { return Err(unexpected()) };
        let (sent, pause) = (attempt.text, self.lines.pause);
        let answer = tokio::time::timeout(pause, &mut attempt.answer).await;
        let answer = answer.map_err(|_elapsed| failure(&WireError::TimedOut(pause)))?;
        self.attempt = None;
        let answer = answer.unwrap_or_else(|error| Err(WireError::Unreachable(error.to_string())));
        self.timeouts = if matches!(answer, Err(WireError::TimedOut(_))) {
            (self.timeouts + 1).min(2)
        } else {
            0
        };
        match answer.and_then(|answer| read(&answer)).map_err(|error| failure(&error))? {
            Reply::Append(AppendEntriesResponse::Success) if sent != text => {
                Ok(AppendEntriesResponse::PartialSuccess(sent.last))
            }
            Reply::Append(response) => {
                if !response.is_success() {
                    self.confirmed = None;
                } else if entries > 0 {
                    let is_burst = self.confirmed.is_some_and(Confirmed::is_recent);
                    self.confirmed = Some(Confirmed { text, at: Instant::now(), is_burst });
                }
                Ok(response)
            }
            Reply::Vote(_)
            | Reply::Snapshot(_)
            | Reply::Mismatch(_)
            | Reply::Follows(_)
            | Reply::WouldElect(_) => Err(unexpected()),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<u64>,
        _option: RPCOption,
    ) -> Result<VoteResponse<u64>, Failure<openraft::error::Infallible>> {
        let asked = self.lines.ask(self.peer, self.to, Call::Vote(rpc), MARGIN_MAX).await;
        match asked.map_err(|error| failure(&error))? {
            Reply::Vote(response) => Ok(response),
            Reply::Append(_)
            | Reply::Snapshot(_)
            | Reply::Mismatch(_)
            | Reply::Follows(_)
            | Reply::WouldElect(_) => Err(unexpected()),
        }
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<Group>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, Failure<InstallSnapshotError>> {
        let call = Call::Snapshot(rpc);
        let asked = self.lines.ask(self.peer, self.to, call, option.hard_ttl()).await;
        match asked.map_err(|error| failure(&error))? {
            Reply::Snapshot(response) => Ok(response),
            Reply::Mismatch(mismatch) => Err(RPCError::RemoteError(RemoteError::new(
                self.to.0,
                RaftError::APIError(InstallSnapshotError::SnapshotMismatch(mismatch)),
            ))),
            Reply::Append(_) | Reply::Vote(_) | Reply::Follows(_) | Reply::WouldElect(_) => {
                Err(unexpected())
            }
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(iter::repeat(self.lines.pause))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft_types::LogEntry;
    use openraft::{CommittedLeaderId, EntryPayload};
    use std::sync::atomic::AtomicU32;

    /// A member that accepts all calls, and counts them.
    #[derive(Default)]
    struct Follower(AtomicU32);

    #[async_trait::async_trait]
    impl Wire for Follower {
        async fn call(&self, _: PeerId, _: Vec<u8>, _: Duration) -> Result<Vec<u8>, WireError> {
            self.0.fetch_add(1, Ordering::Relaxed);
            Ok(codec::encode(&Reply::Append(AppendEntriesResponse::Success)))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn burst_needs_one_call_per_entry_and_its_last_commit_index_arrives() {
        let (follower, second) = (Arc::new(Follower::default()), Duration::from_secs(1));
        let (wire, replication_paused) = (follower.clone(), Arc::default());
        let mut lines = Lines {
            me: RaftId(1),
            wire,
            patience: second,
            pause: second,
            replication_paused,
            delays: Delays::default(),
        };
        let mut connection = lines.new_client(2, &Member::default()).await;
        let id = |index| LogId::new(CommittedLeaderId::new(1, 1), index);
        let mut send = async |after, entries| {
            let (vote, after) = (Vote::new_committed(1, 1), Some(id(after)));
            let call =
                AppendEntriesRequest { vote, prev_log_id: after, entries, leader_commit: after };
            connection.append_entries(call, RPCOption::new(second)).await.unwrap();
            follower.0.load(Ordering::Relaxed)
        };
        for index in 1..=10 {
            let entry = LogEntry { log_id: id(index), payload: EntryPayload::Blank };
            send(index - 1, vec![entry]).await;
            assert_eq!(u64::from(send(index, Vec::new()).await), index + 1);
        }
        tokio::time::sleep(second).await;
        assert_eq!(send(10, Vec::new()).await, 13, "the postponed call, and a real heartbeat");
    }
}
