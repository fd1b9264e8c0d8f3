//! The records of the Raft log. Each one is a fact, with the time and the peer that proposed it.

pub mod alert_silence;
pub mod announcement;
pub mod attempt_report;
pub mod budget;
pub mod chat_answer;
pub mod check_request;
mod encoding;
pub mod epoch;
pub mod evidence_request;
pub mod local_start;
pub mod log_request;
pub mod operator_command;
pub mod pause;
pub mod proposal;
mod proposer;
pub mod token;
pub mod trigger;
pub mod trust_document;
pub mod updates;
pub mod upgrade;

pub use crate::trigger::stored::{
    Failing, ProbeResult, StormCause, Trigger, Unhandled, WitnessReport,
};
use crate::{operator_command::SignedOrder, trust_document::SignedTrust};
pub use attempt_report::{AttemptReport, EvidenceSummary};
pub use encoding::Extension;
pub use proposer::Author;
use protocol_documents::{bundle::SignedBundle, signatures::Endorsed};
use protocol_types::{healing::RepairClaim, shared_change::EditId};
use protocol_types::{
    id::{IncidentId, Name, PeerId},
    outcome::Part,
    peer_info::PeerInfo,
    refusal::Refusal,
    time::Timestamp,
    word_enum,
};
use serde::{Deserialize, Serialize};
pub use token::{TokenGrant, TokenId};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    /// Starts at 1. Raft itself may use the first index.
    pub index: u64,
    /// The Raft term in which it was appended.
    pub term: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The proposer's time. The ledger uses `max(at, last_at)` and never reads a clock.
    pub at: Timestamp,
    /// The peer that proposed it, or for which it was proposed.
    pub by: PeerId,
    /// The term in which the proposer decided. A leader's decision is refused if it is appended in
    /// another term, because that leader has been replaced.
    pub term: u64,
    pub record: Record,
}

/// A fact that changes the ledger.
///
/// Add variants only at the end. The module `encoding` writes what the derived code skips.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum Record {
    Founded(Founding),
    Ordered {
        order: SignedOrder,
    },
    PeerJoined {
        token: TokenId,
        peer: PeerInfo,
        /// The token's signature that lets the host vote: see
        /// [`TokenVote`](trust_document::TokenVote).
        vote: Option<Vec<u8>>,
    },
    /// An agent has started or restarted. Its address, labels or store may have changed.
    PeerStarted {
        peer: PeerInfo,
    },
    /// An agent stops on purpose. Its silence is expected until it starts again.
    PeerStopped {
        peer: PeerId,
    },
    /// A peer leaves the mesh for good.
    PeerLeft {
        peer: PeerId,
    },
    /// An operator's documents become the next revision.
    DocumentsApplied {
        /// The source texts and the operators' signatures.
        bundle: SignedBundle,
    },
    Opened {
        peer: PeerId,
        trigger: Trigger,
    },
    /// Evidence was collected before the first step, or collecting it failed.
    EvidenceTaken {
        incident: IncidentId,
        evidence: EvidenceSummary,
    },
    /// A worker was assigned to run a step.
    Assigned {
        incident: IncidentId,
        /// Number of this attempt. It starts at 1 and only increases.
        attempt: u32,
        /// Index of the step in its runbook, starting at 0.
        step: u32,
        part: Part,
        worker: PeerId,
        /// The worker must not start the step after this time.
        start_by: Timestamp,
        /// The attempt can no longer act after this time: the latest start, the time limit and a
        /// margin.
        until: Timestamp,
        /// A standing approval for this takes the place of a person's.
        #[serde(skip)]
        claim: Option<RepairClaim>,
    },
    /// The worker reports the end of an attempt.
    Reported {
        incident: IncidentId,
        attempt: u32,
        report: AttemptReport,
    },
    /// The leader gives up an attempt: it can no longer act, and no result came.
    Lost {
        incident: IncidentId,
        attempt: u32,
        reason: String,
    },
    /// A rule puts the incident on hold. This is written once, and again when another rule applies.
    Held {
        incident: IncidentId,
        refusal: Refusal,
        /// The change that a question is about.
        #[serde(skip)]
        edit: Option<EditId>,
    },
    Resolved {
        incident: IncidentId,
        reason: String,
    },
    /// The runbook has no further steps, so a person has to take over.
    HandedOver {
        incident: IncidentId,
        reason: String,
    },
    /// A step that notifies a person was reached. Its notification is due now.
    Called {
        incident: IncidentId,
        /// Index of the step in its runbook, starting at 0.
        step: u32,
    },
    /// A notification was delivered to its channel, or given up after many attempts.
    Notified {
        incident: IncidentId,
        notice: u32,
        delivered: DeliveryStatus,
        detail: String,
    },
    /// A rule skips a step.
    Skipped {
        incident: IncidentId,
        /// Index of the step in its runbook, starting at 0.
        step: u32,
        refusal: Refusal,
    },
    /// A ladder starts again from its first step.
    Restarted {
        incident: IncidentId,
        /// It goes back to the undo that was skipped instead.
        #[serde(skip)]
        is_for_undo: bool,
    },
    /// A peer reports the current boot of its host.
    HostRebooted {
        peer: PeerId,
        /// The random ID that the kernel creates at each boot.
        boot_id: String,
    },
    /// A host that should reboot did not come back with a new boot ID in time.
    NotRebooted {
        incident: IncidentId,
        attempt: u32,
    },
    /// A peer forwards alerts from other systems.
    AlertEventsReceived {
        /// In the order in which they arrived.
        words: Vec<protocol_types::alert::AlertEvent>,
    },
    /// A peer forwards events of jobs, such as pings.
    JobEventsReceived {
        /// In the order in which they arrived.
        words: Vec<protocol_types::job::JobEvent>,
        /// A random number that identifies this batch. If an answer is lost, the peer sends the
        /// batch again, and the second one changes nothing.
        nonce: Option<u64>,
    },
    /// Jobs did not check in by their deadlines.
    Missed {
        jobs: Vec<Missing>,
    },
    /// The leader writes this if nothing else was written for a while. It shows that jobs could
    /// check in during this time.
    LogKeepalive,
    /// A notifier is used again, or another one is used: no one has acknowledged the incident, or
    /// its repair has been on hold for a while.
    CalledAgain {
        incident: IncidentId,
        notifier: Name,
    },
    /// More messages were read from a partition of an event stream.
    Streamed {
        batch: protocol_types::stream_batch::Batch,
    },
    /// The surgeon of an agentless host asks for an attempt. The peer that received the request
    /// writes this record. It sends the attempt to the surgeon only after the record is committed.
    Claimed {
        incident: IncidentId,
        attempt: u32,
        /// SHA-256 of the operation's ID. The surgeon receives the ID and sends it back with its
        /// report.
        operation: [u8; 32],
    },
    /// The result of an attempt that a surgeon ran. It is written by the peer that received the
    /// report.
    Operated {
        operation: u64,
        report: AttemptReport,
    },
    /// The leader takes back an attempt that no surgeon has asked for.
    Withdrawn {
        incident: IncidentId,
        attempt: u32,
        reason: String,
    },
    /// Jobs are removed, because they sent nothing for as long as a document allows.
    Forgotten {
        jobs: Vec<Silence>,
    },
    /// Admins changed the voters or the browsers.
    TrustChanged {
        trust: SignedTrust,
    },
    /// Admins changed the operators, their keys, or the number of signatures.
    OperatorsChanged {
        trust: SignedTrust,
        endorsed: Endorsed,
    },
    /// An operator proposes a change, or adds a signature that is not the last one.
    Proposed {
        proposal: Box<proposal::Proposal>,
    },
    /// A host asks for the right to repair itself once without a quorum.
    BudgetRequested {
        request: budget::BudgetRequest,
    },
    /// A host gives up its budget. If it was used, the journal becomes an incident.
    BudgetReturned {
        budget: IncidentId,
        journal: Option<Box<budget::Journal>>,
    },
    /// No step can run on this budget anymore.
    BudgetExpired {
        budget: IncidentId,
    },
    /// A client of this peer creates a silence. The mesh document has to allow it.
    SilenceCreated {
        silence: alert_silence::AlertSilence,
        /// The silence that ends at the same moment, because the client has changed it.
        replaces: Option<Name>,
        /// The client as the peer has authenticated it.
        client: String,
    },
    /// A client of this peer ends a silence early.
    SilenceExpired {
        id: Name,
        client: String,
    },
    /// A host has started, changed or ended a pause of its repairs.
    HostPaused {
        peer: PeerId,
        /// The start of its agent, and a counter. A record that is repeated or late changes nothing.
        number: (u64, u64),
        pause: pause::Pause,
        /// The part of the pause that is not over yet.
        left: std::time::Duration,
    },
    /// The worker of a step that replaces a host has created a token for the new machine.
    ReplacementOffered {
        incident: IncidentId,
        attempt: u32,
        token: TokenId,
        verifying_key: [u8; 32],
    },
    /// A new machine has used such a token. It takes the place of the host with its name.
    PeerReplaced {
        token: TokenId,
        peer: PeerInfo,
    },
    /// The time of the log was ahead of the clocks of the voters by this much.
    ClockCorrected {
        by: std::time::Duration,
    },
    /// The host that writes this has started a service without a quorum.
    #[serde(skip)]
    StartedLocally(Box<local_start::LocalStart>),
    #[serde(skip)]
    PackagesHeld(Box<updates::BadPackages>),
    #[serde(skip)]
    UpdateProgressed(Box<updates::UpdateProgress>),
    #[serde(skip)]
    Announced(Box<announcement::Announcement>),
    /// The story that people have got in an alarm.
    #[serde(skip)]
    Narrated(Box<protocol_story::Story>),
    /// The leader has seen whether visitors feel this failure.
    #[serde(skip)]
    Rated {
        incident: IncidentId,
        severity: protocol_documents::Severity,
    },
    /// The leader has fetched it from Telegram or ntfy.
    #[serde(skip)]
    Answered(Box<chat_answer::ChatAnswer>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Missing {
    pub job: protocol_types::job::JobId,
    /// The version of the job that the leader looked at. Every event of the job creates a new
    /// version.
    pub version: u64,
    pub deadline: Timestamp,
    /// Whether a run has started and did not end in time.
    pub of_run: bool,
}

/// A job that has sent nothing for a long time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silence {
    pub job: protocol_types::job::JobId,
    /// When the silence began. An event of the job changes this time.
    pub since: Timestamp,
}

word_enum! {
    pub enum DeliveryStatus {
        /// It failed and is not tried again.
        No = "no",
        Yes = "yes",
        /// No answer came, or a former leader made the attempt.
        Unknown = "perhaps",
    }
}

impl DeliveryStatus {
    pub const fn may_be(self) -> bool {
        match self {
            Self::Yes | Self::Unknown => true,
            Self::No => false,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// The first trust document. Its hash is the ID of the mesh.
    pub trust: SignedTrust,
    pub peer: PeerInfo,
}
