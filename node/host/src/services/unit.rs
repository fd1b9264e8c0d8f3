//! Translates the properties of a systemd unit into facts about a service.

use super::{activity, configuration, data_space, databases, journal, late_stops, members};
use crate::{
    recording,
    system::{
        Facts,
        service_memory::uptime,
        systemd_units::{self, UnitState},
    },
};
use node_disk::blocking::run_blocking;
use protocol::{
    document::command::Command,
    service::{
        Activity, Circumstances, End, Exit, Phase, Purpose, ServiceAction, ServiceFacts,
        ServiceHistory, ServiceRun,
    },
};
use serde::{Deserialize, Serialize};
use std::{
    net::Ipv4Addr,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};
use tokio::time::sleep;

/// These decide where PostgreSQL runs.
const CLUSTER_MANAGERS: [(&str, &str); 2] =
    [("patroni", "Patroni"), ("pg_autoctl", "pg_auto_failover")];

/// systemd doesn't wait for these types of services, so their start succeeds with any configuration.
const UNVERIFIED_TYPES: [&str; 3] = ["simple", "exec", "idle"];
const FAILS_WITHIN: Duration = Duration::from_secs(2);

/// The first and the longest pause while systemd cleans up after a crash.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Adds what a check has seen to the history of the unit.
pub(crate) async fn record(facts: &Facts, state: &UnitState) -> Result<ServiceHistory, String> {
    let (name, memory) = (&state.unit.name, facts.services());
    let run = ServiceRun {
        id: state.text("InvocationID").to_owned(),
        started: state.started(),
        restarts: state.restarts(),
    };
    if run.id.is_empty() || !name.ends_with(".service") {
        return Ok(memory.get(name));
    }
    let clean_exits = match memory.get(name).restarts_until(&run) {
        0 => 0,
        restarts => journal::clean_exits(name, restarts).await,
    };
    let runs = state.unit.active == "active";
    if runs {
        let group = state.text("ControlGroup").to_owned();
        databases::record(facts, name, Some(Ipv4Addr::LOCALHOST.into()), move |_| {
            members::in_cgroup(&group)
        })
        .await?;
    }
    if state.has_crashed() && memory.get(name).was_seen_running {
        late_stops::listen(
            facts,
            name,
            &run.id,
            uptime().saturating_sub(state.time("StateChange")),
        );
    }
    memory.update(name, |history| {
        history.record(run, clean_exits, uptime());
        history.was_seen_running |= runs;
        history.was_enabled |= state.text("UnitFileState").starts_with("enabled");
        // A unit that stays active only changes its state for a reload.
        if runs && state.text("ReloadResult") == "success" {
            history.loaded = Some(state.time("StateChange"));
        }
    });
    if state.unit.active == "failed" {
        data_space::record(facts, name, uptime().saturating_sub(state.time("StateChange"))).await?;
    }
    Ok(memory.get(name))
}

/// All that decides the state of a unit. The corpus has it as JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct UnitInputs {
    properties: String,
    is_named: bool,
    history: ServiceHistory,
    now: Duration,
}

#[cfg(test)]
impl UnitInputs {
    pub(crate) fn replay(&self) -> (String, protocol::service::ServiceState) {
        let state = UnitState::of(self.properties.clone()).expect("systemd has written it");
        let facts = facts_of(&state, self.is_named, self.now);
        (state.unit.name, facts.state(&self.history, self.now))
    }
}

/// A unit right before a step.
#[derive(Debug)]
pub struct UnitService {
    pub facts: ServiceFacts,
    pub history: ServiceHistory,
    host: Facts,
    pub(crate) state: UnitState,
    /// The units that it wants, and that systemd has stopped because of its crash.
    companions: Vec<String>,
}

impl UnitService {
    pub async fn read(host: &Facts, name: &str, is_named: bool) -> Result<Self, String> {
        let (mut state, mut pause) = (state_of(host, name).await?, PAUSE_MIN);
        while state.unit.active == "deactivating" && !state.has_job() {
            sleep(pause).await;
            (state, pause) = (state_of(host, name).await?, PAUSE_MAX.min(2 * pause));
        }
        let mut facts = facts_of(&state, is_named, uptime());
        if state.unit.name.starts_with("postgres") {
            let processes = host.processes().await;
            let processes = processes.as_ref().as_ref()?;
            let found = CLUSTER_MANAGERS
                .iter()
                .find(|(program, _)| processes.iter().any(|one| one.is_called(program)));
            facts.purpose = found.map_or(facts.purpose, |(_, manager)| Purpose::ManagedBy(manager));
        }
        let history = record(host, &state).await?;
        if recording::is_on() {
            let (properties, history) = (state.properties().to_owned(), history.clone());
            let inputs = UnitInputs { properties, is_named, history, now: uptime() };
            let added = run_blocking(move || recording::add("unit", &inputs));
            added.await.map_err(|error| error.to_string())?;
        }
        Ok(Self { facts, history, host: host.clone(), state, companions: Vec::new() })
    }

    /// Watches a running unit while its check connects to `address`, and reads it again afterward.
    pub async fn observe(
        self,
        address: Option<String>,
        passes: impl Future<Output = bool>,
    ) -> Result<Self, String> {
        let Phase::Running(_) = self.facts.phase else { return Ok(self) };
        // The sessions of sshd and the jobs of cron survive a restart.
        let main = (self.state.text("KillMode") == "process").then(|| self.state.main_pid());
        let group = self.state.text("ControlGroup").to_owned();
        let members = move || main.map_or_else(|| members::in_cgroup(&group), |pid| vec![pid]);
        let activity =
            activity::observe(&self.host.places().proc, members, address, passes).await?;
        let mut later = Self::read(&self.host, &self.state.unit.name, self.facts.is_named).await?;
        if let Phase::Running(found) = &mut later.facts.phase {
            *found = Some(Activity {
                uptime: uptime().saturating_sub(later.state.started()),
                has_never_served: !later.history.has_served_since(later.state.started()),
                ..activity
            });
        }
        Ok(later)
    }

    /// Adds the units that are in the way of its start, and finds those that start with it.
    pub async fn add_related_units(&mut self, around: &mut Circumstances) -> Result<(), String> {
        let related = |keys: &[&str]| {
            keys.iter()
                .flat_map(|key| self.state.words(key))
                .filter(|unit| !unit.ends_with(".slice"))
                .collect::<Vec<_>>()
        };
        let [required, rivals] = [
            related(&["Requires", "Requisite", "BindsTo"]),
            related(&["Conflicts", "ConflictedBy"]),
        ];
        let (mut bound, wanted) = (related(&["BoundBy"]), related(&["Wants"]));
        bound.retain(|unit| wanted.contains(unit));
        for other in systemd_units::states(
            self.host.places(),
            &[&required[..], &rivals[..], &bound[..]].concat(),
        )
        .await?
        {
            let runs =
                !matches!(other.unit.active.as_str(), "inactive" | "failed" | "deactivating");
            let is_done = ["Type", "RemainAfterExit", "Result"].map(|key| other.text(key))
                == ["oneshot", "no", "success"];
            if rivals.contains(&other.unit.name) && (runs || other.has_job()) {
                around.conflicting_unit = Some(other.unit.name);
            } else if required.contains(&other.unit.name) && !runs && !is_done {
                around.missing_unit = Some(other.unit.name);
            } else if bound.contains(&other.unit.name)
                && other.text("Type") != "oneshot"
                && other.time("ActiveExit") >= self.state.time("ActiveExit")
            {
                self.companions.push(other.unit.name);
            }
        }
        Ok(())
    }

    /// A change that the next start would load: in these paths, or in the files that the unit names.
    pub async fn pending_edit(&self, paths: &[String]) -> Result<Option<PathBuf>, String> {
        let state = &self.state;
        let is_setting = |word: &&str| {
            word.starts_with("/etc/")
                || (word.starts_with('/')
                    && [".conf", ".cfg", ".ini", ".yml", ".yaml", ".toml", "Caddyfile"]
                        .iter()
                        .any(|end| word.ends_with(end)))
        };
        let arguments = state
            .all("ExecStart")
            .chain(state.all("Environment"))
            .flat_map(|line| line.split([' ', '=', '"']));
        let reloaded: Vec<String> =
            arguments.filter(is_setting).map(glob::Pattern::escape).chain(paths.to_vec()).collect();
        let mut of_unit = [state.words("FragmentPath"), state.words("DropInPaths")].concat();
        // Generators write their files again for each `daemon-reload`, and packages bring no edits.
        of_unit.retain(|path| path.starts_with("/etc/"));
        of_unit.extend(
            state
                .all("EnvironmentFiles")
                .filter_map(|line| Some(line.rsplit_once(" (")?.0.to_owned())),
        );
        let started = state.time("ActiveEnter");
        let [started, loaded] = [started, self.history.loaded.unwrap_or(started)]
            .map(|at| SystemTime::now() - uptime().saturating_sub(at));
        let search = move || {
            Ok(configuration::changed(&of_unit, started)?
                .or(configuration::changed(&reloaded, loaded)?))
        };
        run_blocking(search).await.map_err(|error| error.to_string())?
    }

    pub fn command(&self, action: ServiceAction) -> Command {
        // Otherwise, `Wants=` would start a database that someone has stopped, or run a migration again.
        let alone = "--job-mode=ignore-requirements";
        let script = match (action, &self.facts.phase) {
            // The limit for starts would refuse a unit that systemd has just given up.
            (ServiceAction::Start, Phase::Ended(end)) if end.was_retried => {
                format!(
                    "systemctl reset-failed -- \"$0\"; systemctl start {alone} -- \"$0\" \"$@\""
                )
            }
            (ServiceAction::Start, Phase::Ended(_)) => {
                format!("systemctl start {alone} -- \"$0\" \"$@\"")
            }
            (ServiceAction::Start | ServiceAction::Restart, _) => {
                format!("systemctl try-restart {alone} -- \"$0\"")
            }
        };
        let words = ["/bin/sh", "-c", &script, &self.state.unit.name].map(str::to_owned);
        Command::Argv([&words[..], &self.companions].concat())
    }

    /// Whether people would miss it, although no document names it. Many units of the system come and go.
    pub(crate) fn is_application(&self, has_port: bool) -> bool {
        let state = &self.state;
        let is_own = state.text("FragmentPath").starts_with("/etc/")
            && self.facts.purpose == Purpose::Permanent;
        self.facts.purpose != Purpose::Job
            && state.text("UnitFileState") == "enabled"
            && (has_port || is_own)
    }

    /// The file that it starts.
    pub(crate) fn program(&self) -> Option<String> {
        let (_, rest) = self.state.text("ExecStart").split_once("path=")?;
        Some(rest.split_once(" ; ")?.0.to_owned()).filter(|path| path.starts_with('/'))
    }

    /// Remembers that a step has started it.
    pub fn record_start(&self) {
        self.host
            .services()
            .update(&self.state.unit.name, |history| history.started_by_step = Some(uptime()));
    }

    /// Whether it has survived the start that has just succeeded.
    pub async fn stays_up(&self) -> Result<bool, String> {
        if !UNVERIFIED_TYPES.contains(&self.state.text("Type")) {
            return Ok(true);
        }
        sleep(FAILS_WITHIN).await;
        let state = state_of(&self.host, &self.state.unit.name).await?;
        Ok(state.unit.active != "failed" && !state.waits_for_restart())
    }

    /// The end of what it has logged in its latest run. In a loop, that includes the end of the run before.
    pub async fn last_lines(&self) -> Result<String, String> {
        let state = state_of(&self.host, &self.state.unit.name).await?;
        let earlier = if state.restarts() > 0 { Duration::from_secs(60) } else { Duration::ZERO };
        Ok(journal::last_lines(
            &state.unit.name,
            uptime().saturating_sub(state.time("InactiveExit")) + earlier,
        )
        .await)
    }
}

pub(crate) async fn state_of(host: &Facts, name: &str) -> Result<UnitState, String> {
    systemd_units::state(host.places(), name)
        .await?
        .ok_or_else(|| format!("systemd returned no status for {name}"))
}

fn facts_of(state: &UnitState, is_named: bool, now: Duration) -> ServiceFacts {
    let phase = match state.unit.active.as_str() {
        _ if state.is_crash_loop() => Phase::Retrying,
        _ if state.has_job() => Phase::Changing,
        "active" if !matches!(state.text("FreezerState"), "" | "running") => Phase::Paused,
        "active" => Phase::Running(None),
        "inactive" | "failed" => Phase::Ended(end_of(state, now)),
        _ => Phase::Changing,
    };
    ServiceFacts {
        phase,
        purpose: purpose_of(state, is_named),
        is_masked: state.unit.load == "masked" || state.text("UnitFileState").starts_with("masked"),
        is_disabled: state.text("UnitFileState") == "disabled",
        is_named,
    }
}

fn end_of(state: &UnitState, now: Duration) -> End {
    let [began, entered, left] =
        ["InactiveExit", "ActiveEnter", "ActiveExit"].map(|event| state.time(event));
    let (has_started, was_retried) = (entered >= began, state.restarts() > 0);
    let status = state.text("ExecMainStatus").parse().unwrap_or(0);
    // The main process may be unknown, or may have outlived the time limit of its stop.
    let is_late = state.text("Result") == "timeout";
    let exit = match state.text("ExecMainCode") {
        _ if state.unit.active == "inactive" => Exit::Clean,
        _ if matches!(state.text("Result"), "oom-kill" | "watchdog") => Exit::Signal,
        _ if !has_started => Exit::Error,
        _ if is_late => Exit::TimedOut,
        "1" => Exit::of_code(status),
        "2" | "3" => Exit::of_code(128 + status),
        _ => Exit::Unknown,
    };
    // A stop right after the crash cancels the restart.
    let is_canceled =
        has_started && !was_retried && matches!(state.text("Restart"), "always" | "on-failure");
    End {
        was_requested: Some(is_canceled || (has_started && (is_late || state.was_stopped()))),
        exit,
        ran_for: if has_started { left.saturating_sub(entered) } else { Duration::ZERO },
        was_retried,
        age: now.saturating_sub(state.time("InactiveEnter")),
    }
}

fn purpose_of(state: &UnitState, is_named: bool) -> Purpose {
    let has_policy = !matches!(state.text("Restart"), "" | "no");
    let file = Path::new(state.text("FragmentPath"));
    // systemd forgets a timer that is stopped.
    let is_triggered = state.words("TriggeredBy").iter().any(|unit| !unit.ends_with(".socket"))
        || file.with_extension("timer").exists();
    let is_on_demand = !matches!(
        state.text("UnitFileState"),
        "enabled" | "enabled-runtime" | "generated" | "disabled"
    ) || state.text("RuntimeMaxUSec") != "infinity";
    let is_job = !state.unit.name.ends_with(".service")
        || state.text("Type") == "oneshot"
        || state.text("UnitFileState") == "transient"
        || is_triggered
        || (!is_named && is_on_demand && !has_policy);
    let prevents = state
        .words("RestartPreventExitStatus")
        .iter()
        .any(|code| code == state.text("ExecMainStatus"));
    if state.text("DropInPaths").contains("/50-pacemaker.conf") {
        Purpose::ManagedBy("Pacemaker")
    } else if is_job {
        Purpose::Job
    } else if state.text("RefuseManualStart") == "yes"
        || (prevents && state.text("ExecMainCode") == "1")
    {
        Purpose::NoRestart
    } else if is_named || has_policy {
        Purpose::Permanent
    } else {
        Purpose::Unclear
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::service::ServiceState::*;

    #[test]
    fn reports_of_systemd_get_their_states() {
        let killed = "Id=a.service ActiveState=failed Result=signal ExecMainCode=2 ExecMainStatus=9 Restart=no \
            UnitFileState=enabled RuntimeMaxUSec=infinity InactiveExit@1 ExecMainStart@2 ActiveEnter@3 ExecMainExit@9000000 ActiveExit@9000001";
        for (differences, expected) in [
            ("", Crashed),
            ("ExecMainCode=1 ExecMainStatus=1", Crashed),
            ("Result=oom-kill ExecMainCode=0 ActiveExit@8000000", Crashed),
            ("Restart=always NRestarts=5 InactiveExit@9000002", Crashed),
            ("TriggeredBy=a.socket", Crashed),
            ("ActiveState=inactive", Stopped),
            ("Result=timeout ActiveExit@8000000", Stopped),
            ("ExecMainCode=1 ExecMainStatus=0", Stopped),
            ("ExecMainCode=1 ExecMainStatus=143", Stopped),
            ("ExecMainStatus=15", Stopped),
            ("Restart=always", Stopped),
            ("ExecMainCode=0 ExecMainStatus=0", UnknownEnd),
            ("InactiveExit@9000002", CannotStart),
            ("Result=timeout ExecMainCode=0 ExecMainExit@0", Stopped),
            ("Job=7", Starting),
            ("Type=oneshot", FailedJob),
            ("TriggeredBy=a.timer Restart=on-failure", FailedJob),
            ("UnitFileState=transient", FailedJob),
            ("UnitFileState=static", FailedJob),
            ("RuntimeMaxUSec=40s", FailedJob),
            ("RuntimeMaxUSec=40s Result=timeout ExecMainStatus=15", FailedJob),
            ("RuntimeMaxUSec=40s ExecMainStatus=15", Stopped),
            ("ActiveState=activating SubState=auto-restart NRestarts=3", Looping),
            ("ActiveState=activating SubState=auto-restart NRestarts=1", Starting),
            ("UnitFileState=disabled", Disabled),
            ("ExecMainCode=1 RestartPreventExitStatus=9", NoRestart),
            ("DropInPaths=/run/a.service.d/50-pacemaker.conf", ManagedBy("Pacemaker")),
            ("ActiveState=active FreezerState=frozen", Paused),
        ] {
            let text = format!("{differences} {killed}")
                .replace('@', "TimestampMonotonic=")
                .replace(' ', "\n");
            let mut history = ServiceHistory::default();
            history.was_seen_running = true;
            let facts = facts_of(&UnitState::of(text).unwrap(), false, Duration::ZERO);
            assert_eq!(facts.state(&history, Duration::ZERO), expected, "{differences}");
        }
    }
}
