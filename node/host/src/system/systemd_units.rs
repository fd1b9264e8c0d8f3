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
const OUTPUT_BYTES_MAX: usize = 4 << 20;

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
pub(super) async fn read(places: &Places) -> Result<Vec<Unit>, String> {
    Ok(parse(&show(places, "*", LISTED).await?))
}

/// Reads one unit, even if it is not loaded.
pub async fn one(places: &Places, name: &str) -> Result<Option<Unit>, String> {
    Ok(state(places, name).await?.map(|state| state.unit))
}

const LISTED: &str = "--property=Id,LoadState,ActiveState,SubState,Job";
const DETAILS: &str = "--property=Id,LoadState,ActiveState,SubState,Job,Result,Restart,NRestarts,MainPID,TriggeredBy,\
    ExecMainStartTimestampMonotonic,ExecMainExitTimestampMonotonic,ActiveExitTimestampMonotonic";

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

    pub(crate) fn text(&self, key: &str) -> &str {
        property(&self.properties, key)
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

    /// Whether it has failed by itself, and systemd will leave it so.
    pub(crate) fn has_crashed(&self) -> bool {
        let [start, exit, left_active] = self.times();
        let result = self.text("Result");
        // A program can end with an error when it is asked to stop.
        let was_stopped =
            start < left_active && left_active < exit && !matches!(result, "watchdog" | "oom-kill");
        let is_final = self.unit.active == "failed"
            || (self.unit.active == "deactivating" && self.text("Restart") == "no");
        is_final && !self.has_job() && !matches!(result, "" | "success") && !was_stopped
    }

    fn times(&self) -> [Duration; 3] {
        ["ExecMainStart", "ExecMainExit", "ActiveExit"].map(|event| {
            Duration::from_micros(self.number(&format!("{event}TimestampMonotonic")).unwrap_or(0))
        })
    }
}

pub(crate) async fn state(places: &Places, name: &str) -> Result<Option<UnitState>, String> {
    Ok(UnitState::of(show(places, name, DETAILS).await?))
}

fn property<'a>(block: &'a str, key: &str) -> &'a str {
    block.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('=')).unwrap_or("").trim()
}

async fn show(places: &Places, pattern: &str, properties: &str) -> Result<String, String> {
    if !places.systemd.exists() {
        return Err("this host is not run by systemd".to_owned());
    }

    let words = [places.systemctl.as_str(), "show", "--no-pager", properties, "--", pattern];
    let command = Command::Argv(words.map(str::to_owned).to_vec());
    let options =
        RunOptions { output_max_bytes: OUTPUT_BYTES_MAX, apart: true, ..RunOptions::new(WITHIN) };
    let cancel = CancellationToken::new();
    let ran = process::run(&command, &Environment::default(), options, &cancel).await;
    if ran.end.is_success() {
        return Ok(ran.output);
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
