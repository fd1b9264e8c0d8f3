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
    monitoring::recent_elections::RecentElections,
    storage::full_disk,
};
use node_agent::shared_agent::SharedAgent;

use consensus::{Consensus, FeedItem};
use node_net::Net;
use node_setup::pinned_trust::PinnedTrust;
use node_uplinks::{
    health_relay::HealthRelay,
    receiver::{End, Receiver},
};
use protocol::{
    agent::{Input, RaftStatus},
    types::{
        id::{PeerId, RaftId},
        rendezvous_hash,
    },
};

use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

/// A follower forgets a leader that no voter has confirmed for this long. It takes a few seconds to
/// leave a silent voter and find another.
const BELIEVED_FOR: Duration = Duration::from_secs(5);

/// Wait before the next voter is tried.
const AGAIN: Duration = Duration::from_millis(50);

/// Each time after this many attempts, the host asks others who may vote now.
const SEARCH_EVERY: u64 = 5;

/// A search takes eight handshakes, and an election must not cause one on each host.
const SEARCH_EVERY_IF_LARGE: u64 = 40;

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
    pub(crate) health: Arc<HealthRelay>,
    pub(crate) applied: tokio::sync::watch::Sender<u64>,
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
            follower.recent_elections.lock().note_leader(now.leader, Instant::now());
            follower.agent.send(Input::Standing(now.clone())).await;
            reported = Some(now);
        }
        tokio::select! {
            () = follower.stop.cancelled() => return,
            changed = group.changed(), if !has_failed => {
                let fatal = group.borrow_and_update().fatal.clone();
                if let Some(reason) = fatal.filter(|_| !follower.stop.is_cancelled()) {
                    has_failed = true;
                    if let Some(advice) = full_disk::stopped_store(&follower.consensus, &follower.data) {
                        tracing::error!(%reason, advice, "this host does not vote until it can write again");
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
        if reads_own_log(&follower, &group) {
            remember_group(&follower, &group);
            own_log(&follower).await;
            continue;
        }
        if reported.elapsed()
            > if follower.agent.has_slice() {
                protocol::uplink::suspect_after(follower.agent.lock().ledger())
            } else {
                BELIEVED_FOR
            }
        {
            forget_leader(&follower);
        }
        let Some(mut source) = subscribe(&follower, tried).await else {
            tried = pause(&follower, tried).await;
            continue;
        };
        let from = source.voter();
        let before = follower.raft.followed.borrow().clone();
        let why = tokio::select! {
            why = follow(&follower, &mut source, &mut reported) => why,
            () = voter_search::compare_regularly(&follower.voter_search, from) => continue,
        };
        tracing::debug!(%from, ?why, "the follow stream ended");
        if why != End::Replaced {
            follower.health.uplink.give_up(from);
        }
        if is_large(&follower) && source.has_frames() {
            tried = 0;
            tokio::time::sleep(AGAIN).await;
            continue;
        }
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
    // A member of the group catches up with its log, which needs no copy.
    let has_log = reads_own_log(follower, &follower.consensus.status().borrow().clone());
    if !has_log && own.position().index > follower.agent.lock().ledger().position().index {
        match consensus::run_blocking(|| Box::new(Arc::unwrap_or_clone(own))).await {
            Ok(ledger) => follower.agent.send(Input::Restored(ledger)).await,
            Err(error) => tracing::error!(%error, "could not copy the ledger"),
        }
    }
}

fn is_large(follower: &LogFollower) -> bool {
    follower.net.book().is_large()
}

/// A new voter first replaces its slice.
fn reads_own_log(follower: &LogFollower, group: &consensus::GroupStatus) -> bool {
    follower.raft.takes_part(group) && !follower.agent.has_slice()
}

/// Waits before another voter is tried, and counts the attempt.
async fn pause(follower: &LogFollower, tried: u64) -> u64 {
    // A small mesh can afford to find its voters at once.
    let pause = if is_large(follower) {
        follower.health.uplink.pause(tried)
    } else {
        super::backoff::pause(AGAIN, tried.min(3))
    };
    tokio::select! {
        () = follower.stop.cancelled() => {}
        () = tokio::time::sleep(pause) => {}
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
                Some(FeedItem::Committed(position, entry)) => {
                    let input = Input::Committed { position, entry: entry.map(|entry| *entry) };
                    follower.agent.send(input).await;
                }
                Some(FeedItem::Snapshot(_, ledger)) => restore(follower, ledger.to_vec()).await,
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

async fn restore(follower: &LogFollower, bytes: Vec<u8>) {
    if let Some(ledger) = node_uplinks::receiver::decode_snapshot(bytes).await {
        follower.agent.send(Input::Restored(ledger)).await;
    }
}

/// Subscribes to a voter. Each attempt makes a new choice.
async fn subscribe(follower: &Arc<LogFollower>, tried: u64) -> Option<Receiver<'_>> {
    let votes_now = follower.raft.followed.borrow().voters.clone();
    if (tried + 1).is_multiple_of(if is_large(follower) {
        SEARCH_EVERY_IF_LARGE
    } else {
        SEARCH_EVERY
    }) {
        voter_search::search(&follower.voter_search, tried).await;
    }
    let allowed = follower.trust.chain().voters();
    let (uplink, may_vote) = (&follower.health.uplink, allowed.contains_key(&follower.me));
    let own = uplink.voter().filter(|_| !may_vote);
    let voter = own.or_else(|| choose(follower.me, allowed.into_keys(), &votes_now, tried))?;
    match Receiver::subscribe(uplink, voter, may_vote).await {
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
async fn follow(follower: &LogFollower, source: &mut Receiver<'_>, reported: &mut Instant) -> End {
    let mut group = follower.consensus.status();
    let may_vote = follower.trust.chain().may_vote(follower.me);
    loop {
        let frame = tokio::select! {
            () = follower.stop.cancelled() => return End::Replaced,
            frame = source.next() => frame,
            // The channel closes when a full disk stops the store. This host then keeps following.
            Ok(()) = group.changed() => {
                let now = group.borrow_and_update().clone();
                if reads_own_log(follower, &now) {
                    return End::Replaced;
                }
                continue;
            }
        };
        let trust = follower.trust.chain();
        let taken = match frame {
            Ok(_) if !trust.may_vote(source.voter()) => Err(End::Failed("it may no longer vote")),
            Ok(_) if trust.may_vote(follower.me) != may_vote && is_large(follower) => {
                Err(End::Replaced)
            }
            Ok(frame) => source.take(frame).await,
            Err(end) => Err(end),
        };
        match taken {
            Ok(Some(status)) => {
                *reported = Instant::now();
                follower
                    .raft
                    .followed
                    .send_if_modified(|known| std::mem::replace(known, status) != *known);
            }
            Ok(None) if follower.agent.has_slice() => {
                follower.applied.send_replace(follower.agent.lock().ledger().position().index);
            }
            Ok(None) => {}
            Err(end) => return end,
        }
    }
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
        use node_uplinks::frames::Frame;
        use protocol::record::Position;
        let bytes = |frame| protocol::codec::encode(&frame).split_off(1);
        assert_eq!(bytes(Frame::Committed(Position { index: 9, term: 3 }, None)), [0, 9, 3, 0]);
        assert_eq!(bytes(Frame::Snapshot { part: vec![8], last: false }), [1, 1, 8, 0]);
        let leader = PeerId::from_random(5);
        let (voters, learners) = ([(leader, RaftId(7))].into(), [].into());
        let raft_status = Frame::RaftStatus { term: 3, leader: Some(leader), voters, learners };
        assert_eq!(bytes(raft_status), [2, 3, 1, 5, 1, 5, 7, 0]);
    }
}
