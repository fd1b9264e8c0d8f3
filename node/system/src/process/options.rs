//! The options and the result of a command.

use super::{DRAIN, KILL_WITHIN, REAP_WITHIN};
use std::time::{Duration, Instant};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunOptions {
    /// The process tree is ended after this time.
    pub timeout: Duration,
    pub grace: Duration,
    /// Limit for the output that is kept.
    pub output_max_bytes: usize,
    /// Whether a watchdog ends the command in time if this agent cannot. Use it for commands that
    /// change something.
    pub guarded: bool,
    /// Standard input. Default: empty.
    pub input: Vec<u8>,
    /// Whether standard error is kept separate from standard output.
    pub apart: bool,
    /// Whether to end the command as soon as it prints more than is kept, because incomplete output
    /// is useless to the caller.
    pub floods_end: bool,
    /// Whether to end processes that the command leaves running when it exits. Use it for commands
    /// that run again and again.
    pub kill_leftovers: bool,
    /// The value of `HEARTEN_RUN`, which must be unique. Default: a random one.
    pub run: Option<String>,
    /// A program and arguments that go before the command.
    pub launcher: Vec<String>,
}

impl RunOptions {
    /// Defaults: half a second of grace, 64 KiB of output and no watchdog.
    pub const fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            grace: Duration::from_millis(500),
            output_max_bytes: 64 * 1024,
            guarded: false,
            input: Vec::new(),
            apart: false,
            floods_end: false,
            kill_leftovers: false,
            run: None,
            launcher: Vec::new(),
        }
    }

    /// The longest time until [`run`](super::run) returns, whatever the command does.
    pub const fn longest(&self) -> Duration {
        self.timeout
            .saturating_add(self.grace)
            .saturating_add(KILL_WITHIN)
            .saturating_add(REAP_WITHIN)
            .saturating_add(DRAIN)
            // Time to search `/proc` on a busy host.
            .saturating_add(Duration::from_secs(1))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExitReason {
    Exited(i32),
    /// Ended by this signal, which did not come from Hearten.
    Signalled(i32),
    TimedOut,
    /// Cancelled by the agent, perhaps before the start.
    Cancelled,
    /// Contains the reason.
    NotStarted(String),
}

impl ExitReason {
    /// Whether the command exited by itself with code 0.
    pub fn is_success(&self) -> bool {
        *self == Self::Exited(0)
    }
}

impl std::fmt::Display for ExitReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Exited(code) => write!(f, "exit code {code}"),
            Self::Signalled(signal) => write!(f, "ended by signal {signal}"),
            Self::TimedOut => f.write_str("timed out"),
            Self::Cancelled => f.write_str("cancelled"),
            Self::NotStarted(reason) => write!(f, "not started: {reason}"),
        }
    }
}

#[derive(Debug)]
pub struct CommandResult {
    pub end: ExitReason,
    /// Standard output and standard error in their original order, or only standard output if
    /// [`RunOptions::apart`] is set.
    pub output: String,
    /// Standard error, if [`RunOptions::apart`] is set.
    pub errors: String,
    /// Whether it printed more than was kept.
    pub flooded: bool,
    /// How many leftover processes were ended.
    pub leftovers: usize,
    pub started: Instant,
    pub took: Duration,
    pub pid: Option<u32>,
    /// Processes of the tree that could not be killed, because they hang in the kernel.
    pub survivors: Vec<i32>,
}
