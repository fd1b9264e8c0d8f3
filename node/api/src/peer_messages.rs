//! The requests that agents send each other, and the responses.

use crate::{
    peer_fields::{
        CompareRequest, CompareResponse, ConnectRequest, ConnectResponse, DeliverRequest,
        DeliverResponse, DescribeRequest, DiagnoseRequest, InvitingRequest, ReadLogRequest,
        ReadLogResponse, SocketRequest, SurveyRequest, UseRequest, UseResponse,
    },
    requests::{Acceptance, Failure},
    stream_problem::StreamProblem,
    upgrade::{UpgradeRequest, UpgradeState},
};
use node_actions::evidence::archive::BundleKind;
use node_changes::{Diagnosis, description::ServiceDescription};
use node_net::{Contacts, JoinBinding};
use node_probes::{checks::SocketState, survey::Survey};
use protocol::{
    agent::{
        Assignment,
        leader::update_turns::{Turn, TurnRequest},
    },
    audit::{checkpoint::Checkpoint, rejections::Rejection},
    document::signatures::Endorsed,
    formats::report::SignedReport,
    history::{Excerpt, Period},
    ledger::{changes::Change, outcome::Outcome},
    record::{
        Entry, Position, ProbeResult, check_request::SignedCheckRequest, epoch::EpochActivity,
        evidence_request::SignedEvidenceRequest, operator_command::SignedOrder,
        trust_document::TrustChain,
    },
    types::{
        escaped,
        format::Format,
        hash_chain::Link,
        id::{IncidentId, Name, PeerId},
        peer_info::PeerInfo,
        refusal::Refusal,
        time::Timestamp,
    },
    uplink::{Cursor, HealthPage},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

/// One request on a `Forward` stream. Add variants only at the end.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum PeerRequest {
    /// Append an entry to the log. For the leader.
    Propose(Entry),
    /// Process a health report without waiting for gossip.
    Hear(SignedReport),
    /// Probe a host and return the result.
    Probe(PeerId),
    /// Decide about a join request. For the leader. The request's signature is bound to the other
    /// two fields.
    Join { request: Vec<u8>, exporter: [u8; 32], public_key: [u8; 32] },
    /// Store evidence that the sender has collected.
    KeepEvidence {
        incident: IncidentId,
        /// SHA-256 of `bytes`.
        hash: [u8; 32],
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
        kind: BundleKind,
    },
    /// Send the evidence with this hash.
    Evidence {
        /// SHA-256 of the bundle.
        hash: [u8; 32],
        request: SignedEvidenceRequest,
    },
    /// Process what the sender's monitoring observed of a host. For the leader.
    Suspect(PeerId, ProbeResult),
    /// Send the host's time, and the index up to which it has applied the log.
    Time,
    /// List the problems with reading event streams. For the leader.
    Troubles,
    /// Send the newest trust document, and how to reach the hosts that may vote.
    Trust,
    /// As a voter, say whether the sender may start this attempt.
    Confirm(Assignment),
    /// Send the newest start of the sender that the receiver knows.
    NewestStart,
    /// Sign the audit log as it was at this index of the Raft log.
    AuditCheckpoint { index: u64 },
    /// Send the signed actions that start at this byte of the audit log.
    AuditActions { offset: u64 },
    /// List the connections that the receiver has rejected.
    AuditRejections(crate::audit::Filter),
    /// Send the epoch of the receiver, and how much data it has.
    Epoch,
    /// Send the time of the system and of the agent.
    Clocks,
    /// Carry out a signed step of an upgrade, or send how far it is.
    Upgrade(UpgradeRequest),
    /// Send a part of the binary of an upgrade.
    BinaryPart { sha256: [u8; 32], offset: u64 },
    /// Like `Time`, but only a leader answers, with an index that covers every acknowledged write.
    ReadIndex,
    /// Say which of these secrets the receiver lacks.
    MissingSecrets(Vec<Name>),
    /// Say what the receiver runs, and which of these programs it has. With `tries`, also run the
    /// checks of its own recipes once.
    Inventory { programs: BTreeSet<String>, tries: bool },
    /// Run a check once for an operator.
    RunCheck(SignedCheckRequest),
    /// Send what this attempt has printed so far.
    StepOutput { incident: IncidentId, attempt: u32 },
    /// Send the history of a check and its items. Without a check, send that of all, each with its first metric.
    History { check: Option<Name>, period: Period },
    /// Send the lines of the journal that explain this incident of the receiver.
    Cause(IncidentId),
    /// Like `Evidence`, for a browser.
    OrderedEvidence { hash: [u8; 32], order: SignedOrder },
    /// Pass a browser's answer to the command that has created this invitation.
    Invitation { code: String, acceptance: Acceptance },
    /// Keep the result of a drill for the web pages.
    KeepDrill(protocol::drill_report::DrillReport),
    /// The heartbeat of a host in a large mesh, with its report if the receiver lacks it. For a voter.
    Uplink(Option<SignedReport>),
    /// Send what the receiver's own uplinks have brought. It waits a moment for a report.
    OwnUplinks(Cursor),
    /// Send what the uplinks of all voters have brought.
    AllUplinks(Cursor),
    /// Like `Probe`, with time for round trips of this length.
    ProbeFar(PeerId, Duration),
    /// From a host with a slice, for its voter.
    LookUp(Lookup),
    /// From a voter, for the leader: the entry of a host with a slice.
    ProposeFor(PeerId, Entry),
    /// From the leader of a large mesh: the entry with this index has a step for the receiver.
    ExpectEntry(u64),
    /// Asks for a TCP connection to a port of the caller.
    #[serde(skip)]
    Connect(ConnectRequest),
    #[serde(skip)]
    Survey(SurveyRequest),
    /// Asks for the delivery of a message that the caller can't deliver.
    #[serde(skip)]
    Deliver(Box<DeliverRequest>),
    /// Asks for the cause of an incident of the host that is asked.
    #[serde(skip)]
    Diagnose(DiagnoseRequest),
    /// Says that an invitation is open at the caller. A host whose address is in `web_url` then serves phones.
    #[serde(skip)]
    Inviting(InvitingRequest),
    /// Asks a healthy host about the settings of its services.
    #[serde(skip)]
    Compare(CompareRequest),
    /// Asks the leader whether an automatic update may begin, or says how it has ended.
    #[serde(skip)]
    TakeTurn(TurnRequest),
    /// Asks for what the page of a service shows.
    #[serde(skip)]
    Describe(DescribeRequest),
    /// Asks for the last lines that a service has logged.
    #[serde(skip)]
    ReadLog(ReadLogRequest),
    /// Asks whether the request of a check would start a stopped service.
    #[serde(skip)]
    Socket(SocketRequest),
    /// Asks who has the disks and the memory.
    #[serde(skip)]
    Use(UseRequest),
}

escaped!(PeerRequest {
    0 => (entry) [Self::Propose(entry)] if entry.record.is_escaped(),
    1 => (member, entry) [Self::ProposeFor(member, entry)] if entry.record.is_escaped(),
    2 => (fields) [Self::Connect(fields)],
    3 => (fields) [Self::Survey(fields)],
    4 => (fields) [Self::Deliver(fields)],
    5 => (fields) [Self::Diagnose(fields)],
    6 => (fields) [Self::Inviting(fields)],
    7 => (fields) [Self::Compare(fields)],
    8 => (fields) [Self::TakeTurn(fields)],
    9 => (fields) [Self::Describe(fields)],
    10 => (fields) [Self::ReadLog(fields)],
    11 => (fields) [Self::Socket(fields)],
    12 => (fields) [Self::Use(fields)],
});

/// A question that needs the whole ledger. Add new variants only at the end.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Lookup {
    /// The query of a command, as JSON.
    Query(String),
    /// The address and the key of a member.
    Contact(PeerId),
    /// The ID of the job with this name.
    Job(String),
    /// Whether the order with this nonce was carried out.
    Order(u64),
    /// This event with its times, if it changes anything. Fails if the host is unknown.
    Alert { event: protocol::types::alert::AlertEvent, host: Option<String> },
}

/// The response to a [`PeerRequest`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum PeerResponse {
    /// The outcome of the entry, and its position in the log. There is no position if it was
    /// refused before it was appended.
    Proposed(Option<Position>, Outcome),
    NotLeader(Option<PeerId>),
    Heard,
    Saw(ProbeResult),
    Joined(Vec<u8>),
    Refused(String),
    Kept,
    /// The requested bundle, if this host has it.
    Evidence(#[serde(with = "serde_bytes")] Option<Vec<u8>>),
    /// The time on this host, and the index up to which it has applied the log.
    Time(Timestamp, u64),
    Troubles(Vec<StreamProblem>),
    /// The sender writes too much to the log. Nothing was appended, and the sender must try again
    /// after this time.
    Later {
        after: Duration,
        reason: String,
    },
    Trust {
        trust: Box<TrustChain>,
        /// The sender's own address is missing.
        voters: Contacts,
    },
    /// Whether the attempt may start, or why the voter does not agree.
    Confirmed(Result<(), String>),
    /// What the receiver knows about the host that asked.
    Started {
        /// Its newest start, with its signature.
        newest: Option<Box<PeerInfo>>,
        /// From the leader: the last log index that the store of this start has acknowledged.
        acknowledged: Option<u64>,
        trust: Box<TrustChain>,
    },
    AuditCheckpoint(Checkpoint),
    AuditActions {
        links: Vec<Link<Change>>,
        /// The offset for the next request.
        next: u64,
    },
    AuditRejections(Vec<Rejection>),
    Epoch(Box<EpochReport>),
    Clocks {
        system: Timestamp,
        agent: Timestamp,
    },
    Upgrade(Box<Result<UpgradeState, String>>),
    /// Empty at the end of the file.
    BinaryPart(#[serde(with = "serde_bytes")] Vec<u8>),
    MissingSecrets(Vec<Name>),
    Inventory(Box<node_recipes::HostReport>),
    /// An answer for a command, as JSON.
    CheckRan(Result<String, Failure>),
    /// Output, or lines of the journal. It can be empty.
    Text(String),
    History(Vec<Excerpt>),
    /// Whether the invitation was open.
    Invited(bool),
    /// A voter that has restarted has no report of the sender.
    Uplinked {
        has_report: bool,
    },
    /// With the index up to which the sender has applied the log.
    Health(HealthPage, u64),
    /// As JSON.
    LookedUp(Result<String, Failure>),
    #[serde(skip)]
    Connect(ConnectResponse),
    #[serde(skip)]
    Survey(Survey),
    #[serde(skip)]
    Deliver(DeliverResponse),
    #[serde(skip)]
    Diagnose(Diagnosis),
    #[serde(skip)]
    Compare(CompareResponse),
    #[serde(skip)]
    Turn(Turn),
    #[serde(skip)]
    Describe(Box<ServiceDescription>),
    #[serde(skip)]
    ReadLog(ReadLogResponse),
    #[serde(skip)]
    Socket(SocketState),
    #[serde(skip)]
    Use(UseResponse),
}

escaped!(PeerResponse {
    0 => (fields) [Self::Connect(fields)],
    1 => (fields) [Self::Survey(fields)],
    2 => (fields) [Self::Deliver(fields)],
    3 => (fields) [Self::Diagnose(fields)],
    4 => (fields) [Self::Compare(fields)],
    5 => (fields) [Self::Turn(fields)],
    6 => (fields) [Self::Describe(fields)],
    7 => (fields) [Self::ReadLog(fields)],
    8 => (fields) [Self::Socket(fields)],
    9 => (fields) [Self::Use(fields)],
});

/// The epoch of a host, and how much data it has.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EpochReport {
    pub trust: TrustChain,
    pub endorsed: Endorsed,
    pub activity: EpochActivity,
    /// The end of its log.
    pub position: Position,
    pub revision: u64,
    pub voters: Contacts,
}

impl PeerRequest {
    /// Refuses an entry that some host of a mesh with this format could not read.
    pub fn check_format(&self, format: Format) -> Result<(), Refusal> {
        let (Self::Propose(entry) | Self::ProposeFor(_, entry)) = self else { return Ok(()) };
        protocol::formats::records::check_format(&entry.record, format)
    }

    /// Wraps an applicant's request for the leader.
    pub fn join(request: Vec<u8>, binding: &JoinBinding) -> Self {
        Self::Join { request, exporter: binding.exporter, public_key: binding.public_key }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::codec;

    /// serde lists the variants in its error message, in the order that gives them their numbers.
    fn starts_with<T: escaped::Escaped + std::fmt::Debug>(variants: &str) {
        let error = T::read_plain(serde_json::json!("?")).unwrap_err().to_string();
        assert!(error.replace(['`', ','], "").contains(&format!("one of {variants}")), "{error}");
    }

    #[test]
    fn only_an_escaped_record_needs_an_escaped_request_and_its_format() {
        let (by, incident) = (PeerId::from_random(1), IncidentId(1));
        let entry = |is_for_undo| {
            let record = protocol::record::Record::Restarted { incident, is_for_undo };
            Entry { at: Timestamp::default(), by, term: 1, record }
        };
        assert_eq!(codec::encode(&PeerRequest::Propose(entry(false)))[..2], [1, 0]);
        let requests =
            [PeerRequest::Propose(entry(true)), PeerRequest::ProposeFor(by, entry(true))];
        for (request, number) in requests.into_iter().zip(0..) {
            assert_eq!(codec::encode(&request)[..3], [1, 250, number]);
            assert!(request.check_format(Format(7)).is_err());
            assert_eq!(request.check_format(Format(8)), Ok(()));
        }
        let socket = PeerRequest::Socket(SocketRequest::default());
        assert_eq!(codec::encode(&socket), [1, 250, 11, 0]);
    }

    #[test]
    fn messages_keep_the_numbers_that_older_releases_know() {
        starts_with::<PeerRequest>(
            "Propose Hear Probe Join KeepEvidence Evidence Suspect Time Troubles Trust Confirm \
             NewestStart AuditCheckpoint AuditActions AuditRejections Epoch Clocks Upgrade \
             BinaryPart ReadIndex",
        );
        starts_with::<PeerResponse>(
            "Proposed NotLeader Heard Saw Joined Refused Kept Evidence Time Troubles Later \
             Trust Confirmed Started AuditCheckpoint AuditActions AuditRejections Epoch Clocks \
             Upgrade BinaryPart",
        );
        assert_eq!(codec::encode(&UpgradeRequest::State)[1..], [0]);
    }
}
