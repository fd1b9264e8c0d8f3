//! A unit together with its history, and what a step can do with it.

use super::{
    ActiveState,
    client::JobKind,
    error::SystemdError,
    facts::{EXITED, Surroundings},
    journal, left_down,
    unit::UnitState,
};
use crate::{
    HostResult,
    facts::{
        Facts,
        service_memory::{uptime, wall_clock},
    },
    managers::engines::quadlets,
    recording,
    services::{activity, data_space, databases, members},
    words::paths_in,
};
use node_disk::blocking::run_blocking;
use protocol::document::command::Command;
use protocol_watch::{
    gate::{Rival, Wish},
    life::{
        Activity, Ending, Life, OtherManager, Phase, Purpose, ServiceFacts, ServiceHistory,
        ServiceRun, UnitRole, UnitRun,
    },
};
use serde::{Deserialize, Serialize};
use std::{net::Ipv4Addr, sync::Arc, time::Duration};
use tokio::time::sleep;

/// These decide where PostgreSQL runs.
const CLUSTER_MANAGERS: [(&str, OtherManager); 2] =
    [("patroni", OtherManager::Patroni), ("pg_autoctl", OtherManager::PgAutoFailover)];

/// systemd doesn't wait for these types of services, so their start succeeds with any configuration.
const UNVERIFIED_TYPES: [&str; 3] = ["simple", "exec", "idle"];
const FAILS_WITHIN: Duration = Duration::from_secs(2);

/// The first and the longest pause while systemd cleans up after a crash.
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// A longer job gets a supervisor, so that its step survives a restart of the agent.
const SHORT_JOB: Duration = Duration::from_secs(2);

/// Tells the watcher what a check has seen of a unit, and returns its history.
pub async fn record(facts: &Facts, state: &UnitState) -> HostResult<ServiceHistory> {
    let (id, memory) = (&state.id(), facts.services());
    let run =
        ServiceRun { id: state.run_id(), started: state.started(), restarts: state.restarts() };
    if run.id.is_empty() || !id.name.ends_with(".service") {
        left_down::record(facts, state).await?;
        return Ok(memory.get(id));
    }
    let clean_exits = match memory.get(id).restarts_until(&run) {
        0 => 0,
        restarts => journal::clean_exits(&id.name, restarts).await,
    };
    let (is_active, group) = (state.is_active(), state.control_group.clone());
    if is_active {
        let members = move |_: &_| members::in_cgroup(&group);
        databases::record(facts, id, Some(Ipv4Addr::LOCALHOST.into()), members).await?;
    }
    let seen = UnitRun {
        run: run.clone(),
        clean_exits,
        is_active,
        active_enter: state.active_enter,
        ending: state.ending,
        is_enabled: state.unit_file_state.starts_with("enabled"),
        // A unit that stays active only changes its state for a reload.
        loaded: (is_active && !state.has_failed_reload()).then_some(state.state_change),
        booted: if is_active && run.restarts > 0 { left_down::booted(facts).await? } else { None },
    };
    memory.live(id, Life::Unit(seen));
    left_down::record(facts, state).await?;
    if state.active_state == ActiveState::Failed {
        let down_for = uptime().saturating_sub(state.state_change);
        data_space::record(facts, id, down_for).await?;
        // The main process of a quadlet passes the exit code of its container on.
        if state.exec_main_code == EXITED && quadlets::is_named_in(&state.environment) {
            quadlets::record_stop(facts, id, run, down_for).await;
        }
    }
    Ok(memory.get(id))
}

/// All that decides the state of a unit. The corpus has it as JSON.
#[derive(Debug, Serialize, Deserialize)]
pub struct UnitInputs {
    /// An object, or the text of `systemctl show`.
    properties: serde_json::Value,
    is_named: bool,
    #[serde(default)]
    lacks_dependency: bool,
    history: ServiceHistory,
    now: Duration,
}

impl UnitInputs {
    /// The name of the unit, and its state by today's rules. `None` if the properties can't be read.
    pub fn replay(&self) -> Option<(String, protocol_watch::life::ServiceState)> {
        let Self { ref properties, is_named, lacks_dependency, ref history, now } = *self;
        let state = match properties.as_str() {
            Some(text) => super::systemctl::parse(text).ok()?,
            None => UnitState::deserialize(properties).ok()?,
        };
        let facts =
            state.facts(Surroundings { is_named, ending: history.ending, lacks_dependency, now });
        Some((state.name, facts.state(history, now)))
    }
}

/// The patterns of the files that only a start loads, and of those that a reload loads too. `paths` are among those.
/// This call blocks.
pub fn named_files(state: &UnitState, paths: &[String]) -> (Vec<String>, Vec<String>) {
    let is_setting = |word: &&str| {
        word.starts_with("/etc/")
            || (word.starts_with('/')
                && [".conf", ".cfg", ".ini", ".yml", ".yaml", ".toml", "Caddyfile"]
                    .iter()
                    .any(|end| word.ends_with(end)))
    };
    let arguments = state
        .exec_start
        .iter()
        .flat_map(|command| &command.words)
        .chain(&state.environment)
        .flat_map(|line| paths_in(line));
    let reloaded: Vec<String> =
        arguments.filter(is_setting).map(glob::Pattern::escape).chain(paths.to_vec()).collect();
    let mut of_unit = Vec::from_iter(state.files().cloned());
    // Generators write their files again for each `daemon-reload`.
    of_unit.retain(|path| !path.starts_with("/run/"));
    of_unit.extend(state.environment_files().map(str::to_owned));
    (of_unit, reloaded)
}

/// Why the job of a step has not succeeded yet.
#[derive(Debug)]
pub enum Unfinished {
    Failed(String),
    /// This command ends with the job, and has its result.
    Continues(Command),
}

/// A unit right before a step.
#[derive(Debug)]
pub struct UnitService {
    pub facts: ServiceFacts,
    pub history: ServiceHistory,
    host: Facts,
    pub state: Arc<UnitState>,
    /// The units that it wants, and that systemd has stopped because of its crash.
    companions: Vec<String>,
}

impl UnitService {
    pub async fn read(host: &Facts, name: &str, is_named: bool) -> HostResult<Self> {
        Self::of(host, host.systemd().unit(name).await?, is_named).await
    }

    pub async fn of(host: &Facts, mut state: Arc<UnitState>, is_named: bool) -> HostResult<Self> {
        let (systemd, mut pause) = (host.systemd(), PAUSE_MIN);
        while state.active_state == ActiveState::Deactivating && !state.has_job() {
            sleep(pause).await;
            (state, pause) = (systemd.unit(&state.name).await?, PAUSE_MAX.min(2 * pause));
        }
        let history = record(host, &state).await?;
        let (ending, mut lacks_dependency) = (history.ending, false);
        if ending == Some(Ending::WithDependency) {
            for name in Vec::from_iter(state.requirements()) {
                let other = systemd.known_unit(name).await?;
                lacks_dependency |= other.has_job() || !(other.is_active() || other.is_done());
            }
        }
        let now = uptime();
        let mut facts = state.facts(Surroundings { is_named, ending, lacks_dependency, now });
        if state.name.starts_with("postgres") {
            let processes = host.processes().await;
            let processes = processes.as_ref().as_ref()?;
            let found = CLUSTER_MANAGERS
                .iter()
                .find(|(program, _)| processes.iter().any(|one| one.is_called(program)));
            facts.purpose =
                found.map_or(facts.purpose, |(_, manager)| Purpose::ManagedBy(*manager));
        }
        if recording::is_on() {
            let (properties, history) = (serde_json::json!(*state), history.clone());
            let inputs = UnitInputs { properties, is_named, lacks_dependency, history, now };
            let added = run_blocking(move || recording::add("unit", wall_clock(), &inputs));
            added.await?;
        }
        Ok(Self { facts, history, host: host.clone(), state, companions: Vec::new() })
    }

    /// Watches a running unit while its check connects to `address`, and reads it again afterward.
    pub async fn observe(
        self,
        address: Option<String>,
        passes: impl Future<Output = bool>,
    ) -> HostResult<Self> {
        let Phase::Running(_) = self.facts.phase else { return Ok(self) };
        // The sessions of sshd and the jobs of cron survive a restart.
        let main = self.state.spares_children().then_some(self.state.main_pid);
        let group = self.state.control_group.clone();
        let members = move || main.map_or_else(|| members::in_cgroup(&group), |pid| vec![pid]);
        let activity =
            activity::observe(&self.host.places().proc, members, address, passes).await?;
        let mut later = Self::read(&self.host, &self.state.name, self.facts.is_named).await?;
        if let Phase::Running(found) = &mut later.facts.phase {
            *found = Some(Activity {
                uptime: uptime().saturating_sub(later.state.started()),
                has_never_served: !later.history.has_served_since(later.state.started()),
                ..activity
            });
        }
        Ok(later)
    }

    /// Also finds the units that start with it.
    pub(crate) async fn rival(&mut self) -> HostResult<Option<Rival>> {
        let found = super::relations::of(self.host.systemd(), &self.state).await?;
        self.companions = found.companions;
        Ok(found.rival)
    }

    /// Starts it if it has ended, and restarts it otherwise.
    pub async fn carry_out(&self, wish: Wish) -> Result<(), Unfinished> {
        let (systemd, name) = (self.host.systemd(), &self.state.name);
        if systemd.has_socket() != Ok(true) {
            return Err(Unfinished::Continues(self.command(wish)));
        }
        let queued = async {
            let (Wish::Start, Phase::Ended(end)) = (wish, &self.facts.phase) else {
                return systemd.queue(JobKind::TryRestart, name).await;
            };
            if end.was_retried {
                systemd.reset_failed(name).await?;
            }
            self.start_failed_sockets().await?;
            let job = systemd.queue(JobKind::Start, name).await?;
            for companion in &self.companions {
                systemd.queue(JobKind::Start, companion).await?;
            }
            Ok(job)
        };
        let job = queued.await.map_err(|error| Unfinished::Failed(error.into()))?;
        let number = job.number.to_string();
        let Ok(ended) = tokio::time::timeout(SHORT_JOB, systemd.wait(job)).await else {
            let script = r#"while [ "$(systemctl show -p Job -- "$0" || echo "Job=$1")" = "Job=$1" ]; do sleep 1; done
                systemctl is-active -- "$0""#;
            let words = ["/bin/sh", "-c", script, name, &number].map(str::to_owned);
            return Err(Unfinished::Continues(Command::Argv(words.into())));
        };
        ended.map_err(|error| Unfinished::Failed(error.into()))
    }

    /// A socket fails when its service has used up its starts. Without it, the service would run, but get no client.
    pub async fn start_failed_sockets(&self) -> Result<(), SystemdError> {
        let systemd = self.host.systemd();
        // systemd refuses the socket of a service that runs.
        let own = self.state.triggered_by.iter().filter(|_| !self.state.is_active());
        for socket in Vec::from_iter(own.filter(|it| it.ends_with(".socket"))) {
            if systemd.unit(socket).await?.active_state == ActiveState::Failed {
                systemd.run(JobKind::Start, socket).await?;
            }
        }
        Ok(())
    }

    /// The same with `systemctl`.
    pub fn command(&self, wish: Wish) -> Command {
        let alone = "--job-mode=ignore-requirements";
        let script = match (wish, &self.facts.phase) {
            (Wish::Start, Phase::Ended(end)) if end.was_retried => {
                format!(
                    "systemctl reset-failed -- \"$0\"; systemctl start {alone} -- \"$0\" \"$@\""
                )
            }
            (Wish::Start, Phase::Ended(_)) => {
                format!("systemctl start {alone} -- \"$0\" \"$@\"")
            }
            _ => {
                format!("systemctl try-restart {alone} -- \"$0\"")
            }
        };
        let words = ["/bin/sh", "-c", &script, &self.state.name].map(str::to_owned);
        Command::Argv([&words[..], &self.companions].concat())
    }

    /// For an active unit. `is_known` says that a recipe names it.
    pub fn role(&self, is_known: bool, has_port: bool) -> UnitRole {
        let state = &self.state;
        UnitRole {
            purpose: self.facts.purpose,
            is_known,
            is_custom: state.is_custom(),
            is_of_package: state.is_of_package(),
            file_state: state.unit_file_state.clone(),
            starts_at_boot: state.starts_at_boot(),
            is_on_demand: !state.triggered_by.is_empty(),
            has_port,
            runs_containers: state.delegate,
            has_guests: state.delegate || state.spares_children(),
            program: self.program(),
        }
    }

    /// The file that it starts.
    pub fn program(&self) -> Option<String> {
        Some(self.state.exec_start.first()?.program.clone()).filter(|path| path.starts_with('/'))
    }

    /// Remembers that a step has started it.
    pub fn record_start(&self) {
        self.host.services().live(&self.state.id(), Life::StartedByStep);
    }

    /// Whether it has survived the start that has just succeeded.
    pub async fn stays_up(&self) -> HostResult<bool> {
        if !UNVERIFIED_TYPES.contains(&self.state.r#type.as_str()) {
            return Ok(true);
        }
        sleep(FAILS_WITHIN).await;
        let state = self.host.systemd().unit(&self.state.name).await?;
        Ok(state.active_state != ActiveState::Failed && !state.waits_for_restart())
    }

    /// The end of what it has logged in its latest run. In a loop, that includes the end of the run before.
    pub async fn last_lines(&self) -> HostResult<String> {
        let state = self.host.systemd().unit(&self.state.name).await?;
        let earlier = if state.restarts() > 0 { Duration::from_secs(60) } else { Duration::ZERO };
        Ok(journal::last_lines(&state.name, uptime().saturating_sub(state.inactive_exit) + earlier)
            .await)
    }
}
