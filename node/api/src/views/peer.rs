//! Hosts as JSON.

use super::trigger::{WitnessRow, witnesses};
use crate::views::envelope::{Row, SCHEMA, list};
use protocol::types::time::Now;
use protocol::{
    agent::Agent,
    record::Trigger,
    types::{
        id::{IncidentId, Labels, Name, PeerId},
        member::{Member, MemberStatus},
        silence::Silence,
        time::Timestamp,
        verdict::Verdict,
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PeerState {
    Up,
    /// Gossip lost contact, and no witness has probed the host yet.
    Suspect,
    /// The host answers, but its agent doesn't.
    AgentDown,
    /// Nothing on the host answers.
    Unreachable,
    /// Its agent was shut down on purpose.
    Stopped,
    /// It joined with a token, and its agent has never started.
    Invited,
}

/// The role in the Raft group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Leader,
    Voter,
    /// Receives the log before it gets a vote.
    Learner,
    /// Operators let it vote, but there are enough voters now.
    Spare,
    /// It may not vote.
    Member,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    Passing,
    Warning,
    Failing,
    /// No check has reported, a check cannot run, or the host is down.
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PeerRow {
    pub name: String,
    #[schemars(with = "String")]
    pub id: PeerId,
    pub state: PeerState,
    pub role: Role,
    /// The failure domain. Empty if the host has none.
    pub zone: String,
    pub labels: Labels,
    /// The services, sites and checks that it doesn't watch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignored: Vec<String>,
    pub address: String,
    pub health: Health,
    /// When the host entered this state.
    #[schemars(with = "super::envelope::Time")]
    pub since: Timestamp,
    /// The version of Hearten.
    pub version: String,
}

impl Row for PeerRow {
    const LIST: &str = "hosts";
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PeerView {
    pub schema: u32,
    #[serde(flatten)]
    pub row: PeerRow,
    pub joined_at: Timestamp,
    pub generation: u64,
    pub raft_id: String,
    pub public_key: String,
    pub facts: BTreeMap<String, String>,
    pub checks: Vec<ResultRow>,
    /// Only set while the host is silent.
    pub silence: Option<SilenceView>,
    pub open_incidents: Vec<IncidentId>,
    /// The checks of this host without a verdict since the start of its agent.
    #[serde(default)]
    pub pending_checks: Vec<Name>,
    /// The reasons of its active pauses.
    #[serde(default)]
    pub paused_for: Vec<String>,
}

/// The latest result of a check.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ResultRow {
    pub name: Name,
    pub verdict: String,
    pub since: Timestamp,
    pub summary: String,
    /// The verdict changes too often, so it doesn't open an incident.
    pub flapping: bool,
    /// Another failing check that explains this failure, so it doesn't open an incident.
    pub muted_by: Option<Name>,
    /// The state of its service or site, such as `serving` or `stopped`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SilenceView {
    pub incident: IncidentId,
    pub kind: String,
    pub since: Timestamp,
    pub witnesses: Vec<WitnessRow>,
}

/// Finds a member by name or, if no name matches, by id.
pub fn find_peer<'a>(agent: &'a Agent, name: &str) -> Option<(PeerId, &'a Member)> {
    let roster = agent.ledger().roster();
    roster.by_name(name).or_else(|| {
        let peer = PeerId::parse(name).ok()?;
        roster.member(peer).map(|member| (peer, member))
    })
}

fn state(agent: &Agent, peer: PeerId, member: &Member) -> (PeerState, Timestamp) {
    // Gossip only knows changes since this agent started. The log knows when the other agent
    // started.
    let heard_since = || agent.view().changed(peer).unwrap_or(member.since).max(member.since);
    if member.status() != MemberStatus::Running {
        let joined = member.has_not_started();
        return (if joined { PeerState::Invited } else { PeerState::Stopped }, member.since);
    }
    if let Some(silence) = agent.ledger().incident_store().silence_of(peer) {
        return (silent_state(&silence.trigger), silence.trigger.since());
    }
    let heard = agent.view().is_alive(peer).unwrap_or_else(|| {
        // Before gossip has a result, a report that arrived directly is a sign of life.
        agent.view().report(peer).is_some_and(|r| r.generation == member.info().generation)
            || agent.context().is_out_of_view(peer)
    });
    // The monitors of a host notice its failure before gossip does, and this host may be one of
    // them.
    if peer == agent.info().id || (heard && !agent.is_suspected(peer)) {
        (PeerState::Up, heard_since())
    } else {
        (PeerState::Suspect, heard_since())
    }
}

fn silent_state(trigger: &Trigger) -> PeerState {
    if matches!(trigger, Trigger::Silent { kind: Silence::AgentDown, .. }) {
        PeerState::AgentDown
    } else {
        PeerState::Unreachable
    }
}

/// A host that has lost its Raft store keeps its seat, but is not shown as a voter.
fn role(agent: &Agent, peer: PeerId, member: &Member) -> Role {
    let raft_status = agent.raft_status();
    // Right after a start, the log still names the previous store of this host.
    let info = if peer == agent.info().id { agent.info() } else { member.info() };
    if agent.context().led_by() == Some(peer) {
        Role::Leader
    } else if raft_status.voters.get(&peer) == Some(&info.raft_id) {
        Role::Voter
    } else if raft_status.learners.contains_key(&peer) {
        Role::Learner
    } else if agent.ledger().may_vote(peer) {
        Role::Spare
    } else {
        Role::Member
    }
}

fn health(agent: &Agent, peer: PeerId, member: &Member, state: PeerState) -> Health {
    let there = matches!(state, PeerState::Up | PeerState::Suspect);
    // Ignore reports from before the latest start of the agent.
    let report =
        agent.view().report(peer).filter(|r| there && r.generation == member.info().generation);
    match report.and_then(protocol::types::health_report::Report::worst) {
        Some(Verdict::Pass) => Health::Passing,
        Some(Verdict::Warn) => Health::Warning,
        Some(Verdict::Fail) => Health::Failing,
        Some(Verdict::Unknown) | None => Health::Unknown,
    }
}

impl PeerRow {
    /// What the host ignores. An agent of release 0.5.0 only sends the labels.
    pub fn ignored_names(&self) -> BTreeSet<&str> {
        let labeled = protocol::formats::ignored::in_labels(&self.labels).map(|(_, name)| name);
        self.ignored.iter().chain(labeled).map(String::as_str).collect()
    }

    fn of(agent: &Agent, peer: PeerId, member: &Member) -> Self {
        let (state, since) = state(agent, peer, member);
        let info = member.info();
        Self {
            name: info.name.to_string(),
            id: peer,
            state,
            role: role(agent, peer, member),
            zone: member.zone().to_owned(),
            labels: member.labels.clone(),
            ignored: agent
                .context()
                .ignored(&info.name, &member.labels)
                .names()
                .map(str::to_owned)
                .collect(),
            address: info.address.to_string(),
            health: health(agent, peer, member, state),
            since,
            version: info.version.clone(),
        }
    }

    pub fn all(agent: &Agent) -> Vec<Self> {
        let members = agent.ledger().roster().members();
        let mut rows: Vec<Self> =
            members.map(|(peer, member)| Self::of(agent, peer, member)).collect();
        rows.sort_by(|left, right| left.name.cmp(&right.name));
        rows
    }
}

pub fn peers(agent: &Agent) -> Value {
    list(PeerRow::all(agent))
}

/// The same data as in a list, plus the checks, the facts and so on.
pub(crate) fn peer(agent: &Agent, peer: PeerId, member: &Member, now: Now) -> Value {
    let (ledger, report) = (agent.ledger(), agent.view().report(peer));
    let checks = report.iter().flat_map(|report| &report.checks).map(|(name, state)| ResultRow {
        name: name.clone(),
        verdict: state.verdict.as_str().to_owned(),
        since: state.since,
        summary: state.summary.clone(),
        flapping: state.flapping,
        muted_by: state.muted_by.clone(),
        state: agent.view().details(peer, name).status.map(|status| status.as_str().to_owned()),
    });
    let silence = ledger.incident_store().silence_of(peer).and_then(|incident| {
        let Trigger::Silent { kind, since, witnesses: reports } = &incident.trigger else {
            return None;
        };
        let witnesses = witnesses(agent, reports);
        Some(SilenceView {
            incident: incident.id,
            kind: kind.as_str().to_owned(),
            since: *since,
            witnesses,
        })
    });
    let open = ledger.open_incidents().filter(|incident| incident.peer == peer);
    let current = report.filter(|report| report.generation == member.info().generation);
    let pending = ledger.documents_for(peer).checks().filter(|check| {
        let state = current.and_then(|report| report.checks.get(&check.name));
        check.selector.fits(&member.labels)
            && !check.is_judged_by_leader()
            && (state.is_some() || !check.is_unbound())
            && state.is_none_or(|state| state.verdict == Verdict::Unknown)
    });
    let items = current.into_iter().flat_map(|report| &report.checks);
    let items = items.filter(|(name, state)| {
        state.verdict == Verdict::Unknown
            && name.item().is_some()
            && ledger.documents().check(&name.base()).is_some_and(|it| it.is_unbound())
    });
    let pending = pending.map(|check| &check.name).chain(items.map(|(name, _)| name));
    json!(PeerView {
        pending_checks: pending.cloned().collect(),
        paused_for: agent
            .pauses_of(peer, now)
            .iter()
            .map(|(pause, _)| pause.reason.clone())
            .collect(),
        schema: SCHEMA,
        row: PeerRow::of(agent, peer, member),
        joined_at: member.joined_at,
        generation: member.info().generation,
        raft_id: member.info().raft_id.to_string(),
        public_key: data_encoding::HEXLOWER.encode(&member.info().public_key),
        facts: report.map(|report| report.facts.clone()).unwrap_or_default(),
        checks: checks.collect(),
        silence,
        open_incidents: open.map(|incident| incident.id).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::{super::test_fixtures::Sample, *};

    fn show(sample: &Sample, named: &str) -> Value {
        let (id, member) = find_peer(&sample.agent, named).unwrap();
        peer(&sample.agent, id, member, sample.now())
    }

    #[test]
    fn host_is_shown_with_its_checks_and_facts() {
        let sample = Sample::with_failing_check();
        let json = show(&sample, "web-1");
        assert_eq!((&json["schema"], &json["name"]), (&json!(1), &json!("web-1")));
        assert_eq!(json["checks"][0]["name"], "web-alive");
        assert_eq!(json["checks"][0]["verdict"], "fail");
        assert_eq!(json["facts"]["kernel"], "6.12");
        assert_eq!(json["open_incidents"][0], sample.incident().to_string());
        assert!(json["silence"].is_null());
        let id = json["id"].as_str().unwrap();
        assert_eq!(show(&sample, id), json, "by its id as well");
        assert!(find_peer(&sample.agent, "nobody").is_none());
    }

    #[test]
    fn host_with_a_new_store_is_no_voter_even_before_the_log_has_its_start() {
        let mut sample = Sample::quiet();
        sample.stand(Some(2));
        assert_eq!(show(&sample, "db-1")["role"], "voter");
        sample.restart_with_new_store();
        sample.stand(Some(2));
        assert_eq!(show(&sample, "db-1")["role"], "spare");
    }

    #[test]
    fn silent_host_is_shown_with_witnesses_and_times() {
        let json = show(&Sample::with_silence(), "web-2");
        assert_eq!((&json["state"], &json["health"]), (&json!("unreachable"), &json!("unknown")));
        assert_eq!(json["silence"]["kind"], "unreachable");
        let witness =
            json!({ "witness": "db-1", "seen": "no answer", "at": "2026-11-21T02:00:21.000Z" });
        assert_eq!(json["silence"]["witnesses"][0], witness);
    }
}
