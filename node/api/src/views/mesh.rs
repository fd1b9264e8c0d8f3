//! The mesh and its Raft group as JSON, and the answers to orders.

use super::peer::Role;
use crate::{requests::Failure, views::envelope::SCHEMA};
use node_net::Contact;
use node_setup::connection::MeshAddress;
use protocol::{
    agent::Agent,
    document::{bundle::Canary, signatures::Endorsed},
    ledger::outcome::{Effect, Outcome},
    record::trust_document::TrustChain,
    types::{
        id::{IncidentId, Name, PeerId, RaftId},
        time::{Now, Timestamp},
    },
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

/// What an operator needs for signing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeshView {
    pub schema: u32,
    pub mesh: String,
    /// The format of the mesh. 0 from release 0.3.0 and older.
    #[serde(default)]
    pub format: u32,
    /// The ID of the mesh, in hexadecimal.
    pub id: String,
    /// The host that answers.
    pub host: PeerId,
    pub revision: u64,
    pub canary: Option<Canary>,
    /// The log's time, which decides when orders expire.
    pub now: Timestamp,
    pub endorsed: Endorsed,
    /// The trust document with its signatures.
    pub chain: TrustChain,
    /// The hosts in it that are no longer members.
    pub departed: Vec<PeerId>,
    pub web_url: Option<String>,
}

/// The answer to `Query::Mesh`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FullMeshView {
    #[serde(flatten)]
    pub mesh: MeshView,
    /// The operators who may call from outside the mesh.
    #[serde(default)]
    pub remote_operators: BTreeSet<Name>,
    #[serde(default)]
    pub web_urls: Vec<String>,
    /// Only the command of release 0.5.0 reads these three.
    #[serde(default)]
    has_mesh_wide_recipes: bool,
    #[serde(default)]
    has_shared_secrets: bool,
    #[serde(default)]
    has_host_index: bool,
    /// Empty from release 0.3.0 and older.
    #[serde(default)]
    pub join_addresses: Vec<SocketAddr>,
    /// The address at which the others reach each voter, and the host that answers.
    #[serde(default)]
    pub entrances: BTreeMap<String, SocketAddr>,
}

impl FullMeshView {
    pub fn of(agent: &Agent, now: Now) -> Option<Self> {
        let (remote_operators, web_urls) =
            (agent.ledger().remote_operators().clone(), agent.ledger().settings().web_urls.clone());
        let is_upgraded = !agent.ledger().format().is_outdated();
        let hosts = agent.raft_status().voters.keys().copied().chain([agent.info().id]);
        let entrance =
            |peer| Some((agent.ledger().roster().name(peer), agent.context().entrance_of(peer)?));
        Some(Self {
            mesh: MeshView::of(agent, now)?,
            remote_operators,
            web_urls,
            join_addresses: agent.context().join_addresses(None),
            entrances: hosts.filter_map(entrance).collect(),
            has_mesh_wide_recipes: is_upgraded,
            has_shared_secrets: is_upgraded,
            has_host_index: is_upgraded,
        })
    }
}

/// Names the hosts that may vote first, because they stay longest.
pub fn mesh_address(agent: &Agent, hosts_max: usize) -> Option<MeshAddress> {
    let ledger = agent.ledger();
    let mut hosts: Vec<_> = ledger.roster().members().collect();
    hosts.sort_by_cached_key(|(peer, _)| !ledger.may_vote(*peer));
    let hosts = hosts.iter().take(hosts_max).map(|(peer, member)| Contact {
        address: agent.context().entrance_of(*peer).unwrap_or(member.info().address),
        public_key: member.info().public_key,
    });
    Some(MeshAddress { mesh: ledger.mesh()?.id, hosts: hosts.collect() })
}

impl MeshView {
    pub fn of(agent: &Agent, now: Now) -> Option<Self> {
        let mesh = agent.ledger().mesh()?;

        Some(Self {
            schema: SCHEMA,
            mesh: mesh.name().to_string(),
            id: data_encoding::HEXLOWER.encode(&mesh.id),
            host: agent.info().id,
            revision: agent.ledger().documents().revision(),
            canary: agent.ledger().documents().canary().cloned(),
            now: agent.log_now(now),
            format: agent.ledger().format().0,
            endorsed: mesh.endorsed.clone(),
            chain: mesh.trust.clone(),
            web_url: agent.ledger().settings().web_urls.first().cloned(),
            departed: mesh
                .trust
                .voters()
                .into_keys()
                .filter(|peer| !agent.ledger().may_vote(*peer))
                .collect(),
        })
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GroupView {
    pub schema: u32,
    pub members: Vec<MemberRow>,
    pub term: u64,
    pub leader: Option<String>,
    /// The latest log index that this host has applied.
    pub applied: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MemberRow {
    pub name: String,
    pub id: PeerId,
    pub raft_id: String,
    pub role: Role,
}

/// The members of the Raft group, voters first.
pub(crate) fn members(agent: &Agent) -> Value {
    let (raft_status, roster) = (agent.raft_status(), agent.ledger().roster());
    let leader = agent.context().led_by();
    let row = |(peer, raft_id): (&PeerId, &RaftId), role: Role| {
        let role = if leader == Some(*peer) { Role::Leader } else { role };
        MemberRow { name: roster.name(*peer), id: *peer, raft_id: raft_id.to_string(), role }
    };
    let voters = raft_status.voters.iter().map(|member| row(member, Role::Voter));
    let learners = raft_status.learners.iter().map(|member| row(member, Role::Learner));
    json!(GroupView {
        schema: SCHEMA,
        members: voters.chain(learners).collect(),
        term: raft_status.term,
        leader: leader.map(|leader| roster.name(leader)),
        applied: agent.ledger().position().index
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedView {
    pub schema: u32,
    pub revision: u64,
    /// False if the mesh already had all these documents.
    pub changed: bool,
}

/// The answer to an order that opens an incident.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OpenedView {
    pub schema: u32,
    pub id: IncidentId,
}

/// What the network layer has dropped, refused and restarted.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CountersView {
    pub schema: u32,
    pub counters: BTreeMap<String, u64>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PausedView {
    pub schema: u32,
    pub until: Timestamp,
    /// Whether the other hosts know of the pause.
    pub logged: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NotifierTestView {
    pub schema: u32,
    pub notifier: Name,
    pub kind: String,
    pub host: String,
    /// What the service has answered.
    pub answer: String,
}

/// The answer to a request after the log accepted or refused its record.
pub fn effect(outcome: &Outcome) -> Result<Value, Failure> {
    match outcome {
        Ok(Effect::Revision(revision)) => {
            Ok(json!(AppliedView { schema: SCHEMA, revision: *revision, changed: true }))
        }
        Ok(Effect::Opened(id)) => Ok(json!(OpenedView { schema: SCHEMA, id: *id })),
        Ok(Effect::Done) => Ok(json!({ "schema": SCHEMA, "done": true })),
        Ok(Effect::PassedOver(refused)) => match refused.first() {
            Some((_, refusal)) => Err(refusal.clone().into()),
            None => Ok(json!({ "schema": SCHEMA, "done": true })),
        },
        Err(refusal) => Err(refusal.clone().into()),
    }
}
