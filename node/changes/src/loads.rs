//! Notices when a watched service has started or reloaded, and then finds its files again.

use crate::{given, host_texts::Texts, service_files};
use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    facts::{FRESH, Facts, processes, service_memory::wall_clock},
    managers::{
        engines::{
            self, Container,
            listing::{self, Containers, Entry},
            service::age,
        },
        program_service::ProgramService,
        programs,
        systemd::UnitState,
    },
    services::{
        listeners::{PROCESSES_MAX, oldest_members},
        uptime,
    },
};
use protocol::types::time::Timestamp;
use protocol_changes::{Given, Service, Services, Subject};
use protocol_watch::ServiceId;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// The runs of a crash loop are shorter.
pub(super) const RUNS_FOR: Duration = Duration::from_secs(10);

/// A slow service has opened its ports by then, so it is examined a second time.
const SETTLED_AFTER: Duration = Duration::from_secs(120);

const SERVICES_MAX: usize = 1_000;
const FORGOTTEN_AFTER: Duration = Duration::from_secs(30 * 86_400);

pub(super) fn before_now(age: Duration) -> Timestamp {
    let age = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
    Timestamp::from_millis(wall_clock().millis().saturating_sub(age))
}

/// The time from the boot to the latest start or reload of an active unit.
pub(super) fn loaded(proc: &Path, state: &UnitState) -> Duration {
    // `nginx -s reload` bypasses systemd, but replaces all workers.
    let is_nginx = ["nginx.service", "openresty.service"].contains(&state.name.as_str());
    let pids = if is_nginx { oldest_members(proc, &state.control_group) } else { Vec::new() };
    let by_worker = pids.get(1).and_then(|pid| processes::started_after(proc, *pid));
    by_worker.unwrap_or_default().max(state.state_change)
}

/// Returns the texts that describe the containers which have started. `given` gets each new run.
pub(super) async fn update(
    services: &mut Services,
    given: &mut Vec<(String, Given)>,
    facts: &Facts,
    private: &[PathBuf],
) -> HostResult<Texts> {
    if facts.places().systemd.exists() {
        let all = facts.recent_unit_states().await;
        let is_watched = |state: &&Arc<UnitState>| {
            let name = &state.name;
            state.is_active()
                && !name.starts_with("hearten")
                && facts.services().get(&state.id()).was_seen_running
        };
        for state in all.as_ref().as_ref()?.iter().filter(is_watched) {
            given.extend(update_unit(services, facts, state, private).await?);
        }
    }
    for name in programs::watched(facts) {
        given.extend(update_program(services, facts, name, private).await?);
    }
    let containers = listing::all(facts, FRESH).await;
    let rests = engines::must_rest(facts, None).await;
    let names = engines::known(facts, None, |it| it.was_seen_running && !rests);
    let all = containers.as_ref().as_ref()?;
    let texts =
        definitions(all, |name| services.contains_key(name) || names.iter().any(|it| it == name));
    for name in names {
        given.extend(update_container(services, facts, &containers, name, private).await?);
    }
    // The container of a unit is gone when that unit fails.
    for one in Vec::from_iter(
        services.values().filter(|it| it.is_container && it.manager.is_some()).cloned(),
    ) {
        let unit = one.manager.and_then(|unit| services.get_mut(&unit));
        if let Some(unit) = unit {
            unit.roots.extend(one.roots);
            unit.protected.extend(one.protected);
        }
    }
    services.retain(|_, service| wall_clock().since(service.seen_at) < FORGOTTEN_AFTER);
    Ok(texts)
}

/// The services that run, and are not `known`. It only finds the programs that are watched.
pub(super) async fn examine_others(
    facts: &Facts,
    known: &BTreeSet<String>,
    private: &[PathBuf],
) -> HostResult<Services> {
    let mut services = Services::new();
    if facts.places().systemd.exists() {
        let all = facts.recent_unit_states().await;
        let is_new = |state: &&Arc<UnitState>| {
            let name = &state.name;
            state.is_active()
                && state.main_pid != 0
                && name.ends_with(".service")
                && !name.starts_with("hearten")
                && !known.contains(name)
        };
        for state in all.as_ref().as_ref()?.iter().filter(is_new) {
            update_unit(&mut services, facts, state, private).await?;
        }
    }
    for name in programs::watched(facts).into_iter().filter(|it| !known.contains(it)) {
        update_program(&mut services, facts, name, private).await?;
    }
    let containers = listing::all(facts, FRESH).await;
    let names = containers.as_ref().as_ref()?.iter().map(|it| it.name().to_owned());
    for name in Vec::from_iter(names.filter(|it| !known.contains(it))) {
        update_container(&mut services, facts, &containers, name, private).await?;
    }
    Ok(services)
}

async fn update_container(
    services: &mut Services,
    facts: &Facts,
    containers: &Arc<HostResult<Containers>>,
    name: String,
    private: &[PathBuf],
) -> HostResult<Option<(String, Given)>> {
    let Some(container) = containers.as_ref().as_ref()?.named(&name) else { return Ok(None) };
    let ran_for = age(container.details.state.times()[0]);
    let run = container.details.state.times()[0].to_string();
    let due =
        due(services, &name, run, ran_for).filter(|_| container.details.state.status == "running");
    let Some(mut service) = due else { return Ok(None) };
    service.record_database(facts.services().get(&container.id()).is_database);
    let (private, proc) = (private.to_vec(), facts.places().proc.clone());
    let (containers, own) = (Arc::clone(containers), name.clone());
    let found = run_blocking(move || {
        let all = containers.as_ref().as_ref().ok()?;
        let container = all.named(&own)?;
        service_files::of_container(&mut service, container, &proc, &private);
        (service.is_container, service.needs) = (true, all.needed_by(container, &proc));
        service.network_of = all.network_of(container).map(|it| it.name().to_owned());
        Some((given::of_container(container, &service, &proc, &private), service))
    });
    let Some((run, service)) = found.await? else {
        return Ok(None);
    };
    services.insert(name.clone(), service);
    Ok(Some((name, run)))
}

pub(super) fn definitions(all: &Containers, is_watched: impl Fn(&str) -> bool) -> Texts {
    let text = |it: &Entry| {
        let created = it.details.created.parse().ok().map(age).map(before_now);
        (Subject::Container(it.name().to_owned()), (it.text.clone(), created))
    };
    all.iter().filter(|it| is_watched(it.name())).map(text).collect()
}

async fn update_program(
    services: &mut Services,
    facts: &Facts,
    name: String,
    private: &[PathBuf],
) -> HostResult<Option<(String, Given)>> {
    let history = facts.services().get(&ServiceId::program(&name));
    let due = history
        .run()
        .and_then(|run| due(services, &name, run.id.clone(), uptime().saturating_sub(run.started)));
    let Some(mut service) = due.filter(|_| history.seen_ended_at.is_none()) else {
        return Ok(None);
    };
    // Its check reports a manager that can't be asked.
    let found = ProgramService::find(facts, &name, false).await.ok();
    let Some(found) = found.filter(|it| it.program.runs()) else { return Ok(None) };
    service.manager.clone_from(&found.manager.unit);
    service.record_database(history.is_database);
    let (members, manager) = (found.members(), found.manager.pid);
    let (proc, private) = (facts.places().proc.clone(), private.to_vec());
    let found = run_blocking(move || {
        let mut pids = members.pids(&proc);
        pids.truncate(PROCESSES_MAX);
        service_files::of_program(&mut service, &name, (&pids, manager), &proc, &private);
        (given::of_program(&name, &pids, &service, &proc, &private), service, name)
    });
    let (run, service, name) = found.await?;
    services.insert(name.clone(), service);
    Ok(Some((name, run)))
}

async fn update_unit(
    services: &mut Services,
    facts: &Facts,
    listed: &UnitState,
    private: &[PathBuf],
) -> HostResult<Option<(String, Given)>> {
    let (name, proc) = (&listed.name, facts.places().proc.clone());
    let loaded = loaded(&proc, listed);
    let run = format!("{} {}", listed.run_id(), loaded.as_secs());
    let due = due(services, name, run, uptime().saturating_sub(loaded));
    let Some(mut service) = due.filter(|_| !listed.has_failed_reload()) else {
        return Ok(None);
    };
    let (state, private) = (facts.systemd().unit(name).await?, private.to_vec());
    // The list can be older than the end of this run.
    if !state.is_active() || state.state_change != listed.state_change {
        return Ok(None);
    }
    let manager = programs::manager_in(facts, name).await?;
    service.record_database(facts.services().get(&state.id()).is_database);
    let found = run_blocking(move || {
        service_files::of_unit(&mut service, &state, manager, &proc, &private);
        (given::of_unit(&state, &service, &proc, &private), service)
    });
    let (run, service) = found.await?;
    services.insert(name.clone(), service);
    Ok(Some((name.clone(), run)))
}

/// The environment and arguments of a service's latest run, even if it failed at once.
pub(super) async fn latest_run(
    facts: &Facts,
    name: &str,
    service: Service,
    private: &[PathBuf],
) -> Option<Given> {
    let (proc, private) = (facts.places().proc.clone(), private.to_vec());
    let is_unit = facts.places().systemd.exists() && name.contains('.') && !service.is_container;
    let found = if protocol_watch::is_program(name) {
        let (members, name) =
            (ProgramService::find(facts, name, false).await.ok()?.members(), name.to_owned());
        run_blocking(move || {
            given::of_program(&name, &members.pids(&proc), &service, &proc, &private)
        })
        .await
    } else if is_unit {
        let state = facts
            .systemd()
            .unit(name)
            .await
            .inspect_err(|why| tracing::debug!(%why, "no state"))
            .ok()?;
        run_blocking(move || given::of_unit(&state, &service, &proc, &private)).await
    } else {
        let container = Container::find(name, None).await.ok()?;
        run_blocking(move || given::of_container(&container, &service, &proc, &private)).await
    };
    found.ok()
}

/// The service with this load, if its files have to be found again. That also happens once per day.
fn due(services: &Services, name: &str, run: String, age: Duration) -> Option<Service> {
    let (known, now) = (services.get(name), wall_clock());
    // A web root can move without a reload.
    let links = known.iter().flat_map(|it| it.releases.intersection(&it.served));
    let targets = Vec::from_iter(links.filter_map(|link| std::fs::read_link(link).ok()));
    let run = format!("{run} {} {} {targets:?}", age >= SETTLED_AFTER, age.as_secs() / 86_400);
    if age < RUNS_FOR || known.map_or(services.len() >= SERVICES_MAX, |known| known.run == run) {
        return None;
    }
    let mut service = known.cloned().unwrap_or_default();
    service.record_load(before_now(age));
    (service.run, service.seen_at) = (run, now);
    Some(service)
}
