//! A watchdog process for each command of a step. It ends the command if the agent cannot.
//!
//! When the time limit of an attempt and a margin have passed, the mesh assumes that the attempt
//! has ended, and lets another host act. But an agent that was killed or frozen does not enforce
//! the time limit. So each command of a step gets a watchdog *before* it starts. The watchdog is
//! another `hearten` process in its own session, connected to the agent by a pipe. It ends the
//! processes of the command when the agent is gone or the time is up.
//!
//! For `run` and `ssh` steps, the supervisor takes the place of the agent.
//!
//! If the command has already exited, the processes that it left running, such as a service, are
//! not ended, unless the caller asked for that.

use super::{
    KILL_WITHIN, LOOK_EVERY,
    tree::{self, Tree},
};
use process_wrap::tokio::{CommandWrap, ProcessSession};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    time::{ClockId, clock_gettime},
};
use std::{
    io::{self, PipeWriter, Write},
    os::fd::AsFd,
    process::Stdio,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

/// How much longer than the agent the watchdog waits at the time limit. A healthy agent acts first,
/// because it can report more exactly how the command ended.
const AFTER_DAEMON: Duration = Duration::from_millis(100);

/// How long a command may take to end after SIGTERM, if its agent is gone.
const GRACE: Duration = Duration::from_millis(500);

/// The longest time between two looks at the clock. The clock continues while the host is
/// suspended, but the timeout of `poll` does not.
const CLOCK_EVERY: Duration = Duration::from_secs(1);

/// The agent sends this line when the command has ended.
const DONE: &str = "done";

/// Whether this process starts watchdogs.
static POSTED: AtomicBool = AtomicBool::new(false);

/// From now on, this process starts watchdogs for commands that need one. The program must be
/// `hearten`, because a watchdog runs `hearten guard`.
pub fn enable() {
    POSTED.store(true, Ordering::Relaxed);
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchdogConfig {
    /// The value of `HEARTEN_RUN` that marks the command's processes.
    pub run: String,
    pub within: Duration,
    /// Whether to end processes that the command left running when it exited.
    pub leftovers_end: bool,
}

/// The agent's end of the pipe to a watchdog. If it is dropped without [`Watchdog::dismiss`], the
/// watchdog ends the command.
#[derive(Debug)]
pub(crate) struct Watchdog(PipeWriter);

impl Watchdog {
    /// Starts a watchdog. Returns `None` if watchdogs are not enabled in this process.
    ///
    /// # Errors
    /// The watchdog could not be started. The command must then not be started either.
    pub(crate) fn start(charge: &WatchdogConfig) -> io::Result<Option<Self>> {
        if !POSTED.load(Ordering::Relaxed) {
            return Ok(None);
        }
        let (theirs, ours) = io::pipe()?;
        let millis = charge.within.saturating_add(AFTER_DAEMON).as_millis().to_string();
        // This is the same program as this process, even if its file has been replaced.
        let mut wrapped = CommandWrap::with_new("/proc/self/exe", |command| {
            command.arg0("hearten").args(["guard", &charge.run, &millis]);
            if charge.leftovers_end {
                command.arg("--leftovers-end");
            }
            command.env_clear().current_dir("/").stdin(Stdio::from(theirs)).stdout(Stdio::null());
        });
        // The runtime reaps the watchdog when it has ended.
        drop(wrapped.wrap(ProcessSession).spawn()?.into_inner());
        Ok(Some(Self(ours)))
    }

    pub(crate) fn tell(&mut self, pid: i32, started: u64) {
        self.say(&format!("{pid} {started}"));
    }

    /// Reports that the command has ended or was never started, so that the watchdog exits.
    pub(crate) fn dismiss(mut self) {
        self.say(DONE);
    }

    fn say(&mut self, line: &str) {
        if let Err(error) = writeln!(self.0, "{line}") {
            tracing::debug!(%error, "the watchdog of a command has already ended");
        }
    }
}

/// How the watchdog's work ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Guarded {
    Dismissed,
    /// The command had already exited. The processes that it left running were not ended.
    LeftAlone,
    /// The watchdog ended the processes, because the agent was gone or frozen.
    Ended {
        /// Whether the agent was gone. If not, the time was up.
        gone: bool,
        processes: usize,
        /// Processes that could not be killed.
        survivors: Vec<i32>,
    },
}

/// Watches one command until the agent reports its end, the agent is gone, or the time is up.
/// Blocks the thread.
pub fn guard(charge: &WatchdogConfig, daemon: impl AsFd) -> io::Result<Guarded> {
    let until = since_boot() + charge.within;
    let mut heard = Vec::new();
    let gone = loop {
        let left = until.saturating_sub(since_boot());
        if left.is_zero() {
            break false;
        }
        if !is_readable(&daemon, left.min(CLOCK_EVERY))? {
            continue;
        }
        let mut bytes = [0; 256];
        match rustix::io::read(&daemon, &mut bytes) {
            Ok(0) => break true,
            Ok(read) => heard.extend_from_slice(&bytes[..read]),
            Err(Errno::INTR | Errno::AGAIN) => {}
            Err(error) => return Err(error.into()),
        }
        if lines(&heard).any(|line| line == DONE) {
            return Ok(Guarded::Dismissed);
        }
    };
    let root = lines(&heard).find_map(|line| {
        let (pid, started) = line.split_once(' ')?;
        Some((pid.parse().ok()?, started.parse().ok()?))
    });
    // If no PID was received, the agent died while it was starting the command, which may still be
    // running.
    let has_ended = root.is_some_and(|(pid, started)| !tree::lives(pid, started));
    if has_ended && !charge.leftovers_end {
        return Ok(Guarded::LeftAlone);
    }
    let mut tree = Tree::of_run(&charge.run);
    // At the time limit, the agent has already sent SIGTERM, or there is no time left for it.
    let processes = if gone { ask(&mut tree) } else { tree.alive().len() };
    let (_, survivors) = tree.kill(KILL_WITHIN);
    Ok(Guarded::Ended { gone, processes, survivors })
}

/// Sends SIGTERM and waits for a short time. Returns the number of processes that got the signal.
fn ask(tree: &mut Tree) -> usize {
    let asked = tree.terminate();
    let since = Instant::now();
    while since.elapsed() < GRACE && !tree.alive().is_empty() {
        thread::sleep(LOOK_EVERY);
    }
    asked.len()
}

fn lines(heard: &[u8]) -> impl Iterator<Item = &str> {
    let ended = heard.iter().rposition(|byte| *byte == b'\n').unwrap_or(0);
    heard[..ended].split(|byte| *byte == b'\n').filter_map(|line| str::from_utf8(line).ok())
}

fn is_readable(file: &impl AsFd, within: Duration) -> io::Result<bool> {
    let mut polled = [PollFd::new(file, PollFlags::IN)];
    let timeout = Timespec::try_from(within).map_err(io::Error::other)?;
    match poll(&mut polled, Some(&timeout)) {
        Ok(ready) => Ok(ready > 0),
        Err(Errno::INTR) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// A monotonic clock that continues while the host is suspended.
pub fn since_boot() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default()
}

#[cfg(test)]
mod tests;
