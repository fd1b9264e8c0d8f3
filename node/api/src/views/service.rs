//! All about one service on one host, for its page and for `hearten status SERVICE`.

use super::{
    envelope::SCHEMA,
    find_peer,
    risks::RiskRow,
    service_names::{checks_of, is_name_of, short_name},
    services::{ServiceRow, states_on},
};
use crate::Failure;
use node_changes::description::{KnownOutage, ServiceDescription};
use protocol::{
    agent::{Agent, risks::known_risks},
    document::problem::did_you_mean,
    history::{Excerpt, MetricExcerpt, Period, Slot, Times},
    ledger::incident::Incident,
    story::Problem,
    types::{
        id::{IncidentId, PeerId},
        service_health::ServiceHealth,
        silence::Silence,
        time::Timestamp,
        verdict::Verdict,
    },
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const HOSTS_MAX: usize = 20;

/// Another host can send anything.
const LIST_MAX: usize = 20;

/// A service, and the host on which someone looks at it.
#[derive(Debug, Clone)]
pub struct ChosenService {
    pub row: ServiceRow,
    pub peer: PeerId,
}

/// What the host of a service has answered.
#[derive(Debug, Clone, Default)]
pub struct ServiceAnswers {
    pub description: ServiceDescription,
    /// Of its own checks.
    pub histories: Vec<Excerpt>,
    /// Of its first site, if it has one.
    pub of_site: Vec<Excerpt>,
    /// Why a part is missing.
    pub problem: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ServiceView {
    pub schema: u32,
    /// With at most 20 hosts.
    #[serde(flatten)]
    pub row: ServiceRow,
    /// All further fields are about this host.
    pub host: String,
    pub state: String,
    #[serde(skip)]
    pub health: ServiceHealth,
    /// What an open incident means for its users, such as `shop.example is down`.
    pub effect: Option<String>,
    /// The results of its checks that don't pass.
    pub findings: Vec<String>,
    /// Why its host has not sent all of the rest.
    pub problem: Option<String>,
    pub version: String,
    pub sites: Vec<LinkedService>,
    pub used_by: Vec<LinkedService>,
    pub uses: Vec<LinkedService>,
    pub risks: Vec<RiskRow>,
    /// What an undo could not take back. `None` if that is not known.
    pub gaps: Option<Vec<String>>,
    /// `hour`, `day`, `week` or `month`.
    pub period: String,
    pub until: Timestamp,
    /// For each slot, the times of the check that did worst.
    pub answers: Vec<Slot<Times>>,
    pub response: Option<MetricExcerpt>,
    pub processor: Option<MetricExcerpt>,
    pub memory: Option<MetricExcerpt>,
    /// Its starts and reloads.
    pub loads: Vec<Timestamp>,
    /// Newest first, like the outages.
    pub changes: Vec<ServiceChange>,
    pub outages: Vec<ServiceOutage>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedService {
    /// A service, a site, or the address of a server elsewhere.
    pub name: String,
    /// `None` if this host doesn't watch it.
    pub state: Option<String>,
    #[serde(skip)]
    pub health: ServiceHealth,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceChange {
    pub at: Timestamp,
    pub title: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceOutage {
    pub incident: IncidentId,
    pub began: Timestamp,
    pub ended: Option<Timestamp>,
    pub was_repaired: bool,
}

/// The end of one log, redacted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    /// `journal`, `output`, or a path.
    pub source: String,
    pub text: String,
}

impl LogEnd {
    pub fn joined(all: &[Self]) -> String {
        let filled = all.iter().filter(|it| !it.text.trim().is_empty());
        let parts = Vec::from_iter(filled.map(|it| format!("{}:\n{}\n", it.source, it.text)));
        if parts.is_empty() { "It has logged nothing.\n".to_owned() } else { parts.join("\n") }
    }
}

impl ChosenService {
    /// Without a host, it takes the one on which the service does worst. If it serves everywhere, `preferred` wins.
    pub fn find(
        agent: &Agent,
        typed: &str,
        host: Option<&str>,
        preferred: Option<PeerId>,
    ) -> Result<Self, Failure> {
        let mut rows = ServiceRow::matching(agent, |name| is_name_of(typed, name), HOSTS_MAX);
        rows.sort_by_key(|it| it.name != typed);
        let Some(row) = rows.into_iter().next() else {
            let all = ServiceRow::all(agent);
            let names = all.iter().map(|it| it.name.trim_end_matches(".service"));
            let hint = did_you_mean(typed, names)
                .unwrap_or_else(|| "`hearten status` lists the services".to_owned());
            return Err(Failure::not_found(format!("no host watches \"{typed}\"; {hint}")));
        };
        let has_it = |peer: &PeerId| states_on(agent, *peer).iter().any(|it| it.0 == row.name);
        let named = |name: &str| find_peer(agent, name).map(|(peer, _)| peer).filter(has_it);
        let preferred = preferred.filter(|_| row.verdict() == Some(Verdict::Pass)).filter(has_it);
        let peer = match host {
            Some(name) => named(name),
            None => preferred.or_else(|| named(&row.hosts.first()?.host)),
        };
        let missing = || {
            let (name, host) = (&row.name, host.unwrap_or_default());
            Failure::not_found(format!(
                "no host \"{host}\" watches {name}; it is {}",
                row.summary()
            ))
        };
        Ok(Self { peer: peer.ok_or_else(missing)?, row })
    }

    /// The incidents of its checks, of its outages, and of its unreachable host. Newest first.
    pub fn incidents<'a>(
        &self,
        agent: &'a Agent,
        description: &ServiceDescription,
        now: Timestamp,
    ) -> Vec<&'a Incident> {
        let checks = checks_of(agent, self.peer, &self.row.name);
        let is_served = checks.iter().any(|it| agent.context().is_served_by_host(self.peer, it));
        let days = Period::Month.span().as_secs() / 86_400;
        let all = agent.ledger().recent_incidents(now, days.try_into().unwrap_or_default());
        let own = all.filter(|it| it.peer == self.peer).filter(|it| {
            it.trigger.check().is_some_and(|check| checks.contains(check))
                || description.outages.iter().any(|outage| is_part(it, outage))
                || (is_served && it.trigger.silence() == Some(Silence::Unreachable))
        });
        own.collect()
    }
}

fn is_part(incident: &Incident, outage: &KnownOutage) -> bool {
    incident.trigger.check().is_some_and(|it| outage.checks.contains(it))
        && incident.closed_at.is_none_or(|at| at >= outage.began)
        && outage.ended.is_none_or(|at| incident.trigger.since() <= at)
}

/// One check can pass while another one fails.
fn worst_of(histories: &[Excerpt]) -> Vec<Slot<Times>> {
    let weight = |it: &Times| (it.fail_ms, it.warn_ms, it.pass_ms);
    let mut all = BTreeMap::<Timestamp, Times>::new();
    for slot in histories.iter().flat_map(|it| &it.verdicts) {
        let worst = all.entry(slot.at).or_insert(slot.value);
        *worst = std::cmp::max_by_key(*worst, slot.value, weight);
    }
    all.into_iter().map(|(at, value)| Slot { at, value }).collect()
}

impl ServiceView {
    pub fn of(
        agent: &Agent,
        chosen: &ChosenService,
        answers: &ServiceAnswers,
        (period, until): (Period, Timestamp),
    ) -> Self {
        let (ChosenService { row, peer }, description) = (chosen, &answers.description);
        let (host, states) = (agent.ledger().roster().name(*peer), states_on(agent, *peer));
        let link = |name: String| {
            let found = states.iter().find(|it| it.0 == name);
            let (state, health) = found.map(|it| (it.1.to_owned(), it.2)).unzip();
            LinkedService { name, state, health: health.unwrap_or_default() }
        };
        let linked =
            |names: Vec<String>| Vec::from_iter(names.into_iter().take(LIST_MAX).map(link));
        let servers = description.servers.iter().map(|it| {
            it.port.map_or_else(|| it.host.clone(), |port| format!("{}:{port}", it.host))
        });
        let metric = |label: &str, unit: &str| {
            let mut all =
                answers.histories.iter().chain(&answers.of_site).flat_map(|it| &it.metrics);
            all.find(|it| it.latest.label == label && it.latest.unit == unit).cloned()
        };
        let checks = checks_of(agent, *peer, &row.name);
        let results = checks.iter().filter_map(|check| agent.view().check(*peer, check));
        let is_unproven =
            states.iter().any(|it| it.0 == row.name && it.2 == ServiceHealth::Unproven);
        let results = results.filter(|it| it.verdict != Verdict::Pass || is_unproven);
        let mut findings = Vec::from_iter(results.map(|it| it.summary.clone()));
        findings.dedup();
        let risks = known_risks(agent.context()).into_iter().filter(|it| {
            let subject = it.risk.subject.as_str();
            it.peer == *peer
                && description.sites.iter().chain([&row.name]).any(|name| is_name_of(subject, name))
        });
        let incidents = chosen.incidents(agent, description, until);
        let outages = incidents.iter().map(|it| ServiceOutage {
            incident: it.id,
            began: (description.outages.iter().filter(|one| is_part(it, one)).map(|one| one.began))
                .fold(it.trigger.since().min(it.opened_at), Timestamp::min),
            ended: it.closed_at,
            was_repaired: it.was_repaired(),
        });
        let (start, LinkedService { state, health, .. }) =
            (period.start(until), link(row.name.clone()));
        let changes = description.changes.iter().filter(|it| it.at >= start).take(LIST_MAX);
        Self {
            schema: SCHEMA,
            state: state.unwrap_or_default(),
            health,
            effect: (incidents
                .iter()
                .filter(|it| it.trigger.check().is_some_and(|it| checks.contains(it))))
            .filter(|it| !it.state.is_over())
            .map(|it| agent.context().problem_of(it))
            .find(|it| matches!(it, Problem::Service { .. }))
            .map(|it| it.words()),
            findings,
            problem: answers.problem.clone(),
            version: description.version.clone(),
            sites: linked(description.sites.iter().cloned().collect()),
            used_by: linked(description.used_by.iter().cloned().collect()),
            uses: linked(description.uses.iter().cloned().chain(servers).collect()),
            risks: risks.map(|it| RiskRow::of(&host, &it.risk)).collect(),
            gaps: description.gaps.as_ref().map(|it| it.iter().take(LIST_MAX).cloned().collect()),
            period: period.as_str().to_owned(),
            until,
            answers: worst_of(&answers.histories),
            response: metric("time", "s"),
            processor: metric("processor", "%"),
            memory: metric("memory", "MiB"),
            loads: description.loads.iter().copied().filter(|at| *at >= start).collect(),
            changes: changes
                .map(|it| ServiceChange { at: it.at, title: it.title.clone() })
                .collect(),
            outages: outages.filter(|it| it.ended.is_none_or(|at| at >= start)).collect(),
            row: row.clone(),
            host,
        }
    }

    /// Each with its title, the factor for its values, and their unit.
    pub fn metrics(
        &self,
    ) -> impl Iterator<Item = (&'static str, &MetricExcerpt, f64, &'static str)> {
        let all = [
            ("Response", &self.response, 1_000.0, "ms"),
            ("Processor", &self.processor, 1.0, "%"),
            ("Memory", &self.memory, 1.0, "MiB"),
        ];
        all.into_iter()
            .filter_map(|(title, it, factor, unit)| Some((title, it.as_ref()?, factor, unit)))
    }

    /// Such as `shop is serving on web-1`.
    pub fn headline(&self) -> String {
        if let Some(effect) = &self.effect {
            return format!("{effect} on {}", self.host);
        }
        let state = match self.state.as_str() {
            "answers-wrongly" => "has errors".to_owned(),
            "cannot-start" => "can't start".to_owned(),
            "crashed" => "has crashed".to_owned(),
            "looping" => "keeps crashing".to_owned(),
            "not-ours" => "has failed".to_owned(),
            "confirming" => "has failed its latest check".to_owned(),
            "unproven" => "has not shown that it works".to_owned(),
            "unknown" => "has no known state".to_owned(),
            other => format!("is {}", other.replace('-', " ")),
        };
        format!("{} {state} on {}", short_name(&self.row.name), self.host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::views::test_fixtures::{at, name};

    #[test]
    fn check_that_passes_does_not_hide_the_failure_of_another() {
        let history = |slots: [(u64, u64); 2]| Excerpt {
            name: name("web"),
            day: Times::default(),
            week: Times::default(),
            month: Times::default(),
            verdicts: Vec::from_iter(slots.into_iter().zip(0..).map(
                |((pass_ms, fail_ms), second)| Slot {
                    at: at(second),
                    value: Times { pass_ms, fail_ms, ..Times::default() },
                },
            )),
            metrics: Vec::new(),
        };
        let worst = worst_of(&[history([(60, 0), (20, 40)]), history([(59, 1), (60, 0)])]);
        assert_eq!(Vec::from_iter(worst.iter().map(|it| it.value.fail_ms)), [1, 40]);
    }
}
