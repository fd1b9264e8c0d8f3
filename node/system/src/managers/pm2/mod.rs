//! Asks the daemon of pm2 on its socket. The command `pm2` would start a daemon, and is a file of the user.
//!
//! A message has the format AMP: one byte with the version and the number of parts, and then each part after its length.

use super::program::{
    LOG_BYTES, Logged, ManagerError, PROGRAMS_MAX, Program, ended, exit_of_signal, last_exit,
};
use crate::facts::{
    owner::{ANSWER_BYTES_MAX, Owner},
    processes::Process,
    service_memory::wall_clock,
};
use protocol::types::time::Timestamp;
use protocol_watch::life::{Exit, Phase, Purpose};
use rustix::fs::{Mode, OFlags};
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::{Value, json};
use std::{fs::File, io, os::unix::fs::FileExt, path::Path};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const TWO_PARTS: u8 = 0x12;

#[derive(Deserialize)]
struct Answer<T> {
    /// An error has none.
    args: Option<Vec<T>>,
}

#[derive(Deserialize)]
struct App {
    name: String,
    /// A text for the old process of a reload.
    pm_id: Value,
    pid: Option<i32>,
    pm2_env: AppState,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct AppState {
    status: String,
    pm_uptime: Option<u64>,
    autorestart: Value,
    cron_restart: Value,
    stop_exit_codes: Value,
    exit_code: Option<i32>,
    restart_time: Option<u32>,
}

pub(super) fn is_manager(process: &Process) -> bool {
    process.command.starts_with("PM2 v")
}

pub(super) fn socket_of(bound: &str) -> Option<&str> {
    Some(bound).filter(|path| path.ends_with("/rpc.sock"))
}

pub(super) async fn list(owner: &Owner, socket: &Path) -> Result<Vec<Program>, ManagerError> {
    let mut all: Vec<App> = call(owner, socket, "getMonitorData", json!({})).await?;
    all.retain(|app| app.pm_id.is_number());
    all.truncate(PROGRAMS_MAX + 1);
    let path = socket.with_file_name("pm2.log");
    let (log, written) = owner.run(move || end_of(&path)).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "the log of pm2 can't be read");
        Default::default()
    });
    let has_twin = |app: &App| all.iter().filter(|other| other.name == app.name).nth(1).is_some();
    Ok(all.iter().map(|app| app.program(has_twin(app), &log, written)).collect())
}

/// Whether `pm2 resurrect` would start it.
pub(super) async fn is_saved(owner: &Owner, socket: &Path, program: &Program) -> io::Result<bool> {
    #[derive(Deserialize)]
    struct Saved {
        name: String,
    }
    let path = socket.with_file_name("dump.pm2");
    let read = owner.run(move || {
        let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
        let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
        let reader = io::BufReader::new(io::Read::take(file, ANSWER_BYTES_MAX.into()));
        serde_json::from_reader(reader).or(Err(io::ErrorKind::InvalidData.into()))
    });
    let saved: Vec<Saved> = match read.await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        other => other?,
    };
    let group = program.name.rsplit_once(':').map(|(group, _)| group);
    Ok(saved.iter().any(|it| it.name == program.name || Some(it.name.as_str()) == group))
}

pub(super) async fn start(
    owner: &Owner,
    socket: &Path,
    program: &Program,
) -> Result<(), ManagerError> {
    call::<IgnoredAny>(owner, socket, "restartProcessId", json!({ "id": program.id }))
        .await
        .map(drop)
}

async fn call<T: DeserializeOwned>(
    owner: &Owner,
    socket: &Path,
    method: &str,
    argument: Value,
) -> Result<T, ManagerError> {
    let call = format!("j:{}", json!({ "type": "call", "method": method, "args": [argument] }));
    let (mut stream, mut message) = (owner.connect(socket).await?, vec![TWO_PARTS]);
    for part in [call.as_str(), "s:hearten"] {
        message.extend(u32::try_from(part.len()).unwrap_or(0).to_be_bytes());
        message.extend(part.bytes());
    }
    stream.write_all(&message).await?;
    if stream.read_u8().await? != TWO_PARTS {
        return Err(ManagerError::Malformed);
    }
    let mut parts = [Vec::new(), Vec::new()];
    for part in &mut parts {
        let length = stream.read_u32().await?.min(ANSWER_BYTES_MAX);
        (&mut stream).take(length.into()).read_to_end(part).await?;
    }
    // The error of the parser could quote the environment of a program.
    let answer: Answer<T> = serde_json::from_slice(parts[0].get(2..).unwrap_or_default())
        .or(Err(ManagerError::Malformed))?;
    answer
        .args
        .into_iter()
        .flatten()
        .next()
        .ok_or_else(|| ManagerError::Refused("see `pm2 logs PM2`".to_owned()))
}

/// With the time of the last line.
fn end_of(path: &Path) -> io::Result<(String, Timestamp)> {
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    let (found, mut bytes) = (file.metadata()?, vec![0; LOG_BYTES.try_into().unwrap_or(0)]);
    let length = file.read_at(&mut bytes, found.len().saturating_sub(LOG_BYTES.into()))?;
    let written = found.modified()?.duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    Ok((
        String::from_utf8_lossy(&bytes[..length]).into_owned(),
        Timestamp::default().plus(written).min(wall_clock()),
    ))
}

impl App {
    fn program(&self, has_twin: bool, log: &str, written: Timestamp) -> Program {
        let (Self { name, pm_id, pm2_env: state, .. }, pid) = (self, self.pid.unwrap_or(0));
        let names = [format!("App [{name}:{pm_id}] "), format!("Stopping app:{name} id:{pm_id}")];
        let exit = last_exit(log.lines().rev().filter_map(|line| logged(line, &names)));
        // The loop of another program can fill the log.
        let waits = state.status == "waiting restart";
        let exit = exit.or(state.exit_code.filter(|code| waits && *code != 0).map(Exit::of_code));
        let runs_once = state.autorestart == false || state.autorestart == "false";
        let started = Timestamp::from_millis(state.pm_uptime.unwrap_or(0));
        let phase = match (state.status.as_str(), exit) {
            ("online", _) if pid > 0 => Phase::Running(None),
            ("errored", _) => Phase::Retrying,
            ("stopped" | "waiting restart", Some(exit @ (Exit::Error | Exit::Signal)))
                if runs_once =>
            {
                ended(exit, started, written)
            }
            // It is "stopped" for a moment before each restart.
            ("stopped" | "waiting restart", Some(Exit::Error | Exit::Signal))
                if waits || state.stop_exit_codes.is_null() =>
            {
                Phase::before_restart(state.restart_time.or(Some(0)), wall_clock().since(started))
            }
            ("stopped", _) => ended(Exit::Clean, started, started),
            ("waiting restart", Some(Exit::Clean)) => ended(Exit::Clean, started, started),
            _ => Phase::Changing,
        };
        let name = if has_twin { format!("{name}:{pm_id}") } else { name.clone() };
        let mut program = Program::new(name, pid, phase, started, exit);
        if runs_once && state.cron_restart.is_string() {
            program.facts.purpose = Purpose::Job;
        }
        Program {
            id: pm_id.to_string(),
            forbids_restart: runs_once,
            should_run: !runs_once && (!waits || program.follows_failure),
            ..program
        }
    }
}

fn logged(line: &str, [app, stop]: &[String; 2]) -> Option<Logged> {
    if line.ends_with(stop) {
        return Some(Logged::Stop);
    }
    match Vec::from_iter(line.split_once(app)?.1.split(['[', ']']))[..] {
        // Without a signal, it writes SIGINT.
        ["exited with code ", code, _, "SIGINT", ..] => {
            Some(Logged::Exit(Exit::of_code(code.parse().ok()?)))
        }
        ["exited with code ", _, _, signal, ..] => Some(Logged::Exit(exit_of_signal(signal))),
        [rest, ..] => rest.starts_with("starting in").then_some(Logged::Start),
        [] => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_watch::life::{ServiceHistory, ServiceState::*};

    #[test]
    fn log_tells_a_stop_from_a_crash() {
        let killed = "PM2 log: App [api:1] exited with code [0] via signal [SIGKILL]";
        for (status, log, expected) in [
            ("stopped", killed.to_owned(), Crashed),
            ("stopped", format!("PM2 log: Stopping app:api id:1\n{killed}"), Stopped),
            ("stopped", format!("PM2 log: Stopping app:api id:11\n{killed}"), Crashed),
            ("stopped", killed.replace("[0]", "[1]").replace("KILL", "INT"), FailedJob),
            ("stopped", String::new(), Stopped),
            ("errored", String::new(), Looping),
        ] {
            let app = json!({ "name": "api", "pm_id": 1, "pm2_env": { "status": status, "autorestart": false } });
            let program =
                App::deserialize(app).unwrap().program(false, &log, Timestamp::from_millis(60_000));
            let mut history = ServiceHistory::default();
            history.was_seen_running = true;
            assert_eq!(program.facts.state(&history, Default::default()), expected, "{log}");
        }
    }

    #[test]
    fn pause_between_two_crashes_is_no_stop() {
        let crash = "PM2 log: App [api:1] exited with code [1] via signal [SIGINT]";
        for (status, log, expected) in [
            ("stopped", crash, Looping),
            ("waiting restart", crash, Looping),
            ("waiting restart", "", Looping),
            ("stopped", "", Stopped),
        ] {
            let state = json!({ "status": status, "exit_code": 1, "restart_time": 9, "pm_uptime": u64::MAX / 2 });
            let app =
                App::deserialize(json!({ "name": "api", "pm_id": 1, "pm2_env": state })).unwrap();
            let program = app.program(false, log, wall_clock());
            assert_eq!(
                program.facts.state(&ServiceHistory::default(), Default::default()),
                expected
            );
            assert!(program.should_run);
        }
    }
}
