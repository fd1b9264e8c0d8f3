//! The `listener` check: watches the ports of a unit without a connection, so no log gets a line.

use node_system::{
    HostResult,
    facts::{Facts, service_memory::Sampled},
    managers::systemd::UnitState,
    services::{listeners::UnitSockets, members},
};
use protocol::document::{Check, Probe, spec::EachSpec};
use protocol_watch::{PortSample, Sample};
use std::{collections::BTreeSet, net::SocketAddr};

pub(super) fn examine(
    facts: &Facts,
    check: &Check,
    unit: &UnitState,
    sockets: &UnitSockets,
) -> Sampled {
    let (proc, pid) = (&facts.places().proc, unit.main_pid);
    let has_only_clock = sockets.tcp.is_empty()
        && matches!(check.probe, Probe::Listener(_))
        && check.each.as_ref().is_some_and(names_its_units);
    let wakeups = has_only_clock.then(|| {
        let status = members::text(proc, pid, "status");
        status
            .lines()
            .filter_map(|line| line.split_once("ctxt_switches:")?.1.trim().parse::<u64>().ok())
            .sum()
    });
    let sample = PortSample {
        open: sockets.tcp.keys().map(SocketAddr::port).collect(),
        waiting: sockets.tcp.values().copied().max().unwrap_or(0),
        loaded: unit.state_change,
        has_guests: unit.delegate || unit.spares_children(),
        is_suspended: sockets.is_suspended,
        wakeups: wakeups.filter(|count| *count > 0),
    };
    facts.services().sample(&check.name, &unit.id(), Sample::Ports(sample))
}

/// Such units are watched even if they have no port.
pub(super) fn names_its_units(each: &EachSpec) -> bool {
    each.patterns().all(|pattern| !pattern.contains('*'))
}

/// Those of the units that have a port, or had one.
pub(super) async fn with_ports(facts: &Facts, names: Vec<String>) -> HostResult<Vec<String>> {
    if names.is_empty() {
        return Ok(names);
    }
    let names = BTreeSet::from_iter(names);
    let (all, mut found) = (facts.recent_unit_states().await, Vec::new());
    let active = all.as_ref().as_ref()?.iter().filter(|state| state.is_active());
    for state in active.filter(|state| names.contains(&state.name)) {
        let had_ports = facts.services().ask(|it| it.had_ports(&state.id()));
        if had_ports || !UnitSockets::read(facts, state, false).await?.tcp.is_empty() {
            found.push(state.name.clone());
        }
    }
    Ok(found)
}
