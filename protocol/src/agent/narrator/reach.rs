//! How far a failure reaches. It names only what a check has seen.

use super::Narrator;
use crate::{
    agent::{leader::remote_checks::Opinion, paths::summaries},
    document::Probe,
    ledger::shared_check::spec_of_others,
    story::{Cause, Effect, Elsewhere, LostServices, short_name},
    types::{
        id::{Name, PeerId},
        report::{CheckDetails, SharedCause},
        silence::Silence,
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A phone shows little more.
const LOST_GROUPS_MAX: usize = 3;

/// A failing probe has run, and its report has arrived, within this time.
const REPORTED_WITHIN: Duration = Duration::from_secs(2);

/// Sites come first, because people miss them.
fn name_of(check: &Name) -> (bool, String) {
    let name = check.item().unwrap_or(check.as_str());
    (!name.contains("://"), short_name(name.trim_start_matches("container:")).to_owned())
}

impl Narrator<'_> {
    pub(super) fn with_reach(self, effect: Effect) -> Effect {
        let own = effect.problem.subject();
        let mut also = Vec::from_iter(self.failing_with_it().into_iter().map(|(_, name)| name));
        also.retain(|name| *name != own);
        let (elsewhere, lost) = (self.elsewhere(), self.lost_services().unwrap_or_default());
        let seen_from = self.opinion().map(|it| it.counts).filter(|[failing, _]| *failing > 0);
        Effect { also, elsewhere, lost, seen_from, ..effect }
    }

    /// For a check that other hosts run.
    pub(super) fn opinion(self) -> Option<Opinion> {
        let (ledger, incident) = (&self.context.ledger, self.incident);
        let check = spec_of_others(ledger, incident)
            .or_else(|| ledger.check_for(incident.peer, incident.trigger.check()?))?;
        self.context.opinion(check).filter(|_| !incident.state.is_over() || self.news.is_end())
    }

    pub(super) fn server(self) -> Option<Cause> {
        self.context.state_of_server(self.incident.peer, &self.details().server?)
    }

    fn failing_with_it(self) -> BTreeSet<(bool, String)> {
        let (Self { context, incident, .. }, details) = (self, self.details());
        let number = |it: &CheckDetails| it.outage.map(|it| it.number);
        // A stopped service is itself the cause.
        let stopped = details.is_stopped().then(|| SharedCause::Service(details.service.clone()));
        let cause = details.shared_cause.clone().or(stopped);
        let here = context.view.all_details(incident.peer).filter(|(check, other)| {
            let verdict = context.view.check(incident.peer, check).map(|it| it.verdict);
            let has_cause = cause.is_some() && other.shared_cause == cause;
            let is_part = details.outage.is_some() && number(other) == number(&details);
            // Another site of this server may still be in its waiting time. This message covers it.
            let follows =
                cause.is_some() && other.is_confirming && other.service == details.service;
            Some(*check) != incident.trigger.check()
                && (follows || (verdict == Some(Verdict::Fail) && (has_cause || is_part)))
        });
        let here = here.map(|(check, it)| match check.item() {
            None if !it.service.is_empty() => (true, short_name(&it.service).to_owned()),
            Some(_) | None => name_of(check),
        });
        let dependents = context.dependents_of(incident).filter_map(|other| {
            let (is_no_site, name) = name_of(other.trigger.check()?);
            Some((is_no_site, format!("{name} on {}", context.ledger.roster().name(other.peer))))
        });
        here.chain(dependents).collect()
    }

    /// Whether this host has passed a probe since the failure began. A host reports its first failing probe at once.
    fn still_serves(self, peer: PeerId, check: &Name) -> bool {
        let (context, trigger) = (self.context, &self.incident.trigger);
        let Some(spec) = context.ledger.check_for(peer, check) else { return false };
        let earlier_runs = trigger.check().map_or(0, |_| spec.runs_to_fail().saturating_sub(1));
        let lasts = self.at.since(trigger.since()) + spec.every.saturating_mul(earlier_runs);
        lasts >= spec.every + REPORTED_WITHIN && context.is_proven(peer, check)
    }

    fn other_hosts(self) -> impl Iterator<Item = (PeerId, String)> {
        let all = self.context.ledger.roster().running();
        all.filter(move |(peer, _)| *peer != self.incident.peer)
            .map(|(peer, member)| (peer, member.info().name.to_string()))
    }

    fn elsewhere(self) -> Elsewhere {
        let details = self.details();
        // Each host has its own cron.
        let is_replica =
            !details.service.is_empty() && !details.is_system && !details.serves_only_its_host;
        let Some(check) = self.incident.trigger.check().filter(|_| is_replica) else {
            return Elsewhere::Unknown;
        };
        let verdict = |peer: PeerId| Some(self.context.view.check(peer, check)?.verdict);
        let others =
            Vec::from_iter(self.other_hosts().filter(|(peer, _)| verdict(*peer).is_some()));
        let serving = others.iter().filter(|(peer, _)| self.still_serves(*peer, check));
        let serving = BTreeSet::from_iter(serving.map(|(_, name)| name.clone()));
        if !serving.is_empty() {
            Elsewhere::Serves(serving.into_iter().collect())
        } else if !others.is_empty()
            && others.iter().all(|(peer, _)| verdict(*peer) == Some(Verdict::Fail))
        {
            Elsewhere::FailsEverywhere
        } else {
            Elsewhere::Unknown
        }
    }

    /// `None` if clients may still reach the host.
    fn lost_services(self) -> Option<Vec<LostServices>> {
        let Self { context, incident, .. } = self;
        let is_lost = incident.trigger.silence() == Some(Silence::Unreachable)
            || summaries::is_deaf_or_closed(incident);
        let mut by_hosts: BTreeMap<BTreeSet<String>, Vec<String>> = BTreeMap::new();
        for ((_, service), checks) in is_lost.then(|| self.services_with_clients())? {
            let serves = |peer: PeerId| {
                let known = checks.iter().filter(|it| context.view.check(peer, it).is_some());
                let mut known = known.peekable();
                known.peek().is_some()
                    && !context.ledger.incidents.is_silent(peer)
                    && context.closed_for(peer).next().is_none()
                    && known.all(|check| self.still_serves(peer, check))
            };
            let hosts = self.other_hosts().filter(|(peer, _)| serves(*peer)).map(|(_, name)| name);
            by_hosts.entry(hosts.collect()).or_default().push(service);
        }
        let is_certain = summaries::closed_address(incident).is_none();
        let groups = by_hosts.into_iter().take(LOST_GROUPS_MAX);
        let lost = |(hosts, names)| LostServices {
            names,
            still_on: Vec::from_iter::<BTreeSet<_>>(hosts),
            is_certain,
        };
        Some(groups.map(lost).collect())
    }

    /// The sites and servers in the last report of the host, each with its checks.
    fn services_with_clients(self) -> BTreeMap<(bool, String), BTreeSet<Name>> {
        let (context, peer) = (self.context, self.incident.peer);
        let mut all: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for check in context.view.report(peer).into_iter().flat_map(|report| report.checks.keys()) {
            let Some(spec) = context.ledger.documents().check(check) else { continue };
            let details = context.view.details(peer, check);
            let is_site = matches!(spec.probe, Probe::Site(_));
            let is_asked = is_site || matches!(spec.probe, Probe::Http(_) | Probe::Tcp(_));
            let is_summary =
                check.item().is_none() && (spec.items().is_some() || spec.is_unbound());
            if details.is_absent
                || details.is_stopped()
                || (details.ports.is_empty() && (!is_asked || is_summary))
            {
                continue;
            }
            let service =
                Some(short_name(&details.service)).filter(|it| !it.is_empty() && !is_site);
            let name = service.map_or_else(|| name_of(check), |it| (true, it.to_owned()));
            all.entry(name).or_default().insert(check.clone());
        }
        all
    }
}
