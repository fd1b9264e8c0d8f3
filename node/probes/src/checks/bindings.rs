//! Lists what the rule in `each` means on this host.
//!
//! Only the system's units count, and paths with plain characters. So a user can't choose what a step gets.

use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    facts::{Facts, systemd_units::Unit},
    inventory,
    managers::engines::{self, ContainerError},
};
use protocol::document::spec::EachSpec;
use std::collections::BTreeSet;

/// All things of the kind that the rule is about. The caller applies its patterns.
pub(super) async fn candidates(facts: &Facts, each: &EachSpec) -> HostResult<Vec<String>> {
    if each.program.as_deref().is_some_and(|program| !inventory::is_installed(program)) {
        return Ok(Vec::new());
    }
    if !each.container.is_empty() {
        return match engines::running(None).await {
            Err(ContainerError::NoEngine) => Ok(Vec::new()),
            found => Ok(with_known_containers(facts, None, found?)),
        };
    }
    if each.unit.is_empty() && each.timer.is_empty() {
        let search =
            if each.drive.is_empty() { inventory::certificates } else { inventory::drives };
        let paths = run_blocking(search).await?;
        return Ok(paths.into_iter().filter(|path| inventory::is_plain(path, "/._@+-")).collect());
    }
    if !facts.places().systemd.exists() {
        return Ok(Vec::new());
    }
    let all = facts.recent_unit_states().await;
    let all = Vec::from_iter(all.as_ref().as_ref()?.iter().map(|state| state.summary()));
    let all = all.iter();
    let (mut names, kind) = if each.timer.is_empty() {
        (units(all), ".service")
    } else {
        let own =
            all.filter(|unit| unit.active != "inactive" && inventory::is_own_timer(&unit.name));
        (own.map(|unit| unit.name.clone()).collect(), ".timer")
    };
    // It may have been stopped while the agent was down.
    let known: BTreeSet<String> = names.iter().cloned().collect();
    let stopped = facts.services().ask(|it| it.expected_units()).into_iter();
    names.extend(stopped.filter(|name| name.ends_with(kind) && !known.contains(name)));
    Ok(names)
}

/// A container may be between two runs, or have ended while the agent was down.
pub(super) fn with_known_containers(
    facts: &Facts,
    socket: Option<&str>,
    mut names: Vec<String>,
) -> Vec<String> {
    names.extend(engines::known(facts, socket, |it| it.was_seen_running || it.expected.should_run));
    names.sort();
    names.dedup();
    names
}

/// The units that have failed, and then the services that run. All others would pass anyway.
pub(super) fn units<'a>(all: impl Iterator<Item = &'a Unit>) -> Vec<String> {
    let runs = |unit: &Unit| {
        unit.name.ends_with(".service") && unit.active != "inactive" && unit.sub != "exited"
    };
    let mut units: Vec<&Unit> = all
        .filter(|unit| runs(unit) || (unit.active == "failed" && !unit.name.ends_with(".scope")))
        .collect();
    units.sort_by_key(|unit| (unit.active != "failed", &unit.name));
    units.into_iter().map(|unit| unit.name.clone()).collect()
}
