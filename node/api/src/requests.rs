//! The requests that a command can send to the agent, and their answers.
//!
//! No request can introduce a new program to run: documents and orders arrive signed, and the agent
//! passes them on unchanged. An older agent answers an unknown request with an error.

use crate::{exit_code::Exit, upgrade::UpgradeRequest};
use protocol::{
    document::{
        bundle::{SignedBundle, Source},
        signatures::Endorsed,
    },
    history::Period,
    ledger::statistics::Grouping,
    record::{
        check_request::SignedCheckRequest, evidence_request::SignedEvidenceRequest,
        operator_command::SignedOrder, proposal::Proposal, trust_document::SignedTrust,
    },
    types::{
        document_key::DocumentKey,
        id::{IncidentId, Labels, Name, PeerId},
        refusal::Refusal,
        time::Timestamp,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A question that an agent answers from its own knowledge, see [`crate::queries::answer`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Query {
    Status,
    Peers,
    /// Hosts have a name and an id. Queries accept both.
    Peer {
        name: String,
    },
    /// The latest changes and crashes, as the hosts tell them.
    Events {
        peer: Option<String>,
    },
    Incidents {
        /// Only incidents that are not over.
        open: bool,
        /// Only incidents of this host.
        peer: Option<String>,
        /// Only incidents opened since then.
        since: Option<Timestamp>,
    },
    Incident {
        id: IncidentId,
    },
    /// The story of an incident.
    Explain {
        id: IncidentId,
    },
    /// Why a check on a host doesn't lead to a repair.
    WhyNot {
        check: Name,
        peer: String,
    },
    Documents,
    Document {
        key: DocumentKey,
    },
    /// All revisions of the documents.
    History,
    /// What an operator needs for signing.
    Mesh,
    /// The revisions that admins endorse when they change the operators.
    RevisionsInUse,
    /// The changes that wait for a review.
    Proposals,
    /// What these documents would change.
    Preview {
        sources: Vec<Source>,
    },
    /// The differences between two revisions. 0 is the empty mesh, and `None` the latest revision.
    Difference {
        from: u64,
        to: Option<u64>,
    },
    /// The documents that restore an earlier revision.
    Rollback {
        revision: u64,
    },
    Checks,
    Runbooks,
    /// A dry run of a runbook.
    Plan {
        runbook: Name,
        peer: String,
    },
    Maintenances,
    Alerts,
    Jobs,
    Job {
        name: String,
    },
    AgentlessHosts,
    /// The members of the Raft group.
    RaftMembers,
    Counters,
    Stats {
        by: Grouping,
        days: u32,
    },
    Secrets,
    /// The hosts with their public keys.
    Recipients,
    /// What `hearten connect` needs.
    MeshAddress,
    /// The texts of all documents.
    Sources,
    /// What a rehearsal needs: the incidents since then, or the one with this ID.
    Past {
        since: Timestamp,
        id: Option<IncidentId>,
    },
    TrackRecord {
        runbook: Name,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// The evidence that was collected before a repair. Another host may have it. With `part`, the
    /// answer is the part of a file that has this hash.
    Evidence { request: SignedEvidenceRequest, part: Option<[u8; 32]> },
    /// How far Kafka topics have been read. Only the leader knows the errors.
    Streams,
    /// Runs a check once on this host.
    RunCheck { name: Name },
    /// Sends a test message from this host.
    TestNotifier { name: Name },
    /// Makes documents the next revision.
    Apply { bundle: SignedBundle },
    /// Gives an order to the mesh.
    Order { order: SignedOrder },
    /// Changes which hosts may vote.
    ChangeTrust { trust: SignedTrust },
    /// Changes the operators, their keys, or the number of signatures.
    ChangeOperators { trust: SignedTrust, endorsed: Endorsed },
    /// Stores a change until enough operators have signed it.
    Propose { proposal: Box<Proposal> },
    /// Keeps an invitation open for a moment. Returns the key of the browser that has used it.
    Invite { code: String },
    /// Lists signed actions and rejected connections.
    Audit { filter: crate::audit::Filter },
    /// Verifies the audit log of this host.
    VerifyAudit,
    /// Replaces the audit log of this host with the one that most voters sign.
    RepairAudit,
    /// Looks for problems with the other hosts and the notifiers.
    Diagnose,
    /// Pauses or resumes a job.
    PauseJob { name: String, pauses: bool },
    /// Raises or clears an alert from this host.
    ReportAlert { alert: LocalAlert },
    /// Passes a request of `hearten upgrade` to a host. Default: this one.
    Upgrade { host: Option<PeerId>, request: UpgradeRequest },
    /// Removes this host from the mesh for good.
    Leave,
    /// The encoded ledger in Base64, for a backup.
    Ledger,
    /// Asks all hosts which data they have.
    RecoverySurvey,
    /// Starts the epoch of this trust document with the data of this host.
    Recover { trust: SignedTrust },
    /// Starts, changes or ends a pause of this host's repairs.
    PauseHost { pause: protocol::record::pause::Pause },
    /// Asks all hosts what they run, and which of these programs they have.
    Discover { programs: BTreeSet<String> },
    /// Runs a check once on any host.
    RunCheckOn { request: SignedCheckRequest },
    /// What the running step of an incident has printed so far.
    StepOutput { incident: IncidentId },
    /// Asks the hosts of a check for its history: one host, or all with these labels.
    CheckHistory { name: Name, period: Period, host: Option<String>, labels: Labels },
    /// Like `Invite`. Also returns the code with which the browser goes on to the next address.
    InviteEverywhere { code: String },
    /// Keeps the result of a drill for the web pages.
    KeepDrill { report: protocol::drill_report::DrillReport },
    /// Waits until the hosts have run the checks of a revision, and have recorded their files. Names those that have not.
    Protect { revision: u64 },
    #[serde(untagged)]
    Query(Query),
}

impl From<Query> for Request {
    fn from(query: Query) -> Self {
        Self::Query(query)
    }
}

impl Request {
    /// How long the agent may take to answer. It may have to wait for a leader, or for a slow check
    /// or notifier.
    pub const fn patience(&self) -> Duration {
        let is_slow = matches!(
            self,
            Self::RunCheck { .. }
                | Self::RunCheckOn { .. }
                | Self::TestNotifier { .. }
                | Self::Audit { .. }
                | Self::VerifyAudit
                | Self::Discover { .. }
                | Self::Protect { .. }
                | Self::RepairAudit
        );
        if let Self::Upgrade { request, .. } = self {
            // A hanging agent must not delay a rollback. But a download can be slow.
            return Duration::from_secs(if matches!(request, UpgradeRequest::State) {
                5
            } else {
                15 * 60
            });
        }
        if let Self::PauseHost { .. } = self {
            // apt waits for this.
            return Duration::from_secs(3);
        }
        Duration::from_secs(if is_slow { 15 * 60 } else { 60 })
    }
}

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    pub exit_code: Exit,
    /// What is wrong and what to do.
    pub message: String,
}

impl Failure {
    pub fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self { exit_code: exit, message: message.into() }
    }

    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(Exit::NotFound, message)
    }

    /// There is no agent, no leader or no quorum.
    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::new(Exit::Unavailable, message)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::new(Exit::from(&refusal), refusal.to_string())
    }
}

pub type Answer = Result<Value, Failure>;

/// A browser's answer to an invitation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acceptance {
    pub key: [u8; 32],
    /// It also wants to sign in at another address, with this code.
    pub next_code: Option<String>,
}

/// An alert that a program on this host raises or clears.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalAlert {
    /// The label `alertname`.
    pub name: String,
    /// The affected host. Default: this one.
    pub host: Option<String>,
    pub labels: BTreeMap<String, String>,
    pub summary: String,
    /// How long it stays active if it isn't cleared.
    pub lasts: Option<Duration>,
    pub is_over: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::record::operator_command::{Action, Order};

    #[test]
    fn signed_order_is_still_valid_after_a_json_round_trip() {
        let key = ed25519_dalek::SigningKey::from_bytes(&[1; 32]);
        let trust = protocol::types::operators::Trust::of_admin(&key);
        let expires = Timestamp::from_millis(1_795_226_400_123);
        let order = Order { mesh: [1; 32], nonce: u64::MAX, expires, action: Action::Unfreeze };
        let request = Request::Order { order: order.sign(&key) };
        let text = serde_json::to_string(&request).unwrap();
        let Request::Order { order } = serde_json::from_str(&text).unwrap() else {
            panic!("an order")
        };
        assert!(order.is_authorised(&trust));
    }

    #[test]
    fn failure_json_contains_exit_code_and_message() {
        let answer = serde_json::to_value(Answer::Err(Refusal::OrderSpent.into())).unwrap();
        let message = "the order was carried out already";
        assert_eq!(answer, serde_json::json!({ "Err": { "exit_code": 5, "message": message } }));
    }
}
