//! Tells the watcher under which manager the service of a check runs, if its runbook has a start program.

use super::{Judged, processes};
use node_system::{
    HostError, HostResult,
    facts::{Facts, processes::unit_of},
    managers::{
        engines::{Container, ContainerError},
        systemd::{ActiveState, service::record},
    },
    services::{ContainerService, UnitService},
};
use protocol::{
    document::{Check, Probe, spec::ServiceName},
    types::{id::Name, verdict::Verdict},
};
use protocol_watch::{
    Input, ServiceId,
    life::{Launch, Life},
    looks::{LaunchFacts, Look},
};
use std::path::Path;

/// Lives while the step of a [`Launch`] runs.
pub struct RunningLaunch(Facts, Name);

impl RunningLaunch {
    pub fn begin(facts: &Facts, check: Name) -> Self {
        facts.services().tell(Input::Launching { check: check.clone(), has_ended: false });
        Self(facts.clone(), check)
    }
}

impl Drop for RunningLaunch {
    fn drop(&mut self) {
        self.0.services().tell(Input::Launching { check: self.1.clone(), has_ended: true });
    }
}

/// Turns the failure of a stopped service into a warning. If its manager doesn't answer, the verdict is `unknown`.
pub async fn consider_stop(facts: &Facts, check: &Check, launch: &Launch, judged: &mut Judged) {
    match judged.run.verdict {
        Verdict::Pass | Verdict::Warn => {
            if let Err(why) = remember(facts, check, launch).await {
                tracing::debug!(check = %check.name, %why, "the manager of a service is not known");
            }
        }
        Verdict::Fail => match launch_facts(facts, check).await {
            Ok(found) => {
                let (id, look) = (
                    ServiceId::launch(&check.name),
                    Look::Launch { probed: judged.finding(), facts: found },
                );
                if let Some(stop) = facts.services().try_look(&check.name, &id, look) {
                    *judged = Judged::of(judged.run.clone(), stop);
                }
            }
            Err(why) => {
                judged.run.verdict = Verdict::Unknown;
                judged.run.summary = format!("the state of the service is unknown: {why}");
            }
        },
        Verdict::Unknown => {}
    }
}

async fn remember(facts: &Facts, check: &Check, launch: &Launch) -> HostResult<()> {
    let mut manager = None;
    for service in unit_of_process(facts, check).await?.iter().chain(&launch.service) {
        if manager.is_none() && record_if_running(facts, service).await? {
            manager = Some(match service {
                ServiceName::Unit(name) => name.clone(),
                ServiceName::Container(name) => format!("container:{name}"),
            });
        }
    }
    facts.services().live(&ServiceId::launch(&check.name), Life::Launched { manager });
    Ok(())
}

/// The unit whose main process the check finds. A script of the user may have started it.
async fn unit_of_process(facts: &Facts, check: &Check) -> HostResult<Option<ServiceName>> {
    let Probe::Process(probe) = &check.probe else { return Ok(None) };
    if !facts.places().systemd.exists() {
        return Ok(None);
    }
    let found = processes::find(facts, probe).await?;
    let unit = found.first().and_then(|it| Some((it.pid, unit_of(&facts.places().proc, it.pid)?)));
    let Some((pid, unit)) = unit else { return Ok(None) };
    let is_main = facts.active_unit(&unit).await?.is_some_and(|it| it.main_pid == pid);
    Ok(is_main.then_some(ServiceName::Unit(unit)))
}

/// Adds a run to the history of a service. Only then can its manager tell a crash from an old failure.
pub(super) async fn record_if_running(facts: &Facts, service: &ServiceName) -> HostResult<bool> {
    match service {
        ServiceName::Unit(_) if !facts.places().systemd.exists() => Ok(false),
        ServiceName::Unit(name) => match facts.active_unit(name).await? {
            Some(unit) => record(facts, &unit).await.map(|_| true),
            None => Ok(false),
        },
        ServiceName::Container(name) => Ok(container(facts, name)
            .await?
            .is_some_and(|it| it.container.details.state.status == "running")),
    }
}

async fn container(facts: &Facts, name: &str) -> HostResult<Option<ContainerService>> {
    match ContainerService::read(facts, || Container::find(name, None)).await {
        Err(ContainerError::Missing(_) | ContainerError::NoEngine) => Ok(None),
        found => found.map(Some).map_err(HostError::from),
    }
}

async fn launch_facts(facts: &Facts, check: &Check) -> HostResult<LaunchFacts> {
    let seen = facts.services().get(&ServiceId::launch(&check.name));
    let manager = seen
        .expected
        .manager_unit
        .filter(|_| seen.was_seen_running)
        .map(|it| ServiceName::parse(&it));
    let name = manager.as_ref().map_or(check.name.as_str(), ServiceName::as_str).to_owned();
    let (managed, is_stopping) = match &manager {
        Some(ServiceName::Unit(_)) => {
            let UnitService { state, facts, .. } = UnitService::read(facts, &name, true).await?;
            // The unit of an init script stays active without its processes.
            let is_blind = state.is_active() && state.main_pid == 0;
            (
                (!is_blind).then(|| (state.id(), facts)),
                state.active_state == ActiveState::Deactivating,
            )
        }
        Some(ServiceName::Container(_)) => {
            (container(facts, &name).await?.map(|it| (it.container.id(), it.facts)), false)
        }
        None => (None, false),
    };
    let pid_file = if let Probe::Process(it) = &check.probe { it.pidfile.as_ref() } else { None };
    let lacks_pid_file = pid_file.is_some_and(|it| matches!(Path::new(it).try_exists(), Ok(false)));
    Ok(LaunchFacts { name, is_stopping, managed, lacks_pid_file })
}
