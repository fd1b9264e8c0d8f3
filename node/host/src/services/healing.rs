//! Collects the evidence for a restart without a question. The watcher has the rules.

use super::{
    ContainerService, ProgramService, UnitService, members::Members, progress, threads, uptime,
};
use crate::{
    managers::systemd::JobKind,
    sites::{self, Routing},
    system::{Facts, processes, service_memory::watch_time},
};
use node_disk::blocking::run_blocking;
use protocol::{service::Purpose, types::id::Name};
use protocol_watch::internal::{ReasonToAsk, RestartFindings, Stall, Suspect};
use rustix::process::{Pid, Signal, kill_process};
use std::{path::Path, time::Duration};
use tokio::time::{Instant, sleep};

/// A site confirms its failure within this time.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(40);
/// An engine needs this long to end a health check after its timeout.
const ENDED_WITHIN: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A service that runs, whichever manager it has.
#[derive(Debug)]
pub struct Running {
    /// Only a container has a key that differs from its name.
    key: Option<String>,
    /// How long a process may run that the engine starts in it.
    health_check_takes: Duration,
    members: Members,
    started: Duration,
    reason_to_ask: Option<ReasonToAsk>,
    /// Whether it manages other services, as an engine does. They may serve while it is frozen.
    pub is_manager: bool,
}

impl Running {
    pub fn of_unit(unit: &UnitService) -> Self {
        let state = &unit.state;
        // Without a main process, an admin may have ended it with its own script.
        let reason_to_ask = if unit.history.is_database {
            Some(ReasonToAsk::Data)
        } else if state.spares_children() || state.delegate || state.main_pid == 0 {
            Some(ReasonToAsk::RunsOthers)
        } else {
            let lacks_program = unit.program().is_some_and(|it| !Path::new(&it).exists());
            (state.is_missing() || lacks_program).then_some(ReasonToAsk::StartMayFail)
        };
        let members = Members::Cgroup(state.control_group.clone());
        Self { is_manager: state.delegate, ..Self::new(members, state.started(), reason_to_ask) }
    }

    pub fn of_program(program: &ProgramService) -> Self {
        let reason_to_ask = program.history.is_database.then_some(ReasonToAsk::Data);
        Self::new(program.members(), program.program.run.started, reason_to_ask)
    }

    pub fn of_container(ContainerService { facts, history, container }: &ContainerService) -> Self {
        let is_service = matches!(facts.purpose, Purpose::Permanent | Purpose::Unclear);
        let reason_to_ask = history
            .is_database
            .then_some(ReasonToAsk::Data)
            .or((!is_service).then_some(ReasonToAsk::RunsOthers));
        let (details, members) =
            (&container.details, Members::OwnOfContainer(container.details.state.pid));
        Self {
            key: Some(container.key()),
            health_check_takes: details
                .health_timeout()
                .map(|it| it + ENDED_WITHIN)
                .unwrap_or_default(),
            ..Self::new(members, container.started(), reason_to_ask)
        }
    }

    const fn new(members: Members, started: Duration, reason_to_ask: Option<ReasonToAsk>) -> Self {
        Self {
            key: None,
            health_check_takes: Duration::ZERO,
            members,
            started,
            reason_to_ask,
            is_manager: false,
        }
    }

    /// Whether someone runs a shell or a job in its container, as with `docker exec`.
    async fn has_guest(&self, facts: &Facts) -> Result<bool, String> {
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
        run_blocking(look).await.map_err(|error| error.to_string())
    }

    /// Whether a signal has suspended one of its processes.
    pub async fn is_suspended(&self, facts: &Facts) -> Result<bool, String> {
        let (proc, members) = (facts.places().proc.clone(), self.members.clone());
        let look = move || {
            members
                .pids(&proc)
                .into_iter()
                .any(|pid| threads::of(&proc, pid).any(|it| it.state == 'T'))
        };
        run_blocking(look).await.map_err(|error| error.to_string())
    }

    /// For a server that accepts no connection. `None` if it shows no sign of work.
    pub async fn sign_of_work(
        &self,
        facts: &Facts,
        name: &str,
    ) -> Result<Option<ReasonToAsk>, String> {
        self.observe(facts, name, Stall::Silence, false).await
    }

    async fn observe(
        &self,
        facts: &Facts,
        name: &str,
        stall: Stall,
        is_spent: bool,
    ) -> Result<Option<ReasonToAsk>, String> {
        let key = self.key.as_deref().unwrap_or(name);
        let usual = facts.services().ask(|it| it.usual_timers(name, key, watch_time().wall));
        progress::observe(&facts.places().proc, (&self.members, &usual), stall, is_spent).await
    }

    /// `None` if it serves no one and makes no progress. `probe` is the check of its health address.
    pub async fn reason_to_ask(
        &self,
        facts: &Facts,
        findings: RestartFindings,
        probe: Option<Name>,
    ) -> Result<Option<ReasonToAsk>, String> {
        let RestartFindings { suspect, is_spent, reason_to_ask, .. } = findings;
        if let Some(reason_to_ask) = self.reason_to_ask.clone().or(reason_to_ask) {
            return Ok(Some(reason_to_ask));
        } else if crate::managers::programs::manager_in(facts, &suspect.key)
            .await
            .is_ok_and(|it| it.is_some())
        {
            return Ok(Some(ReasonToAsk::RunsOthers));
        }
        let (name, key) = (suspect.key.clone(), self.key.clone().unwrap_or(suspect.key));
        let has_served = facts.services().get(&key).has_served_since(self.started);
        let suspect = Suspect { key, started: self.started, has_served, probe, ..suspect };
        let stall = match stall_since(facts, &suspect, Duration::ZERO).await {
            Ok(stall) => stall,
            Err(reason_to_ask) => return Ok(Some(reason_to_ask)),
        };
        if let Some(reason) = self.observe(facts, &name, stall, is_spent).await? {
            return Ok(Some(reason));
        }
        // A long job may have ended meanwhile, and a site that hangs is asked rarely.
        let since = uptime();
        facts.forget();
        let reason = stall_since(facts, &suspect, since).await.err();
        Ok(reason.or(self.has_guest(facts).await?.then_some(ReasonToAsk::RunsOthers)))
    }
}

async fn stall_since(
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

/// Makes a web server resolve the names of its backends again.
pub async fn reload_unit(facts: &Facts, name: &str) -> Result<(), String> {
    Ok(facts.systemd().run(JobKind::Reload, name).await?)
}

/// The same for nginx in a container. After `docker kill --signal`, an engine would no longer restart it.
pub async fn reload_container(facts: &Facts, name: &str) -> Result<(), String> {
    facts.forget();
    let all = sites::all(facts).await;
    let own = all.as_ref().as_ref()?.sites.iter().find(|it| it.unit == name);
    let Some(Routing::AtLoad(pid)) = own.and_then(|it| Some(it.container.as_ref()?.routing)) else {
        return Err(format!("{name} runs no nginx any more"));
    };
    let pid = Pid::from_raw(pid).ok_or(format!("{name} has no process"))?;
    kill_process(pid, Signal::HUP)
        .map_err(|error| format!("nginx in {name} got no signal: {error}"))
}

/// Whether a client has reached it since this time.
pub fn has_served_since(facts: &Facts, service: &str, time: Duration) -> bool {
    facts.services().get(service).has_served_since(time)
}
