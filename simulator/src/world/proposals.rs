//! What happens to a proposal: a leader appends it, a majority commits it, and the result is sent to
//! the client that waits for it. Each of these can fail.

use super::{
    event_queue::Event,
    host::Daemon,
    raft::{Client, Pending, What},
    state::World,
};
use crate::{coverage::CoverageGoal, scenario::Disk};
use protocol::{
    agent::{Input, voters::MemberChange},
    codec, explain,
    fault_injection::{self, InjectedBug},
    ledger::{self, outcome::Outcome},
    record::{Entry, Position, Record},
    types::id::{IncidentId, PeerId, RaftId},
};
use std::time::Duration;

/// The longest time that a write takes on a slow disk.
const SLOW_DISK: Duration = Duration::from_secs(3);

impl World<'_> {
    /// Whether this host votes. A vote belongs to a store, so a host that has lost its store has
    /// none.
    pub(super) fn has_seat(&self, peer: PeerId) -> bool {
        self.raft.voters.get(&peer) == Some(&self.hosts[&peer].info.raft_id)
    }

    /// Whether this host gets the log, as a voter or learner.
    pub(super) fn is_in_group(&self, peer: PeerId) -> bool {
        let store = Some(&self.hosts[&peer].info.raft_id);
        self.has_seat(peer) || self.raft.learners.get(&peer) == store
    }

    /// Whether this host and enough voters reach each other for a majority.
    pub(super) fn has_majority(&self, peer: PeerId) -> bool {
        let hear = |voter: &&PeerId| {
            let host = &self.hosts[*voter];
            let works = host.is_active() && host.can_write() && self.has_seat(**voter);
            works && self.network.both_ways(peer, **voter)
        };
        let agree = self.raft.voters.keys().filter(hear).count();
        let half = self.raft.voters.len() / 2;
        let least =
            if fault_injection::is_active(InjectedBug::QuorumOffByOne) { half } else { half + 1 };
        let host = &self.hosts[&peer];
        host.is_active() && host.can_write() && agree >= least
    }

    /// Returns the leader if it has a majority. Systems outside of the mesh get no other answer.
    pub(super) fn working_leader(&self) -> Option<PeerId> {
        self.raft.leader.filter(|leader| self.has_majority(*leader))
    }

    /// Sends a record from outside of the mesh to the leader. Returns `false` if there is none.
    pub(super) fn submit(&mut self, record: Record) -> bool {
        let Some(leader) = self.working_leader() else { return false };
        let at = self.hosts[&leader].log_now(self.time);
        let entry = Entry { at, by: leader, term: self.raft.term, record };
        self.propose(leader, entry, Client::Operator);
        true
    }

    /// Appends an entry for a host that believes it leads.
    pub(super) fn propose(&mut self, by: PeerId, entry: impl Into<Entry>, answer_to: Client) {
        self.append_at(by, What::Entry(Box::new(entry.into())), answer_to);
    }

    /// Changes the members for a host that believes it leads.
    pub(super) fn change_members(&mut self, by: Daemon, change: MemberChange) {
        let is_behind = |(peer, store): (&PeerId, &RaftId)| {
            self.raft.voters.get(peer) != Some(store)
                && self.hosts[peer].disk.logged < self.raft.committed()
        };
        let refusal = match &change {
            MemberChange::SetVoters(voters) if voters.iter().any(is_behind) => {
                Some("a learner does not have the whole log yet")
            }
            MemberChange::AddLearner(peer, _) if !self.network.both_ways(by.peer, *peer) => {
                Some("the host is not reached")
            }
            MemberChange::SetVoters(_)
            | MemberChange::AddLearner(..)
            | MemberChange::RemoveLearner(..) => None,
        };
        match refusal {
            Some(why) => self.answer(&Client::Members(by), Err(why.to_owned())),
            None => self.append_at(by.peer, What::Members(change), Client::Members(by)),
        }
    }

    fn append_at(&mut self, by: PeerId, what: What, answer_to: Client) {
        if self.raft.leader != Some(by) {
            // A deposed leader either gets an error or waits for an answer that never arrives.
            self.saw(CoverageGoal::DeposedLeaderProposes);
            if self.random.percent(50) {
                self.answer(&answer_to, Err("not the leader any more".to_owned()));
            }
            return;
        }
        let disk = self.disk_takes(by);
        let there = self.network.reliable_delay(&mut self.random);
        let back = self.network.reliable_delay(&mut self.random);
        let due = (self.time + disk + there + back).max(self.raft.last_due);
        self.raft.last_due = due;
        let term = self.raft.term;
        let voters = self.raft.voters.keys().copied();
        let hears = |voter: &PeerId| {
            let host = &self.hosts[voter];
            let works = host.is_active() && host.can_write() && self.has_seat(*voter);
            works && self.network.open(by, *voter)
        };
        let sent_to = voters.filter(hears).collect();
        self.raft.pending.push_back(Pending { what, term, due, sent_to, answer_to });
        self.queue.push(due, Event::Commit);
    }

    /// Returns how long a host needs to make a write durable.
    pub(super) fn disk_takes(&mut self, peer: PeerId) -> Duration {
        let slow = self.hosts[&peer].disk.health == Disk::Slow;
        let longest =
            if slow { SLOW_DISK.max(self.scenario.disk_max) } else { self.scenario.disk_max };
        self.random.between(Duration::from_micros(200), longest)
    }

    /// Commits the entries that are due, if the leader still has a majority.
    pub(super) fn try_to_commit(&mut self) {
        let Some(leader) = self.raft.leader else { return };
        while self.raft.pending.front().is_some_and(|pending| pending.due <= self.time) {
            if !self.has_majority(leader) {
                // Raft retries until the majority is back or another host leads.
                self.after(Duration::from_millis(100), Event::Commit);
                return;
            }
            if let Some(pending) = self.raft.pending.pop_front() {
                self.commit(pending, true);
            }
        }
    }

    fn commit(&mut self, pending: Pending, answered: bool) {
        let Pending { what, term, answer_to, .. } = pending;
        let entry = match what {
            What::Entry(entry) => Some(*entry),
            What::Members(change) => {
                self.raft.change_members(change);
                None
            }
        };
        // The incident that the entry opens or is about.
        let next = self.raft.truth.next_incident();
        let incident = entry.as_ref().and_then(|it| it.record.incident()).unwrap_or(next);
        let known = self.raft.truth.incidents().get(&incident).map_or(0, |it| it.timeline.len());
        let (position, outcome) = self.raft.append(term, entry.clone());
        let mut covered = entry.clone();
        if let Some(Entry { record: Record::PeerStarted { peer }, .. }) = &mut covered {
            self.hosts[&peer.id].start_for_digest(peer);
        }
        self.trace.mix_entry(&codec::encode(&(position, &covered, &outcome)));
        if let Some(entry) = &entry {
            self.see_committed(position, entry, &outcome);
            self.tell_news(incident, known);
            if matches!(entry.record, Record::DocumentsApplied { .. }) {
                self.surgeons_appear();
            }
        }
        self.trace.note(
            self.time,
            "--",
            format_args!("commits {}.{} {entry:?}: {outcome:?}", position.term, position.index),
        );
        self.replicate();
        if answered {
            self.answer(&answer_to, Ok((position, outcome)));
        }
    }

    /// Adds to the tale what is new in the timeline of an incident.
    fn tell_news(&mut self, id: IncidentId, known: usize) {
        let Some(incident) = self.raft.truth.incidents().get(&id) else { return };
        let news = incident.timeline.iter().skip(known);
        let reported = |line| format!("{id}: {}", explain::line(&self.raft.truth, incident, line));
        let (who, news) = (self.name(incident.peer), news.map(reported).collect::<Vec<String>>());
        news.iter().for_each(|text| self.tell(&who, text));
    }

    /// Decides the fate of pending entries after an election. Some have reached the new leader and
    /// are committed in the old term. The others are lost.
    pub(super) fn settle_pending(&mut self, winner: PeerId, is_the_old_one: bool) {
        let count = u64::try_from(self.raft.pending.len()).unwrap_or(u64::MAX);
        let may_have = |pending: &&Pending| pending.sent_to.contains(&winner);
        let reached = self.raft.pending.iter().take_while(may_have).count();
        let reached = u64::try_from(reached).unwrap_or(u64::MAX);
        // A leader that is elected again still has all its own entries.
        let survive = if is_the_old_one { reached } else { self.random.below(reached + 1) };
        self.saw_if(CoverageGoal::SuccessorCommits, survive > 0);
        self.saw_if(CoverageGoal::DecisionLost, survive < count);
        for _ in 0..survive {
            if let Some(pending) = self.raft.pending.pop_front() {
                let answered = self.random.percent(30);
                self.commit(pending, answered);
            }
        }
        for lost in std::mem::take(&mut self.raft.pending) {
            if self.random.percent(30) {
                self.answer(&lost.answer_to, Err("the leader changed".to_owned()));
            }
        }
    }

    /// Sends the result to the waiting client, if it can be reached.
    pub(super) fn answer(&mut self, client: &Client, result: Result<(Position, Outcome), String>) {
        let (daemon, input) = match client.clone() {
            Client::Decision(daemon, proposal) => (daemon, Input::Proposed { proposal, result }),
            Client::Members(daemon) => (daemon, Input::MembersChanged(result.map(|_committed| ()))),
            Client::Fact(daemon, forwarding) => {
                let result = result.map(|(_position, outcome)| outcome);
                (daemon, Input::Forwarded { forwarding, result })
            }
            Client::Surgeon(request) => return self.answer_surgeon(request, result),
            Client::Operator => return,
        };
        let from = self.raft.leader.unwrap_or(daemon.peer);
        if self.network.open(from, daemon.peer) {
            let delay = self.network.reliable_delay(&mut self.random);
            self.after(delay, Event::Give(daemon, Box::new(input)));
        }
    }

    /// A forwarded fact arrives at the host that its author considers the leader.
    pub(super) fn forward_arrives(&mut self, client: Client, by: PeerId, to: PeerId, entry: Entry) {
        if !self.hosts[&to].is_active() {
            return;
        }
        if let Err(refusal) = ledger::record_limits::may_forward(by, &entry) {
            self.answer(&client, Err(refusal.to_string()));
        } else if self.raft.leader == Some(to) {
            // The leader sets the timestamp, so that no other host's clock affects the log.
            let at = self.hosts[&to].log_now(self.time);
            self.propose(to, Entry { at, ..entry }, client);
        } else {
            self.answer(&client, Err("not the leader".to_owned()));
        }
    }
}
