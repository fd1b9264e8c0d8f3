//! Passes the committed log to the agent.
//!
//! A host in the Raft group (voter or learner) reads its own log. Every other host subscribes to a
//! voter, from the index that it has reached. If the voter no longer has this part of its log, it
//! sends a snapshot. If the voter dies, the host subscribes to another one.
//!
//! A host only follows hosts that may vote according to its trust document. Any other member could
//! send a forged log.
//!
//! The stream also carries the state of the Raft group, so that followers know the leader.

use crate::{
    cluster::{
        raft_status::{RaftView, of_member},
        voter_search::{self, VoterSearch},
    },
    full_disk,
    recent_elections::RecentElections,
    shared_agent::SharedAgent,
};
use consensus::SharedFeedItem;
use consensus::{Consensus, FeedItem};
use node_net::{FrameSink, FrameSource, Net};
use node_setup::pinned_trust::PinnedTrust;
use protocol::{
    agent::{Input, RaftStatus},
    codec,
    ledger::Ledger,
    record::{Entry, Position},
    types::{
        id::{PeerId, RaftId},
        rendezvous_hash,
    },
};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

/// How often a voter sends the state of the group when nothing changes.
const RAFT_STATUS_EVERY: Duration = Duration::from_millis(1_400);

/// A follower forgets a leader that no voter has confirmed for this long. It takes a few seconds to
/// leave a silent voter and find another.
const BELIEVED_FOR: Duration = Duration::from_secs(5);

/// A follower leaves a voter that has sent nothing for this long.
const SILENT_AFTER: Duration = Duration::from_secs(3);

/// Wait before the next voter is tried.
const AGAIN: Duration = Duration::from_millis(50);

/// Each time after this many attempts, the host asks others who may vote now.
const SEARCH_EVERY: u64 = 5;

/// A search takes eight handshakes, and an election must not cause one on each host.
const SEARCH_EVERY_IF_LARGE: u64 = 40;

/// Bytes of a snapshot in one frame. A frame has to arrive within [`SILENT_AFTER`].
const PART_BYTES: usize = 64 << 10;

/// In a large mesh, a voter sends so many entries at once between two states of the group. They are enough for a repair.
/// Further ones are collected for [`BATCH_TIME`], because each packet wakes a host.
const UNBATCHED_MAX: u32 = 6;
const BATCH_TIME: Duration = Duration::from_millis(250);

/// The largest snapshot that a follower accepts, in bytes.
const SNAPSHOT_BYTES_MAX: usize = 2 << 30;

/// Reads the committed log, and serves it to other hosts.
pub(crate) struct LogFollower {
    pub(crate) agent: SharedAgent,
    pub(crate) stop: CancellationToken,
    pub(crate) data: PathBuf,
    pub(crate) me: PeerId,
    pub(crate) raft: RaftView,
    pub(crate) consensus: Consensus,
    pub(crate) net: Net,
    pub(crate) trust: Arc<PinnedTrust>,
    pub(crate) recent_elections: Arc<Mutex<RecentElections>>,
    pub(crate) voter_search: Arc<VoterSearch>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Subscription {
    after: u64,
}

/// One frame of a follow stream. Sent over the network: add new variants only at the end.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Frame {
    Committed(Position, Option<Box<Entry>>),
    /// Part of a ledger that replaces the follower's ledger.
    Snapshot {
        part: Vec<u8>,
        /// Whether this is the last part.
        last: bool,
    },
    RaftStatus {
        term: u64,
        leader: Option<PeerId>,
        voters: BTreeMap<PeerId, RaftId>,
        learners: BTreeMap<PeerId, RaftId>,
    },
}

/// Reports the state of the Raft group to the agent whenever it changes.
pub(crate) async fn report_raft_status(follower: Arc<LogFollower>) {
    let mut group = follower.consensus.status();
    let mut followed = follower.raft.followed.subscribe();
    let mut reported = None;
    let mut has_failed = false;
    loop {
        let now = follower.raft.status();
        if reported.as_ref() != Some(&now) {
            follower
                .recent_elections
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .note_leader(now.leader, Instant::now());
            follower.agent.send(Input::Standing(now.clone())).await;
            reported = Some(now);
        }
        tokio::select! {
            () = follower.stop.cancelled() => return,
            changed = group.changed(), if !has_failed => {
                let fatal = group.borrow_and_update().fatal.clone();
                if let Some(reason) = fatal.filter(|_| !follower.stop.is_cancelled()) {
                    has_failed = true;
                    if full_disk::stopped_store(&follower.consensus, &follower.data).is_some() {
                        tracing::error!(%reason, "the disk is full; this host does not vote until there is space");
                    } else {
                        tracing::error!(%reason, "the Raft store has failed; the agent ends");
                        follower.stop.cancel();
                    }
                } else if changed.is_err() {
                    return;
                }
            }
            changed = followed.changed() => if changed.is_err() { return; },
        }
    }
}

/// Passes the committed log to the agent, from this host's own store or from a voter.
pub(crate) async fn bring(follower: Arc<LogFollower>) {
    let mut tried = 0_u64;
    let mut reported = Instant::now();
    while !follower.stop.is_cancelled() {
        own_ledger(&follower).await;
        let group = follower.consensus.status().borrow().clone();
        if follower.raft.takes_part(&group) {
            remember_group(&follower, &group);
            own_log(&follower).await;
            continue;
        }
        if reported.elapsed() > BELIEVED_FOR {
            forget_leader(&follower);
        }
        let Some(source) = subscribe(&follower, tried).await else {
            tried = pause(&follower, tried).await;
            continue;
        };
        let from = source.peer();
        let before = follower.raft.followed.borrow().clone();
        let why = tokio::select! {
            why = follow(&follower, source, &mut reported) => why,
            () = voter_search::compare_regularly(&follower.voter_search, from) => continue,
        };
        tracing::debug!(%from, why, "the follow stream ended");
        // A host that is not a voter ends the stream at once, without sending anything.
        if *follower.raft.followed.borrow() == before {
            tried = pause(&follower, tried).await;
        } else {
            tried = 0;
        }
    }
}

/// Forgets a leader that no voter confirms any more. The voters stay known, so that one can be
/// found that answers.
fn forget_leader(follower: &LogFollower) {
    follower.raft.followed.send_if_modified(|known| known.leader.take().is_some());
}

/// Remembers the voters in this host's own log, in case it has to follow one of them later. The
/// leader may have changed by then.
fn remember_group(follower: &LogFollower, group: &consensus::GroupStatus) {
    let now = RaftStatus { leader: None, leads: false, ..of_member(group) };
    follower.raft.followed.send_if_modified(|known| {
        let differs = *known != now;
        if differs {
            *known = now;
        }
        differs
    });
}

/// Passes the ledger in this host's own store to the agent if it is newer than the agent's copy.
async fn own_ledger(follower: &LogFollower) {
    let own = follower.consensus.ledger();
    if own.position().index > follower.agent.lock().ledger().position().index {
        let ledger = Box::new((*own).clone());
        drop(own);
        follower.agent.send(Input::Restored(ledger)).await;
    }
}

fn is_large(follower: &LogFollower) -> bool {
    follower.voter_search.book.entries().len() > protocol::agent::gossip_cell::SMALL_MESH_MAX
}

/// Waits before another voter is tried, and counts the attempt.
async fn pause(follower: &LogFollower, tried: u64) -> u64 {
    // A small mesh can afford to find its voters at once.
    let failures = if is_large(follower) { tried + 6 } else { tried.min(3) };
    tokio::select! {
        () = follower.stop.cancelled() => {}
        () = tokio::time::sleep(super::backoff::pause(AGAIN, failures)) => {}
    }
    tried + 1
}

/// Reads this host's own log while it takes part in the Raft group.
async fn own_log(follower: &LogFollower) {
    let reached = follower.agent.lock().ledger().position().index;
    let mut feed = follower.consensus.feed(reached);
    let mut group = follower.consensus.status();
    loop {
        tokio::select! {
            () = follower.stop.cancelled() => return,
            item = feed.next() => match item {
                Some(FeedItem::Committed { position, entry }) => {
                    follower.agent.send(Input::Committed { position, entry }).await;
                }
                Some(FeedItem::Snapshot { ledger, .. }) => restore(follower, &ledger).await,
                None => return,
            },
            changed = group.changed() => {
                let now = group.borrow_and_update().clone();
                remember_group(follower, &now);
                if changed.is_err() || !follower.raft.takes_part(&now) {
                    return;
                }
            }
        }
    }
}

async fn restore(follower: &LogFollower, bytes: &[u8]) {
    match codec::decode::<Ledger>(bytes) {
        Ok(ledger) => follower.agent.send(Input::Restored(Box::new(ledger))).await,
        Err(error) => tracing::error!(%error, "a snapshot of the ledger is unreadable"),
    }
}

/// Subscribes to a voter. Each attempt makes a new choice.
async fn subscribe(follower: &Arc<LogFollower>, tried: u64) -> Option<FrameSource> {
    let votes_now = follower.raft.followed.borrow().voters.clone();
    if (tried + 1).is_multiple_of(if is_large(follower) {
        SEARCH_EVERY_IF_LARGE
    } else {
        SEARCH_EVERY
    }) {
        voter_search::search(&follower.voter_search, tried).await;
    }
    let allowed = follower.trust.chain().voters();
    let voter = choose(follower.me, allowed.into_keys(), &votes_now, tried)?;
    let after = follower.agent.lock().ledger().position().index;
    match follower.net.follow(voter, &codec::encode(&Subscription { after })).await {
        Ok(source) => Some(source),
        Err(error) => {
            tracing::debug!(%voter, %error, "a voter could not be followed");
            None
        }
    }
}

/// Chooses one of the hosts that may vote. Usually, this is one that also votes now, because only
/// these have the log. But this host may be outdated, so every third attempt tries all of them.
fn choose(
    me: PeerId,
    allowed: impl Iterator<Item = PeerId>,
    votes_now: &BTreeMap<PeerId, RaftId>,
    tried: u64,
) -> Option<PeerId> {
    let is_likely = |peer: PeerId| tried % 3 == 2 || votes_now.contains_key(&peer);
    let others = allowed.filter(|peer| *peer != me);
    others.max_by_key(|peer| (is_likely(*peer), rendezvous_hash::weight(me.bits() ^ tried, *peer)))
}

/// Follows a voter until it falls silent or this host joins the Raft group. Records when the voter
/// last sent the state of the group.
async fn follow(
    follower: &LogFollower,
    mut source: FrameSource,
    reported: &mut Instant,
) -> &'static str {
    let mut group = follower.consensus.status();
    let mut snapshot: Vec<u8> = Vec::new();
    loop {
        let frame = tokio::select! {
            () = follower.stop.cancelled() => return "the agent stops",
            frame = tokio::time::timeout(SILENT_AFTER, source.next()) => frame,
            // The channel closes when a full disk stops the store. This host then keeps following.
            Ok(()) = group.changed() => {
                let now = group.borrow_and_update().clone();
                if follower.raft.takes_part(&now) {
                    return "this host has become a member of the group";
                }
                continue;
            }
        };
        let frame = match frame {
            Err(_elapsed) => return "it fell silent",
            Ok(Err(_)) => return "the connection was lost",
            Ok(Ok(None)) => return "it ended the stream",
            Ok(Ok(Some(bytes))) => codec::decode::<Frame>(&bytes),
        };
        if !follower.trust.chain().may_vote(source.peer()) {
            return "it may no longer vote";
        }
        match frame {
            Ok(Frame::Committed(position, entry)) => {
                let entry = entry.map(|entry| *entry);
                follower.agent.send(Input::Committed { position, entry }).await;
            }
            Ok(Frame::Snapshot { part, last }) => {
                if snapshot.len() + part.len() > SNAPSHOT_BYTES_MAX {
                    return "its snapshot is too large";
                }
                snapshot.extend_from_slice(&part);
                if last {
                    restore(follower, &std::mem::take(&mut snapshot)).await;
                }
            }
            Ok(Frame::RaftStatus { term, leader, voters, learners }) => {
                *reported = Instant::now();
                let raft_status = RaftStatus { term, leader, leads: false, voters, learners };
                follower.raft.followed.send_if_modified(|known| {
                    let differs = *known != raft_status;
                    if differs {
                        *known = raft_status;
                    }
                    differs
                });
            }
            Err(_malformed) => return "it sent an invalid frame",
        }
    }
}

/// Sends the committed log to a follower while this host takes part in the Raft group.
pub(crate) async fn serve(
    follower: &LogFollower,
    from: PeerId,
    request: &[u8],
    mut sink: FrameSink,
) {
    let Ok(Subscription { after }) = codec::decode(request) else {
        tracing::debug!(%from, "a subscription was malformed");
        return;
    };
    let mut group = follower.consensus.status();
    if !follower.raft.takes_part(&group.borrow().clone()) {
        return;
    }
    let mut feed = follower.consensus.feed(after);
    let mut tick = tokio::time::interval(RAFT_STATUS_EVERY);
    let (mut reported, mut entries) = (None, 0);
    loop {
        if entries > UNBATCHED_MAX && feed.is_current() && is_large(follower) {
            entries = UNBATCHED_MAX;
            tokio::time::sleep(BATCH_TIME).await;
        }
        let sent = tokio::select! {
            () = follower.stop.cancelled() => return,
            () = sink.closed() => return,
            item = feed.next_shared() => match item {
                Some(SharedFeedItem::Committed(position, entry)) => {
                    entries += 1;
                    sink.send(&codec::encode(&Frame::Committed(position, entry))).await
                }
                Some(SharedFeedItem::Snapshot(_, ledger)) => send_snapshot(&mut sink, &ledger).await,
                None => return,
            },
            _ = tick.tick() => {
                (reported, entries) = (None, 0);
                send_raft_status(follower, &mut sink, &mut reported).await
            }
            changed = group.changed() => {
                if changed.is_err() { return; }
                send_raft_status(follower, &mut sink, &mut reported).await
            }
        };
        if sent.is_err() {
            return;
        }
    }
}

/// Sends the state of the group, unless it equals the frame in `reported`. Most log entries don't change it.
async fn send_raft_status(
    follower: &LogFollower,
    sink: &mut FrameSink,
    reported: &mut Option<Vec<u8>>,
) -> Result<(), node_net::NetError> {
    let group = follower.consensus.status().borrow().clone();
    if !follower.raft.takes_part(&group) {
        // This host may be outdated, so the follower has to find another voter.
        return Ok(());
    }
    let raft_status = of_member(&group);
    let RaftStatus { term, leader, voters, learners, .. } = raft_status;
    // A leader without a quorum is not reported to other hosts.
    let leader = leader.filter(|_| group.quorum);
    let frame = codec::encode(&Frame::RaftStatus { term, leader, voters, learners });
    if reported.as_ref() == Some(&frame) {
        return Ok(());
    }
    sink.send(reported.insert(frame)).await
}

async fn send_snapshot(sink: &mut FrameSink, ledger: &[u8]) -> Result<(), node_net::NetError> {
    let mut parts = ledger.chunks(PART_BYTES).peekable();
    while let Some(part) = parts.next() {
        let frame = Frame::Snapshot { part: part.to_vec(), last: parts.peek().is_none() };
        sink.send(&codec::encode(&frame)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_hosts_that_may_vote_are_followed_and_current_voters_first() {
        let me = PeerId::from_random(1);
        let allowed: Vec<PeerId> = (1..=4).map(PeerId::from_random).collect();
        let stranger = PeerId::from_random(9);
        let votes_now = BTreeMap::from([(allowed[1], RaftId(2)), (stranger, RaftId(9))]);
        let choice = |tried| choose(me, allowed.iter().copied(), &votes_now, tried);
        assert_eq!(choice(0), Some(allowed[1]));
        let tries: Vec<Option<PeerId>> = (0..100).map(choice).collect();
        assert!(allowed.iter().all(|peer| tries.contains(&Some(*peer)) == (*peer != me)));
        assert!(!tries.contains(&Some(stranger)));
        assert_eq!(choose(me, [me].into_iter(), &votes_now, 0), None, "it cannot follow itself");
    }

    #[test]
    fn follower_without_a_quorum_reports_no_leader() {
        let reported = |quorum, is_leader| {
            let leader = Some(PeerId::from_random(7));
            of_member(&consensus::GroupStatus { leader, quorum, is_leader, ..Default::default() })
                .leader
        };
        assert_eq!(reported(false, false), None);
        assert!(reported(true, false).is_some() && reported(false, true).is_some());
    }

    #[test]
    fn follow_frames_keep_the_bytes_that_older_releases_know() {
        use protocol::types::id::RaftId;
        let bytes = |frame| codec::encode(&frame).split_off(1);
        assert_eq!(bytes(Frame::Committed(Position { index: 9, term: 3 }, None)), [0, 9, 3, 0]);
        assert_eq!(bytes(Frame::Snapshot { part: vec![8], last: false }), [1, 1, 8, 0]);
        let leader = PeerId::from_random(5);
        let (voters, learners) = ([(leader, RaftId(7))].into(), [].into());
        let raft_status = Frame::RaftStatus { term: 3, leader: Some(leader), voters, learners };
        assert_eq!(bytes(raft_status), [2, 3, 1, 5, 1, 5, 7, 0]);
    }
}
