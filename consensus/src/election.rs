//! Leader election: decides when to stand for election, and when a leader has to stop sending.
//!
//! openraft can decide this itself, but it draws its random election timeout only once, at startup,
//! and checks it only every 1.5 heartbeats. If two voters time out in the same tick and the one
//! with the higher id cannot win, they compete forever. So openraft's own timer is off, and this
//! module triggers the elections:
//!
//! - Each election timeout is drawn anew. It doubles after each election without a winner.
//! - Before it stands, a voter asks the others whether they would elect it (Pre-Vote, §9.6 of
//!   Ongaro's thesis). A voter that cannot win, because it is cut off or its log is too short, does
//!   not raise the term. So it does not disturb the group when it returns.
//! - A busy leader gets more time, unless its host reports that the process has ended.
//! - A leader stops sending if no majority answers it (check-quorum), even if its own messages
//!   still arrive. The others can then elect a leader that receives their answers. The old leader
//!   keeps asking whether a majority still follows it, and resumes if so.
//! - A leader that has stepped down also stops sending. It does not stand for election for a while.
//!
//! This module does not affect safety. It only decides when openraft holds an election.

use crate::{
    consensus::Inner,
    options::Options,
    raft_types::{Membership, Vote},
    rpc::Call,
};
use std::{
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::time::Instant;

/// More hosts can overload all voters at once. Another leader would not help then.
const CALM_HOSTS_MAX: usize = 32;

/// Starts the task that triggers elections. It ends with the group.
pub(crate) fn watch(inner: &Arc<Inner>) {
    tokio::spawn(Watch::new(inner).run(Arc::downgrade(inner)));
}

struct Watch {
    /// When the current vote was first seen.
    since: Instant,
    vote: Vote,
    /// The current random election timeout, without the leader's lease.
    patience: Duration,
    /// The elections since the last leader.
    elections: u32,
    /// When this leader lost its majority.
    alone_since: Option<Instant>,
    /// Since when this leader has seen an unfinished membership change.
    changing_since: Option<Instant>,
}

impl Watch {
    fn new(inner: &Inner) -> Self {
        let vote = inner.raft.metrics().borrow().vote;
        let patience = drawn(&inner.options);
        Self {
            since: Instant::now(),
            vote,
            patience,
            elections: 0,
            alone_since: None,
            changing_since: None,
        }
    }

    async fn run(mut self, watched: Weak<Inner>) {
        let mut last_index = None;
        loop {
            let Some(inner) = watched.upgrade() else { return };
            if inner.status.borrow().fatal.is_some() {
                return;
            }
            let mut status = inner.status.clone();
            // Most hosts are never part of the group, and have nothing to do on a tick.
            let takes_part = !status.borrow().voters.is_empty();
            inner.raft.runtime_config().tick(takes_part);
            let wait = self.look(&inner).await;
            let has_many_hosts =
                inner.state.borrow().ledger.roster().members().nth(CALM_HOSTS_MAX).is_some();
            let (delays, due) = (inner.lines.delays.clone(), Instant::now() + wait);
            let index = inner.log.last().map_or(0, |last| last.index);
            let entries = index.saturating_sub(last_index.replace(index).unwrap_or(index));
            drop(inner);
            if takes_part {
                tokio::time::sleep(wait).await;
                let (late, entries) =
                    if has_many_hosts { (due.elapsed(), entries) } else { (Duration::ZERO, 0) };
                delays.woke_up(late, entries);
            } else if status.wait_for(|status| !status.voters.is_empty()).await.is_err() {
                return;
            }
        }
    }

    /// Does what is due and returns the time until the next check.
    async fn look(&mut self, inner: &Inner) -> Duration {
        let (vote, leads, membership) = {
            let metrics = inner.raft.metrics();
            let metrics = metrics.borrow();
            let membership = metrics.membership_config.membership().clone();
            (metrics.vote, metrics.state.is_leader(), membership)
        };
        if vote != self.vote {
            self.vote = vote;
            self.elections = if vote.committed { 0 } else { self.elections + 1 };
            self.since = Instant::now();
            self.patience = drawn(&inner.options);
        }
        if leads {
            self.check_quorum(inner, vote, &membership).await;
            // A leader without any other node has nothing to check.
            return inner.options.heartbeat * if membership.nodes().count() == 1 { 4 } else { 1 };
        }
        (self.alone_since, self.changing_since) = (None, None);
        inner.lines.pause_replication(false);
        self.stand(inner, vote, &membership).await
    }

    async fn stand(&mut self, inner: &Inner, vote: Vote, membership: &Membership) -> Duration {
        let me = inner.lines.me.0;
        if !membership.voter_ids().any(|id| id == me) {
            return inner.options.heartbeat;
        }
        let alone = membership.voter_ids().count() == 1;
        if inner.has_stepped_down() && !alone {
            return inner.options.heartbeat;
        }
        let status = !vote.committed && vote.leader_id.node_id == me;
        let heard = inner.heard.last().map_or(self.since, |heard| heard.max(self.since));
        // Only an elected leader has a lease to wait for.
        let wait = if vote.committed {
            let usual = inner.options.election_max + self.patience;
            if let Some(left) = usual.checked_sub(heard.elapsed()).filter(|_| !alone) {
                // Waking only in step with the heartbeats would make several voters stand at once.
                return left.min(inner.options.heartbeat);
            }
            if heard.elapsed() >= usual && has_busy_leader_ended(inner, vote, membership).await {
                usual
            } else {
                usual + inner.lines.delays.own_margin()
            }
        } else {
            self.patience * (1 << self.elections.saturating_sub(1).min(3))
                + inner.lines.delays.margin()
        };
        let due = heard + wait;
        let now = Instant::now();
        if inner.heard.last() > Some(heard) {
            // The leader has spoken while its host was asked.
            return inner.options.heartbeat;
        }
        // A sole voter waits for no other voter, only for its own vote to reach the disk.
        if now < due && (!alone || status) {
            // The margins can shrink meanwhile.
            return (due - now).min(inner.options.heartbeat);
        }
        self.patience = drawn(&inner.options);
        self.since = Instant::now();
        let candidate = Vote::new(vote.leader_id.term + 1, me);
        let last = inner.log.last();
        let would_win =
            inner.majority_says_yes(membership, || Call::WouldYouElect { candidate, last }).await;
        // Over a long distance, another election can end before the answers arrive.
        let has_news =
            inner.raft.metrics().borrow().vote != vote || inner.heard.last() > Some(self.since);
        if would_win && !has_news {
            tracing::info!(term = candidate.leader_id.term, waited = ?wait, "standing for election");
            if let Err(error) = inner.raft.trigger().elect().await {
                tracing::debug!(%error, "no election was held: the group has stopped on this host");
            }
        }
        self.patience.min(inner.options.heartbeat)
    }

    async fn check_quorum(&mut self, inner: &Inner, vote: Vote, membership: &Membership) {
        if inner.has_stepped_down() && membership.voter_ids().count() > 1 {
            if !inner.lines.is_replication_paused() {
                tracing::warn!("this leader has stepped down and stops sending");
                inner.lines.pause_replication(true);
            }
            return;
        }
        if inner.status.borrow().quorum {
            self.alone_since = None;
            inner.lines.pause_replication(false);
            self.finish_change(inner, membership).await;
            return;
        }
        let alone_since = *self.alone_since.get_or_insert_with(Instant::now);
        if alone_since.elapsed() < inner.options.silence_max() + inner.lines.delays.margin() {
            return;
        }
        if !inner.lines.is_replication_paused() {
            tracing::warn!("no majority answers this leader, so it stops sending");
            inner.lines.pause_replication(true);
        }
        if inner.majority_says_yes(membership, || Call::DoYouFollow(vote)).await {
            tracing::info!("a majority answers again, so this leader resumes");
            self.alone_since = None;
            inner.lines.pause_replication(false);
        }
    }
}

impl Watch {
    /// Finishes the membership change of a leader that died meanwhile. Until then, the group would
    /// also need a majority of the old voters, which may never come back.
    async fn finish_change(&mut self, inner: &Inner, membership: &Membership) {
        if membership.get_joint_config().len() < 2 {
            self.changing_since = None;
            return;
        }
        let since = *self.changing_since.get_or_insert_with(Instant::now);
        if since.elapsed() < inner.options.election_max {
            return;
        }
        // The change continues in the background if it takes longer.
        let change = inner.finish_change();
        if let Ok(Err(error)) = tokio::time::timeout(inner.options.heartbeat, change).await {
            tracing::debug!(%error, "the membership change is not finished yet");
        }
    }
}

async fn has_busy_leader_ended(inner: &Inner, vote: Vote, membership: &Membership) -> bool {
    let Some(leader) = membership.get_node(&vote.leader_id.node_id) else { return false };
    let has_ended = inner.lines.delays.load_margin() > inner.options.heartbeat
        && inner.lines.wire.has_ended(leader.peer, inner.options.heartbeat).await;
    if has_ended {
        tracing::info!(host = %leader.peer, "the leader's agent has ended, so it gets no more time");
    }
    has_ended
}

fn drawn(options: &Options) -> Duration {
    rand::random_range(options.election_min..options.election_max)
}

impl Inner {
    /// Whether this peer would vote for a candidate whose log ends with `last`. It would if it has
    /// heard no leader within the lease and the candidate's log is not shorter than its own.
    pub(crate) fn would_elect(&self, last: Option<crate::raft_types::LogId>) -> bool {
        let status = self.status.borrow();
        let heard = self.heard.last().map(|heard| heard.elapsed());
        let led = (status.is_leader && status.quorum && !self.has_stepped_down())
            || heard.is_some_and(|ago| ago < self.options.election_max);
        !led && last >= self.log.last()
    }
}
