//! Simulated leader election. If a leader loses its majority, another one is elected after a while.
//! Every agent learns of this at its own time, and the old leader perhaps last.

use super::{event_queue::Event, host::Process, raft::Raft, state::World};
use crate::coverage::CoverageGoal;
use protocol::{
    agent::{Input, RaftStatus},
    types::id::PeerId,
};
use std::time::Duration;

/// How often the state of the group is checked.
const EVERY: Duration = Duration::from_millis(100);

/// How long a leader without a majority can still believe that it leads. This is the longest
/// election timeout.
const LEASE: Duration = Duration::from_secs(2);

/// How long a leader that stepped down cannot be elected.
const STEPPED_DOWN_FOR: Duration = Duration::from_secs(10);

/// With random faults: how many of 1,000 checks cause an election although the group is healthy.
const DISTURBED_PER_MILLE: u64 = 6;

impl World<'_> {
    pub(super) fn raft_tick(&mut self) {
        self.after(EVERY, Event::RaftTick);
        let able = self
            .raft
            .leader
            .is_some_and(|leader| self.has_seat(leader) && self.has_majority(leader));
        // A voter that was cut off briefly can return with a later term. This causes an election,
        // in which the old leader may win again.
        let chaos = self.scenario.chaos.is_some() && !self.healed;
        if able && chaos && self.random.below(1_000) < DISTURBED_PER_MILLE {
            self.elect();
        } else if able {
            self.raft.election_at = None;
            if self.settled {
                return;
            }
            self.replicate();
        } else {
            let first = self.raft.elections == 0;
            let timeout = self.random.millis(1_000, 2_000);
            let at = if first { self.time } else { self.time + timeout };
            if *self.raft.election_at.get_or_insert(at) <= self.time {
                self.elect();
            }
        }
        let leader = self.working_leader();
        for place in 0..self.order.len() {
            self.report_raft_status(self.order[place], leader);
        }
        self.settled = leader
            .is_some_and(|leader| self.order.iter().all(|peer| self.lacks_nothing(*peer, leader)));
    }

    /// Whether this agent is up to date, so that the Raft group has nothing to send to it until
    /// something changes.
    fn lacks_nothing(&self, peer: PeerId, leader: PeerId) -> bool {
        let host = &self.hosts[&peer];
        let Some(process) = host.process.as_ref().filter(|_| !host.paused) else { return true };
        let committed = self.raft.committed();
        let member = self.is_in_group(peer);
        self.network.both_ways(leader, peer)
            && !process.lacks_entry(committed)
            && (!member || host.disk.logged >= committed)
            && process.degraded_since.is_none()
            && self.is_informed(process, Some(leader))
    }

    /// A leader steps down and cannot be elected for a while.
    pub(super) fn step_down(&mut self, peer: PeerId) {
        self.note(peer, "steps down");
        self.saw(CoverageGoal::SteppedDown);
        self.settled = false;
        if self.raft.leader == Some(peer) {
            self.raft.leader = None;
            self.raft.stepped_down = Some((peer, self.time + STEPPED_DOWN_FOR));
        }
    }

    /// Elects a random voter that has the whole log and reaches a majority.
    fn elect(&mut self) {
        let committed = self.raft.committed();
        let may_win: Vec<PeerId> = self
            .raft
            .voters
            .keys()
            .copied()
            // The others refuse the calls of a host that may no longer vote.
            .filter(|voter| self.has_seat(*voter) && self.raft.truth.may_vote(*voter))
            .filter(|voter| self.hosts[voter].disk.logged >= committed)
            .filter(|voter| self.has_majority(*voter))
            .filter(|voter| {
                self.raft.elections > 0
                    || self.scenario.model.voters.is_none()
                    || *voter == self.order[0]
            })
            .filter(|voter| {
                self.raft
                    .stepped_down
                    .is_none_or(|(peer, until)| peer != *voter || self.time >= until)
            })
            .collect();
        self.settled = false;
        let Some(winner) = self.random.pick(&may_win) else {
            self.raft.election_at = None;
            return;
        };
        let old_term = self.raft.term;
        let brake = self.raft.truth.whole().expect("not a slice").brake().is_some()
            && self.raft.elections > 0;
        self.saw_if(CoverageGoal::BrakeThroughAnElection, brake);
        // From now on, the new leader commits the entries. Hosts that it does not reach, perhaps
        // including the old leader, do not learn of them.
        let is_the_old_one = self.raft.leader.replace(winner) == Some(winner);
        self.settle_pending(winner, is_the_old_one);
        self.raft.term = old_term + 1 + self.random.below(2);
        self.raft.elections += 1;
        self.raft.election_at = None;
        self.raft.append_blank();
        self.note(winner, &format!("is elected in term {}", self.raft.term));
        self.replicate();
    }

    /// Sends the status of the group to an agent if it has changed. `leader` is the leader with a
    /// majority.
    fn report_raft_status(&mut self, peer: PeerId, leader: Option<PeerId>) {
        let host = &self.hosts[&peer];
        let Some(process) = host.process.as_ref().filter(|_| !host.paused) else { return };
        let leader = leader.filter(|leader| self.network.both_ways(*leader, peer));
        if leader.is_some() && process.degraded_since.is_none() && self.is_informed(process, leader)
        {
            return;
        }
        let (told, degraded) = (process.raft_status.clone(), process.degraded_since);
        let applied = process.agent.ledger().position().index;
        let (raft_status, degraded) = self.raft_status_of(peer, leader, &told, applied, degraded);
        let Some(host) = self.hosts.get_mut(&peer) else { return };
        let daemon = host.daemon();
        let Some(process) = &mut host.process else { return };
        process.degraded_since = degraded;
        // Two changes can cancel each other out, so that there is nothing to send.
        if (&raft_status.voters, &raft_status.learners) == (&self.raft.voters, &self.raft.learners)
        {
            process.members_known = self.raft.members_changed;
        }
        if raft_status != told {
            process.raft_status = raft_status.clone();
            self.give(daemon, Input::Standing(raft_status));
        }
    }

    /// Whether an agent already knows the current status. This is the usual case.
    fn is_informed(&self, process: &Process, leader: Option<PeerId>) -> bool {
        let (told, raft) = (&process.raft_status, &self.raft);
        let may_lead = process.agent.ledger().position().index >= raft.blank;
        told.leader == leader
            && told.term == raft.term
            && told.leads == (leader == Some(process.agent.info().id) && may_lead)
            && process.members_known == raft.members_changed
    }

    fn raft_status_of(
        &mut self,
        peer: PeerId,
        leader: Option<PeerId>,
        told: &RaftStatus,
        applied: u64,
        degraded: Option<Duration>,
    ) -> (RaftStatus, Option<Duration>) {
        let Raft { term, blank, .. } = self.raft;
        if let Some(leader) = leader {
            let leads = leader == peer && applied >= blank;
            // The leader knows the new term at once. The others learn of it with one of the next
            // heartbeats.
            if leader != peer && told.term != term && !self.random.percent(40) {
                return (told.clone(), degraded);
            }
            let raft_status = RaftStatus {
                term,
                leader: Some(leader),
                leads,
                voters: self.raft.voters.clone(),
                learners: self.raft.learners.clone(),
            };
            return (raft_status, None);
        }
        let since = degraded.unwrap_or(self.time);
        if told.leader.is_some() && self.time >= since + LEASE {
            let raft_status = RaftStatus { leader: None, leads: false, ..told.clone() };
            return (raft_status, Some(since));
        }
        (told.clone(), Some(since))
    }
}
