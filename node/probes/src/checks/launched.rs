//! Finds out whether someone has stopped a service that a runbook would start with a program of the user.
//!
//! Each such check has an entry among the histories of the services. It says whether the service was seen to run in
//! this boot, and under which manager. A service that wasn't seen is started, as Monit does after a boot.

use super::{processes, service::Judged};
use node_system::{
    facts::{Facts, processes::unit_of},
    managers::{
        engines::{Container, ContainerError},
        systemd::{ActiveState, service::record},
    },
    services::{ContainerService, UnitService, uptime},
};
use parking_lot::Mutex;
use protocol::{
    document::{Check, Probe, spec::ServiceName},
    types::{health_report::STARTING, id::Name, verdict::Verdict},
};
use protocol_watch::life::{Absence, Launch, Sample, ServiceState};
use std::{path::Path, sync::Arc, time::Duration};

/// A check runs within this time after the end of its process.
const END_IS_SEEN_WITHIN: Duration = Duration::from_secs(3);

fn key_of(check: &Name) -> String {
    format!("check/{check}")
}

fn forget(facts: &Facts, check: &Name) {
    facts.services().update(&key_of(check), |it| it.was_seen_running = false);
}

/// How many launches run, and when the latest one has ended.
#[derive(Default)]
struct Launches(Mutex<(usize, Option<Duration>)>);

/// Lives while the step of a [`Launch`] runs. It may stop services itself, and must not leave them stopped.
pub struct RunningLaunch {
    facts: Facts,
    check: Name,
    all: Arc<Launches>,
}

impl RunningLaunch {
    pub fn begin(facts: &Facts, check: Name) -> Self {
        let all = facts.shared::<Launches>();
        all.0.lock().0 += 1;
        Self { facts: facts.clone(), check, all }
    }
}

impl Drop for RunningLaunch {
    fn drop(&mut self) {
        forget(&self.facts, &self.check);
        let mut all = self.all.0.lock();
        *all = (all.0 - 1, Some(uptime()));
    }
}

/// Turns the failure of a stopped service into a warning. If its manager doesn't answer, the verdict is `unknown`.
pub async fn consider_stop(facts: &Facts, check: &Check, launch: &Launch, judged: &mut Judged) {
    match judged.run.verdict {
        Verdict::Pass | Verdict::Warn => {
            if let Err(why) = remember(facts, check, launch).await {
                tracing::debug!(check = %check.name, why, "the manager of a service is not known");
            }
        }
        Verdict::Fail => match find_stop(facts, check).await {
            Ok(Some((name, state))) => {
                let sample =
                    Sample { result: Verdict::Fail, state, should_run: true, uptime: None };
                *judged = Judged::of((judged.run.clone(), None), &name, sample);
                if state == ServiceState::Starting {
                    judged.run.summary.insert_str(0, STARTING);
                    judged.details.is_starting = true;
                }
            }
            Ok(None) => {}
            Err(why) => {
                judged.run.verdict = Verdict::Unknown;
                judged.run.summary = format!("the state of the service is unknown: {why}");
            }
        },
        Verdict::Unknown => {}
    }
}

async fn remember(facts: &Facts, check: &Check, launch: &Launch) -> Result<(), String> {
    let mut manager = None;
    for service in unit_of_process(facts, check).await?.iter().chain(&launch.service) {
        if manager.is_none() && record_if_running(facts, service).await? {
            manager = Some(match service {
                ServiceName::Unit(name) => name.clone(),
                ServiceName::Container(name) => format!("container:{name}"),
            });
        }
    }
    facts.services().update(&key_of(&check.name), |it| {
        (it.was_seen_running, it.was_stopped, it.expected.manager_unit) = (true, None, manager);
    });
    Ok(())
}

/// The unit whose main process the check finds. A script of the user may have started it.
async fn unit_of_process(facts: &Facts, check: &Check) -> Result<Option<ServiceName>, String> {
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
pub(super) async fn record_if_running(
    facts: &Facts,
    service: &ServiceName,
) -> Result<bool, String> {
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

async fn container(facts: &Facts, name: &str) -> Result<Option<ContainerService>, String> {
    match ContainerService::read(facts, || Container::find(name, None)).await {
        Err(ContainerError::Missing(_) | ContainerError::NoEngine) => Ok(None),
        found => found.map(Some).map_err(|error| error.to_string()),
    }
}

/// The name and the state of a service that is stopped, or is stopping.
async fn find_stop(facts: &Facts, check: &Check) -> Result<Option<(String, ServiceState)>, String> {
    let (key, (running, ended)) = (key_of(&check.name), *facts.shared::<Launches>().0.lock());
    let seen = facts.services().get(&key);
    let may_be_ours = running > 0 || ended.is_some_and(|at| uptime() < at + END_IS_SEEN_WITHIN);
    if !seen.was_seen_running || (may_be_ours && seen.was_stopped != Some(true)) {
        forget(facts, &check.name);
        return Ok(None);
    }
    let manager = seen.expected.manager_unit.as_deref().map(ServiceName::parse);
    let name = manager.as_ref().map_or(check.name.as_str(), ServiceName::as_str).to_owned();
    let managed = match &manager {
        Some(ServiceName::Unit(_)) => {
            let unit = UnitService::read(facts, &name, true).await?;
            if unit.state.active_state == ActiveState::Deactivating {
                return Ok(Some((name, ServiceState::Starting)));
            }
            // The unit of an init script stays active without its processes.
            let is_blind = unit.state.is_active() && unit.state.main_pid == 0;
            (!is_blind).then_some((unit.facts, unit.history))
        }
        Some(ServiceName::Container(_)) => {
            container(facts, &name).await?.map(|it| (it.facts, it.history))
        }
        None => None,
    };
    let pid_file = if let Probe::Process(it) = &check.probe { it.pidfile.as_ref() } else { None };
    let absence = Absence {
        managed: managed.as_ref().map(|(it, history)| (&it.phase, it.state(history, uptime()))),
        lacks_pid_file: pid_file.is_some_and(|it| matches!(Path::new(it).try_exists(), Ok(false))),
    };
    let stop = absence.stop();
    facts.services().update(&key, |it| it.was_stopped = Some(stop.is_some()));
    Ok(stop.map(|state| (name, state)))
}
