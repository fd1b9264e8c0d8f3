//! Turns the facts about a service and its history into a state. The rules are the same for all managers.

use super::{
    activity::Activity,
    history::{CrashLoop, ServiceHistory},
};
use serde::{Deserialize, Serialize};
use std::{fmt, time::Duration};

/// An error so soon after a start is a failure of that start.
const START_FAILS_WITHIN: Duration = Duration::from_secs(5);

/// A start can spend this long on its migrations before it fails.
const SLOW_START_FAILS_WITHIN: Duration = Duration::from_secs(120);

/// A person needs longer to end a server with a signal.
const EXITS_AT_ONCE_WITHIN: Duration = Duration::from_secs(1);

/// A job that fails each time would otherwise run forever.
const SECOND_ERROR_WITHIN: Duration = Duration::from_secs(86_400);

/// The start after a crash has this time before further checks report it.
const REPAIRED_WITHIN: Duration = Duration::from_secs(30);

/// After so many restarts by the manager, a short run is part of a crash loop.
const FUTILE_AFTER: u32 = 3;
const SHORT_RUN: Duration = Duration::from_secs(60);

/// A failed dependency has this time to return, before the services that fell with it are reported too.
const DEPENDENCY_RETURNS_WITHIN: Duration = Duration::from_secs(90);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceFacts {
    pub phase: Phase,
    pub purpose: Purpose,
    pub is_masked: bool,
    pub is_disabled: bool,
    /// A document names this service. Otherwise, only a pattern covers it.
    pub is_named: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// With its activity, if its check fails.
    Running(Option<Activity>),
    /// Its manager starts, reloads or stops it.
    Changing,
    Paused,
    Ended(End),
    /// Its manager waits for the next restart, although several have not helped.
    Retrying,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// Whether someone has asked the manager for it. `None` if the manager has forgotten.
    pub was_requested: Option<bool>,
    pub exit: Exit,
    /// Zero if the start has not succeeded.
    pub ran_for: Duration,
    /// The manager has restarted it before, and has given up.
    pub was_retried: bool,
    pub age: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exit {
    Clean,
    Error,
    Signal,
    /// The manager doesn't know the main process.
    Unknown,
    /// The manager has ended it at a time limit. The signal may be that of a stop.
    TimedOut,
    /// The manager has ended it, or could not restart it, because a service that it needs had failed.
    WithDependency {
        is_back: bool,
    },
}

impl Phase {
    /// For a service that its manager will restart. A manager that doesn't count restarts may have made many.
    pub fn before_restart(restarts: Option<u32>, ran_for: Duration) -> Self {
        let is_futile = restarts.is_none_or(|count| count >= FUTILE_AFTER) && ran_for < SHORT_RUN;
        if is_futile { Self::Retrying } else { Self::Changing }
    }
}

impl End {
    pub fn is_intended(self) -> bool {
        self.was_requested == Some(true) || self.exit == Exit::Clean
    }

    /// Whether it has ended without an error right after its start, although no one has asked for that.
    fn is_sudden_exit(self) -> bool {
        (self.was_requested, self.exit) == (Some(false), Exit::Clean)
            && (Duration::from_nanos(1)..EXITS_AT_ONCE_WITHIN).contains(&self.ran_for)
    }

    /// Whether it has surely failed without anyone's wish. One run of a check is then enough.
    pub fn is_failure(self) -> bool {
        self.was_requested == Some(false) && self.exit != Exit::Clean
    }
}

impl Exit {
    /// Shells, engines and Java report a signal as 128 plus its number. SIGINT and SIGTERM ask for an end.
    pub const fn of_code(code: i32) -> Self {
        match code {
            0 | 130 | 143 => Self::Clean,
            129..=192 => Self::Signal,
            _ => Self::Error,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    Permanent,
    /// Nothing tells it from a job.
    Unclear,
    Job,
    /// Its own settings rule out a start after this end.
    NoRestart,
    ManagedBy(OtherManager),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceState {
    Serving,
    Starting,
    Stopped,
    Disabled,
    Masked,
    Paused,
    Crashed,
    /// It has failed before the agent saw it run.
    OldFailure,
    UnknownEnd,
    CannotStart,
    Looping,
    Frozen,
    Busy,
    Idle,
    AnswersWrongly,
    ListensElsewhere,
    FailedJob,
    NoRestart,
    ManagedBy(OtherManager),
    /// It would be frozen if it had served since its start.
    NeverServed,
    Blocked,
    /// It has fallen with a service that is still down.
    LacksDependency,
}

/// It decides where a service runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OtherManager {
    Patroni,
    PgAutoFailover,
    Pacemaker,
    Swarm,
    Kubernetes,
    Nomad,
    Ecs,
    Systemd,
}

impl fmt::Display for OtherManager {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PgAutoFailover => f.write_str("pg_auto_failover"),
            Self::Ecs => f.write_str("ECS"),
            Self::Systemd => f.write_str("systemd"),
            Self::Patroni | Self::Pacemaker | Self::Swarm | Self::Kubernetes | Self::Nomad => {
                write!(f, "{self:?}")
            }
        }
    }
}

impl ServiceFacts {
    pub fn state(&self, history: &ServiceHistory, now: Duration) -> ServiceState {
        if let Purpose::ManagedBy(manager) = self.purpose {
            return ServiceState::ManagedBy(manager);
        }
        let loops = matches!(history.crash_loop(now), Some(CrashLoop::Continues { .. }));
        match &self.phase {
            _ if self.is_masked => ServiceState::Masked,
            Phase::Ended(end) => self.after(end, history, now),
            Phase::Retrying => ServiceState::Looping,
            Phase::Paused => ServiceState::Paused,
            Phase::Running(_) | Phase::Changing if loops => ServiceState::Looping,
            Phase::Changing => ServiceState::Starting,
            Phase::Running(activity) => {
                activity.as_ref().map_or(ServiceState::Serving, Activity::state)
            }
        }
    }

    /// Whether the run from this time has got past its start. Otherwise, a change that it has loaded is still untried.
    pub fn has_come_up(&self, started: Duration, history: &ServiceHistory, now: Duration) -> bool {
        let (ran_for, needed) = match self.phase {
            Phase::Ended(end) if end.exit == Exit::Error => (end.ran_for, SLOW_START_FAILS_WITHIN),
            Phase::Ended(end) => (end.ran_for, START_FAILS_WITHIN),
            Phase::Running(_) | Phase::Paused => (now.saturating_sub(started), START_FAILS_WITHIN),
            Phase::Changing | Phase::Retrying => return false,
        };
        ran_for >= needed || (!ran_for.is_zero() && history.has_served_since(started))
    }

    /// For a check that asks the service, and not its manager. Only the history makes restarts a loop for it. A recipe
    /// also checks the unit, and leaves a new crash to that check.
    pub fn state_for_probe(
        &self,
        is_of_recipe: bool,
        history: &ServiceHistory,
        now: Duration,
    ) -> ServiceState {
        match (&self.phase, self.state(history, now)) {
            (Phase::Ended(end), ServiceState::Crashed)
                if is_of_recipe && end.age < REPAIRED_WITHIN =>
            {
                ServiceState::Starting
            }
            (Phase::Retrying, _) => {
                Self { phase: Phase::Changing, ..self.clone() }.state(history, now)
            }
            (_, state) => state,
        }
    }

    /// For a container whose check fails. Between two runs of a loop, an engine can show any phase.
    pub fn state_while_failing(&self, history: &ServiceHistory, now: Duration) -> ServiceState {
        let state = self.state(history, now);
        let loops = state != ServiceState::Stopped && history.crash_loop(now).is_some();
        if loops { ServiceState::Looping } else { state }
    }

    fn after(&self, end: &End, history: &ServiceHistory, now: Duration) -> ServiceState {
        let has_started = !end.ran_for.is_zero()
            && (end.exit != Exit::Error || end.ran_for >= START_FAILS_WITHIN);
        match self.purpose {
            Purpose::Job if end.exit != Exit::Clean => ServiceState::FailedJob,
            // An operator may name a service that was never enabled.
            _ if self.is_disabled && (history.was_enabled || !self.is_named) => {
                ServiceState::Disabled
            }
            Purpose::NoRestart if !matches!(end.exit, Exit::Clean | Exit::TimedOut) => {
                ServiceState::NoRestart
            }
            // Some servers exit with 0 if they reject an option.
            Purpose::Permanent
                if end.is_sudden_exit()
                    && history.expected.should_run
                    && history.was_stopped != Some(true) =>
            {
                ServiceState::CannotStart
            }
            _ if end.is_intended() || history.was_stopped == Some(true) => ServiceState::Stopped,
            _ if let Exit::WithDependency { is_back } = end.exit => match is_back {
                _ if !history.was_seen_running => ServiceState::OldFailure,
                true => ServiceState::Crashed,
                false if end.age < DEPENDENCY_RETURNS_WITHIN => ServiceState::Starting,
                false => ServiceState::LacksDependency,
            },
            _ if !has_started && !end.was_retried && !history.may_retry_start() => {
                ServiceState::CannotStart
            }
            _ if !history.was_seen_running => ServiceState::OldFailure,
            _ if end.was_requested.is_none() || end.exit == Exit::Unknown => {
                ServiceState::UnknownEnd
            }
            Purpose::Unclear
                if has_started
                    && end.exit == Exit::Error
                    && history.started_by_step.is_some_and(|at| now < at + SECOND_ERROR_WITHIN) =>
            {
                ServiceState::FailedJob
            }
            Purpose::Permanent
            | Purpose::Unclear
            | Purpose::Job
            | Purpose::NoRestart
            | Purpose::ManagedBy(_) => ServiceState::Crashed,
        }
    }
}

impl ServiceState {
    /// Whether the last lines of the service can explain this state.
    pub const fn has_cause_in_log(self) -> bool {
        matches!(
            self,
            Self::OldFailure
                | Self::CannotStart
                | Self::Looping
                | Self::FailedJob
                | Self::NoRestart
        )
    }
}

/// Follows the name of the service.
impl fmt::Display for ServiceState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Serving => "runs",
            Self::Starting => "is starting or stopping",
            Self::Stopped => "was stopped, or has ended without an error",
            Self::Disabled => "is disabled",
            Self::Masked => "is masked",
            Self::Paused => "was paused by a person or a tool",
            Self::Crashed => "has crashed",
            Self::OldFailure => "had failed before Hearten saw it run",
            Self::UnknownEnd => {
                "has ended, and nothing shows whether it was stopped or has crashed"
            }
            Self::CannotStart => "has failed when someone else started it",
            Self::Looping => "fails after each restart",
            Self::Frozen => "is frozen",
            Self::Busy => "still works or has open connections",
            Self::NeverServed => {
                "was not seen serving since its start, so it may still be starting"
            }
            Self::Blocked => "listens, but a firewall or a NAT rule keeps connections from it",
            Self::LacksDependency => "is down, because a service that it needs has failed",
            Self::Idle => "sleeps, but the check may not reach it",
            Self::AnswersWrongly => {
                "is not frozen; the check may not fit it, or a firewall blocks it"
            }
            Self::ListensElsewhere => "runs, but doesn't listen on the address of the check",
            Self::FailedJob => "has failed, and looks like a job that must not run twice",
            Self::NoRestart => "has failed, and its settings forbid a restart",
            Self::ManagedBy(manager) => return write!(f, "is managed by {manager}"),
        })
    }
}
