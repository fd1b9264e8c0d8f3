//! The inputs and the configuration of an agent.

use super::{DeliveryError, Proposal};
use crate::{
    agent::PendingFact,
    formats::report::SignedReport,
    ledger::Ledger,
    record::{
        Entry, Position, ProbeResult,
        attempt_report::{AttemptReport, EvidenceSummary},
    },
    types::{
        health_report::Observation,
        id::{IncidentId, Labels, Name, PeerId, RaftId},
        operators::Trust,
        peer_info::PeerInfo,
        report::CheckDetails,
        verdict::Verdict,
    },
};
use std::collections::{BTreeMap, BTreeSet};

/// The state of the Raft group as seen from this host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RaftStatus {
    pub term: u64,
    pub leader: Option<PeerId>,
    /// Whether this host is the leader, has applied all entries from before its term, and has a
    /// quorum.
    pub leads: bool,
    pub voters: BTreeMap<PeerId, RaftId>,
    pub learners: BTreeMap<PeerId, RaftId>,
}

/// Restrictions that this host sets for itself. They take precedence over all documents.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LocalPolicy {
    /// Runbooks that must not run on this host.
    pub denied_runbooks: BTreeSet<Name>,
    /// This host runs only checks, no steps and no commands for evidence.
    pub observe_only: bool,
}

impl LocalPolicy {
    /// Why this host runs nothing of a runbook.
    pub(crate) fn refusal(&self, runbook: &Name) -> Option<&'static str> {
        if self.observe_only {
            return Some("observe_only is set in hearten.toml");
        }
        let denied = self.denied_runbooks.contains(runbook);
        denied.then_some("denied_runbooks in hearten.toml names this runbook")
    }
}

#[derive(Debug, Clone)]
pub enum Input {
    Tick,
    Standing(RaftStatus),
    /// The next committed log entry; `None` for Raft's internal entries.
    Committed {
        position: Position,
        entry: Option<Entry>,
    },
    /// A snapshot of the ledger at a later position. It replaces the entries in between.
    Restored(Box<Ledger>),
    CheckRan {
        check: Name,
        verdict: Verdict,
        /// The first lines of the check's output.
        summary: String,
        details: CheckDetails,
    },
    /// A health report arrived, through gossip or directly.
    ReportReceived(SignedReport),
    /// Gossip's failure detector changed the state of a host. This is only a hint.
    Liveness {
        peer: PeerId,
        alive: bool,
    },
    /// The state of a peer that this agent monitors has changed.
    PeerWatchChanged {
        peer: PeerId,
        seen: ProbeResult,
    },
    /// Another agent reports the state of a peer that it monitors. Only the leader uses it.
    Suspected {
        peer: PeerId,
        seen: ProbeResult,
    },
    /// A task of this agent ran late, so its observations may be stale.
    TaskDelayed {
        /// Which task was late, and by how much.
        what: String,
    },
    Probed {
        peer: PeerId,
        seen: ProbeResult,
    },
    /// A witness answered; `seen` is `None` if it could not be reached.
    WitnessAnswered {
        witness: PeerId,
        peer: PeerId,
        seen: Option<ProbeResult>,
    },
    /// The result of a decision that this agent proposed as leader.
    Proposed {
        proposal: Proposal,
        /// The position in the log and the outcome, or the reason why the decision is not in the
        /// log.
        result: Result<(Position, crate::ledger::outcome::Outcome), String>,
    },
    /// The result of a fact that this agent forwarded to the leader.
    Forwarded {
        forwarding: PendingFact,
        /// The outcome, or the reason why it is unknown whether the log contains the fact.
        result: Result<crate::ledger::outcome::Outcome, String>,
    },
    /// The start of an attempt is recorded on disk.
    StartRecorded {
        incident: IncidentId,
        attempt: u32,
    },
    /// A voter answered whether an attempt may start.
    Confirmed {
        voter: PeerId,
        incident: IncidentId,
        attempt: u32,
        /// Why the voter does not agree, or could not be reached.
        answer: Result<(), String>,
    },
    Finished {
        incident: IncidentId,
        attempt: u32,
        report: AttemptReport,
    },
    EvidenceTaken {
        incident: IncidentId,
        evidence: EvidenceSummary,
    },
    /// The result of sending a notification.
    NoticeSent {
        incident: IncidentId,
        notice: u32,
        /// The response of the channel, or an error if it was not delivered.
        result: Result<String, DeliveryError>,
    },
    /// A membership change of the Raft group has ended.
    MembersChanged(Result<(), String>),
    /// The external dead man's switch has answered the leader's check-in, or the check-in failed.
    CheckedIn(Result<(), String>),
    Facts(BTreeMap<String, String>),
    Configured {
        labels: Labels,
        policy: LocalPolicy,
    },
    /// The agent is about to stop on purpose. With `for_good`, the host leaves the mesh.
    Stopping {
        for_good: bool,
    },
    /// A run has found more than its verdict. This comes right before its [`Self::CheckRan`].
    CheckObserved {
        check: Name,
        observation: Observation,
    },
    /// The process, unit or container behind a check has ended.
    ServiceEnded {
        check: Name,
        /// Whether it is certain that no one wanted this, and that nothing else starts it again.
        is_crash: bool,
    },
    /// The answer to [`Output::SaveLocalStarts`](super::Output::SaveLocalStarts).
    LocalStartsSaved(Result<(), String>),
    /// An outage needs new results of these checks.
    ChecksDue(Vec<Name>),
}

#[derive(Debug, Clone)]
pub struct AgentConfig {
    pub card: PeerInfo,
    /// The operator keys that this host pinned when it joined. It runs only documents signed with
    /// them.
    pub trust: Trust,
    pub policy: LocalPolicy,
    /// The ledger as of the last position that this host has stored.
    pub ledger: Ledger,
    pub started: BTreeSet<(IncidentId, u32)>,
}

impl AgentConfig {
    pub const fn info(&self) -> &PeerInfo {
        &self.card
    }
}
