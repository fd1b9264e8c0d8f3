//! Finds the services that a check could start through a socket unit, and obeys the [`Rest`] for them.

use super::{
    Judged,
    bound_probe::{self, BoundRun},
    remote_rest,
    result::CheckRun,
    service,
    tools::Tools,
};
use crate::service_watch::targets;
use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    facts::{Facts, addresses::sockets_at},
    managers::{
        engines,
        systemd::activation::{self, Activator, Target},
    },
    sites::{self, Site},
};
use protocol::{
    document::{Check, Probe, spec::ServiceName},
    types::verdict::Verdict,
};
use protocol_watch::{Finding, Rest};
use std::collections::BTreeSet;

#[derive(Default)]
struct LatestResult(Option<Finding>);

/// Returns the result of `run`, unless its request could start a service.
pub(super) async fn unless_it_starts(
    tools: &Tools,
    check: &Check,
    run: impl Future<Output = Judged>,
) -> Judged {
    let (facts, has_engine) = (&tools.facts, uses_engine(check));
    let (services, targets) = activated_by(facts, check).await;
    if services.is_empty() && targets.is_empty() && has_engine.is_none() {
        return run.await;
    }
    let rests = match has_engine {
        Some(socket) if engines::must_rest(facts, socket).await => Ok(Some(Rest::paused())),
        Some(_) | None => match rest(facts, &services, &targets).await {
            Ok(None) => Ok(remote_rest::rest(tools, check, &targets).await),
            found => found,
        },
    };
    let latest = || facts.run_memory().lock::<LatestResult>(check);
    let judged = match rests {
        Ok(None) => Ok(run.await),
        Ok(Some(Rest::Finds(finding))) => Ok((*finding).into()),
        Ok(Some(Rest::Fails(finding))) => {
            let name = finding.details.service.clone();
            let probed = BoundRun { judged: (*finding).into(), address: None };
            service::of_unit(facts, check, &name, probed).await
        }
        Ok(Some(Rest::Waits(when))) => {
            return Rest::repeated(latest().await.0.clone(), &when).into();
        }
        Err(why) => Err(why),
    };
    let judged = judged.unwrap_or_else(|why| (CheckRun::new(Verdict::Unknown, why), None).into());
    latest().await.0 = Some(judged.finding());
    judged
}

async fn rest(
    facts: &Facts,
    services: &BTreeSet<String>,
    targets: &[Target],
) -> HostResult<Option<Rest>> {
    for name in services {
        if facts.is_paused() {
            return Ok(Some(Rest::paused()));
        }
        let unit = facts.systemd().unit(name).await?;
        if let Some(rest) = Rest::of_unit(name, unit.active_state, unit.has_job()) {
            return Ok(Some(rest));
        }
    }
    for target in targets {
        // The manager of a user may listen there.
        if let Target::Unix(path) = target
            && services.is_empty()
            && activation::is_unattended(facts.places(), path).await
        {
            return Ok(Some(Rest::asleep(&format!("the service of {}", path.display()))));
        }
    }
    Ok(None)
}

/// With the socket that the check names.
fn uses_engine(check: &Check) -> Option<Option<&str>> {
    if let Probe::Container(probe) = &check.probe {
        return Some(probe.socket.as_deref());
    }
    let has_container = matches!(check.watched_service(), Some(ServiceName::Container(_)))
        || check.each.as_ref().is_some_and(|each| !each.container.is_empty());
    has_container.then_some(None)
}

/// The services that the check could start, and the sockets that it reaches.
async fn activated_by(facts: &Facts, check: &Check) -> (BTreeSet<String>, Vec<Target>) {
    let sends = matches!(check.probe, Probe::Http(_) | Probe::Tcp(_) | Probe::Site(_))
        || (matches!(check.probe, Probe::Command(_) | Probe::Plugin(_))
            && bound_probe::unit_of(check).is_some());
    if !sends || check.items().is_some() {
        return Default::default();
    } else if !facts.places().systemd.exists() {
        return (BTreeSet::new(), Vec::from_iter(target_of(check)));
    }
    let all = activation::activators(facts.systemd()).await;
    let targets = targets_of(facts, check).await;
    let mut services = reached(facts, &all, &targets).await;
    services
        .extend(bound_probe::unit_of(check).filter(|own| all.iter().any(|it| it.service == *own)));
    (services, targets)
}

/// The services of this host that a request to these targets would start.
pub(super) async fn reached(
    facts: &Facts,
    all: &[Activator],
    targets: &[Target],
) -> BTreeSet<String> {
    let mut services = BTreeSet::new();
    for activator in all {
        let mut is_reached = false;
        for target in
            targets.iter().filter(|target| activator.targets.iter().any(|it| it.resembles(target)))
        {
            is_reached |= is_local(facts, target).await;
        }
        services.extend(is_reached.then(|| activator.service.clone()));
    }
    services
}

fn target_of(check: &Check) -> Option<Target> {
    Target::parse(&targets::address(&check.probe)?)
}

/// Where the request goes, also by way of a local web server.
async fn targets_of(facts: &Facts, check: &Check) -> Vec<Target> {
    let mut all = Vec::from_iter(target_of(check));
    if let Probe::Site(spec) = &check.probe {
        let found = sites::all(facts).await;
        let sites = found.as_ref().iter().flat_map(|found| &found.sites);
        all.extend(
            sites.filter(|it| it.url == spec.name).flat_map(|it| it.backends.iter().cloned()),
        );
    } else if let (Probe::Http(_), Some(own)) = (&check.probe, all.first()) {
        let backends = backends_at(facts, own).await;
        if !backends.is_empty() && is_local(facts, own).await {
            all.extend(backends);
        }
    }
    all
}

/// The backends of the site that a web server of this host has for this name and port.
pub(super) async fn backends_at(facts: &Facts, target: &Target) -> Vec<Target> {
    let Target::Tcp { host, port } = target else { return Vec::new() };
    let found = sites::all(facts).await;
    let all = found.as_ref().iter().flat_map(|found| &found.sites);
    let on_port: Vec<&Site> = all.filter(|site| site.address.port() == *port).collect();
    let named = on_port.iter().copied().find(|site| site.name.as_ref() == Some(host));
    // A server has a default site for all other names.
    let site = named.or_else(|| on_port.iter().copied().min_by_key(|site| site.name.is_some()));
    site.into_iter().flat_map(|site| site.backends.iter().cloned()).collect()
}

async fn is_local(facts: &Facts, target: &Target) -> bool {
    let Target::Tcp { host, port } = target else { return true };
    let (proc, address) = (facts.places().proc.clone(), format!("{host}:{port}"));
    run_blocking(move || !sockets_at(&proc, &address).is_empty()).await.unwrap_or(true)
}
