//! Reads the state of systemd units with `systemctl`.

use crate::{
    environment::Environment,
    process::{self, RunOptions},
    system::places::Places,
};
use protocol::document::command::Command;
use serde::Serialize;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Time limit for `systemctl`, which waits for systemd if that is busy.
const WITHIN: Duration = Duration::from_secs(10);

/// Enough for several thousand units.
const OUTPUT_BYTES_MAX: usize = 16 << 20;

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

/// Reads all units that systemd has loaded.
pub(super) async fn read(places: &Places) -> Result<Vec<UnitState>, String> {
    show(places, &[LISTED], &["*".to_owned()]).await
}

/// Reads the services and timers that are not inactive, and all units that have failed. Each unit costs
/// systemd a millisecond, and most are devices, mounts and targets.
pub(super) async fn read_services(places: &Places) -> Result<Vec<UnitState>, String> {
    let mut all =
        show(places, &[LISTED, IN_USE], &["*.service", "*.timer"].map(str::to_owned)).await?;
    let mut failed = show(places, &[LISTED, "--state=failed"], &["*".to_owned()]).await?;
    failed.retain(|one| all.iter().all(|known| known.unit.name != one.unit.name));
    all.append(&mut failed);
    Ok(all)
}

/// Reads one unit, even if it is not loaded.
pub async fn one(places: &Places, name: &str) -> Result<Option<Unit>, String> {
    Ok(state(places, name).await?.map(|state| state.unit))
}

const LISTED: &str = "--property=Id,LoadState,ActiveState,SubState,Job,InvocationID,NRestarts,ControlGroup,MainPID,UnitFileState,\
    KillMode,Delegate,ReloadResult,TriggeredBy,ActiveExitTimestampMonotonic,StateChangeTimestampMonotonic,InactiveExitTimestampMonotonic,ExecMainStartTimestampMonotonic";
const IN_USE: &str = "--state=active,activating,deactivating,reloading,refreshing,maintenance";
const DETAILS: &str = "Result,Restart,Type,RemainAfterExit,FreezerState,RuntimeMaxUSec,\
    ExecMainCode,ExecMainStatus,RestartPreventExitStatus,RefuseManualStart,\
    Wants,BoundBy,Requires,Requisite,BindsTo,Conflicts,ConflictedBy,FragmentPath,DropInPaths,ExecStart,Environment,EnvironmentFiles,\
    ExecStartPre,ExecStartPost,WorkingDirectory,User,CanReload,\
    ExecMainExitTimestampMonotonic,ActiveEnterTimestampMonotonic,InactiveEnterTimestampMonotonic";

/// After so many restarts by systemd, a short run is part of a crash loop.
const LOOP_AFTER: u64 = 3;
const SHORT_RUN: Duration = Duration::from_secs(60);

/// The state of a unit, with its job and its last result.
#[derive(Debug, Clone)]
pub(crate) struct UnitState {
    pub(crate) unit: Unit,
    properties: String,
}

impl UnitState {
    pub(crate) fn of(properties: String) -> Option<Self> {
        Some(Self { unit: parse(&properties).into_iter().next()?, properties })
    }

    pub(crate) fn properties(&self) -> &str {
        &self.properties
    }

    pub(crate) fn text(&self, key: &str) -> &str {
        property(&self.properties, key)
    }

    /// The values of a property that has a line for each.
    pub(crate) fn all(&self, key: &str) -> impl Iterator<Item = &str> {
        self.properties.lines().filter_map(move |line| line.strip_prefix(key)?.strip_prefix('='))
    }

    /// The items of a list. systemd quotes them as a shell would.
    pub(crate) fn words(&self, key: &str) -> Vec<String> {
        shlex::Shlex::new(self.text(key)).collect()
    }

    /// The time from the boot to an event such as `ActiveEnter`. Zero if it has not happened.
    pub(crate) fn time(&self, event: &str) -> Duration {
        Duration::from_micros(self.number(&format!("{event}TimestampMonotonic")).unwrap_or(0))
    }

    /// When its latest run began. The wait for a restart also counts as leaving the state "inactive".
    pub(crate) fn started(&self) -> Duration {
        let [main, left] = ["ExecMainStart", "InactiveExit"].map(|event| self.time(event));
        if self.waits_for_restart() && !main.is_zero() { main } else { main.max(left) }
    }

    pub(crate) fn restarts(&self) -> u32 {
        self.text("NRestarts").parse().unwrap_or(0)
    }

    fn number(&self, key: &str) -> Option<u64> {
        self.text(key).parse().ok()
    }

    /// Whether systemd has queued a job for the unit, such as a start.
    pub(crate) fn has_job(&self) -> bool {
        !matches!(self.text("Job"), "" | "0")
    }

    pub(crate) fn main_pid(&self) -> i32 {
        self.text("MainPID").parse().unwrap_or(0)
    }

    /// Whether this run goes on. systemd keeps a link with the ID of each run, so it needn't be asked.
    pub(super) fn still_runs(&self, places: &Places) -> bool {
        let link =
            places.systemd.with_file_name("units").join(format!("invocation:{}", self.unit.name));
        let lives = || self.main_pid() == 0 || places.proc.join(self.text("MainPID")).exists();
        link.read_link().is_ok_and(|run| run.as_os_str() == self.text("InvocationID")) && lives()
    }

    pub(crate) fn timers(&self) -> Vec<&str> {
        self.text("TriggeredBy").split(' ').filter(|unit| unit.ends_with(".timer")).collect()
    }

    pub(crate) fn waits_for_restart(&self) -> bool {
        self.unit.sub.starts_with("auto-restart")
    }

    /// Whether the restarts of systemd don't help.
    pub(crate) fn is_crash_loop(&self) -> bool {
        let [start, exit, _] = self.times();
        self.waits_for_restart()
            && self.number("NRestarts").is_none_or(|count| count >= LOOP_AFTER)
            && exit.saturating_sub(start) < SHORT_RUN
    }

    /// Whether systemd was stopping it when it ended. A program can end with an error then.
    pub(crate) fn was_stopped(&self) -> bool {
        let [start, exit, left_active] = self.times();
        start < left_active
            && left_active < exit
            && !matches!(self.text("Result"), "watchdog" | "oom-kill")
    }

    /// Whether it has failed by itself, and systemd will leave it so.
    pub(crate) fn has_crashed(&self) -> bool {
        let result = self.text("Result");
        let is_final = self.unit.active == "failed"
            || (self.unit.active == "deactivating" && self.text("Restart") == "no");
        is_final && !self.has_job() && !matches!(result, "" | "success") && !self.was_stopped()
    }

    fn times(&self) -> [Duration; 3] {
        ["ExecMainStart", "ExecMainExit", "ActiveExit"].map(|event| self.time(event))
    }
}

pub(crate) async fn state(places: &Places, name: &str) -> Result<Option<UnitState>, String> {
    Ok(states(places, &[name.to_owned()]).await?.into_iter().next())
}

pub(crate) async fn states(places: &Places, names: &[String]) -> Result<Vec<UnitState>, String> {
    show(places, &[&format!("{LISTED},{DETAILS}")], names).await
}

fn property<'a>(block: &'a str, key: &str) -> &'a str {
    block.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('=')).unwrap_or("").trim()
}

pub(crate) async fn show(
    places: &Places,
    options: &[&str],
    patterns: &[String],
) -> Result<Vec<UnitState>, String> {
    if !places.systemd.exists() {
        return Err("this host is not run by systemd".to_owned());
    }

    let words = [&[places.systemctl.as_str(), "show", "--no-pager"], options, &["--"]].concat();
    let command =
        Command::Argv(words.into_iter().map(str::to_owned).chain(patterns.to_vec()).collect());
    let options =
        RunOptions { output_max_bytes: OUTPUT_BYTES_MAX, apart: true, ..RunOptions::new(WITHIN) };
    let cancel = CancellationToken::new();
    let ran = process::run(&command, &Environment::default(), options, &cancel).await;
    if ran.end.is_success() {
        return Ok(ran.output.split("\n\n").map(str::to_owned).filter_map(UnitState::of).collect());
    }
    let message = ran.errors.lines().next().unwrap_or("").trim();
    Err(if message.is_empty() { format!("systemctl: {}", ran.end) } else { message.to_owned() })
}

/// Parses blocks of `Property=value`, with an empty line between two units.
fn parse(text: &str) -> Vec<Unit> {
    let block = |block: &str| {
        let value = |key: &str| property(block, key).to_owned();
        let unit = Unit {
            name: value("Id"),
            load: value("LoadState"),
            active: value("ActiveState"),
            sub: value("SubState"),
        };
        (!unit.name.is_empty()).then_some(unit)
    };
    text.split("\n\n").filter_map(block).collect()
}
