//! The actions that an agent requests. The driver performs them and returns the results as inputs.

use crate::{
    agent::voters::MemberChange,
    document::{
        Argument, Check, CheckIn, EvidenceItem, HttpCall, Notifier, Power, Ssh,
        command::Command,
        privileges::{Privileges, StepSecrets},
        template::Facts,
    },
    ledger::incident::NotificationKind,
    record::{Entry, ProbeResult, Unhandled, local_start::LocalStart},
    story::Story,
    types::{
        health_report::Report,
        id::{IncidentId, Name, PeerId},
        job::JobId,
        peer_info::PeerInfo,
    },
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

/// The environment variables of a command, named `HEARTEN_…`.
pub type Variables = BTreeMap<String, String>;

/// The key of a decision by the leader. At most one decision per key is pending at a time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Proposal {
    /// Open an incident about a check on a host.
    Open(PeerId, Name),
    OpenAgentlessHost(PeerId, Name),
    /// Open an incident about a silent host.
    OpenSilence(PeerId),
    /// Open an incident about the failing checks of a ladder.
    OpenLadder(Name),
    /// Open an incident about a voter that no other host can replace.
    OpenVoter(PeerId),
    /// Open an incident about many hosts that are silent at once.
    OpenStorm,
    /// Open an incident about a job that this check monitors.
    OpenJob(Name, JobId),
    Missed,
    Forgotten,
    Listening,
    Step(IncidentId),
    Notice(IncidentId, u32),
    CallAgain(IncidentId, Name),
    ExpireBudget(IncidentId),
    OpenUnhandled(PeerId, Unhandled),
    CorrectClock,
    Trial,
    /// With the number of the hold.
    HoldReview(u64),
    Risks,
    Week,
    Story(IncidentId),
}

/// The key of a fact that is being forwarded to the leader.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum PendingFact {
    Start,
    Stop,
    Leave,
    Report(IncidentId, u32),
    Evidence(IncidentId),
    Boot,
    BudgetRequest(Name),
    BudgetReturn(IncidentId),
    Pause(u64),
    /// With its number.
    LocalStart((u64, u64)),
}

/// One attempt of a step, as the worker runs it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WorkOrder {
    pub incident: IncidentId,
    pub attempt: u32,
    pub work: Work,
    pub timeout: Duration,
    pub variables: Variables,
    pub privileges: Box<Privileges>,
    pub secrets: StepSecrets,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Work {
    Command(Command),
    /// Run the `heal` phase of this check's plugin.
    Heal(#[serde(serialize_with = "crate::formats::documents::serialize_check")] Box<Check>),
    Http(HttpCall),
    /// Switch the affected host off or on with a fence agent.
    Fence {
        /// The fence agent: a name or an absolute path.
        agent: String,
        power: Power,
        /// The parameters of the fence agent, in addition to the action.
        params: BTreeMap<String, Argument>,
    },
    /// Send a Wake-on-LAN packet to the network card with this address.
    Wake {
        mac: [u8; 6],
        broadcast: SocketAddr,
    },
    /// Run a command on the affected host over ssh.
    Ssh(Ssh),
    /// Restart this container, or else the one in `HEARTEN_CONTAINER`.
    RestartContainer(Option<String>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notification {
    pub incident: IncidentId,
    /// The number of the notification. Together with the incident, it identifies duplicates.
    pub notice: u32,
    pub news: NotificationKind,
    pub notifier: Name,
    pub mesh: Name,
    pub peer: String,
    pub runbook: Option<Name>,
    pub title: String,
    /// One or a few sentences that describe the problem.
    pub text: String,
    /// The title and the text are made from it. Only the leader has it, and only for an incident.
    pub story: Option<Box<Story>>,
    /// The facts about the incident, for templates and channels with their own format.
    pub facts: Facts,
    /// Other incidents with the same problem that this message also reports.
    pub others: Vec<OtherNotice>,
    /// The unverified addresses that a job has named; see [`crate::document::Mail::job_recipients`].
    pub job_addresses: String,
}

/// A notification that is part of a message about several incidents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OtherNotice {
    pub incident: IncidentId,
    pub notice: u32,
    pub peer: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Run a check on this host. The result is `CheckRan`.
    RunCheck { check: Box<Check>, variables: Variables },
    /// Sign this agent's health report, publish it through gossip, and send it directly to the
    /// leader.
    Publish(Report),
    /// Monitor exactly these peers from now on. `PeerWatchChanged` reports when one of them falls
    /// silent or is heard again.
    Watch { peers: BTreeSet<PeerId> },
    /// Report the state of a monitored peer to the leader. The message may get lost, because it is
    /// repeated.
    Suspect { peer: PeerId, seen: ProbeResult },
    /// Give up the Raft leadership, and do not stand for election for a while.
    StepDown { why: String },
    /// Probe a peer directly. The result is `Probed`.
    Probe { peer: PeerId },
    /// Ask a witness to probe another peer directly. The result is `WitnessAnswered`.
    RequestWitnessProbe { witness: PeerId, peer: PeerId },
    /// Propose a decision as leader. The result is `Proposed`.
    Propose { proposal: Proposal, entry: Entry },
    /// Forward a fact to the current leader. The result is `Forwarded`.
    Forward { forwarding: PendingFact, entry: Entry },
    /// Record the start of this attempt durably on disk. The result is `StartRecorded`, or
    /// `Finished` with a refusal if the write fails.
    RecordStart { incident: IncidentId, attempt: u32 },
    /// Ask a voter whether an attempt of this host may start. The result is `Confirmed`.
    Confirm { voter: PeerId, assignment: Assignment },
    /// Run a step. The result is `Finished`.
    Execute(WorkOrder),
    /// Collect evidence. The result is `EvidenceTaken`.
    TakeEvidence {
        incident: IncidentId,
        items: Vec<EvidenceItem>,
        variables: Variables,
        /// The hosts that may keep a copy, best first. [`crate::agent::evidence_replicas::KEEPERS`]
        /// copies are enough.
        keepers: Vec<PeerId>,
    },
    /// Send a notification. The result is `NoticeSent`.
    Notify { notifier: Box<Notifier>, message: Notification },
    /// Call the external dead man's switch. The result is `CheckedIn`.
    CheckIn(CheckIn),
    /// This host has already started again, so its data directory is an old copy. End this agent. Its
    /// host can return with a new Raft store and a higher generation than `newest`.
    Outdated {
        newest: Box<PeerInfo>,
        /// The newer start came after this one. So there is a second agent with the key of this
        /// host, and this one must not return.
        is_copied: bool,
    },
    /// Change the members of the Raft group. The result is `MembersChanged`.
    ChangeMembers(MemberChange),
    /// Replace the list on the disk, also if that is full. The next agent gets it in `resume_local_starts`.
    SaveLocalStarts(Vec<LocalStart>),
}

/// The attempt that a worker is about to start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    pub incident: IncidentId,
    pub attempt: u32,
    /// The index up to which the worker has applied the log.
    pub index: u64,
    /// SHA-256 of the attempt and its work order.
    pub content: [u8; 32],
}
