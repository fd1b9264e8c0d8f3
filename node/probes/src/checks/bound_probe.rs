//! Asks a unit on the address that it has now.
//!
//! No one has written that address, so the probe may not fit the service. It counts only after it has
//! passed there. Until then, the ports of the unit are watched as those of any other.

use super::{Judged, judged::Probed, listener};
use crate::service_watch::targets;
use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    environment::Environment,
    facts::{Facts, service_memory::Sampled, sockets},
    managers::{
        programs,
        systemd::{UnitState, service::record},
    },
    services::{listeners::UnitSockets, serving},
};
use protocol::{
    document::{Check, Probe, spec::ServiceName},
    types::verdict::Verdict,
};
use protocol_watch::{Ask, Finding, Source, looks::Look};
use std::collections::BTreeMap;

/// A run, before the state of the service is considered.
pub(super) struct BoundRun {
    pub(super) judged: Judged,
    /// Where the check has connected, or where connections wait.
    pub(super) address: Option<String>,
}

/// Whether the check gets its target from the sockets of its unit.
pub(super) fn is_bound(check: &Check) -> bool {
    matches!(check.probe, Probe::Listener(_))
        || (check.each.as_ref().is_some_and(|each| !each.unit.is_empty())
            && matches!(check.probe, Probe::Tcp(_) | Probe::Command(_)))
}

/// The unit of a check that runs for one.
pub(super) fn unit_of(check: &Check) -> Option<String> {
    let item = check.name.item().filter(|_| is_bound(check)).map(ServiceName::unit);
    if let ServiceName::Unit(name) = check.watched_service().or(item)? { Some(name) } else { None }
}

pub(super) async fn run<F: Future<Output = Probed>>(
    facts: &Facts,
    (check, name): (&Check, &str),
    environment: &Environment,
    probe: impl FnOnce(Check, Environment) -> F,
) -> HostResult<BoundRun> {
    let plain = |verdict, summary| {
        let judged = Finding { source: Source::Sockets, ..Finding::new(verdict, summary) }.into();
        BoundRun { judged, address: None }
    };
    let Some(unit) = facts.active_unit(name).await? else {
        return Ok(plain(Verdict::Fail, format!("{name} doesn't run")));
    };
    // Its `unit` check may run less often, and only a service that was seen to run is started.
    record(facts, &unit).await?;
    if check.each.is_some()
        && !check.is_for_known_services()
        && programs::manager_in(facts, name).await?.is_some()
    {
        return Ok(plain(
            Verdict::Pass,
            format!("{name} runs programs that have their own checks"),
        ));
    }
    let (sockets, values) = bind(facts, check, &unit).await?;
    let drained = sockets.tcp.iter().filter(|(_, waiting)| **waiting == 0);
    serving::record_connections(
        facts,
        &unit,
        &Vec::from_iter(drained.map(|(address, _)| address.port())),
    )
    .await?;
    let (Sampled { finding, ask }, memory) =
        (listener::examine(facts, check, &unit, &sockets), facts.services());
    let (proc, pid) = (facts.places().proc.clone(), unit.main_pid);
    let has_peers = ask == Some(Ask::Peers)
        && run_blocking(move || sockets::has_address(&proc, pid)).await.unwrap_or(true);
    let look = |probe| memory.look(&check.name, &unit.id(), Look::Bound { has_peers, probe });
    let passive = |it: Finding| BoundRun {
        address: fullest(&sockets).filter(|_| it.source == Source::Queue),
        judged: it.into(),
    };
    let Some(values) = values.filter(|_| finding.source != Source::LostPort) else {
        return Ok(passive(look(None)));
    };
    let (mut bound, address) = (check.clone(), values.get("address").cloned());
    if let (Probe::Tcp(tcp), Some(address)) = (&mut bound.probe, &address) {
        tcp.address.clone_from(address);
    }
    let own =
        values.into_iter().map(|(key, value)| (format!("HEARTEN_{}", key.to_uppercase()), value));
    let given = environment.variables().map(|(key, value)| (key.to_owned(), value.to_owned()));
    let item = [("HEARTEN_ITEM".to_owned(), name.to_owned())];
    let probed =
        probe(bound, given.chain(own).chain(item).collect::<BTreeMap<_, _>>().into()).await;
    let judged = Judged::from(probed);
    let finding = look(Some((address.clone().unwrap_or_default(), judged.finding())));
    Ok(if finding.source == Source::Probe {
        BoundRun { judged, address }
    } else {
        passive(finding)
    })
}

/// The sockets of a unit, and the values for its probe. Without values, there is nothing to ask.
async fn bind(
    facts: &Facts,
    check: &Check,
    unit: &UnitState,
) -> HostResult<(UnitSockets, Option<BTreeMap<&'static str, String>>)> {
    let each = check.each.as_ref().filter(|_| !matches!(check.probe, Probe::Listener(_)));
    let sockets =
        UnitSockets::read(facts, unit, each.is_some_and(|it| !it.sockets.is_empty())).await?;
    let values = each.and_then(|each| {
        if each.has_address() {
            Some(sockets.address_for(each)?.values())
        } else {
            Some(BTreeMap::new())
        }
    });
    Ok((sockets, values))
}

/// The socket whose queue shows whether the service of a check accepts connections.
pub async fn address_of(facts: &Facts, check: &Check) -> HostResult<Option<String>> {
    let Some(name) = unit_of(check).filter(|_| is_bound(check)) else {
        return Ok(targets::address(&check.probe));
    };
    let Some(unit) = facts.active_unit(&name).await? else { return Ok(None) };
    let (sockets, values) = bind(facts, check, &unit).await?;
    Ok(values.and_then(|mut values| values.remove("address")).or(fullest(&sockets)))
}

fn fullest(sockets: &UnitSockets) -> Option<String> {
    let queues = sockets.tcp.iter().filter(|(_, waiting)| **waiting > 0);
    Some(queues.max_by_key(|(_, waiting)| **waiting)?.0.to_string())
}
