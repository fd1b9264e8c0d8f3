//! The `unit` probe: a unit must be active, or at least not have failed. A warning means that systemd is working on it.

use super::Asker;
use crate::{
    Finding, Watch,
    life::{CrashLoop, End, Exit},
};
use protocol_types::{
    health_report::{Observation, STARTING},
    verdict::Verdict,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ActiveState {
    Active,
    Reloading,
    Refreshing,
    Activating,
    Deactivating,
    Maintenance,
    Inactive,
    Failed,
    #[default]
    #[serde(other)]
    Unknown,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct UnitStatus {
    /// As the check has it. That can be an alias.
    pub name: String,
    /// The key of the check.
    pub only_failed: bool,
    pub state: ActiveState,
    /// Such as `active (running)`.
    pub words: String,
    pub is_down: bool,
    pub has_job: bool,
    pub is_retrying: bool,
    pub is_missing: bool,
    /// `None` if systemd will start it again.
    pub end: Option<End>,
    pub timers: Vec<String>,
    /// The first of them that will start it. Only for an inactive unit.
    pub due_timer: Option<String>,
}

impl UnitStatus {
    /// For a failed check that only needs a process of this unit. It is not broken while systemd restarts it.
    pub fn explain(&self, probed: Finding) -> Finding {
        let Self { name, words, .. } = self;
        let changes = self.has_job || (self.state == ActiveState::Activating && !self.is_down);
        if changes && !self.is_retrying {
            let summary = format!("{STARTING}{name} is {words}; {}", probed.summary);
            return Finding { details: probed.details, ..Finding::starting(summary) };
        }
        let crash = self.end.is_some_and(End::is_failure).then_some(Observation::Crash);
        Finding { observation: crash.or(probed.observation), ..probed }
    }

    fn finding(&self) -> Finding {
        use ActiveState::*;
        if self.is_down && self.has_job {
            return Finding::new(Verdict::Warn, format!("{} waits for its start", self.name));
        }
        let verdict = match self.state {
            Active => Verdict::Pass,
            Unknown => Verdict::Unknown,
            Inactive | Failed => Verdict::Fail,
            Activating if self.is_retrying || self.is_down => Verdict::Fail,
            Activating | Reloading | Refreshing | Deactivating | Maintenance => Verdict::Warn,
        };
        let words = match self.end.map(|it| it.exit).filter(|_| self.state == Failed) {
            Some(Exit::Signal) => "has failed: a signal has ended it".to_owned(),
            Some(Exit::Error) => "has failed: it has ended with an error".to_owned(),
            Some(Exit::TimedOut) => "has failed: it has reached a time limit".to_owned(),
            Some(Exit::Clean | Exit::Unknown | Exit::WithDependency { .. }) | None => {
                format!("is {}", self.words)
            }
        };
        Finding::new(verdict, format!("{} {words}", self.name))
    }
}

impl Watch {
    pub(super) fn unit_status(&mut self, asker: Asker<'_>, unit: &UnitStatus) -> Finding {
        let (history, UnitStatus { name, only_failed, timers, .. }) =
            (self.history(asker.id), unit);
        let has_failed = &mut self.latest_of(asker.check, asker.now).has_failed;
        *has_failed |= history.expected.has_failed_job;
        if let Some(found) =
            history.crash_loop(asker.now.mono).filter(|_| !unit.is_down || unit.has_job)
        {
            // Right after a step, the manager may need a further try, as for a backend that is just starting.
            let is_tried = unit.state == ActiveState::Active && history.was_begun_by_step();
            let found = if is_tried { CrashLoop::OnTrial } else { found };
            *has_failed = true;
            let verdict = if found == CrashLoop::OnTrial { Verdict::Warn } else { Verdict::Fail };
            return Finding::new(verdict, format!("{name} {found}"));
        }
        let is_inactive = unit.state == ActiveState::Inactive;
        let mut finding = if unit.is_missing && is_inactive {
            let verdict = match (asker.is_written(), only_failed) {
                (false, _) => Verdict::Pass,
                (true, true) => Verdict::Unknown,
                (true, false) => Verdict::Fail,
            };
            Finding::new(verdict, format!("there is no unit {name}"))
        } else if !timers.is_empty() && is_inactive && !only_failed && !unit.has_job {
            match &unit.due_timer {
                Some(timer) => Finding::new(Verdict::Pass, format!("{name} waits for {timer}")),
                None => {
                    let timers = timers.join(" or ");
                    Finding::new(
                        Verdict::Fail,
                        format!("{name} is inactive, and {timers} won't start it"),
                    )
                }
            }
        } else {
            let finding = unit.finding();
            let is_idle = is_inactive && *only_failed && unit.end.is_none_or(End::is_intended);
            // A job may run for hours. But if it has failed, the next start doesn't end the problem.
            let is_busy = finding.verdict == Verdict::Warn
                && (*only_failed || !timers.is_empty())
                && !*has_failed;
            if is_idle || is_busy { Finding { verdict: Verdict::Pass, ..finding } } else { finding }
        };
        let fails = finding.verdict == Verdict::Fail;
        if finding.verdict != Verdict::Warn {
            *has_failed = fails;
        }
        let is_failure = unit.end.is_some_and(End::is_failure) && history.was_stopped != Some(true);
        finding.observation = (fails && is_failure).then_some(Observation::Crash);
        finding
    }
}
