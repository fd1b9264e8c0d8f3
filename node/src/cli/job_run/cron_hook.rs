//! `hearten job run NAME --cron`: takes a job over from the shell that cron has started for it.
//!
//! That shell evaluates what this command prints, and so replaces itself with the wrapper. The wrapper starts a new
//! shell with the rest of the line. It has no arguments, so a job that looks for itself with `pgrep -f` finds the same
//! processes as without it.

use super::Job;
use crate::cli::format;
use data_encoding::HEXLOWER;
use node_api::{Exit, Failure};
use node_import::{runs_twice, without_hook};
use node_system::crontabs::read_by_cron;
use serde::{Deserialize, Serialize};
use std::{
    ffi::{OsStr, OsString},
    fs, io,
    os::unix::{ffi::OsStrExt, net::UnixDatagram, process::parent_id},
    path::Path,
    process::Command,
};

/// The variable that has a [`Handover`].
pub(super) const HANDOVER: &str = "HEARTEN_CRON_JOB";

const DOUBLED: &str = "its crontab has it a second time, so only that line runs it: use `hearten unwatch --cron FILE`";

/// A warning of the facility "cron".
const SYSLOG_PRIORITY: u8 = 76;

#[derive(Serialize, Deserialize)]
struct Handover {
    data: OsString,
    job: String,
    shell: OsString,
    script: OsString,
}

/// After a failure, it has printed nothing, so the shell runs the job itself.
pub(in crate::cli) fn print(data: &Path, job: String) -> Result<(), Failure> {
    let code = shell_code(data, job).map_err(|error| {
        let message = format!("--cron is only for the lines of `hearten watch --cron`: {error}");
        log(&message);
        Failure::new(Exit::Usage, message)
    })?;
    format::verbatim(&code)
}

fn shell_code(data: &Path, job: String) -> io::Result<String> {
    // A subshell has the same arguments.
    let arguments = fs::read(format!("/proc/{}/cmdline", parent_id()))?;
    let (shell, line) = match Vec::from_iter(arguments.split(|byte| *byte == 0))[..] {
        [shell, b"-c", line, b""] => (shell, line.to_vec()),
        // systemd-cron writes each command into a file.
        [shell, file, b""] => (shell, fs::read(OsStr::from_bytes(file))?),
        _ => return Err(io::Error::other("no shell of cron has called it")),
    };
    let script =
        without_hook(&line).ok_or_else(|| io::Error::other("its line begins otherwise"))?;
    let [shell, script] = [shell, script].map(|it| OsStr::from_bytes(it).to_owned());
    let handover = serde_json::to_vec(&Handover { data: data.into(), job, shell, script })?;
    // A failed `exec` would end the job, and an update may just have replaced this file.
    let own = std::env::current_exe()?.canonicalize()?;
    let own = own.to_str().ok_or_else(|| io::Error::other("its own path is not UTF-8"))?;
    let own = shlex::try_quote(own).map_err(io::Error::other)?;
    Ok(format!("export {HANDOVER}={}; exec {own}\n", HEXLOWER.encode(&handover)))
}

/// Returns `None` if this process is not the wrapper of a cron job.
pub(in crate::cli) fn run_if_handed_over() -> Option<u8> {
    let bytes = HEXLOWER.decode(std::env::var_os(HANDOVER)?.as_bytes()).ok()?;
    let Handover { data, job, shell, script } = serde_json::from_slice(&bytes).ok()?;
    let command = [shell, "-c".into(), script];
    let job = Job { data: Path::new(&data), name: &job, command: &command, is_of_cron: true };
    Some(if has_second_line(job.name) { job.give_way(DOUBLED) } else { job.run() })
}

/// In doubt, the job runs.
fn has_second_line(job: &str) -> bool {
    let files = read_by_cron().filter_map(|it| fs::read(it).ok());
    // Only this program can read the crontab of a user.
    let own = std::iter::once_with(|| Command::new("crontab").arg("-l").output());
    files.chain(own.flatten().map(|it| it.stdout)).find_map(|it| runs_twice(job, &it)) == Some(true)
}

/// Cron would mail anything on standard error.
pub(super) fn log(text: &str) {
    let line = format!("<{SYSLOG_PRIORITY}>hearten: {text}");
    let sent = UnixDatagram::unbound().and_then(|socket| {
        socket.set_nonblocking(true)?;
        socket.send_to(line.as_bytes(), "/dev/log")
    });
    // Without a system log, only the missed job shows it.
    drop(sent);
}
