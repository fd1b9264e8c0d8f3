//! Decides whether a check may send a request that could start a service through its socket unit.
//!
//! A stopped service is not asked. During a pause, none with a socket unit is, because it may be stopped at any moment.

use crate::{Finding, life::Phase, looks::ActiveState};
use protocol_types::{health_report::Observation, verdict::Verdict};
use serde::{Deserialize, Serialize};

const DURING_PAUSE: &str = "during the pause";

/// What a check does in place of its request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rest {
    /// The latest result stays. The text says when.
    Waits(String),
    Finds(Box<Finding>),
    /// The state of the unit that it names explains the failure.
    Fails(Box<Finding>),
}

/// Whether the request of another host would start a service. Sent between hosts: add variants only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SocketState {
    NoSocketUnit,
    Open,
    /// With the name of the service.
    Stopped(String),
    /// It may be stopped at any moment. The text says when, such as "during the pause".
    Changing(String),
}

impl Rest {
    pub fn paused() -> Self {
        Self::Waits(DURING_PAUSE.to_owned())
    }

    pub fn asleep(name: &str) -> Self {
        let summary = format!("not asked: {name} doesn't run, and a request would start it");
        Self::Finds(Finding::absent(summary, name).into())
    }

    /// For a service of this host. `None` if it may be asked.
    pub fn of_unit(name: &str, state: ActiveState, has_job: bool) -> Option<Self> {
        Some(match (state, has_job) {
            (ActiveState::Deactivating, _) => Self::Waits(format!("while {name} stops")),
            (ActiveState::Active, true) => Self::Waits(format!("while {name} changes")),
            (ActiveState::Inactive, false) => Self::asleep(name),
            (ActiveState::Failed, false) => Self::Fails(
                Finding::new(Verdict::Fail, format!("not asked: {name} has failed"))
                    .about(name, None)
                    .into(),
            ),
            _ => return None,
        })
    }

    /// The result while it waits. A crash is only reported once.
    pub fn repeated(latest: Option<Finding>, when: &str) -> Finding {
        let Some(mut found) = latest else {
            return Finding::absent(format!("not asked {when}"), "");
        };
        found
            .observation
            .take_if(|it| !matches!(it, Observation::Items(_) | Observation::Starting));
        found.summary = format!("not asked {when}; before that: {}", found.summary);
        found
    }
}

impl SocketState {
    pub fn paused() -> Self {
        Self::Changing(DURING_PAUSE.to_owned())
    }

    pub fn of_unit(name: &str, phase: &Phase, state: ActiveState) -> Self {
        match phase {
            // One that has never run, or that ends when it is idle, is meant to start on demand.
            Phase::Ended(end) if end.was_requested == Some(true) && !end.ran_for.is_zero() => {
                Self::Stopped(name.to_owned())
            }
            Phase::Changing if state == ActiveState::Deactivating => {
                Self::Changing(format!("while {name} stops"))
            }
            Phase::Ended(_)
            | Phase::Changing
            | Phase::Running(_)
            | Phase::Paused
            | Phase::Retrying => Self::Open,
        }
    }

    /// For the host that has asked.
    pub fn rest(self) -> Option<Rest> {
        match self {
            Self::Stopped(name) => {
                let summary = format!("not asked: {name} is stopped, and a request would start it");
                Some(Rest::Finds(Finding::absent(summary, "").into()))
            }
            Self::Changing(when) => Some(Rest::Waits(when)),
            Self::NoSocketUnit | Self::Open => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::life::{End, Exit};
    use std::time::Duration;

    #[test]
    fn only_a_service_that_runs_or_starts_is_asked() {
        use ActiveState::*;
        let is_asked = |state, has_job| Rest::of_unit("a", state, has_job).is_none();
        assert!(is_asked(Active, false) && is_asked(Activating, true) && is_asked(Inactive, true));
        for (state, has_job) in [(Active, true), (Deactivating, true), (Inactive, false)] {
            assert!(!is_asked(state, has_job), "{state:?}");
        }
        assert!(matches!(Rest::of_unit("a", Failed, false), Some(Rest::Fails(_))));
    }

    #[test]
    fn other_host_may_wake_an_idle_service_but_not_a_stopped_one() {
        let rests = |was_requested, seconds| {
            let (ran_for, age) = (Duration::from_secs(seconds), Duration::ZERO);
            let end = End { was_requested, exit: Exit::Clean, ran_for, was_retried: false, age };
            SocketState::of_unit("a", &Phase::Ended(end), ActiveState::Inactive).rest().is_some()
        };
        assert!(rests(Some(true), 60) && !rests(Some(false), 60) && !rests(Some(true), 0));
    }

    #[test]
    fn repeated_failure_is_no_new_crash() {
        let crash = Some(Observation::Crash);
        let latest = Finding { observation: crash, ..Finding::new(Verdict::Fail, "refused") };
        let found = Rest::repeated(Some(latest), DURING_PAUSE);
        assert_eq!((found.verdict, found.observation), (Verdict::Fail, None));
        assert!(Rest::repeated(None, DURING_PAUSE).details.is_absent);
    }
}
