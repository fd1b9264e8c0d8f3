//! Relates services to the names that people type, and to checks and incidents.

use super::services::{ServiceRow, on_host};
use protocol::{
    agent::Agent,
    document::Probe,
    ledger::incident::Incident,
    types::{
        id::{Name, PeerId},
        verdict::Verdict,
    },
};
use std::collections::BTreeSet;

/// The checks that stand for the services of a host.
pub fn main_checks(agent: &Agent, peer: PeerId) -> BTreeSet<Name> {
    on_host(agent, peer).into_values().map(|seen| seen.check.clone()).collect()
}

/// The service or the site that a check of a host is about.
fn service_of_check(agent: &Agent, peer: PeerId, check: &Name) -> Option<String> {
    let spec = agent.ledger().documents().check(&check.base())?;
    let own = agent.view().details(peer, check).service;
    if matches!(spec.probe, Probe::Site(_)) {
        check.item().map(str::to_owned)
    } else if own.is_empty() {
        (matches!(spec.probe, Probe::Http(_)) && spec.service.is_none()).then(|| check.to_string())
    } else {
        Some(own)
    }
}

/// `None` unless the service still has a page.
pub fn service_of(agent: &Agent, incident: &Incident) -> Option<String> {
    let name = service_of_check(agent, incident.peer, incident.trigger.check()?)?;
    on_host(agent, incident.peer).keys().any(|(_, known)| *known == name).then_some(name)
}

/// A unit may lack its type, and a site its scheme.
pub fn is_name_of(typed: &str, full: &str) -> bool {
    let (typed, full) = (typed.trim_end_matches('/'), full.trim_end_matches('/'));
    [Some(full), full.strip_suffix(".service"), full.split_once("://").map(|it| it.1)]
        .contains(&Some(typed))
}

/// The checks of a host that are about this service or site.
pub fn checks_of(agent: &Agent, peer: PeerId, name: &str) -> Vec<Name> {
    let all = agent.view().report(peer).into_iter().flat_map(|report| report.checks.keys());
    all.filter(|it| service_of_check(agent, peer, it).as_deref() == Some(name)).cloned().collect()
}

/// Without the type of a unit, and the scheme of a site.
pub fn short_name(name: &str) -> &str {
    let bare = name.split_once("://").map_or(name, |it| it.1);
    bare.trim_end_matches('/').trim_end_matches(".service")
}

/// Whether lists leave it out until someone asks.
pub fn is_folded(service: &ServiceRow) -> bool {
    service.is_system && service.verdict() == Some(Verdict::Pass)
}
