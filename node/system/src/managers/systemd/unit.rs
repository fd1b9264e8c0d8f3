//! The properties of a unit; see org.freedesktop.systemd1(5). One that its type or version lacks has its default.

use protocol_watch::{ServiceId, life::Ending, looks::ActiveState};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Unit {
    /// With its type, such as `nginx.service`.
    pub name: String,
    /// Whether the unit file could be read: `loaded`, `not-found`, `masked` and so on.
    pub load: String,
    /// `active`, `failed`, `inactive`, `activating` and so on.
    pub active: String,
    /// The state in more detail: `running`, `dead`, `auto-restart` and so on.
    pub sub: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct UnitState {
    #[serde(rename = "Id")]
    pub name: String,
    pub(super) load_state: String,
    pub active_state: ActiveState,
    pub(super) sub_state: String,
    pub(super) freezer_state: String,
    /// The number of the queued job, or 0, and its path.
    pub(super) job: (u32, String),
    #[serde(rename = "InvocationID")]
    pub(super) invocation: Vec<u8>,
    pub(super) n_restarts: Option<u32>,
    pub control_group: String,
    #[serde(rename = "MainPID")]
    pub main_pid: i32,
    pub(super) result: RunResult,
    pub(super) reload_result: RunResult,
    pub(super) exec_main_code: i32,
    pub(super) exec_main_status: i32,

    // The times since the boot. Zero means that it has not happened.
    #[serde(rename = "StateChangeTimestampMonotonic", with = "micros")]
    pub state_change: Duration,
    #[serde(rename = "InactiveExitTimestampMonotonic", with = "micros")]
    pub inactive_exit: Duration,
    #[serde(rename = "ActiveEnterTimestampMonotonic", with = "micros")]
    pub active_enter: Duration,
    #[serde(rename = "ActiveExitTimestampMonotonic", with = "micros")]
    pub active_exit: Duration,
    #[serde(rename = "InactiveEnterTimestampMonotonic", with = "micros")]
    pub(super) inactive_enter: Duration,
    #[serde(rename = "ExecMainStartTimestampMonotonic", with = "micros")]
    pub(super) main_start: Duration,
    #[serde(rename = "ExecMainExitTimestampMonotonic", with = "micros")]
    pub(super) main_exit: Duration,

    pub unit_file_state: String,
    pub fragment_path: String,
    pub source_path: String,
    pub(super) drop_in_paths: Vec<String>,
    pub need_daemon_reload: bool,
    pub(super) r#type: String,
    pub(super) restart: String,
    /// Exit codes, and signals.
    pub(super) restart_prevent_exit_status: (Vec<i32>, Vec<i32>),
    pub(super) success_exit_status: (Vec<i32>, Vec<i32>),
    #[serde(rename = "RuntimeMaxUSec")]
    pub(super) runtime_max_micros: Option<u64>,
    #[serde(rename = "WatchdogUSec", with = "micros")]
    pub(super) watchdog: Duration,
    pub(super) remain_after_exit: bool,
    pub(super) refuse_manual_start: bool,
    pub(super) kill_mode: String,
    pub delegate: bool,
    pub can_reload: bool,
    pub user: String,
    pub dynamic_user: bool,
    pub(super) working_directory: String,
    pub runtime_directory: Vec<String>,
    pub(super) root_directory: String,
    pub(super) root_image: String,
    pub(super) bus_name: String,
    pub environment: Vec<String>,
    pub(super) environment_files: Vec<(String, bool)>,
    pub exec_start_pre: Vec<UnitCommand>,
    pub exec_start: Vec<UnitCommand>,
    pub(super) exec_start_post: Vec<UnitCommand>,
    pub(crate) exec_reload: Vec<UnitCommand>,

    pub(super) wants: Vec<String>,
    pub(super) wanted_by: Vec<String>,
    pub(super) required_by: Vec<String>,
    pub(super) requires: Vec<String>,
    pub(super) requisite: Vec<String>,
    pub(super) binds_to: Vec<String>,
    pub(super) part_of: Vec<String>,
    pub(super) bound_by: Vec<String>,
    pub(super) conflicts: Vec<String>,
    pub(super) conflicted_by: Vec<String>,
    pub triggered_by: Vec<String>,
    pub(super) triggers: Vec<String>,

    /// The kind and the address of each socket.
    pub(super) listen: Vec<(String, String)>,
    pub(super) accept: bool,

    /// What the signals have shown about its latest run.
    #[serde(skip)]
    pub(super) ending: Option<Ending>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum RunResult {
    #[default]
    Success,
    Timeout,
    Watchdog,
    OomKill,
    #[serde(other)]
    Failure,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(try_from = "Vec<Value>", into = "(String, Vec<String>)")]
pub struct UnitCommand {
    pub program: String,
    /// They begin with the name of the program. Variables are not replaced.
    pub words: Vec<String>,
}

impl UnitState {
    pub fn id(&self) -> ServiceId {
        ServiceId::unit(&self.name)
    }

    pub fn summary(&self) -> Unit {
        Unit {
            name: self.name.clone(),
            load: self.load_state.clone(),
            active: format!("{:?}", self.active_state).to_lowercase(),
            sub: self.sub_state.clone(),
        }
    }

    pub fn is_active(&self) -> bool {
        self.active_state == ActiveState::Active
    }

    /// If a dependency fails, systemd drops the queued restart of a unit, but may leave it in that state.
    pub fn is_down(&self) -> bool {
        matches!(self.active_state, ActiveState::Inactive | ActiveState::Failed)
            || (self.sub_state == "auto-restart-queued" && !self.has_job())
    }

    pub fn starts_at_boot(&self) -> bool {
        matches!(self.unit_file_state.as_str(), "enabled" | "enabled-runtime" | "generated")
    }

    /// Whether it is meant to keep running, unlike a job or a part of systemd.
    pub fn is_lasting(&self) -> bool {
        self.name.ends_with(".service")
            && self.timers().is_empty()
            && (self.starts_at_boot() || self.is_custom())
    }

    /// Whether it has neither a section `[Install]` nor a restart policy.
    pub fn is_only_run_by_hand(&self) -> bool {
        self.unit_file_state == "static" && self.restart == "no"
    }

    /// Whether an admin has written it, and not a package.
    pub fn is_custom(&self) -> bool {
        self.fragment_path.starts_with("/etc/")
    }

    /// An admin has neither written it, nor had it generated, as by Quadlet.
    pub fn is_of_package(&self) -> bool {
        ["/usr/lib/", "/lib/"].iter().any(|it| self.fragment_path.starts_with(it))
    }

    pub fn is_missing(&self) -> bool {
        self.load_state == "not-found"
    }

    /// Whether systemd has queued a job for the unit, such as a start.
    pub const fn has_job(&self) -> bool {
        self.job.0 != 0
    }

    pub(super) fn waits_for_restart(&self) -> bool {
        self.sub_state.starts_with("auto-restart") && !self.is_down()
    }

    /// Whether it stays active without a process.
    pub fn has_exited(&self) -> bool {
        self.sub_state == "exited"
    }

    /// Whether this timer will start its unit again.
    pub fn will_elapse(&self) -> bool {
        self.is_active() && self.sub_state != "elapsed"
    }

    pub fn has_failed_reload(&self) -> bool {
        self.reload_result != RunResult::Success
    }

    /// Whether its stop only ends the main process. The others are sessions or jobs.
    pub fn spares_children(&self) -> bool {
        self.kill_mode == "process"
    }

    /// The value is zero or the largest number if it has none.
    pub fn watchdog(&self) -> Option<Duration> {
        Some(self.watchdog).filter(|it| !it.is_zero() && *it < Duration::from_micros(u64::MAX))
    }

    /// Empty if it has not run.
    pub fn run_id(&self) -> String {
        data_encoding::HEXLOWER.encode(&self.invocation)
    }

    /// When its latest run began. The wait for a restart also counts as leaving the state "inactive".
    pub fn started(&self) -> Duration {
        let main = self.main_start;
        if self.waits_for_restart() && !main.is_zero() {
            main
        } else {
            main.max(self.inactive_exit)
        }
    }

    /// Whether its main process ran at this time from the boot, but was not ready yet.
    pub(crate) fn was_starting_at(&self, time: Duration) -> bool {
        (self.main_start..=self.active_enter).contains(&time)
    }

    pub fn restarts(&self) -> u32 {
        self.n_restarts.unwrap_or(0)
    }

    pub fn timers(&self) -> Vec<&str> {
        self.triggered_by
            .iter()
            .map(String::as_str)
            .filter(|unit| unit.ends_with(".timer"))
            .collect()
    }

    /// The units without which it doesn't start.
    pub(crate) fn requirements(&self) -> impl Iterator<Item = &String> {
        let all = self.requires.iter().chain(&self.requisite).chain(&self.binds_to);
        all.filter(|unit| !unit.ends_with(".slice"))
    }

    /// Whether it is a command that has succeeded, and isn't meant to stay active.
    pub(super) fn is_done(&self) -> bool {
        self.r#type == "oneshot" && !self.remain_after_exit && self.result == RunResult::Success
    }

    /// Its unit file and the drop-ins.
    pub fn files(&self) -> impl Iterator<Item = &String> {
        [&self.fragment_path].into_iter().chain(&self.drop_in_paths)
    }

    pub fn environment_files(&self) -> impl Iterator<Item = &str> {
        self.environment_files.iter().map(|(path, _is_optional)| path.as_str())
    }

    pub fn working_directory(&self) -> &str {
        self.working_directory.trim_start_matches(['!', '-'])
    }

    /// The units whose start also starts it.
    pub fn clients(&self) -> impl Iterator<Item = &String> {
        self.wanted_by.iter().chain(&self.required_by).chain(&self.bound_by)
    }

    /// Whether something starts it that is no service. Pacemaker adds a drop-in to its units.
    pub fn is_called(&self) -> bool {
        !(self.triggered_by.is_empty() && self.bus_name.is_empty())
            || self.clients().any(|it| !it.ends_with(".service"))
            || self.drop_in_paths.iter().any(|it| it.ends_with("-pacemaker.conf"))
    }

    /// The paths without which systemd doesn't start it, each with its role.
    pub fn needed_paths(&self) -> Vec<(&'static str, &str)> {
        let environment = self.environment_files.iter().filter(|(_, is_optional)| !is_optional);
        let mut all = vec![("unit file", self.fragment_path.as_str())];
        all.extend(environment.map(|(path, _)| ("file of variables", path.as_str())));
        if self.root_directory.is_empty() && self.root_image.is_empty() {
            all.extend(self.exec_start.first().map(|it| ("program", it.program.as_str())));
            all.push(("working directory", &self.working_directory));
        }
        all.retain(|(_, path)| path.starts_with('/') && !path.contains('*'));
        all
    }

    pub fn is_masked(&self) -> bool {
        self.load_state == "masked"
    }

    /// The commands of its start.
    pub fn commands(&self) -> impl Iterator<Item = &UnitCommand> {
        self.exec_start_pre.iter().chain(&self.exec_start).chain(&self.exec_start_post)
    }
}

/// The further values describe its latest run.
impl TryFrom<Vec<Value>> for UnitCommand {
    type Error = serde_json::Error;

    fn try_from(mut values: Vec<Value>) -> Result<Self, Self::Error> {
        values.truncate(2);
        serde_json::from_value(values.into()).map(|(program, words)| Self { program, words })
    }
}

impl From<UnitCommand> for (String, Vec<String>) {
    fn from(command: UnitCommand) -> Self {
        (command.program, command.words)
    }
}

mod micros {
    use serde::{Deserialize, Deserializer, Serializer};
    use std::time::Duration;

    pub(super) fn serialize<S: Serializer>(time: &Duration, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u64(time.as_micros().try_into().unwrap_or(u64::MAX))
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<Duration, D::Error> {
        u64::deserialize(from).map(Duration::from_micros)
    }
}
