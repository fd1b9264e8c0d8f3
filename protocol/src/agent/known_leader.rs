//! Checks whether the last known Raft leader is still plausible.
//!
//! Raft does not report that a leader is gone when no other host can be reached: an isolated voter
//! keeps the last known leader until something happens. So this module compares that leader with
//! newer information. A leader that has stopped, or that gossip does not hear, does not count.
//! Without a leader and most of the voters, there is no quorum.

use crate::{agent::context::AgentContext, types::id::PeerId};

impl AgentContext {
    /// The current leader, unless it is known to be down.
    pub fn led_by(&self) -> Option<PeerId> {
        self.raft_status.leader.filter(|leader| self.may_be_there(*leader))
    }

    /// The current leader, if it can act because a majority follows it.
    pub fn acting_leader(&self) -> Option<PeerId> {
        self.led_by().filter(|_| self.has_quorum())
    }

    /// Whether a majority follows the leader. The leader knows this by its lease. Other hosts can
    /// only estimate it from the voters that seem to be up.
    pub fn has_quorum(&self) -> bool {
        match self.led_by() {
            None => false,
            Some(leader) if leader == self.info.id => self.raft_status.leads,
            Some(_) => {
                let voters = self.raft_status.voters.keys();
                let there = voters.filter(|voter| self.may_be_there(**voter)).count();
                there * 2 > self.raft_status.voters.len()
            }
        }
    }

    /// Whether nothing indicates that this host is down: the log says that it runs, and gossip
    /// hears it. For a host in another shard, only the log counts.
    fn may_be_there(&self, peer: PeerId) -> bool {
        if peer == self.info.id {
            return true;
        }
        let roster = self.ledger.roster();
        let of_my_shard = roster
            .member(peer)
            .is_some_and(|m| m.info().gossip_shard() == self.info.gossip_shard());
        let missed =
            of_my_shard && self.gossips_with(peer) && self.view.is_alive(peer) == Some(false);
        roster.is_running(peer) && !missed
    }
}
