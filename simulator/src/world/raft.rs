//! The simulated Raft group: one committed log with terms, and the entries that are not committed
//! yet.
//!
//! The model assumes Raft's guarantees: there is one log, each term has at most one leader, and
//! committed entries are never lost. Everything else is random: the time of an election, the winner
//! among the possible candidates, the fate of uncommitted entries of a deposed leader, and whether
//! an answer arrives.

use super::{agentless_hosts::surgeons::Request, host::Daemon};
use crate::invariants::{Logged, able_to_attest, observation::fingerprint};
use protocol::{
    agent::{PendingFact, Proposal, voters::MemberChange},
    ledger::{
        Ledger,
        outcome::{Effect, Outcome},
    },
    record::{Entry, Position},
    types::{
        id::{IncidentId, PeerId, RaftId},
        peer_info::PeerInfo,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

/// In a large mesh, the ledger is hashed only once per this many entries, because hashing reads all
/// of it.
const FINGERPRINT_EVERY: u64 = 16;

#[derive(Debug)]
pub(crate) struct Raft {
    /// Whether the mesh is so large that replicas share ledgers.
    pub(crate) is_large: bool,
    pub(crate) log: Vec<Logged>,
    pub(crate) truth: Ledger,
    pub(crate) term: u64,
    pub(crate) leader: Option<PeerId>,
    /// The index of the leader's blank entry. The leader leads only after it has applied this
    /// entry.
    pub(crate) blank: u64,
    blanks: ReservedEntries,
    pub(crate) voters: BTreeMap<PeerId, RaftId>,
    pub(super) members_changed: u64,
    /// Members that receive the log but have no vote yet.
    pub(crate) learners: BTreeMap<PeerId, RaftId>,
    pub(crate) elections: u32,
    /// For each incident: how many hosts, without the leader, could have witnessed the silence when
    /// it was opened.
    pub(crate) able: BTreeMap<IncidentId, usize>,
    /// The time of the next election. It is canceled if the leader gets its majority back before.
    pub(super) election_at: Option<Duration>,
    /// The host that stepped down, and the time until which it cannot be elected.
    pub(super) stepped_down: Option<(PeerId, Duration)>,
    /// Entries that the leader has appended but not committed yet.
    pub(super) pending: VecDeque<Pending>,
    pub(super) last_due: Duration,
}

/// The number of log positions that are reserved for Raft's own entries. With it, a simulated log
/// can have the same positions as a real one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReservedEntries {
    /// The number of entries before the first entry of the scenario.
    pub(crate) first: u64,
    pub(crate) election: u64,
}

impl Default for ReservedEntries {
    fn default() -> Self {
        Self { first: 0, election: 1 }
    }
}

#[derive(Debug)]
pub(super) struct Pending {
    pub(super) what: What,
    pub(super) term: u64,
    pub(super) due: Duration,
    /// The voters that could receive the entry when it was appended.
    pub(super) sent_to: BTreeSet<PeerId>,
    pub(super) answer_to: Client,
}

#[derive(Debug)]
pub(super) enum What {
    Entry(Box<Entry>),
    Members(MemberChange),
}

#[derive(Debug, Clone)]
pub(crate) enum Client {
    Decision(Daemon, Proposal),
    /// An agent that forwarded a fact.
    Fact(Daemon, PendingFact),
    /// The leader's agent, which changes the members.
    Members(Daemon),
    /// An agent that sent a request for a surgeon.
    Surgeon(Box<Request>),
    /// An operator, who gets no direct answer but looks at the ledger. Also used if nobody waits
    /// for the answer.
    Operator,
}

impl Raft {
    /// Creates a group with the founder as its only voter and commits the first entries.
    pub(super) fn founded(
        founder: &PeerInfo,
        entries: Vec<Entry>,
        blanks: ReservedEntries,
        is_large: bool,
    ) -> Self {
        let mut raft = Self {
            is_large,
            log: Vec::new(),
            truth: Ledger::default(),
            term: 1,
            leader: None,
            blank: 0,
            blanks,
            voters: BTreeMap::from([(founder.id, founder.raft_id)]),
            members_changed: 0,
            learners: BTreeMap::new(),
            elections: 0,
            able: BTreeMap::new(),
            election_at: None,
            stepped_down: None,
            pending: VecDeque::new(),
            last_due: Duration::ZERO,
        };
        for _ in 0..blanks.first {
            let (_, outcome) = raft.write(1, None);
            assert!(outcome.is_ok(), "the ledger cannot reject a blank entry");
        }
        for entry in entries {
            let (_, outcome) = raft.write(1, Some(entry));
            assert!(
                outcome.is_ok(),
                "the ledger must accept the first entries of a scenario: {outcome:?}"
            );
        }
        // Only the last entry needs a hash, because no replica will ever stop at an earlier one.
        raft.take_last_fingerprint();
        raft
    }

    /// Returns the index of the last committed entry.
    pub(crate) fn committed(&self) -> u64 {
        u64::try_from(self.log.len()).unwrap_or(u64::MAX)
    }

    /// Returns the entry at an index. Indexes start at 1.
    pub(crate) fn logged(&self, index: u64) -> Option<&Logged> {
        self.log.get(usize::try_from(index.checked_sub(1)?).ok()?)
    }

    /// Hashes the current ledger, if this has not been done yet.
    pub(super) fn take_last_fingerprint(&mut self) {
        if let Some(last) = self.log.last_mut() {
            last.ledger.get_or_insert_with(|| fingerprint(&self.truth));
        }
    }

    /// Appends the blank entry of a new leader. It also commits the entries of earlier terms.
    pub(super) fn append_blank(&mut self) {
        for _ in 0..self.blanks.election {
            let (position, _) = self.append(self.term, None);
            self.blank = position.index;
        }
    }

    pub(super) fn append(&mut self, term: u64, entry: Option<Entry>) -> (Position, Outcome) {
        let (position, outcome) = self.write(term, entry);
        if !self.is_large || position.index.is_multiple_of(FINGERPRINT_EVERY) {
            self.take_last_fingerprint();
        }
        (position, outcome)
    }

    fn write(&mut self, term: u64, entry: Option<Entry>) -> (Position, Outcome) {
        let position = Position { index: self.committed() + 1, term };
        if let Some(able) = entry.as_ref().and_then(|entry| able_to_attest(&self.truth, entry)) {
            self.able.insert(self.truth.next_incident(), able);
        }
        let outcome = match &entry {
            Some(entry) => self.truth.apply(position, entry),
            None => {
                self.truth.skip(position);
                Ok(Effect::Done)
            }
        };
        self.log.push(Logged { position, entry, effect: outcome.clone().ok(), ledger: None });
        (position, outcome)
    }

    pub(super) fn change_members(&mut self, change: MemberChange) {
        self.members_changed += 1;
        match change {
            MemberChange::AddLearner(peer, id) => {
                self.learners.insert(peer, id);
            }
            MemberChange::RemoveLearner(peer, _) => {
                self.learners.remove(&peer);
            }
            MemberChange::SetVoters(voters) => {
                self.learners.retain(|peer, id| voters.get(peer) != Some(id));
                self.voters = voters;
            }
        }
    }
}
