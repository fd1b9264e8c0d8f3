//! Lists the units, containers or file systems that the pattern of a check covers.

use crate::checks::{
    bindings::{self, units},
    listener,
    result::CheckRun,
    volumes,
};
use node_system::{
    HostResult,
    facts::{Facts, mounts},
    managers::{engines, programs, systemd::one_offs},
    sites,
};
use protocol::{
    document::{Check, Probe, spec::ItemsSpec},
    types::{id::Name, verdict::Verdict},
};

/// The highest `max_items` that a document can have.
const WRITTEN_MAX: u32 = 300;

/// The check itself never fails, because a repair needs an item.
pub(super) async fn list(
    facts: &Facts,
    check: &Check,
    items: ItemsSpec<'_>,
) -> HostResult<(CheckRun, Vec<String>)> {
    let mut problems = String::new();
    let (noun, mut names) = if let Some(each) = items.each {
        ("items", bindings::candidates(facts, each).await?)
    } else if let Probe::Container(probe) = items.probe {
        let socket = probe.socket.as_deref();
        let names = engines::running(socket).await?;
        ("containers", bindings::with_known_containers(facts, socket, names))
    } else if let Probe::Unit(_) | Probe::Listener(_) = items.probe {
        ("units", units(facts.units().await.as_ref().as_ref()?.iter()))
    } else if let Probe::Work(_) = items.probe {
        ("services", super::work::candidates(facts).await?)
    } else if let Probe::Program(_) = items.probe {
        let (names, left_out) = programs::names(facts, &[items.pattern]).await?;
        problems = left_out.iter().map(|problem| format!("; not watched: {problem}")).collect();
        ("programs", names)
    } else if let Probe::Site(_) = items.probe {
        let found = sites::all(facts).await;
        let found = found.as_ref().as_ref()?;
        problems = found.problems.iter().map(|problem| format!("; {problem}")).collect();
        ("sites", found.sites.iter().map(|site| site.url.clone()).collect())
    } else {
        let points = mounts::mount_points(&facts.places().proc, |point| items.covers(point));
        let points = points.map_err(|error| format!("the mount table cannot be read: {error}"))?;
        ("file systems", volumes::with_missing(facts, &volumes::fstab().await, points).await)
    };
    if matches!(items.probe, Probe::Container(it) if it.socket.is_none()) && check.service.is_some()
    {
        names.extend(engines::swarm::services(facts).await.as_ref().as_ref()?.names().cloned());
        names.sort();
        names.dedup();
    }
    names.retain(|name| items.covers(name));
    if items.pattern == "*" && matches!(items.probe, Probe::Unit(_)) && !names.is_empty() {
        names = one_offs::without(facts.systemd(), names).await?;
    }
    if matches!(items.probe, Probe::Listener(_))
        && !items.each.is_some_and(listener::names_its_units)
    {
        names = listener::with_ports(facts, names).await?;
    }
    let (count, max) = (names.len(), items.max);
    let run = if let Some(first) = names.get(usize::try_from(max).unwrap_or(usize::MAX)) {
        let cure = if max < WRITTEN_MAX { "raise \"max_items\", or add" } else { "add" };
        CheckRun::new(
            Verdict::Unknown,
            format!(
                "{count} {noun} match, but only {max} are checked: {cure} \"except\"; the first that is left out is {first}"
            ),
        )
    } else if let Some(name) =
        names.iter().find(|name| Name::LEAST.with_item(name).is_none() && name.starts_with('/'))
    {
        CheckRun::new(
            Verdict::Unknown,
            format!("a path is too long for an item, so it needs its own check: {name}"),
        )
    } else {
        CheckRun::new(Verdict::Pass, format!("{noun} that it covers: {count}{problems}"))
    };
    Ok((CheckRun { output: names.iter().map(|name| format!("{name}\n")).collect(), ..run }, names))
}
