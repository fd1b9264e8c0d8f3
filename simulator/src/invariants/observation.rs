//! The interface through which the invariants observe a mesh, simulated or real.

use protocol::ledger::outcome::Effect;
use protocol::{
    codec,
    document::bundle::Source,
    ledger::Ledger,
    record::{Entry, Position},
    types::{
        id::{IncidentId, Name, PeerId, RaftId},
        time::Timestamp,
        verdict::Verdict,
    },
};
use sha2::{Digest, Sha256};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    time::Duration,
};

#[derive(Debug)]
pub struct Logged {
    pub position: Position,
    /// The entry, or `None` for an entry of Raft itself.
    pub entry: Option<Entry>,
    /// `None` if the ledger has refused it.
    pub effect: Option<Effect>,
    /// The hash of the ledger after this entry, if it was computed.
    pub ledger: Option<[u8; 32]>,
}

impl Logged {
    pub(super) const fn opened(&self) -> Option<IncidentId> {
        if let Some(Effect::Opened(id)) = self.effect { Some(id) } else { None }
    }
}

/// Identifies an attempt by its incident and number.
pub type AttemptKey = (IncidentId, u32);

/// A simulated job that checks in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallingJob {
    pub every: Duration,
    pub began: Duration,
    pub ended: Option<Duration>,
}

/// The label of an alert that comes from a stream message. Its value is `PARTITION/OFFSET`.
pub const MESSAGE: &str = "message";

/// The messages of one partition, and which of them the log has accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flow {
    pub stream: Name,
    pub partition: u32,
    /// The offset of the next message that will arrive.
    pub end: u64,
    /// The first offset to read, according to the log. `None` until the log has it.
    pub begins: Option<u64>,
    /// The offsets of the accepted messages, in log order.
    pub taken: Vec<u64>,
}

impl Flow {
    /// Creates a partition without messages.
    pub const fn new(stream: Name, partition: u32) -> Self {
        Self { stream, partition, end: 0, begins: None, taken: Vec::new() }
    }
}

/// An operation that was handed over to a surgeon on an agentless host and then executed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    pub key: AttemptKey,
    pub by: String,
    /// The hash of the operation's id, which identifies it in the log.
    pub hash: [u8; 32],
    /// The last committed log index when the operation was handed over.
    pub committed: u64,
    /// Whether the attempt had already ended in the log at that time.
    pub was_over: bool,
    pub began: Duration,
}

/// A complete view of a mesh, which no single agent has.
pub trait Observed: Debug {
    fn time(&self) -> Duration;
    /// Returns the time of day.
    fn now(&self) -> Timestamp {
        self.truth().last_at()
    }
    fn name(&self, peer: PeerId) -> String;
    /// Returns all peers that are meant to join the mesh at some time.
    fn peers(&self) -> &[PeerId];
    fn place(&self, peer: PeerId) -> Option<usize>;
    fn runs(&self, peer: PeerId) -> bool;
    fn is_stopped(&self, peer: PeerId) -> bool;
    /// Returns the ledger of a peer, if its agent runs.
    fn replica(&self, peer: PeerId) -> Option<&Ledger>;
    fn fingerprint(&self, peer: PeerId) -> Option<[u8; 32]> {
        self.replica(peer).map(fingerprint)
    }
    fn is_led(&self) -> bool;
    /// Returns the voters and their stores. Empty if the observer does not check who votes.
    fn voters(&self) -> BTreeMap<PeerId, RaftId> {
        BTreeMap::new()
    }
    /// Whether most of these voters run, have kept their stores and reach each other.
    fn is_able(&self, _voters: &BTreeMap<PeerId, RaftId>) -> bool {
        false
    }
    /// Whether the network is partitioned and this peer is in a minority.
    fn is_in_a_minority(&self, peer: PeerId) -> bool;
    /// Whether the network may be partitioned.
    fn may_be_divided(&self) -> bool {
        true
    }
    /// Whether the mesh has no problem itself that could delay its work.
    fn is_calm(&self) -> bool {
        self.is_led() && !self.may_be_divided()
    }
    /// The host that can talk to no other one, if the mesh is calm otherwise. One direction may still work.
    fn lone_host(&self) -> Option<PeerId> {
        None
    }
    /// Returns the committed log from the first entry on.
    fn log(&self) -> &[Logged];
    fn truth(&self) -> &Ledger;
    fn elections(&self) -> u32;
    /// Returns the taps of trusted people on the buttons of messages.
    fn genuine_answers(&self) -> &[protocol::record::chat_answer::ChatAnswer] {
        &[]
    }
    /// Returns how many peers, without the leader, could have witnessed a silence when its incident
    /// was opened.
    fn able_to_attest(&self, incident: IncidentId) -> usize;
    /// Returns the running executions, with the affected host of each.
    fn executions(&self) -> Box<dyn Iterator<Item = (AttemptKey, PeerId)> + '_>;
    /// Returns how many voters, including the worker, confirmed an attempt, and how many voters the
    /// worker knows. `None` if this is not recorded.
    fn confirmed_by(&self, _worker: PeerId, _attempt: AttemptKey) -> Option<(usize, usize)> {
        None
    }
    /// Returns how often each notification arrived.
    fn received(&self) -> &BTreeMap<AttemptKey, u32>;
    /// Returns the broken services, with the verdicts of their checks.
    fn broken(&self) -> &BTreeMap<(PeerId, Name), Verdict>;
    /// Since when an admin has kept the service of a check stopped.
    fn stopped_since(&self, _service: &(PeerId, Name)) -> Option<Duration> {
        None
    }
    /// Whether the kernel of this host certainly answers all other hosts.
    fn kernel_answers(&self, _peer: PeerId) -> bool {
        false
    }
    /// Returns the attempt that has repaired a service which did not break again, and how long the
    /// service needed to start.
    fn repaired_by(&self, _service: &(PeerId, Name)) -> Option<(AttemptKey, Duration)> {
        None
    }
    /// Returns the checks that have a reason to fail.
    fn ailing(&self) -> BTreeSet<(PeerId, Name)>;
    /// Returns all jobs by name, including those that have stopped.
    fn jobs(&self) -> Vec<(String, CallingJob)>;
    fn job(&self, name: &str) -> Option<CallingJob> {
        self.jobs().into_iter().find_map(|(known, job)| (known == name).then_some(job))
    }
    /// Returns the state of each partition. Empty if streams are not simulated.
    fn flows(&self) -> &[Flow] {
        &[]
    }
    /// Returns all operations that surgeons have executed, oldest first. Empty if agentless hosts
    /// are not simulated.
    fn operations(&self) -> &[Operation] {
        &[]
    }
    fn clocks_jumped(&self) -> bool;
    fn documents(&self) -> &[Source];

    /// Returns the index of the last committed entry.
    fn committed(&self) -> u64 {
        u64::try_from(self.log().len()).unwrap_or(u64::MAX)
    }

    /// Returns the entry at an index. Indexes start at 1.
    fn logged(&self, index: u64) -> Option<&Logged> {
        self.log().get(usize::try_from(index.checked_sub(1)?).ok()?)
    }
}

/// Returns a hash of the whole ledger, to compare replicas.
pub fn fingerprint(ledger: &Ledger) -> [u8; 32] {
    Sha256::digest(codec::encode(ledger)).into()
}

/// The simulator's own ledger has applied the whole log.
pub(crate) fn whole(truth: &Ledger) -> protocol::ledger::whole::WholeLedger<'_> {
    truth.whole().unwrap_or_else(|| unreachable!("the true ledger is not a slice"))
}
