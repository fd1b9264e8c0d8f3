//! The status of the Raft group, as this peer sees it.
//!
//! It is computed from openraft's metrics when they change and at every heartbeat. The heartbeat is
//! necessary because the loss of a quorum causes no event.

use crate::{
    delays::Delays,
    options::{Options, millis},
    raft_types::{Group, Member, Raft, StoredMembership, learners, voters},
};
use openraft::{RaftMetrics, RaftTypeConfig};
use parking_lot::Mutex;
use protocol_records::Position;
use protocol_types::id::{PeerId, RaftId};
use std::{collections::BTreeMap, sync::Arc};
use tokio::{sync::watch, task::AbortHandle, time::Instant};

type Metrics = RaftMetrics<<Group as RaftTypeConfig>::NodeId, Member>;

/// The status of the Raft group, as one peer sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupStatus {
    pub term: u64,
    /// The leader, if this peer knows it.
    pub leader: Option<PeerId>,
    /// Whether this peer leads. This can be outdated: call
    /// [`confirm_leadership`](crate::Consensus::confirm_leadership) before acting on it.
    pub is_leader: bool,
    /// Whether a majority is probably available. On the leader: a majority answered within the last
    /// `election_max`. On other members: the leader was heard within `election_max + election_min`.
    pub quorum: bool,
    /// The voters and their stores. During a change, this includes the voters of both
    /// configurations.
    pub voters: BTreeMap<PeerId, RaftId>,
    pub learners: BTreeMap<PeerId, RaftId>,
    /// Whether a membership change is in progress. If the leader that started it is gone, the next
    /// one finishes it.
    pub changing: bool,
    /// The last log position that the local ledger has applied.
    pub applied: Position,
    /// The index of the last entry in the local log.
    pub last_log: u64,
    /// On the leader only: how far each other member is behind.
    pub lags: BTreeMap<RaftId, Lag>,
    /// Why the group has stopped permanently on this host. The agent should report this and exit:
    /// the store accepts no writes until it is opened again.
    pub fatal: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lag {
    /// The number of entries that the member has not confirmed.
    pub entries: u64,
    /// Whether the member has ever answered this leader.
    pub answered: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Heard(Arc<Mutex<Option<Instant>>>);

impl Heard {
    pub(crate) fn now(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    pub(crate) fn last(&self) -> Option<Instant> {
        *self.0.lock()
    }
}

/// Starts a task that keeps the status up to date.
pub(crate) fn keep(
    raft: &Raft,
    options: Options,
    heard: Heard,
    delays: Delays,
) -> (watch::Receiver<GroupStatus>, AbortHandle) {
    let mut metrics = raft.metrics();
    let first = status(&metrics.borrow_and_update(), &options, &heard, &delays);
    let (raft_statuses, followed) = watch::channel(first);
    let task = tokio::spawn(async move {
        loop {
            // Only a quorum of several voters can end without an event.
            let has_quorum = {
                let status = raft_statuses.borrow();
                status.quorum && !(status.is_leader && status.voters.len() == 1)
            };
            let ended = tokio::select! {
                changed = metrics.changed() => changed.is_err(),
                () = tokio::time::sleep(options.heartbeat), if has_quorum => false,
            };
            let mut now = status(&metrics.borrow_and_update(), &options, &heard, &delays);
            if ended && now.fatal.is_none() {
                now.fatal = Some("the group has been stopped".to_owned());
            }
            raft_statuses.send_if_modified(|before| {
                let differs = *before != now;
                if differs {
                    *before = now;
                }
                differs
            });
            if ended {
                return;
            }
        }
    });
    (followed, task.abort_handle())
}

fn status(metrics: &Metrics, options: &Options, heard: &Heard, delays: &Delays) -> GroupStatus {
    let membership: &StoredMembership = &metrics.membership_config;
    let i_lead = metrics.state.is_leader();
    let last_log = metrics.last_log_index.unwrap_or(0);
    let fatal = metrics.running_state.as_ref().err().map(ToString::to_string);
    let quorum = if i_lead {
        metrics
            .millis_since_quorum_ack
            .is_some_and(|ago| ago <= millis(options.election_max + delays.margin()))
    } else {
        heard
            .last()
            .is_some_and(|last| last.elapsed() <= options.silence_max() + delays.own_margin())
    };
    let lags = metrics.replication.iter().flatten().filter(|(id, _)| **id != metrics.id);
    GroupStatus {
        term: metrics.current_term,
        leader: metrics
            .current_leader
            .and_then(|leader| crate::raft_types::owner(membership, RaftId(leader))),
        is_leader: i_lead && fatal.is_none(),
        quorum: quorum && fatal.is_none(),
        voters: voters(membership),
        learners: learners(membership),
        changing: membership.membership().get_joint_config().len() > 1,
        applied: metrics.last_applied.as_ref().map(crate::raft_types::position).unwrap_or_default(),
        last_log,
        lags: lags
            .map(|(id, matched)| {
                // Indexes start at 0, so a member without any entry lags by one more.
                let held = matched.map_or(0, |matched| matched.index + 1);
                let entries = (last_log + 1).saturating_sub(held);
                (RaftId(*id), Lag { entries, answered: matched.is_some() })
            })
            .collect(),
        fatal,
    }
}
