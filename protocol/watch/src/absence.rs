//! Decides whether a unit or a program that doesn't run is missed. Someone may have removed or replaced it on purpose.

use crate::life::{
    ANSWERS_WITHIN, Ending, Phase, Sample, ServiceFacts, ServiceHistory, ServiceState,
};
use protocol_types::verdict::Verdict;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A check about a unit has not passed, or the unit is not active.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UnitLook<'a> {
    pub(crate) facts: &'a ServiceFacts,
    pub(crate) history: &'a ServiceHistory,
    pub(crate) started: Duration,
    /// Its unit file or its program no longer exists.
    pub(crate) is_gone: bool,
    /// Another instance of the same template runs.
    pub(crate) has_sibling: bool,
    pub(crate) result: Verdict,
    /// A user has written the check for this one unit.
    pub(crate) is_written: bool,
    /// The check asks the manager, and not the service.
    pub(crate) asks_manager: bool,
    /// The result only counts if the processes are frozen.
    pub(crate) is_suspicion: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum UnitFinding {
    Uninstalled,
    /// A blue-green switch and scaling down both retire an instance.
    Retired,
    /// The suspicion was wrong.
    NotFrozen(Sample),
    Known(Sample),
}

impl ServiceFacts {
    /// Only then does it matter whether another instance of its template runs.
    pub fn may_be_retired(&self, history: &ServiceHistory) -> bool {
        matches!(self.phase, Phase::Ended(end) if end.is_intended())
            && history.ending != Some(Ending::ByItself)
            && !self.is_named
    }
}

impl UnitLook<'_> {
    pub(crate) fn judge(&self, now: Duration) -> UnitFinding {
        let (Self { facts, history, is_written, .. }, should_run) =
            (*self, self.history.expected.should_run);
        let state = if self.asks_manager {
            facts.state(history, now)
        } else {
            facts.state_for_probe(!is_written, history, now)
        };
        let is_switched_off = !is_written
            && matches!(facts.phase, Phase::Ended(_))
            && matches!(
                state,
                ServiceState::Stopped | ServiceState::Disabled | ServiceState::Masked
            );
        let runs = matches!(facts.phase, Phase::Running(_));
        let sample = |result| Sample {
            result,
            state,
            should_run: is_written || should_run,
            uptime: runs.then(|| now.saturating_sub(self.started)),
        };
        if is_switched_off && self.is_gone {
            UnitFinding::Uninstalled
        } else if self.has_sibling && facts.may_be_retired(history) {
            UnitFinding::Retired
        } else if self.is_suspicion
            && runs
            && !matches!(state, ServiceState::Frozen | ServiceState::NeverServed)
        {
            UnitFinding::NotFrozen(sample(Verdict::Pass))
        } else if is_switched_off && !self.asks_manager && !should_run {
            // This service is not required to run, so only its `unit` check judges its end.
            UnitFinding::Known(sample(Verdict::Pass))
        } else {
            UnitFinding::Known(sample(self.result))
        }
    }
}

/// Why a manager doesn't list a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unlisted {
    Removed,
    /// The manager runs, but can't be asked.
    Unanswered,
    /// The unit of the manager is down too. The check of that unit knows whether it was stopped.
    UnitIsDown,
    ManagerIsGone,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProgramFinding {
    NotMissed,
    /// Its manager may be restarting.
    Awaited,
    Lost,
    Unclear,
}

impl Unlisted {
    pub(crate) fn judge(self, should_run: bool, lasted: Duration) -> ProgramFinding {
        match self {
            Self::Removed | Self::UnitIsDown => ProgramFinding::NotMissed,
            Self::ManagerIsGone if !should_run => ProgramFinding::NotMissed,
            Self::ManagerIsGone | Self::Unanswered if lasted < ANSWERS_WITHIN => {
                ProgramFinding::Awaited
            }
            Self::ManagerIsGone => ProgramFinding::Lost,
            Self::Unanswered => ProgramFinding::Unclear,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::life::{End, Exit, Purpose};

    /// The unit has served, and then ended. Each flag is a word in `facts`.
    fn finding(exit: Exit, facts: &str) -> String {
        let has = |word| facts.split(' ').any(|it| it == word);
        let end = End {
            was_requested: Some(exit == Exit::Clean),
            exit,
            ran_for: Duration::from_secs(100),
            was_retried: false,
            age: Duration::from_secs(100),
        };
        let mut history = ServiceHistory::default();
        (history.was_seen_running, history.expected.should_run) = (true, !has("unimportant"));
        let look = UnitLook {
            facts: &ServiceFacts {
                phase: Phase::Ended(end),
                purpose: Purpose::Permanent,
                is_masked: false,
                is_disabled: false,
                is_named: has("written"),
            },
            history: &history,
            started: Duration::ZERO,
            is_gone: has("gone"),
            has_sibling: has("sibling"),
            result: Verdict::Fail,
            is_written: has("written"),
            asks_manager: false,
            is_suspicion: false,
        };
        match look.judge(Duration::from_secs(200)) {
            UnitFinding::Known(sample) => format!("{:?}", sample.judge().0),
            other @ (UnitFinding::Uninstalled
            | UnitFinding::Retired
            | UnitFinding::NotFrozen(_)) => format!("{other:?}"),
        }
    }

    #[test]
    fn only_a_stop_retires_or_uninstalls_a_unit_and_never_a_written_one() {
        for (exit, facts, expected) in [
            (Exit::Clean, "", "Warn"),
            (Exit::Clean, "unimportant", "Pass"),
            (Exit::Clean, "gone", "Uninstalled"),
            (Exit::Clean, "sibling", "Retired"),
            (Exit::Clean, "written gone sibling unimportant", "Warn"),
            (Exit::Signal, "gone", "Fail"),
            (Exit::Signal, "sibling", "Fail"),
        ] {
            assert_eq!(finding(exit, facts), expected, "{exit:?} {facts}");
        }
    }

    #[test]
    fn program_is_only_lost_if_its_manager_stays_away_without_a_unit_to_report_it() {
        use ProgramFinding::*;
        use Unlisted::*;
        let all = [Removed, UnitIsDown, ManagerIsGone, Unanswered];
        let after = |should_run, lasted| all.map(|it| it.judge(should_run, lasted));
        assert_eq!(after(true, Duration::ZERO), [NotMissed, NotMissed, Awaited, Awaited]);
        assert_eq!(after(true, ANSWERS_WITHIN), [NotMissed, NotMissed, Lost, Unclear]);
        assert_eq!(after(false, ANSWERS_WITHIN), [NotMissed, NotMissed, NotMissed, Unclear]);
    }
}
