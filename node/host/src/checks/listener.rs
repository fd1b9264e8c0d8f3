//! The `listener` check: watches the ports of a unit without a connection, so no log gets a line.

use crate::{
    managers::systemd::UnitState,
    services::{listeners::UnitSockets, members, uptime},
    system::{Facts, sockets},
};
use node_disk::blocking::run_blocking;
use protocol::{
    document::spec::{CheckSpec, EachSpec},
    service::Wakeups,
};
use std::{collections::BTreeSet, net::SocketAddr};

/// What the sockets of a running unit show.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum PortFinding {
    Open(String),
    Missing(String),
    /// It may be frozen. The address has connections that are not accepted.
    Stuck(Option<SocketAddr>),
}

pub(super) fn examine(facts: &Facts, unit: &UnitState, sockets: &UnitSockets) -> PortFinding {
    let (name, open) = (&unit.name, sockets.tcp.keys().map(SocketAddr::port).collect());
    let fullest = sockets
        .tcp
        .iter()
        .max_by_key(|(_, waiting)| **waiting)
        .filter(|(_, waiting)| **waiting > 0);
    // The ports of engines and of sshd belong to containers and sessions, which come and go.
    let has_guests = unit.delegate || unit.spares_children();
    let (missing, is_stuck) = facts.services().expect(name, |expected| {
        let loaded = Some(unit.state_change);
        let missing =
            if has_guests { Vec::new() } else { expected.ports.record(&open, loaded, uptime()) };
        (missing, expected.ports.record_queue(fullest.map_or(0, |(_, waiting)| *waiting)))
    });
    let listed =
        |ports: &BTreeSet<u16>| Vec::from_iter(ports.iter().map(u16::to_string)).join(", ");
    if is_stuck || sockets.is_suspended {
        PortFinding::Stuck(fullest.map(|(address, _)| *address))
    } else if !missing.is_empty() {
        let rest =
            if open.is_empty() { String::new() } else { format!(", but on {}", listed(&open)) };
        PortFinding::Missing(format!(
            "{name} no longer listens on port {}{rest}",
            listed(&missing.into_iter().collect())
        ))
    } else if open.is_empty() {
        PortFinding::Open(format!("{name} runs"))
    } else {
        PortFinding::Open(format!("{name} listens on {}", listed(&open)))
    }
}

/// Whether the main process of a unit that never had a port has stopped waking up.
pub(super) async fn hangs(facts: &Facts, check: &CheckSpec, unit: &UnitState) -> bool {
    if !check.each.as_ref().is_some_and(names_its_units)
        || !facts.services().get(&unit.name).expected.ports.is_empty()
    {
        return false;
    }
    let status = members::text(&facts.places().proc, unit.main_pid, "status");
    let counts = status
        .lines()
        .filter_map(|line| line.split_once("ctxt_switches:")?.1.trim().parse::<u64>().ok());
    let count = counts.sum();
    let (proc, pid) = (facts.places().proc.clone(), unit.main_pid);
    count > 0
        && facts.run_memory().lock::<Wakeups>(check).await.record(count, uptime())
        // Its clients or servers may have woken it up so far.
        && run_blocking(move || sockets::has_address(&proc, pid)).await.is_ok_and(|has| !has)
}

/// Such units are watched even if they have no port.
pub(super) fn names_its_units(each: &EachSpec) -> bool {
    each.patterns().all(|pattern| !pattern.contains('*'))
}

/// Those of the units that have a port, or had one.
pub(super) async fn with_ports(facts: &Facts, names: Vec<String>) -> Result<Vec<String>, String> {
    if names.is_empty() {
        return Ok(names);
    }
    let names = BTreeSet::from_iter(names);
    let (all, mut found) = (facts.recent_unit_states().await, Vec::new());
    let active = all.as_ref().as_ref()?.iter().filter(|state| state.is_active());
    for state in active.filter(|state| names.contains(&state.name)) {
        let had_ports = !facts.services().get(&state.name).expected.ports.is_empty();
        if had_ports || !UnitSockets::read(facts, state, false).await?.tcp.is_empty() {
            found.push(state.name.clone());
        }
    }
    Ok(found)
}
