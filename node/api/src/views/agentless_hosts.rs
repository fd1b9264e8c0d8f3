//! Agentless hosts as JSON.

use crate::views::envelope::{Row, list};
use protocol::{
    agent::Agent,
    ledger::incident::Fact,
    types::{
        id::{Labels, PeerId},
        time::Timestamp,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::net::IpAddr;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AgentlessRow {
    pub id: PeerId,
    pub name: String,
    pub labels: Labels,
    pub address: Option<IpAddr>,
    /// How long an operation waits for its surgeon, in seconds.
    pub claim_within: u64,
    pub waits: Vec<String>,
    pub under_way: Vec<String>,
    /// When the surgeon last fetched an operation of an incident that is still stored.
    pub handed_at: Option<Timestamp>,
}

impl Row for AgentlessRow {
    const LIST: &str = "agentless_hosts";
}

/// Sorted by name.
pub(crate) fn agentless_hosts(agent: &Agent) -> Value {
    let mut hosts: Vec<_> = agent.ledger().roster().agentless_hosts().collect();
    hosts.sort_by(|(_, one), (_, other)| one.info().name.cmp(&other.info().name));
    let row = |(id, member): (PeerId, &protocol::types::member::Member)| {
        let name = &member.info().name;
        let mut documents = agent.ledger().documents().agentless_hosts();
        let document = documents.find(|host| host.name == *name);
        let [waits, under_way] = [true, false].map(|waits| attempts(agent, id, waits));
        AgentlessRow {
            id,
            name: name.to_string(),
            labels: member.labels.clone(),
            address: document.and_then(|host| host.address),
            claim_within: document.map_or(0, |host| host.claim_within.as_secs()),
            waits,
            under_way,
            handed_at: handed_at(agent, id),
        }
    };
    list(hosts.into_iter().map(row))
}

/// The attempts that wait for the host's surgeon, or those that it has fetched but not reported
/// yet.
fn attempts(agent: &Agent, host: PeerId, waits: bool) -> Vec<String> {
    let ledger = agent.ledger();
    let attempts = ledger.open_incidents().filter_map(|incident| {
        let attempt = incident.in_flight().filter(|attempt| attempt.worker == host)?.number;
        let is_waiting = ledger.whole()?.agentless_hosts().waits(incident.id, attempt);
        (is_waiting == waits).then(|| format!("{}, attempt {attempt}", incident.id))
    });
    attempts.collect()
}

fn handed_at(agent: &Agent, host: PeerId) -> Option<Timestamp> {
    let incidents = agent.ledger().incidents().values().filter(|incident| incident.peer == host);
    let lines = incidents.flat_map(|incident| incident.timeline.iter());
    lines.filter(|line| matches!(line.fact, Fact::Claimed(_))).map(|line| line.at).max()
}
