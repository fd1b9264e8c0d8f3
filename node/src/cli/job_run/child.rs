//! Runs the process of a job, and passes signals on to it.
//!
//! It stays in the wrapper's process group, so it can use the terminal. A job of cron leads its own session, as it does
//! without the wrapper.

use super::{cron_hook::HANDOVER, output::JobOutput, taps::Pipe};
use crate::cli::format;
use rustix::process::{self, DumpableBehavior, Pid, Signal, WaitId, WaitIdOptions};
use signal_hook::{
    consts::{
        SIGABRT, SIGALRM, SIGCHLD, SIGHUP, SIGINT, SIGPIPE, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2,
    },
    iterator::{SignalsInfo, exfiltrator::WithRawSiginfo},
};
use std::{
    ffi::OsString,
    io,
    os::unix::process::{CommandExt, ExitStatusExt, parent_id},
    path::Path,
    process::Command,
    sync::mpsc::{self, Sender},
    thread,
    time::Duration,
};

/// The exit codes of a shell.
const NOT_FOUND: u8 = 127;
const NOT_EXECUTABLE: u8 = 126;
const SIGNAL_BASE: i32 = 128;

const PASSED_ON: [i32; 8] = [SIGHUP, SIGINT, SIGQUIT, SIGABRT, SIGUSR1, SIGUSR2, SIGALRM, SIGTERM];

/// The variable that has the wrapper's process ID, for [`exec_if_child`].
const WRAPPER: &str = "HEARTEN_JOB_WRAPPER";
const THIS_PROGRAM: &str = "/proc/self/exe";

/// How long a stuck reader of the output can hold up a wrapper that is asked to stop.
const STOP_WITHIN: Duration = Duration::from_secs(3);

pub(super) struct JobEnd {
    pub(super) code: u8,
    pub(super) signal: Option<i32>,
    pub(super) output: String,
}

enum ChildEvent {
    Signaled { signal: i32, by_terminal: bool },
    Exited,
    OutputEnded(io::Result<()>),
}

/// SIGKILL can't be passed on, so the child asks the kernel to end it with the wrapper. Safe Rust
/// runs nothing between fork and exec. So the child starts as this program, and becomes the job here.
pub(super) fn exec_if_child(command: &[OsString]) -> Option<io::Error> {
    let wrapper: u32 = std::env::var(WRAPPER).ok()?.parse().ok()?;
    if let Err(error) = process::set_parent_process_death_signal(Some(Signal::KILL)) {
        format::message(&format!("hearten: the job can outlive its wrapper: {error}"));
    }
    if parent_id() != wrapper {
        return Some(io::Error::other("its wrapper was killed"));
    }
    if std::env::var_os(HANDOVER).is_some()
        && let Err(error) = process::setsid()
    {
        super::cron_hook::log(&format!("a job shares the session of its wrapper: {error}"));
    }
    let mut job = Command::new(&command[0]);
    Some(job.args(&command[1..]).env_remove(WRAPPER).env_remove(HANDOVER).exec())
}

fn launcher(command: &[OsString]) -> Command {
    if !Path::new(THIS_PROGRAM).exists() {
        let mut direct = Command::new(&command[0]);
        direct.args(&command[1..]);
        return direct;
    }
    let mut launcher = Command::new(THIS_PROGRAM);
    launcher.args(["job", "run", "child", "--"]).args(command);
    launcher.env(WRAPPER, std::process::id().to_string());
    launcher
}

pub(super) fn not_started(command: &[OsString], error: &io::Error) -> JobEnd {
    let output = format!("{}: {error}", command[0].display());
    format::message(&format!("hearten: {output}"));
    let code = if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_EXECUTABLE };
    JobEnd { code, signal: None, output }
}

pub(super) fn run(command: &[OsString], discarded: Option<Pipe>) -> io::Result<JobEnd> {
    let (sender, events) = mpsc::channel();
    catch_signals(sender.clone())?;
    let mut launcher = launcher(command);
    let (output, relays) = JobOutput::attach(&mut launcher, discarded)?;
    let mut child = launcher.spawn()?;
    // It holds the pipes open.
    drop(launcher);
    let pid = Pid::from_child(&child);
    thread::spawn(move || {
        // The child is reaped later, so its ID can't be reused while signals are sent to it.
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        while matches!(process::waitid(WaitId::Pid(pid), options), Err(rustix::io::Errno::INTR)) {}
        sender.send(ChildEvent::Exited)?;
        sender.send(ChildEvent::OutputEnded(relays.finish()))
    });
    let (mut has_exited, mut is_stopping) = (false, false);
    let written = loop {
        let event = if has_exited && is_stopping {
            events.recv_timeout(STOP_WITHIN).ok()
        } else {
            events.recv().ok()
        };
        match event {
            Some(ChildEvent::Signaled { signal, by_terminal }) => {
                is_stopping |= matches!(signal, SIGINT | SIGQUIT | SIGTERM);
                if let Some(named) = Signal::from_named_raw(signal).filter(|_| !by_terminal)
                    && let Err(error) = process::kill_process(pid, named)
                {
                    format::message(&format!(
                        "hearten: the job did not get signal {signal}: {error}"
                    ));
                }
            }
            Some(ChildEvent::Exited) => has_exited = true,
            Some(ChildEvent::OutputEnded(written)) => break written,
            None => break Err(io::Error::other("its reader did not take it")),
        }
    };
    let status = child.wait()?;
    // The job's own write has succeeded, so the wrapper fails in its place.
    let lost = written.err().filter(|_| status.success());
    let signal = lost.as_ref().map(|_| SIGPIPE).or(status.signal());
    let code = signal.map(|signal| SIGNAL_BASE + signal).or(status.code());
    let note = lost.map(|error| format!("\nhearten: output was lost: {error}")).unwrap_or_default();
    Ok(JobEnd {
        code: code.and_then(|code| code.try_into().ok()).unwrap_or(u8::MAX),
        signal,
        output: output.last_lines(&note),
    })
}

/// The handlers stay until the wrapper exits, so a signal doesn't interrupt the report.
fn catch_signals(events: Sender<ChildEvent>) -> io::Result<()> {
    // A handler would undo `nohup` for the job. But an ignored SIGCHLD would discard its exit code.
    let ignored = ignored_signals().unwrap_or_default();
    let caught = PASSED_ON.into_iter().filter(|signal| ignored & (1_u128 << (signal - 1)) == 0);
    let mut signals = SignalsInfo::<WithRawSiginfo>::new(caught.chain([SIGCHLD]))?;
    thread::spawn(move || {
        for info in signals.forever().filter(|info| info.si_signo != SIGCHLD) {
            let signal = info.si_signo;
            // A positive code means the kernel, which sends these two to the whole process group.
            let by_terminal = info.si_code > 0 && matches!(signal, SIGINT | SIGQUIT);
            if events.send(ChildEvent::Signaled { signal, by_terminal }).is_err() {
                break;
            }
        }
    });
    Ok(())
}

fn ignored_signals() -> Option<u128> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    u128::from_str_radix(mask.trim(), 16).ok()
}

/// Shells and systemd treat death by a signal differently from an exit code.
pub(super) fn die_of(signal: i32) {
    // A core dump of the wrapper could replace that of the job.
    let result = process::set_dumpable_behavior(DumpableBehavior::NotDumpable)
        .map_err(io::Error::from)
        .and_then(|()| signal_hook::low_level::emulate_default_handler(signal));
    if result.is_err() {
        format::message(&format!("hearten: the job died of signal {signal}"));
    }
}
