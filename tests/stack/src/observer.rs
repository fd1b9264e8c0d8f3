//! Observes every step of every agent and checks the simulator's invariants.

use node_daemon::StepObserver;
use protocol::{
    agent::{Agent, Input, Output, RaftStatus},
    document::bundle::Source,
    ledger::Ledger,
    record::{Entry, Position},
    types::{
        id::{IncidentId, Name, PeerId, RaftId},
        verdict::Verdict,
    },
};
use sha2::{Digest, Sha256};
use simulator::invariants::{
    self, AttemptKey, Broken, CallingJob, Logged, Observed, able_to_attest,
    invariant::{AgentStep, Invariant},
    observation::fingerprint,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

/// Locks a mutex. Ignores poisoning, because the data is still valid after a panic.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The observed state of a mesh and the state of its services.
pub struct Observer {
    names: BTreeMap<PeerId, String>,
    order: Vec<PeerId>,
    documents: Vec<Source>,
    /// The failing checks and their verdicts.
    pub broken: BTreeMap<(PeerId, Name), Verdict>,
    /// The running attempts, each with the host that it repairs.
    pub executions: BTreeMap<AttemptKey, PeerId>,
    /// How often each notification was received.
    pub received: BTreeMap<AttemptKey, u32>,
    pub channel_up: bool,
    /// Hosts that a step has switched on.
    pub switched_on: BTreeSet<PeerId>,
    pub running: BTreeSet<PeerId>,
    /// The side of each host while the network is partitioned.
    pub parts: Option<BTreeMap<PeerId, usize>>,
    pub clocks_jumped: bool,
    pub steps: u64,
    log: Vec<Logged>,
    truth: Ledger,
    ahead: BTreeMap<u64, (Position, Option<Entry>)>,
    replicas: BTreeMap<PeerId, Ledger>,
    raft_statuses: BTreeMap<PeerId, RaftStatus>,
    voters: BTreeMap<PeerId, RaftId>,
    terms: BTreeSet<u64>,
    able: BTreeMap<IncidentId, usize>,
    invariants: Vec<Box<dyn Invariant>>,
    /// The first violated invariant.
    pub violation: Option<Broken>,
    digest: Sha256,
    /// The history, if it is recorded.
    pub history: Option<Vec<String>>,
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Eye({} steps)", self.steps)
    }
}

impl Observer {
    /// Creates an observer for these peers and documents. `keep` records the history.
    pub fn new(names: Vec<(PeerId, String)>, documents: Vec<Source>, keep: bool) -> Self {
        Self {
            order: names.iter().map(|(peer, _)| *peer).collect(),
            names: names.into_iter().collect(),
            documents,
            broken: BTreeMap::new(),
            executions: BTreeMap::new(),
            received: BTreeMap::new(),
            channel_up: true,
            switched_on: BTreeSet::new(),
            running: BTreeSet::new(),
            parts: None,
            clocks_jumped: false,
            steps: 0,
            log: Vec::new(),
            truth: Ledger::default(),
            ahead: BTreeMap::new(),
            replicas: BTreeMap::new(),
            raft_statuses: BTreeMap::new(),
            voters: BTreeMap::new(),
            terms: BTreeSet::new(),
            able: BTreeMap::new(),
            invariants: invariants::all(),
            violation: None,
            digest: Sha256::new(),
            history: keep.then(Vec::new),
        }
    }

    pub fn peer_called(&self, name: &str) -> Option<PeerId> {
        self.names.iter().find(|(_, called)| *called == name).map(|(peer, _)| *peer)
    }

    pub fn peers_in_order(&self) -> Vec<PeerId> {
        self.order.clone()
    }

    /// Returns the number of known voters.
    pub fn voters(&self) -> usize {
        self.voters.len()
    }

    /// Records that an agent has started or died.
    pub fn lives(&mut self, peer: PeerId, lives: bool) {
        self.note(&format!("{} {}", self.names[&peer], if lives { "begins" } else { "dies" }));
        if lives {
            self.running.insert(peer);
        } else {
            self.running.remove(&peer);
            self.replicas.remove(&peer);
            self.raft_statuses.remove(&peer);
        }
    }

    pub fn note(&mut self, what: &str) {
        let line = format!("{:?} {what}", self.time());
        self.digest.update(line.as_bytes());
        self.digest.update(b"\n");
        if let Some(history) = &mut self.history {
            history.push(line);
        }
    }

    /// Returns a hash of the whole history.
    pub fn digest(&self) -> String {
        let bytes = self.digest.clone().finalize();
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Checks the invariants for the end of a run, when all incidents should be over.
    pub fn at_end(&mut self) {
        let mut invariants = std::mem::take(&mut self.invariants);
        for invariant in &mut invariants {
            if self.violation.is_none()
                && let Err(what) = invariant.at_end(self)
            {
                self.violation = Some(Broken { invariant: invariant.name(), what });
            }
        }
        self.invariants = invariants;
    }

    fn saw(&mut self, peer: PeerId, agent: &Agent, input: &Input, outputs: &[Output]) {
        self.steps += 1;
        self.note(&format!("{}: {input:?} -> {outputs:?}", self.names[&peer]));
        let mut applied = false;
        match input {
            Input::Committed { position, entry } => {
                applied = true;
                self.committed_at(*position, entry.as_ref());
            }
            Input::Restored(_) => applied = true,
            Input::Standing(raft_status) => self.stands(peer, raft_status),
            Input::Tick
            | Input::CheckRan { .. }
            | Input::ChecksDue(_)
            | Input::LocalStartsSaved(_)
            | Input::CheckObserved { .. }
            | Input::ServiceEnded { .. }
            | Input::ReportReceived(_)
            | Input::Liveness { .. }
            | Input::PeerWatchChanged { .. }
            | Input::Suspected { .. }
            | Input::TaskDelayed { .. }
            | Input::Probed { .. }
            | Input::WitnessAnswered { .. }
            | Input::Proposed { .. }
            | Input::Forwarded { .. }
            | Input::StartRecorded { .. }
            | Input::Confirmed { .. }
            | Input::Finished { .. }
            | Input::EvidenceTaken { .. }
            | Input::NoticeSent { .. }
            | Input::MembersChanged(_)
            | Input::CheckedIn(_)
            | Input::Facts(_)
            | Input::Configured { .. }
            | Input::Stopping { .. } => {}
        }
        if applied {
            self.replicas.insert(peer, agent.ledger().clone());
        }
        let agent_step = AgentStep { peer, outputs, applied };
        let mut invariants = std::mem::take(&mut self.invariants);
        for invariant in &mut invariants {
            if self.violation.is_none()
                && let Err(what) = invariant.after(self, &agent_step)
            {
                self.note(&format!("BROKEN {}: {what}", invariant.name()));
                self.violation = Some(Broken { invariant: invariant.name(), what });
            }
        }
        self.invariants = invariants;
    }

    fn stands(&mut self, peer: PeerId, raft_status: &RaftStatus) {
        if raft_status.leader.is_some() {
            self.terms.insert(raft_status.term);
        }
        if raft_status.leads {
            self.voters.clone_from(&raft_status.voters);
        }
        self.raft_statuses.insert(peer, raft_status.clone());
    }

    /// Records that an agent applied an entry. The first agent defines the committed entry, and all
    /// others must apply the same one.
    fn committed_at(&mut self, position: Position, entry: Option<&Entry>) {
        if let Some(known) = self.logged(position.index) {
            if (known.position, known.entry.as_ref()) != (position, entry) {
                let what = format!("two different entries are committed at {}", position.index);
                let invariant = "what is committed is the same everywhere";
                self.violation.get_or_insert(Broken { invariant, what });
            }
            return;
        }
        self.ahead.insert(position.index, (position, entry.cloned()));
        while let Some((position, entry)) = self.ahead.remove(&(self.committed() + 1)) {
            let effect = match &entry {
                Some(entry) => {
                    if let Some(able) = able_to_attest(&self.truth, entry) {
                        self.able.insert(self.truth.next_incident(), able);
                    }
                    // Refusals are part of the ledger's rules and the same on all hosts.
                    self.truth.apply(position, entry).ok()
                }
                None => {
                    self.truth.skip(position);
                    None
                }
            };
            let ledger = Some(fingerprint(&self.truth));
            self.log.push(Logged { position, entry, effect, ledger });
        }
    }
}

impl Observed for Observer {
    fn time(&self) -> Duration {
        turmoil::sim_elapsed().unwrap_or_default()
    }

    fn name(&self, peer: PeerId) -> String {
        self.names[&peer].clone()
    }

    fn peers(&self) -> &[PeerId] {
        &self.order
    }

    fn place(&self, peer: PeerId) -> Option<usize> {
        self.order.iter().position(|other| *other == peer)
    }

    fn runs(&self, peer: PeerId) -> bool {
        self.running.contains(&peer)
    }

    fn is_stopped(&self, _peer: PeerId) -> bool {
        false
    }

    fn replica(&self, peer: PeerId) -> Option<&Ledger> {
        // The store may already have entries that no agent has applied.
        self.replicas.get(&peer).filter(|ledger| ledger.position().index <= self.committed())
    }

    fn is_led(&self) -> bool {
        self.raft_statuses.values().any(|raft_status| raft_status.leads)
    }

    fn is_in_a_minority(&self, peer: PeerId) -> bool {
        let Some(parts) = &self.parts else { return false };
        let near = |voter: &&PeerId| parts.get(voter) == parts.get(&peer);
        self.voters.keys().filter(near).count() * 2 <= self.voters.len()
    }

    fn log(&self) -> &[Logged] {
        &self.log
    }

    fn truth(&self) -> &Ledger {
        &self.truth
    }

    fn elections(&self) -> u32 {
        u32::try_from(self.terms.len()).unwrap_or(u32::MAX)
    }

    fn able_to_attest(&self, incident: IncidentId) -> usize {
        self.able.get(&incident).copied().unwrap_or(0)
    }

    fn executions(&self) -> Box<dyn Iterator<Item = (AttemptKey, PeerId)> + '_> {
        Box::new(self.executions.iter().map(|(key, target)| (*key, *target)))
    }

    fn received(&self) -> &BTreeMap<AttemptKey, u32> {
        &self.received
    }

    fn broken(&self) -> &BTreeMap<(PeerId, Name), Verdict> {
        &self.broken
    }

    fn ailing(&self) -> BTreeSet<(PeerId, Name)> {
        self.broken.keys().cloned().collect()
    }

    fn jobs(&self) -> Vec<(String, CallingJob)> {
        Vec::new()
    }

    fn clocks_jumped(&self) -> bool {
        self.clocks_jumped
    }

    fn documents(&self) -> &[Source] {
        &self.documents
    }
}

pub struct Window {
    pub peer: PeerId,
    pub observer: Arc<Mutex<Observer>>,
}

impl StepObserver for Window {
    fn stepped(&self, agent: &Agent, input: &Input, outputs: &[Output]) {
        lock(&self.observer).saw(self.peer, agent, input, outputs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicting_committed_entries_are_a_violation() {
        let mut observer = Observer::new(Vec::new(), Vec::new(), false);
        let at = |index, term| Position { index, term };
        observer.committed_at(at(2, 1), None);
        assert_eq!(observer.committed(), 0, "what comes before it is not known yet");
        observer.committed_at(at(1, 1), None);
        assert_eq!(observer.committed(), 2);
        observer.committed_at(at(2, 1), None);
        assert!(observer.violation.is_none());
        observer.committed_at(at(2, 2), None);
        assert!(observer.violation.is_some(), "another leader's entry stands there");
    }
}
