//! The history of one service on its host. All times are measured from the boot.

use super::expectations::Expectations;
use protocol_types::codec;
use serde::{Deserialize, Serialize};
use std::{fmt, time::Duration};

/// So many restarts by the manager within [`LOOP_WITHIN`] are a crash loop.
const LOOP_AFTER: usize = 3;
const LOOP_WITHIN: Duration = Duration::from_secs(600);
const RESTARTS_KEPT: u32 = 16;

/// A loop is over when a run lasts this many times as long as the longest run of the loop.
const STABLE_FACTOR: u32 = 3;
const STABLE_MIN: Duration = Duration::from_secs(60);

/// The bounds of that time after a person or a step has restarted the service. The next step waits meanwhile.
const TRIAL_MIN: Duration = Duration::from_secs(10);
const TRIAL_MAX: Duration = Duration::from_secs(120);

/// Some workers exit with 0 after each batch. A shorter run can't have done any work.
const USEFUL_RUN: Duration = Duration::from_secs(5);

/// A start that follows later is not that of the step, or one of the manager after it.
const STEP_STARTS_WITHIN: Duration = Duration::from_secs(10);

/// A replica that is only disconnected can still be promoted.
const REPLICAS_KEPT: Duration = Duration::from_secs(7 * 86_400);
const LOOK_FOR_REPLICAS: Duration = Duration::from_secs(20);
const CONFIRM_REPLICAS: Duration = Duration::from_secs(3_600);

/// A run without a database rarely gets one later.
const LOOK_FOR_DATABASE: Duration = Duration::from_secs(300);

/// One run of a service, from a start to its end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceRun {
    pub id: String,
    pub started: Duration,
    /// How often the manager has restarted the service. Any other start resets it.
    pub restarts: u32,
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceHistory {
    pub was_seen_running: bool,
    pub was_enabled: bool,
    /// When the latest run has loaded its configuration.
    pub loaded: Option<Duration>,
    /// Whether someone has asked the latest run to end. Engines forget that.
    pub was_stopped: Option<bool>,
    /// What the events of its manager have shown about the end of the latest run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ending: Option<Ending>,
    /// Whether someone has sent it the signal that ended it.
    pub was_killed: bool,
    /// Whether a package manager was at work when the latest run was stopped. `None` until that stop is seen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub was_stopped_in_update: Option<bool>,
    /// When the latest run has crashed, if the engine has then removed the container.
    pub vanished: Option<Duration>,
    /// When the end of the latest run was first seen. pm2 doesn't keep that time.
    pub seen_ended_at: Option<Duration>,
    pub started_by_step: Option<Duration>,
    pub expected: Expectations,
    pub is_database: bool,
    /// The working directory of a database, which has its data.
    pub data_folder: Option<String>,
    pub space: DataSpace,
    /// When it last had replicas.
    replicas: Option<Duration>,
    run: Option<ServiceRun>,
    /// The latest restarts by the manager after a failure, oldest first.
    restarts: Vec<Duration>,
    /// When anyone else has started it after those.
    intervention: Option<Duration>,
    /// When it was last seen serving.
    pub served_at: Option<Duration>,
    #[serde(skip)]
    seen: Duration,
    #[serde(skip)]
    replicas_due: Duration,
}

/// Who has ended a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// No one has asked the manager for it.
    ByItself,
    Stopped,
    WithDependency,
    /// Events were missed while it was down, and a stop may be among them.
    Unheard,
    /// The same after [`Self::WithDependency`].
    UnheardAfterFall,
}

/// Whether a full disk explains why the latest start of a database has failed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataSpace {
    #[default]
    NoCause,
    Full,
    /// There is space again, and no one has touched the data.
    Freed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CrashLoop {
    Continues {
        restarts: u32,
    },
    /// Someone has restarted the service. It is too early to say whether that has helped.
    OnTrial,
}

impl fmt::Display for CrashLoop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Continues { restarts } => {
                write!(f, "is in a crash loop, and was restarted {restarts} times")
            }
            Self::OnTrial => f.write_str("was started after a crash loop, and is not stable yet"),
        }
    }
}

impl ServiceHistory {
    /// A change of this is stored at once. Each client moves the time of the last one.
    pub(crate) fn essence(&mut self) -> Vec<u8> {
        let has_served = self.run.as_ref().is_some_and(|it| self.has_served_since(it.started));
        let served_at = self.served_at.take();
        let bytes = codec::encode(&(&self, has_served));
        self.served_at = served_at;
        bytes
    }

    /// For a service that runs. Starts that have failed during the boot may only have come before its backend.
    pub(super) fn forget_restarts_of_boot(&mut self, booted: Duration) {
        self.restarts.retain(|at| *at > booted);
    }

    pub const fn run(&self) -> Option<&ServiceRun> {
        self.run.as_ref()
    }

    /// Whether a step has begun the latest run, and another try can do no harm. Someone may be restoring
    /// a database that doesn't start.
    pub fn may_retry_start(&self) -> bool {
        self.was_begun_by_step() && (!self.is_database || self.space == DataSpace::Freed)
    }

    /// Whether its manager has restarted it after a failure.
    pub(crate) fn was_restarted_since(&self, time: Duration) -> bool {
        self.restarts.last().is_some_and(|at| *at > time)
    }

    pub fn has_served_since(&self, start: Duration) -> bool {
        self.served_at.is_some_and(|at| at > start)
    }

    pub fn was_begun_by_step(&self) -> bool {
        let begun = self.run.as_ref().zip(self.started_by_step);
        begun.is_some_and(|(run, step)| (step..step + STEP_STARTS_WITHIN).contains(&run.started))
    }

    /// Whether a step has begun the latest run, and that run has never served.
    pub fn was_begun_in_vain(&self) -> bool {
        self.was_begun_by_step()
            && self.run.as_ref().is_some_and(|run| !self.has_served_since(run.started))
    }

    fn is_new(&self, run: &ServiceRun) -> bool {
        self.run.as_ref().is_none_or(|last| last.id != run.id && last.started <= run.started)
    }

    /// How often the manager has restarted the service between the latest recorded run and this one.
    pub fn restarts_until(&self, run: &ServiceRun) -> u32 {
        let last = self.run.as_ref().filter(|_| self.is_new(run));
        last.map_or(0, |last| run.restarts.checked_sub(last.restarts).unwrap_or(run.restarts))
    }

    /// `clean_exits` says how many of [`Self::restarts_until`] followed the exit code 0. Returns the number of new crashes.
    pub(crate) fn record(&mut self, run: ServiceRun, clean_exits: u32, now: Duration) -> u32 {
        let (count, seen) = (self.restarts_until(&run), std::mem::replace(&mut self.seen, now));
        if !self.is_new(&run) {
            return 0;
        }
        let mut crashes = 0;
        let last = self.run.as_ref().map_or(Duration::ZERO, |last| last.started);
        if count == 0 {
            self.intervention = Some(run.started);
        } else {
            let are_useful = (run.started - last) / count >= USEFUL_RUN;
            let failures = count.saturating_sub(if are_useful { clean_exits } else { 0 });
            // Starts that fail at once are a loop, or the wait for a backend.
            crashes = if are_useful { failures.min(RESTARTS_KEPT) } else { 0 };
            // Only the time of the latest restart is known, so the others are spread evenly.
            let gap = run.started.saturating_sub(seen.max(last)) / failures.max(1);
            let goes_on = self.crash_loop(run.started - gap * failures.saturating_sub(1)).is_some();
            for earlier in (0..failures.min(RESTARTS_KEPT)).rev() {
                self.restarts.push(run.started - gap * earlier);
                self.intervention = None;
            }
            let recent =
                self.restarts.iter().filter(|at| **at + LOOP_WITHIN >= run.started).count();
            // A late crash must not end a loop.
            let kept = recent.clamp(
                if goes_on { LOOP_AFTER } else { 0 },
                RESTARTS_KEPT.try_into().unwrap_or(usize::MAX),
            );
            self.restarts.drain(..self.restarts.len().saturating_sub(kept));
        }
        (self.loaded, self.was_stopped, self.was_killed, self.vanished) = (None, None, false, None);
        (self.seen_ended_at, self.was_stopped_in_update) = (None, None);
        if !self.is_database {
            self.replicas_due = self.replicas_due.min(now + LOOK_FOR_REPLICAS);
        }
        (self.run, self.space, self.ending) = (Some(run), DataSpace::NoCause, None);
        crashes
    }

    /// The news that it has ended by itself doesn't replace what was learned later.
    pub fn record_ending(&mut self, ending: Ending) {
        use Ending::{ByItself, Stopped, Unheard, UnheardAfterFall, WithDependency};
        self.ending = match (self.ending, ending) {
            (Some(_), ByItself) | (Some(Stopped), Unheard) => self.ending,
            (Some(WithDependency | UnheardAfterFall), Unheard) => Some(UnheardAfterFall),
            _ => Some(ending),
        };
    }

    /// A service that has fallen looks like a stopped one, and someone may have stopped it while no agent ran.
    pub fn record_agent_start(&mut self) {
        if self.ending == Some(Ending::WithDependency) {
            self.record_ending(Ending::Unheard);
        }
    }

    /// Whether a start is worth a try although a step has failed or declined.
    pub fn awaits_start(&self) -> bool {
        self.may_retry_start() || self.ending == Some(Ending::WithDependency)
    }

    pub fn crash_loop(&self, now: Duration) -> Option<CrashLoop> {
        let latest = *self.restarts.last().filter(|_| self.restarts.len() >= LOOP_AFTER)?;
        let runs = self.restarts.windows(2).map(|pair| pair[1].saturating_sub(pair[0]));
        let needed = runs.max()? * STABLE_FACTOR;
        let until = latest + needed.clamp(STABLE_MIN, LOOP_WITHIN);
        match self.intervention {
            Some(at) => (at < until && now < at + needed.clamp(TRIAL_MIN, TRIAL_MAX))
                .then_some(CrashLoop::OnTrial),
            None => {
                let restarts =
                    self.run.as_ref()?.restarts.max(self.restarts.len().try_into().ok()?);
                (now < until).then_some(CrashLoop::Continues { restarts })
            }
        }
    }

    /// Whether its manager has just restarted it twice. Then no one needs to wait for its start.
    pub fn keeps_failing(&self, now: Duration) -> bool {
        self.restarts.iter().rev().nth(1).is_some_and(|at| now < *at + STABLE_MIN)
    }

    /// One of them may have become the primary while this one was down.
    pub const fn may_have_replicas(&self) -> bool {
        self.replicas.is_some()
    }

    pub fn are_replicas_due(&self, now: Duration) -> bool {
        now >= self.replicas_due
    }

    /// `has_replicas` is `None` if the service runs no database.
    pub(crate) fn record_replicas(&mut self, has_replicas: Option<bool>, now: Duration) {
        self.is_database |= has_replicas.is_some();
        if has_replicas == Some(true) {
            (self.replicas, self.replicas_due) = (Some(now), now + CONFIRM_REPLICAS);
        } else {
            self.replicas.take_if(|at| now >= *at + REPLICAS_KEPT);
            let age = self
                .run
                .as_ref()
                .filter(|_| !self.is_database)
                .map(|run| now.saturating_sub(run.started));
            self.replicas_due =
                now + age.unwrap_or_default().clamp(LOOK_FOR_REPLICAS, LOOK_FOR_DATABASE);
        }
    }

    /// The part that is still true after a reboot.
    pub(crate) fn after_reboot(&self) -> Self {
        Self {
            was_enabled: self.was_enabled,
            expected: self.expected.clone(),
            is_database: self.is_database,
            replicas: self.replicas.map(|_| Duration::ZERO),
            ..Self::default()
        }
    }
}
