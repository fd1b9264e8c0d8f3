//! The services and sites of the mesh, from the health reports.

use protocol::{
    agent::Agent,
    document::Probe,
    types::{
        health_report::CheckState,
        id::{Name, PeerId},
        report::CheckDetails,
        service_health::ServiceHealth,
        service_status::ServiceStatus,
        time::Timestamp,
        verdict::Verdict,
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, btree_map::Entry},
};

const HOSTS_NAMED_MAX: usize = 3;

/// The state of a service whose host is down, or whose check has no clear result.
const UNKNOWN: &str = "unknown";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ServiceRow {
    /// A unit, a container, the address of a site, or the name of a check.
    pub name: String,
    pub is_site: bool,
    /// The number of hosts in each state.
    pub states: BTreeMap<String, usize>,
    /// At most three hosts, the worst first.
    pub hosts: Vec<ServiceOnHost>,
    /// The project of Compose to which it belongs.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub project: String,
    /// It is a part of the system, such as cron.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_system: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ServiceOnHost {
    pub host: String,
    /// The check that says most about it.
    #[schemars(with = "String")]
    pub check: Name,
    pub state: String,
    /// The verdict that goes with the state.
    pub verdict: String,
    #[schemars(with = "super::envelope::Time")]
    pub since: Timestamp,
    #[serde(skip)]
    pub health: ServiceHealth,
}

/// What one check says about a service.
#[derive(Clone)]
pub(super) struct Seen<'a> {
    peer: PeerId,
    pub(super) check: &'a Name,
    state: &'a CheckState,
    health: ServiceHealth,
    status: Option<ServiceStatus>,
    asks_server: bool,
    project: String,
    is_system: bool,
}

impl Seen<'_> {
    /// Among hosts, one without proof must show beside those that work.
    fn severity(&self) -> (bool, ServiceHealth) {
        (self.health != ServiceHealth::Works, self.health)
    }

    /// A cause comes before its effects, and an answer of the server before the state of its unit.
    fn weight(&self) -> impl Ord + use<> {
        (self.state.muted_by.is_none(), self.health, self.asks_server)
    }

    fn merge(&mut self, mut other: Self) {
        if other.weight() > self.weight() {
            std::mem::swap(self, &mut other);
        }
        self.is_system |= other.is_system;
        if self.project.is_empty() {
            self.project = other.project;
        }
    }

    fn word(&self) -> &'static str {
        match self.health {
            ServiceHealth::Unproven => "unproven",
            ServiceHealth::Works => ServiceStatus::Serving.as_str(),
            ServiceHealth::Unknown => UNKNOWN,
            ServiceHealth::Starting => ServiceStatus::Starting.as_str(),
            ServiceHealth::Confirming => "confirming",
            ServiceHealth::Stopped => ServiceStatus::Stopped.as_str(),
            ServiceHealth::Unreachable => "unreachable",
            ServiceHealth::Down => self.status.unwrap_or(ServiceStatus::AnswersWrongly).as_str(),
        }
    }
}

/// The services of one host, each with whether it is a site.
pub(super) fn on_host(agent: &Agent, peer: PeerId) -> BTreeMap<(bool, String), Seen<'_>> {
    let mut all = BTreeMap::<_, Seen<'_>>::new();
    for (check, state) in agent.view().report(peer).into_iter().flat_map(|report| &report.checks) {
        let Some(spec) = agent.ledger().documents().check(&check.base()) else { continue };
        let details = agent.view().details(peer, check);
        let key = match (&spec.probe, details.status) {
            // A site that has left its settings has no server.
            (Probe::Site(_), status) if status.is_some() || !details.service.is_empty() => {
                (true, check.item().unwrap_or(check.as_str()).to_owned())
            }
            (_, Some(_)) => (false, details.service),
            (Probe::Http(_), None) if spec.service.is_none() && !spec.is_unbound() => {
                (true, check.to_string())
            }
            (_, None) => continue,
        };
        let asks_server = matches!(spec.probe, Probe::Http(_) | Probe::Tcp(_));
        let CheckDetails { status, project, is_system, .. } = details;
        let health = agent.context().health_of(peer, check).unwrap_or_default();
        let seen = Seen { peer, check, state, health, status, asks_server, project, is_system };
        match all.entry(key) {
            Entry::Vacant(place) => drop(place.insert(seen)),
            Entry::Occupied(mut place) => place.get_mut().merge(seen),
        }
    }
    all
}

/// The state of each service of a host.
pub fn states_on(agent: &Agent, peer: PeerId) -> Vec<(String, &'static str, ServiceHealth)> {
    on_host(agent, peer).into_iter().map(|((_, name), it)| (name, it.word(), it.health)).collect()
}

impl ServiceRow {
    /// Those with problems come first, then the sites, and the parts of the system last.
    pub fn all(agent: &Agent) -> Vec<Self> {
        Self::matching(agent, |_| true, HOSTS_NAMED_MAX)
    }

    pub(crate) fn matching(
        agent: &Agent,
        fits: impl Fn(&str) -> bool,
        hosts_max: usize,
    ) -> Vec<Self> {
        let roster = agent.ledger().roster();
        let mut all = BTreeMap::<_, Vec<Seen<'_>>>::new();
        for (key, seen) in roster.members().flat_map(|(peer, _)| on_host(agent, peer)) {
            if fits(&key.1) {
                all.entry(key).or_default().push(seen);
            }
        }
        let rows = all.into_iter().map(|((is_site, name), mut hosts)| {
            let name_of = |seen: &Seen<'_>| roster.member(seen.peer).map(|one| &one.info().name);
            hosts.sort_by_cached_key(|seen| (Reverse(seen.severity()), name_of(seen)));
            let mut states = BTreeMap::new();
            hosts.iter().for_each(|seen| *states.entry(seen.word().to_owned()).or_default() += 1);
            let named = hosts.iter().take(hosts_max).map(|seen| ServiceOnHost {
                host: roster.name(seen.peer),
                check: seen.check.clone(),
                state: seen.word().to_owned(),
                verdict: seen.health.verdict().as_str().to_owned(),
                health: seen.health,
                since: seen.state.since,
            });
            let worst = hosts.first().map(Seen::severity);
            let project = hosts.iter().map(|it| &it.project).max().cloned().unwrap_or_default();
            let is_system = hosts.iter().any(|it| it.is_system);
            let row = Self { name, is_site, states, hosts: named.collect(), project, is_system };
            ((Reverse(worst), !is_site, is_system), row)
        });
        let mut rows: Vec<_> = rows.collect();
        rows.sort_by_key(|(order, _)| *order);
        rows.into_iter().map(|(_, row)| row).collect()
    }

    pub fn host_count(&self) -> usize {
        self.states.values().sum()
    }

    /// The verdict that goes with its worst state.
    pub fn verdict(&self) -> Option<Verdict> {
        let worst = self.hosts.first().filter(|worst| worst.state != UNKNOWN)?;
        let all = [Verdict::Pass, Verdict::Unknown, Verdict::Warn, Verdict::Fail];
        all.into_iter().find(|verdict| verdict.as_str() == worst.verdict)
    }

    /// Its worst state and the hosts in it, such as `stopped on web-1, web-2`.
    pub fn summary(&self) -> String {
        let state = self.hosts.first().map_or(UNKNOWN, |worst| &worst.state);
        let named = self.hosts.iter().filter(|one| one.state == state).map(|one| one.host.as_str());
        let (named, count) = (Vec::from_iter(named), self.states.get(state).copied().unwrap_or(0));
        let hosts = if count > named.len().min(HOSTS_NAMED_MAX) {
            format!("{count} hosts")
        } else {
            named.join(", ")
        };
        format!("{} on {hosts}", state.replace('-', " "))
    }

    /// Whether it is known to be down on a host.
    pub fn is_down(&self) -> bool {
        matches!(self.verdict(), Some(Verdict::Warn | Verdict::Fail))
    }
}
