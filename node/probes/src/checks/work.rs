//! The `work` check: a unit or a container that runs must also do its work. Other checks report its end.

use super::{Judged, service};
use node_system::{
    HostResult,
    environment::Environment,
    facts::Facts,
    managers::{
        engines::{self, Container, service::age},
        programs,
        systemd::{journal_stream::Source, settings_test::has_test},
    },
    services::{
        members::{self, Members},
        uptime,
        work::{self, Subject},
    },
};
use protocol::document::{Check, spec::ServiceName};
use protocol_watch::{Finding, Follows, Run, Sample, ServiceId};
use std::time::Duration;

struct Units(Vec<String>);

#[derive(Default)]
struct Memory {
    /// Its engine is only asked again after the end of the container.
    container: Option<(i32, Subject)>,
}

pub(crate) async fn candidates(facts: &Facts) -> HostResult<Vec<String>> {
    let mut names = Vec::new();
    if facts.places().systemd.exists() {
        let (host, units) = (facts.clone(), facts.recent_unit_states().await);
        let found = facts.recent(move || {
            // The processes of a unit with `Delegate=` are containers, or the services of a user.
            let all =
                units.as_ref().as_ref()?.iter().filter(|unit| !unit.is_down() && !unit.delegate);
            let watched = all.filter(|unit| {
                match host.services().ask(|it| it.follows_work(&unit.id(), unit.is_lasting())) {
                    Follows::Yes => true,
                    Follows::No => false,
                    Follows::IfItHasProcesses => {
                        !members::in_cgroup(&unit.control_group).is_empty()
                    }
                }
            });
            Ok(Units(watched.map(|unit| unit.name.clone()).collect()))
        });
        names.clone_from(&found.await.as_ref().as_ref()?.0);
    }
    let mut containers = facts.services().ask(|it| it.recent_containers(uptime()));
    containers.extend(engines::known(facts, None, |it| it.was_seen_running));
    names.extend(containers.iter().map(|name| format!("container:{name}")));
    Ok(names)
}

pub(super) async fn probe(
    facts: &Facts,
    check: &Check,
    service: &ServiceName,
    environment: &Environment,
) -> HostResult<Judged> {
    let (name, mut memory) = (service.as_str(), facts.run_memory().lock::<Memory>(check).await);
    let subject = if let ServiceName::Unit(_) = service {
        let (unit, id) = (facts.systemd().known_unit(name).await?, ServiceId::unit(name));
        if !unit.is_active() {
            service::accept(facts, &id, environment);
            let sample = Sample::Down { clients: None, is_removed: unit.is_missing() };
            return Ok(facts.services().sample(&check.name, &id, sample).finding.into());
        }
        let manager = programs::manager_in(facts, name).await?;
        let members =
            manager.map_or_else(|| Members::Cgroup(unit.control_group.clone()), Members::One);
        // A manager writes the logs of its programs, so their starts are its loads.
        let own = manager
            .iter()
            .flat_map(|_| programs::watched(facts))
            .map(|it| facts.services().get(&ServiceId::program(&it)));
        let own = own.filter(|it| it.expected.manager_unit.as_deref() == Some(name));
        let loaded =
            own.filter_map(|it| Some(it.run()?.started)).fold(unit.state_change, Duration::max);
        let load = format!("{} {} {manager:?}", unit.run_id(), loaded.as_secs());
        let subject = Subject::new(id, members, load, unit.started());
        let run = Run {
            // An init script has this setting too, but no main process.
            has_guests: unit.spares_children() && unit.main_pid != 0 && manager.is_none(),
            needs_ports: manager.is_none() && (unit.has_exited() || unit.spares_children()),
            loaded,
            watchdog: unit.watchdog(),
            has_failed_reload: unit.has_failed_reload(),
            has_test: has_test(&unit),
            is_only_check: unit.has_exited(),
            ..subject.run
        };
        Subject { run, is_custom: unit.is_custom() || manager.is_some(), ..subject }
    } else {
        memory.container.take_if(|(pid, _)| !facts.places().proc.join(pid.to_string()).exists());
        if memory.container.is_none() {
            memory.container = running_container(name).await;
        }
        let Some((_, subject)) = memory.container.clone() else {
            return ended_container(facts, check, name, environment).await;
        };
        subject
    };
    service::accept(facts, &subject.id, environment);
    let sampled = work::examine(facts, check, subject).await?;
    Ok(with_usage(sampled.finding.into(), work::usage(facts, check).await))
}

pub(super) fn with_usage(judged: Judged, (processor, bytes): (Option<f64>, Option<u64>)) -> Judged {
    let kibibytes = bytes.map(|it| u32::try_from(it >> 10).unwrap_or(u32::MAX));
    let memory = kibibytes.map(|it| (f64::from(it) / 102.4).round() / 10.0);
    let all = [("processor", processor, "%"), ("memory", memory, "MiB")];
    let run = all.into_iter().fold(judged.run, |run, (label, value, unit)| match value {
        Some(value) => run.with(label, value, unit, [None; 2]),
        None => run,
    });
    Judged { run, ..judged }
}

/// Only this check sees the clients of a container that someone has removed.
async fn ended_container(
    facts: &Facts,
    check: &Check,
    name: &str,
    environment: &Environment,
) -> HostResult<Judged> {
    let Some(id) = facts.services().ask(|it| it.id_of(&check.name)) else {
        return Ok(Finding::absent(format!("{name} doesn't run"), name).into());
    };
    service::accept(facts, &id, environment);
    let is_removed = facts.services().ask(|it| it.is_removed(&id));
    Ok(work::examine_ended(facts, check, &id, is_removed).await?.finding.into())
}

/// The `container` check reports an engine that doesn't answer.
async fn running_container(name: &str) -> Option<(i32, Subject)> {
    let found =
        Container::find(name, None).await.inspect_err(|error| tracing::debug!(%error, "no state"));
    let container = found.ok().filter(|it| it.details.state.status == "running")?;
    let (details, [started, _]) = (&container.details, container.details.state.times());
    let (members, at) =
        (Members::Container(details.state.pid), uptime().saturating_sub(age(started)));
    let subject = Subject {
        output: Some(&details.log_path).filter(|path| !path.is_empty()).map(Into::into),
        journal: Some(Source::Container(name.to_owned())),
        published: details.host_config.published(),
        ..Subject::new(container.id(), members, started.to_string(), at)
    };
    Some((details.state.pid, subject))
}
