//! Combines the result of a probe with the state of its service.

use super::state::ServiceState;
use protocol_types::{service_status::ServiceStatus, verdict::Verdict};
use std::time::Duration;

/// A service that runs, but doesn't answer yet, counts as starting for this long.
pub(crate) const ANSWERS_WITHIN: Duration = Duration::from_secs(60);

/// What a check with `service` has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sample {
    pub(crate) result: Verdict,
    pub(crate) state: ServiceState,
    /// Whether its stop is worth a warning.
    pub(crate) should_run: bool,
    /// The time since its start, if it runs.
    pub(crate) uptime: Option<Duration>,
}

impl Sample {
    /// A service that may be absent has no status while it is.
    pub(crate) fn judge(self) -> (Verdict, Option<ServiceStatus>) {
        use ServiceState as State;
        let status = match self.state {
            // A disabled service may have crashed, and a job may wait for its timer.
            State::Disabled | State::Masked | State::Paused if !self.should_run => {
                return (
                    self.result,
                    (self.result == Verdict::Fail).then_some(ServiceStatus::NotOurs),
                );
            }
            State::Stopped if !self.should_run => return (Verdict::Pass, None),
            State::Stopped | State::Disabled | State::Masked | State::Paused
                if self.uptime.is_none() || self.result != Verdict::Pass =>
            {
                return (Verdict::Warn, Some(ServiceStatus::Stopped));
            }
            _ if self.result == Verdict::Pass => ServiceStatus::Serving,
            // The probe itself has a problem, or the service answers slowly.
            State::Serving if self.result != Verdict::Fail => ServiceStatus::Serving,
            State::Starting => ServiceStatus::Starting,
            State::Serving
            | State::Busy
            | State::Idle
            | State::AnswersWrongly
            | State::Blocked
            | State::ListensElsewhere
                if self.uptime.is_some_and(|uptime| uptime < ANSWERS_WITHIN) =>
            {
                ServiceStatus::Starting
            }
            State::Serving
            | State::Idle
            | State::AnswersWrongly
            | State::Blocked
            | State::ListensElsewhere => ServiceStatus::AnswersWrongly,
            State::Stopped | State::Disabled | State::Masked | State::Paused => {
                ServiceStatus::Stopped
            }
            State::Crashed => ServiceStatus::Crashed,
            State::OldFailure | State::UnknownEnd | State::CannotStart | State::LacksDependency => {
                ServiceStatus::CannotStart
            }
            State::Looping => ServiceStatus::Looping,
            State::Frozen => ServiceStatus::Frozen,
            State::Busy | State::NeverServed => ServiceStatus::Busy,
            State::FailedJob | State::NoRestart | State::ManagedBy(_) => ServiceStatus::NotOurs,
        };
        (
            if status == ServiceStatus::Starting { Verdict::Unknown } else { self.result },
            Some(status),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ServiceState as State;
    use ServiceStatus as Status;
    use Verdict::*;

    fn judge(
        result: Verdict,
        state: State,
        should_run: bool,
        uptime: Option<u64>,
    ) -> (Verdict, Option<Status>) {
        Sample { result, state, should_run, uptime: uptime.map(Duration::from_secs) }.judge()
    }

    #[test]
    fn stop_warns_only_for_a_service_that_should_run() {
        for result in [Pass, Fail] {
            assert_eq!(judge(result, State::Stopped, true, None), (Warn, Some(Status::Stopped)));
            assert_eq!(judge(result, State::Stopped, false, None), (Pass, None));
        }
        assert_eq!(judge(Fail, State::Crashed, false, None), (Fail, Some(Status::Crashed)));
        assert_eq!(judge(Fail, State::Disabled, false, None), (Fail, Some(Status::NotOurs)));
        assert_eq!(judge(Pass, State::Masked, true, Some(900)), (Pass, Some(Status::Serving)));
    }

    #[test]
    fn young_service_gets_time_unless_it_loops_or_is_frozen() {
        let young = |state| judge(Fail, state, true, Some(10));
        assert_eq!(young(State::ListensElsewhere), (Unknown, Some(Status::Starting)));
        assert_eq!(young(State::Looping), (Fail, Some(Status::Looping)));
        assert_eq!(young(State::Frozen), (Fail, Some(Status::Frozen)));
        assert_eq!(
            judge(Fail, State::Serving, true, Some(90)),
            (Fail, Some(Status::AnswersWrongly))
        );
    }
}
