//! The history of a check on its hosts, for the command line and the pages.

use protocol::{
    agent::Agent,
    document::{Check, Probe},
    history::{Excerpt, MetricExcerpt, Outage, Period, Reading, Times},
    ledger::{Ledger, statistics::DAYS_MAX},
    types::{
        id::{IncidentId, Name, PeerId},
        member::Member,
        silence::Silence,
        time::Timestamp,
        verdict::Verdict,
    },
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CheckHistoryView {
    pub schema: u32,
    pub check: Name,
    pub period: String,
    pub until: Timestamp,
    /// From 0 to 1, of all hosts below.
    pub availability: Availability,
    /// Those with a problem come first.
    pub hosts: Vec<HostHistory>,
    /// How many hosts are left out.
    pub more_hosts: usize,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Availability {
    pub day: Option<f64>,
    pub week: Option<f64>,
    pub month: Option<f64>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct HostHistory {
    pub host: String,
    /// Why there are no results.
    pub problem: Option<String>,
    /// One for the check, and one for each of its items.
    pub results: Vec<Excerpt>,
    pub repairs: Vec<Repair>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Repair {
    pub incident: IncidentId,
    pub check: Name,
    /// When its first step began.
    pub at: Timestamp,
    pub helped: bool,
}

/// A number with about three significant digits. A whole number has no decimals.
pub fn short(number: f64) -> String {
    let text = protocol::anomaly::check_models::short(number);
    match text.split_once('.') {
        Some((whole, decimals)) if decimals.bytes().all(|digit| digit == b'0') => whole.to_owned(),
        Some(_) | None => text,
    }
}

/// The times of a day, a week and 30 days.
pub fn totals<'a>(results: impl Iterator<Item = &'a Excerpt>) -> [Times; 3] {
    results.fold([Times::default(); 3], |[day, week, month], one| {
        [[day, one.day], [week, one.week], [month, one.month]].map(|both| both.into_iter().sum())
    })
}

impl Availability {
    pub fn of(totals: [Times; 3]) -> Self {
        let [day, week, month] = totals.map(Times::availability);
        Self { day, week, month }
    }
}

/// Whether hosts run this check. Otherwise, its incidents are its only history.
pub const fn is_recorded(check: &Check) -> bool {
    !matches!(check.probe, Probe::Aggregate(_) | Probe::Job(_) | Probe::Alert(_))
}

/// The check and its items that a host reports.
fn reported<'a>(agent: &'a Agent, peer: PeerId, check: &'a Name) -> impl Iterator<Item = &'a Name> {
    let all = agent.view().report(peer).into_iter().flat_map(|it| it.checks.range(check.clone()..));
    let own = all.map(|(name, _)| name).take_while(|it| it.as_str().starts_with(check.as_str()));
    own.filter(|it| it.base() == *check)
}

/// Whether a host reports the check, or one of its items.
pub fn is_reported(agent: &Agent, peer: PeerId, check: &Name) -> bool {
    reported(agent, peer, check).next().is_some()
}

/// The worst current verdict of a check and its items on a host.
pub fn verdict_of(agent: &Agent, peer: PeerId, check: &Name) -> Option<Verdict> {
    let all = reported(agent, peer, check).filter_map(|it| agent.context().shown_verdict(peer, it));
    all.reduce(Verdict::worse)
}

/// The worst current verdict of each check that doesn't pass everywhere, and the number of its hosts or jobs that don't.
pub fn ailing_checks(agent: &Agent) -> BTreeMap<Name, (Verdict, usize)> {
    let (context, ledger) = (agent.context(), agent.ledger());
    let mut hosts = BTreeSet::from_iter(agent.view().confirming().map(|(peer, _)| peer));
    hosts.extend(agent.view().failing_peers().map(|(peer, ..)| peer));
    hosts.extend(ledger.roster().members().map(|it| it.0).filter(|it| !context.is_heard(*it)));
    hosts.retain(|it| ledger.roster().member(*it).is_some());
    let mut all = BTreeMap::<Name, (Verdict, usize)>::new();
    let mut count = |check: &Name, verdict: Verdict| {
        if verdict != Verdict::Pass {
            let (worst, count) = all.entry(check.clone()).or_insert((verdict, 0));
            (*worst, *count) = (worst.worse(verdict), *count + 1);
        }
    };
    for peer in hosts {
        let names = agent.view().report(peer).into_iter().flat_map(|it| it.checks.keys());
        for check in BTreeSet::from_iter(names.map(Name::base)) {
            count(&check, verdict_of(agent, peer, &check).unwrap_or(Verdict::Pass));
        }
    }
    for check in ledger.documents().checks() {
        if let Some(hosts) = context.count_hosts(check) {
            count(&check.name, hosts.verdict());
        }
    }
    for job in ledger.whole().into_iter().flat_map(|it| it.job_store().troubled()) {
        for check in ledger.documents().checks().filter(|it| job.is_watched_by(it)) {
            count(&check.name, Verdict::Fail);
        }
    }
    all
}

/// The hosts that run a check, by name. Those on which it doesn't pass come first.
pub fn hosts_running<'a>(agent: &'a Agent, check: &'a Check) -> Vec<(PeerId, &'a Member)> {
    let is_shared = check.from.is_some() || check.is_unbound();
    let hosts = agent.ledger().roster().selected(&check.selector).filter(|_| is_recorded(check));
    let mut hosts: Vec<_> =
        hosts.filter(|(peer, _)| !is_shared || is_reported(agent, *peer, &check.name)).collect();
    hosts.sort_by_cached_key(|(peer, member)| {
        let verdict = verdict_of(agent, *peer, &check.name);
        (verdict != Some(Verdict::Fail), verdict == Some(Verdict::Pass), member.info().name.clone())
    });
    hosts
}

/// The repairs of a host's checks in a period, newest first.
pub fn repairs(ledger: &Ledger, peer: PeerId, period: Period, now: Timestamp) -> Vec<Repair> {
    let recent =
        ledger.incidents().values().rev().take_while(|one| one.opened_at >= period.start(now));
    let repairs = recent.filter(|one| one.peer == peer).filter_map(|one| {
        let (check, at) = (one.trigger.check()?.clone(), one.attempts.first()?.assigned_at);
        Some(Repair { incident: one.id, check, at, helped: one.was_repaired() })
    });
    repairs.collect()
}

/// When nothing on a host has answered.
pub fn outages(ledger: &Ledger, peer: PeerId, now: Timestamp) -> Vec<Outage> {
    let own = ledger.recent_incidents(now, DAYS_MAX + 1).filter(|one| one.peer == peer);
    let silent = own.filter(|one| one.trigger.silence() == Some(Silence::Unreachable));
    silent.map(|one| (one.trigger.since(), one.closed_at.unwrap_or(now))).collect()
}

/// The values at the bottom and the top of a chart.
#[derive(Debug, Clone, Copy)]
pub struct Scale {
    pub low: f64,
    pub high: f64,
}

/// The ends of the thresholds, each with whether it is critical, and whether it is the upper one.
fn ends(latest: &Reading) -> impl Iterator<Item = (bool, bool, f64)> {
    let ranges = [(false, latest.warn), (true, latest.crit)]
        .into_iter()
        .filter_map(|(is_critical, range)| Some((is_critical, range?)));
    ranges.flat_map(|(is_critical, range)| {
        // The threshold "80" means 0 to 80.
        let from = range.from.filter(|from| *from != 0.0 || range.to.is_none());
        [
            from.map(|end| (is_critical, range.inside, end)),
            range.to.map(|end| (is_critical, !range.inside, end)),
        ]
        .into_iter()
        .flatten()
    })
}

impl Scale {
    /// It includes zero. A threshold is left out if it would make the values flat.
    pub fn of(metric: &MetricExcerpt) -> Self {
        let widen =
            |Self { low, high }, value: f64| Self { low: low.min(value), high: high.max(value) };
        let values = metric.samples.iter().flat_map(|slot| {
            [slot.value.min, slot.value.max, slot.value.usual.map_or(0.0, |usual| usual.1)]
        });
        let own =
            values.filter(|value| value.is_finite()).fold(Self { low: 0.0, high: 0.0 }, widen);
        let near = ends(&metric.latest)
            .map(|(.., end)| end)
            .filter(|end| (own.low * 5.0..=own.high * 5.0).contains(end));
        let scale = near.fold(own, widen);
        if scale.low < scale.high { scale } else { Self { high: 1.0, ..scale } }
    }

    /// From 0 at the bottom to 1 at the top.
    pub fn share(self, value: f64) -> f64 {
        let share = (value / 2.0 - self.low / 2.0) / (self.high / 2.0 - self.low / 2.0);
        if share.is_nan() { 0.0 } else { share.clamp(0.0, 1.0) }
    }

    /// The thresholds within the chart, each with whether it is critical.
    pub fn limits(self, latest: &Reading) -> impl Iterator<Item = (bool, f64)> {
        ends(latest)
            .map(|(is_critical, _, end)| (is_critical, end))
            .filter(move |(_, end)| (self.low..=self.high).contains(end))
    }

    pub fn limits_in_words(latest: &Reading) -> impl Iterator<Item = String> {
        ends(latest).map(|(is_critical, is_upper, end)| {
            format!(
                "{} {} {}",
                if is_critical { "fails" } else { "warns" },
                if is_upper { "above" } else { "below" },
                short(end)
            )
        })
    }
}
