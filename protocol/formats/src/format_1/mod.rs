//! The ledger as format 1 has stored it.
//!
//! Only the order of the fields is stored. A type that has the same layout today is used as it is. The
//! others read format 1 and write format 4: they skip the fields that only one of them has.

mod documents;

use documents::{Document, Runbook};
use protocol_documents::{Selector, bundle::Source, diff::Change};
use protocol_records::{Position, Trigger, attempt_report::EvidenceSummary};
use protocol_types::{
    codec,
    document_key::DocumentKey,
    format::Format,
    id::{IncidentId, Labels, Name, PeerId, RaftId},
    incident_state::IncidentState,
    job::{JobId, JobSchedule},
    member::MemberStatus,
    outcome::Part,
    peer_info::{self, PeerInfo},
    refusal::Refusal,
    text::counted,
    time::Timestamp,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

/// The ledger's own types that have had the same layout since format 1. That crate lies above this one.
pub trait Unchanged {
    type AgentlessHosts: Serialize + DeserializeOwned;
    type Alerts: Serialize + DeserializeOwned;
    type Attempt: Serialize + DeserializeOwned;
    type Feed: Serialize + DeserializeOwned;
    type JobProblem: Serialize + DeserializeOwned;
    type Learned: Serialize + DeserializeOwned;
    type Notice: Serialize + DeserializeOwned;
    type RecentSignal: Serialize + DeserializeOwned;
    type Streams: Serialize + DeserializeOwned;
    type Subject: Serialize + DeserializeOwned;
    type TimelineEntry: Serialize + DeserializeOwned;
}

/// A list or a map without items.
type Empty = Vec<()>;
/// The number of a variant that has no fields.
type Choice = u32;
type Token = (u64, [u8; 32], Timestamp, u32, Option<Name>, u32);
type Window = (Vec<PeerId>, Selector, Timestamp, Timestamp, String);
/// A runbook, one of its steps, a host, and the recent attempts.
type Tried = (Name, String, PeerId, Vec<(Timestamp, IncidentId, bool)>);

#[derive(Deserialize)]
#[serde(bound = "")]
pub struct Ledger<U: Unchanged> {
    pub position: Position,
    last_at: Timestamp,
    pub mesh: Mesh,
    pub members: Vec<(PeerId, Member)>,
    _tokens: Vec<(u64, Token)>,
    _documents: Vec<(DocumentKey, Document)>,
    pub origin: BTreeMap<DocumentKey, u64>,
    pub revisions: Vec<Revision>,
    pub incidents: BTreeMap<IncidentId, Incident<U>>,
    pub open: BTreeSet<IncidentId>,
    pub last_repair_at: Vec<(Name, PeerId, Timestamp)>,
    notices_due: BTreeSet<(IncidentId, u32)>,
    latest: Vec<(PeerId, U::Subject, IncidentId)>,
    settling: Vec<(PeerId, Timestamp)>,
    frozen: Option<(Timestamp, String)>,
    outputs: Vec<(IncidentId, u32)>,
    _spent_orders: BTreeMap<u64, Timestamp>,
    repairing: BTreeSet<IncidentId>,
    recent_repairs: RecentRepairs,
    windows: BTreeMap<Name, Window>,
    brake: Option<(Timestamp, Timestamp, Option<IncidentId>)>,
    storm_reset_at: Timestamp,
    alerts: U::Alerts,
    jobs: Jobs<U>,
    streams: U::Streams,
    agentless_hosts: U::AgentlessHosts,
}

#[derive(Deserialize)]
pub struct Mesh {
    /// The mark of an option that is set. A ledger without a mesh can't be read.
    _is_founded: u8,
    pub name: Name,
    pub fingerprint: [u8; 32],
    _trust: Trust,
}

#[derive(Deserialize)]
pub struct Trust {
    _version: u64,
    _threshold: u32,
    pub operators: Vec<[u8; 32]>,
}

#[derive(Deserialize)]
pub struct Member {
    _id: PeerId,
    name: Name,
    labels: Labels,
    address: SocketAddr,
    public_key: [u8; 32],
    _raft_id: RaftId,
    _generation: u64,
    version: String,
    cell: u32,
    pub status: MemberStatus,
    pub since: Timestamp,
    pub joined_at: Timestamp,
    pub boot_id: Option<String>,
}

#[derive(Deserialize)]
pub struct Revision {
    pub number: u64,
    pub at: Timestamp,
    pub by: PeerId,
    _signed_for: ([u8; 32], u64),
    pub sources: Vec<Source>,
    _signatures: Vec<([u8; 32], Vec<u8>)>,
    _changes: Vec<Change>,
}

#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Incident<U: Unchanged> {
    id: IncidentId,
    peer: PeerId,
    trigger: Trigger,
    severity: Choice,
    #[serde(skip_deserializing)]
    owner: Option<String>,
    source_labels: Labels,
    opened_by: PeerId,
    opened_at: Timestamp,
    closed_at: Option<Timestamp>,
    state: IncidentState,
    plan: Option<Runbook>,
    revision: u64,
    evidence: Option<EvidenceSummary>,
    #[serde(skip_deserializing)]
    has_analysis: bool,
    evidence_until: Timestamp,
    next_step_index: u32,
    attempts: Vec<U::Attempt>,
    held: Option<Refusal>,
    notices: Vec<U::Notice>,
    timeline: Vec<U::TimelineEntry>,
    next_part: Part,
    not_before: Option<Timestamp>,
    all_steps_done: bool,
    restarts: u32,
    /// Workers now need the signature of an approval, which was not stored. The timeline still has it.
    #[serde(skip_serializing)]
    _approved_steps: BTreeSet<u32>,
    #[serde(skip_deserializing)]
    approvals: Empty,
    asked: Option<(u32, Timestamp)>,
}

#[derive(Serialize, Deserialize)]
struct RecentRepairs {
    begun: Vec<(Timestamp, Name, PeerId)>,
    failures: BTreeMap<Name, Vec<Timestamp>>,
    tried: Vec<Tried>,
}

#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
struct Jobs<U: Unchanged> {
    all: BTreeMap<JobId, Job<U>>,
    by_name: BTreeMap<String, JobId>,
    by_uuid: BTreeMap<u128, JobId>,
    by_hash: BTreeMap<[u8; 32], JobId>,
    troubled: BTreeSet<JobId>,
    numbered: u64,
    term: u64,
    not_before: Timestamp,
    forgets: bool,
    gone: BTreeMap<String, (Timestamp, Duration)>,
    #[serde(skip_deserializing)]
    rules: (Empty, Empty),
    /// Only a running agent repeats a batch of pings.
    #[serde(skip_serializing)]
    _old_batches: BTreeMap<PeerId, Vec<Batch>>,
    #[serde(skip_deserializing)]
    batches: Empty,
}

type Batch = (u64, Vec<(u32, Refusal)>);

#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
struct Job<U: Unchanged> {
    id: JobId,
    name: String,
    uuid: Option<u128>,
    labels: Labels,
    schedule: JobSchedule,
    text: String,
    declared: bool,
    made_at: Timestamp,
    waits_from: Timestamp,
    given_back: Duration,
    reported_at: Timestamp,
    run: Option<(Timestamp, Option<u128>, Duration)>,
    ended: Option<u128>,
    snoozed_until: Timestamp,
    paused: bool,
    version: u64,
    checkins: u64,
    misses: u32,
    failures: u32,
    recent_failures: (u32, Vec<u32>),
    last: Option<Timestamp>,
    ran_for: Option<Duration>,
    trouble: Option<U::JobProblem>,
    recent: Vec<U::RecentSignal>,
    body: String,
    failed_with: String,
    learned: Option<U::Learned>,
    skip_learning: bool,
    feed: Option<U::Feed>,
    quiet: Option<(Option<Duration>, Timestamp)>,
    #[serde(skip_deserializing)]
    metric: Option<()>,
    #[serde(skip_deserializing)]
    rules: (Option<()>, bool, Option<()>),
    #[serde(skip_deserializing)]
    run_times: Empty,
    #[serde(skip_deserializing)]
    rhythm: (Option<()>, Empty, Empty, Option<()>),
}

impl Member {
    pub const fn has_agent(&self) -> bool {
        matches!(self.status, MemberStatus::Running | MemberStatus::Stopped)
    }

    /// As if its agent had never run.
    pub fn info(&self, id: PeerId) -> PeerInfo {
        PeerInfo {
            id,
            name: self.name.clone(),
            labels: self.labels.clone(),
            address: self.address,
            public_key: self.public_key,
            raft_id: RaftId::default(),
            generation: 0,
            run: peer_info::Run::default(),
            version: self.version.clone(),
            cell: self.cell,
        }
    }
}

/// The parts of a ledger that a migration builds anew, because format 4 signs them in another way, or lacks them.
pub struct Rebuilt<Mesh, Members, Documents, Incidents, Cooldowns, Changes> {
    pub position: Position,
    pub mesh: Mesh,
    pub members: Members,
    pub documents: Documents,
    pub incidents: Incidents,
    pub cooldowns: Cooldowns,
    pub changes: Changes,
}

impl<U: Unchanged> Ledger<U> {
    /// A snapshot of format 4, which every later release reads.
    pub fn in_format_4(
        &self,
        new: &Rebuilt<
            impl Serialize,
            impl Serialize,
            impl Serialize,
            impl Serialize,
            impl Serialize,
            impl Serialize,
        >,
    ) -> Vec<u8> {
        let Rebuilt { position, mesh, members, documents, incidents, cooldowns, changes } = new;
        let incident_store = (
            (incidents, &self.open, cooldowns, &self.notices_due, &self.latest, &self.settling),
            (&self.outputs, &self.repairing, &self.recent_repairs, Empty::new()),
        );
        let [tokens, proposals, spent_orders, silences, budgets] = <[Empty; 5]>::default();
        let [stable, approved_upgrade] = [None::<()>; 2];
        codec::encode(&(
            (Format(4), position, self.last_at, mesh, members, tokens, documents, stable),
            (incident_store, &self.frozen, approved_upgrade, proposals, spent_orders),
            (&self.windows, silences, &self.brake, self.storm_reset_at, &self.alerts, &self.jobs),
            (&self.streams, &self.agentless_hosts, changes, budgets),
        ))
    }

    /// The members that have an agent.
    pub fn hosts(&self) -> impl Iterator<Item = PeerInfo> {
        self.members.iter().filter(|(_, it)| it.has_agent()).map(|(id, member)| member.info(*id))
    }

    pub fn evidence_takers(&self) -> BTreeMap<IncidentId, PeerId> {
        let taker =
            |incident: &Incident<U>| Some((incident.id, incident.evidence.as_ref()?.taken_by));
        self.incidents.values().filter_map(taker).collect()
    }

    /// The newest revision and the newest incident.
    pub fn newest(&self) -> (u64, Option<IncidentId>) {
        let revision = self.revisions.last().map_or(0, |revision| revision.number);
        (revision, self.incidents.keys().next_back().copied())
    }

    pub fn summary(&self) -> String {
        let counts = [
            (self.hosts().count(), "host"),
            (self.revisions.len(), "revision"),
            (self.incidents.len(), "incident"),
            (self.jobs.all.len(), "job"),
        ];
        counts.map(|(count, noun)| counted(count, noun)).join(", ")
    }
}
