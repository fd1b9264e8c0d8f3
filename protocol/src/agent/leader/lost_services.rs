//! Says which services are lost with a host, and where they still run.

use crate::{
    agent::{context::AgentContext, paths::summaries},
    document::Probe,
    ledger::incident::Incident,
    trigger::description::shortened,
    types::{
        id::{Name, PeerId},
        silence::Silence,
    },
};
use std::collections::{BTreeMap, BTreeSet};

/// A phone shows little more.
const SENTENCES_MAX: usize = 3;

impl AgentContext {
    /// Each sentence begins with a space. `None` if clients may still reach the host.
    pub(super) fn lost_services(&self, incident: &Incident) -> Option<String> {
        let is_lost = incident.trigger.silence() == Some(Silence::Unreachable)
            || summaries::is_deaf_or_closed(incident);
        // A firewall that lets old connections through may also have left other ports open.
        let lost =
            if summaries::closed_address(incident).is_some() { "Probably down" } else { "Down" };
        let services = is_lost.then(|| self.services_with_clients(incident.peer))?;
        let mut by_hosts: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (service, checks) in services {
            let others = self
                .ledger
                .roster()
                .running()
                .filter(|(peer, _)| *peer != incident.peer && self.is_serving(*peer, &checks));
            let hosts = shortened(others.map(|(_, member)| member.info().name.to_string()));
            by_hosts.entry(hosts).or_default().push(service);
        }
        let more: usize = by_hosts.values().skip(SENTENCES_MAX).map(Vec::len).sum();
        let sentences = by_hosts.into_iter().take(SENTENCES_MAX).map(|(hosts, services)| {
            let services = shortened(services.into_iter());
            if hosts.is_empty() {
                format!(" {lost} with it: {services}.")
            } else {
                format!(" {lost} there, but still on {hosts}: {services}.")
            }
        });
        Some(sentences.chain((more > 0).then(|| format!(" And {more} more."))).collect())
    }

    /// The sites and servers in the last report of a host, each with its checks.
    fn services_with_clients(&self, peer: PeerId) -> BTreeMap<String, BTreeSet<&Name>> {
        let mut all: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for check in self.view.report(peer).into_iter().flat_map(|report| report.checks.keys()) {
            let Some(spec) = self.ledger.documents().check(check) else { continue };
            let details = self.view.details(peer, check);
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
            let service = Some(details.service).filter(|it| !it.is_empty() && !is_site);
            let name = service.unwrap_or_else(|| check.item().unwrap_or(check.as_str()).to_owned());
            all.entry(name).or_default().insert(check);
        }
        all
    }

    fn is_serving(&self, peer: PeerId, checks: &BTreeSet<&Name>) -> bool {
        let mut known = checks.iter().filter(|it| self.view.check(peer, it).is_some()).peekable();
        known.peek().is_some()
            && !self.ledger.incidents.is_silent(peer)
            && self.closed_for(peer).next().is_none()
            && known.all(|check| self.is_proven(peer, check))
    }
}
