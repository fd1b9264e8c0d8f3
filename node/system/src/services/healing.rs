//! Examines the processes of a service for the gate, and carries out the repairs that need no manager.

use super::{
    ContainerService, ProgramService, UnitService, members::Members, progress, threads, uptime,
};
use crate::{
    HostError, HostResult,
    facts::{Facts, processes, service_memory::watch_time},
    managers::systemd::JobKind,
    sites::{self, Routing},
};
use node_disk::blocking::run_blocking;
use protocol_watch::{Progress, ReasonToAsk, ServiceId, Stall, Suspect, gate::Suspension};
use rustix::process::{Pid, Signal, kill_process};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A site confirms its failure within this time.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(40);
/// An engine needs this long to end a health check after its timeout.
const ENDED_WITHIN: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A service that runs, whichever manager it has.
#[derive(Debug)]
pub struct Running {
    id: ServiceId,
    /// How long a process may run that the engine starts in it.
    health_check_takes: Duration,
    members: Members,
    /// The members without the sessions and jobs of others.
    own: Members,
    started: Duration,
}

impl Running {
    pub(super) fn of_unit(UnitService { state, .. }: &UnitService) -> Self {
        let all =
            Self::new(state.id(), Members::Cgroup(state.control_group.clone()), state.started());
        let has_guests = state.main_pid != 0 && (state.spares_children() || state.delegate);
        if has_guests { Self { own: Members::One(state.main_pid), ..all } } else { all }
    }

    pub(super) fn of_program(program: &ProgramService) -> Self {
        Self::new(ServiceId::program(&program.name), program.members(), program.program.run.started)
    }

    pub(super) fn of_container(ContainerService { container, .. }: &ContainerService) -> Self {
        let (details, members) =
            (&container.details, Members::OwnOfContainer(container.details.state.pid));
        Self {
            health_check_takes: details
                .health_timeout()
                .map(|it| it + ENDED_WITHIN)
                .unwrap_or_default(),
            ..Self::new(container.id(), members, container.started())
        }
    }

    fn new(id: ServiceId, members: Members, started: Duration) -> Self {
        Self { id, health_check_takes: Duration::ZERO, own: members.clone(), members, started }
    }

    /// Whether someone runs a shell or a job in its container, as with `docker exec`.
    pub(super) async fn has_guest(&self, facts: &Facts) -> HostResult<bool> {
        let Members::OwnOfContainer(pid) = self.members else { return Ok(false) };
        let (proc, allowed) = (facts.places().proc.clone(), self.health_check_takes);
        let look = move || {
            let (all, own) =
                (Members::Container(pid).pids(&proc), Members::OwnOfContainer(pid).pids(&proc));
            let mut guests = all
                .iter()
                .filter(|it| !own.contains(it))
                .filter_map(|it| processes::started_after(&proc, *it));
            guests.any(|at| uptime().saturating_sub(at) >= allowed)
        };
        run_blocking(look).await.map_err(HostError::from)
    }

    /// Its processes that a signal has suspended.
    async fn suspended(&self, facts: &Facts) -> HostResult<Vec<(i32, Suspension)>> {
        let (proc, own) = (facts.places().proc.clone(), self.own.clone());
        let look = move || {
            let of_process = |pid: i32| {
                threads::of(&proc, pid).find(|it| it.state == 'T')?;
                let stat = processes::stat(&proc.join(pid.to_string()))?;
                let is_job = stat.tty_nr != 0 && stat.tpgid != stat.pgrp;
                Some((pid, if is_job { Suspension::InTerminal } else { Suspension::BySignal }))
            };
            own.pids(&proc).into_iter().filter_map(of_process).collect()
        };
        run_blocking(look).await.map_err(HostError::from)
    }

    pub async fn suspension(&self, facts: &Facts) -> HostResult<Option<Suspension>> {
        let all = self.suspended(facts).await?.into_iter().map(|(_, how)| how);
        Ok(all.max_by_key(|how| *how == Suspension::InTerminal))
    }

    /// Lets its suspended processes go on. A parent comes last, because it may wait for its children.
    pub async fn resume(&self, facts: &Facts) -> HostResult<()> {
        let all = self.suspended(facts).await?.into_iter().rev();
        for pid in
            all.filter(|it| it.1 == Suspension::BySignal).filter_map(|it| Pid::from_raw(it.0))
        {
            match kill_process(pid, Signal::CONT) {
                Ok(()) | Err(rustix::io::Errno::SRCH) => {}
                Err(error) => return Err(format!("{} got no signal: {error}", self.id.name).into()),
            }
        }
        Ok(())
    }

    /// Adds the facts about its run to what the search for the cause has found.
    pub fn suspect(&self, facts: &Facts, found: Suspect) -> Suspect {
        let has_served = facts.services().get(&self.id).has_served_since(self.started);
        Suspect { id: self.id.clone(), started: self.started, has_served, ..found }
    }

    /// Takes at least eight seconds.
    pub async fn progress(&self, facts: &Facts, suspect: &Suspect) -> HostResult<Progress> {
        let usual = facts.services().ask(|it| it.usual_timers(&self.id, watch_time().wall));
        progress::observe(facts, (&self.members, &usual), suspect).await
    }

    /// How it fails all its clients. Only evidence from after `since` counts.
    pub async fn stall_since(
        facts: &Facts,
        suspect: &Suspect,
        since: Duration,
    ) -> Result<Stall, ReasonToAsk> {
        let deadline = Instant::now() + CONFIRMED_WITHIN;
        loop {
            let found = facts.services().ask(|it| it.stall_of(suspect, since, watch_time()));
            if found != Err(ReasonToAsk::NotYet) || Instant::now() >= deadline {
                return found;
            }
            sleep(LOOK_EVERY).await;
        }
    }
}

/// Makes a web server resolve the names of its backends again.
pub async fn reload_unit(facts: &Facts, name: &str) -> HostResult<()> {
    Ok(facts.systemd().run(JobKind::Reload, name).await?)
}

/// The same for nginx in a container. After `docker kill --signal`, an engine would no longer restart it.
pub async fn reload_container(facts: &Facts, name: &str) -> HostResult<()> {
    facts.forget();
    let all = sites::all(facts).await;
    let own = all.as_ref().as_ref()?.sites.iter().find(|it| it.unit == name);
    let Some(Routing::AtLoad(pid)) = own.and_then(|it| Some(it.container.as_ref()?.routing)) else {
        return Err(format!("{name} runs no nginx any more").into());
    };
    let pid = Pid::from_raw(pid).ok_or(format!("{name} has no process"))?;
    Ok(kill_process(pid, Signal::HUP)
        .map_err(|error| format!("nginx in {name} got no signal: {error}"))?)
}
