//! The warnings about documents from earlier recipes, for `hearten status` and `hearten doctor`.

use node_recipes::{Recipe, replacement::is_outdated, versions::new_versions};
use protocol::{
    agent::Agent,
    document::{Probe, Runbook, source_text::Written},
    trigger::description::shortened,
    types::document_key::DocumentKey,
};
use std::collections::BTreeMap;

pub const REMEDY: &str = "hearten discover --apply";
pub const INCIDENT_REMEDY: &str = "hearten incident close ID --reason …";

fn is_old(agent: &Agent, runbook: &Runbook) -> bool {
    let check = runbook.on.check().and_then(|name| agent.ledger().documents().check(name));
    check.is_some_and(|check| is_outdated(runbook, check))
}

pub fn runbooks(agent: &Agent) -> Vec<String> {
    let old = agent.ledger().documents().runbooks().filter(|runbook| is_old(agent, runbook));
    old.map(|runbook| runbook.name.to_string()).collect()
}

/// An incident keeps the steps with which it was opened, for example while its host is paused.
pub fn incidents(agent: &Agent) -> Vec<String> {
    let pending = agent.ledger().open_incidents().filter(|one| one.next_step().is_some());
    let old = pending.filter(|one| one.plan.as_ref().is_some_and(|plan| is_old(agent, plan)));
    old.map(|incident| incident.id.to_string()).collect()
}

/// Whether a mesh with standing recipes could also have those of format 8.
pub(super) fn lacks_new_ones(agent: &Agent) -> bool {
    let (ledger, checks) = (agent.ledger(), || agent.ledger().documents().checks());
    !ledger.format().is_outdated()
        && !ledger.is_slice()
        && checks().any(|check| check.name.as_str() == "applications" && check.each.is_some())
        && !checks().any(|check| matches!(check.probe, Probe::Program(_) | Probe::Work(_)))
}

pub fn incident_warning(incidents: &[String]) -> Option<String> {
    (!incidents.is_empty()).then(|| {
        format!(
            "open incidents have the steps of old recipes, which start stopped services: {}",
            shortened(incidents.iter().cloned())
        )
    })
}

pub fn warning(runbooks: &[String]) -> Option<String> {
    (!runbooks.is_empty()).then(|| {
        format!(
            "runbooks from old recipes start services that you have stopped, which can destroy data: {}",
            shortened(runbooks.iter().cloned())
        )
    })
}

/// Says so if this binary has other versions of signed standing recipes.
pub fn note_on_versions(
    mut recipes: Vec<Recipe>,
    signed: &BTreeMap<DocumentKey, Written>,
) -> Option<String> {
    recipes.iter_mut().for_each(Recipe::make_mesh_wide);
    let versions = new_versions(&recipes, signed);
    (!versions.is_empty()).then(|| {
        let names = shortened(versions.into_iter().map(|one| one.name));
        format!("this release has other versions of these signed recipes: {names}")
    })
}
