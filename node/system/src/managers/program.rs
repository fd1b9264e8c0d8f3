//! A program, as supervisord, pm2 or the systemd of a user reports it.

use crate::{
    facts::service_memory::{uptime, wall_clock},
    services::members::Members,
};
use protocol::types::time::Timestamp;
use protocol_watch::life::{End, Exit, Phase, Purpose, ServiceFacts, ServiceRun};

/// So much of the manager's own log is read.
pub(super) const LOG_BYTES: u32 = 16 << 10;

/// One user must not use up the items of all.
pub(super) const PROGRAMS_MAX: usize = 200;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Program {
    /// `GROUP:NAME` for one of several instances.
    pub(super) name: String,
    /// Names it in an order to its manager.
    pub(super) id: String,
    pub(super) facts: ServiceFacts,
    pub run: ServiceRun,
    /// Whether the run before this one has ended with a failure.
    pub(super) follows_failure: bool,
    /// 0 if it doesn't run.
    pub(super) pid: i32,
    /// `None` if it shares the cgroup of its manager.
    pub(super) cgroup: Option<String>,
    /// Whether its stop is worth a warning.
    pub(super) should_run: bool,
    /// As with `autorestart=false`.
    pub(crate) forbids_restart: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ManagerError {
    #[error("{0}")]
    Unreachable(String),
    #[error("it doesn't answer")]
    Late,
    #[error("it needs a password")]
    Password,
    #[error("its answer can't be read")]
    Malformed,
    #[error("it has more than {PROGRAMS_MAX}")]
    TooMany,
    #[error("it has refused: {0}")]
    Refused(String),
}

impl From<std::io::Error> for ManagerError {
    fn from(error: std::io::Error) -> Self {
        Self::Unreachable(error.to_string())
    }
}

/// A line about a program in the log of its manager. Only these tell a restart by a person from one after a crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Logged {
    Start,
    Stop,
    Exit(Exit),
}

/// The exit of the last finished run. A stop is clean. The newest line comes first.
pub(super) fn last_exit(lines: impl Iterator<Item = Logged>) -> Option<Exit> {
    let mut lines = lines.peekable();
    lines.next_if_eq(&Logged::Start);
    match (lines.next()?, lines.next()) {
        (Logged::Start, _) => None,
        (Logged::Stop, _) | (_, Some(Logged::Stop)) => Some(Exit::Clean),
        (Logged::Exit(exit), _) => Some(exit),
    }
}

pub(super) fn exit_of_signal(name: &str) -> Exit {
    if ["SIGTERM", "SIGINT"].contains(&name) { Exit::Clean } else { Exit::Signal }
}

pub(super) fn ended(exit: Exit, started: Timestamp, at: Timestamp) -> Phase {
    let (ran_for, age) = (at.since(started), wall_clock().since(at));
    Phase::Ended(End { was_requested: Some(false), exit, ran_for, was_retried: false, age })
}

impl Program {
    pub(super) fn new(
        name: String,
        pid: i32,
        phase: Phase,
        started: Timestamp,
        last_exit: Option<Exit>,
    ) -> Self {
        // Its manager would have restarted it, unless it runs only once. As for a container, an error then looks like a job.
        let is_job = matches!(phase, Phase::Ended(End { exit: Exit::Error, .. }));
        let purpose = if is_job { Purpose::Job } else { Purpose::Unclear };
        Self {
            id: name.clone(),
            name,
            facts: ServiceFacts {
                phase,
                purpose,
                is_masked: false,
                is_disabled: false,
                is_named: false,
            },
            run: ServiceRun {
                id: started.to_string(),
                started: uptime().saturating_sub(wall_clock().since(started)),
                restarts: 0,
            },
            follows_failure: last_exit.is_some_and(|exit| exit != Exit::Clean),
            pid,
            cgroup: None,
            should_run: true,
            forbids_restart: false,
        }
    }

    pub(super) fn members(&self) -> Members {
        self.cgroup.clone().map_or(Members::Tree(self.pid), Members::Cgroup)
    }

    pub const fn runs(&self) -> bool {
        matches!(self.facts.phase, Phase::Running(_))
    }
}
