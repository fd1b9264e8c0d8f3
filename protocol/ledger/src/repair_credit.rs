//! Decides whether a recovery proves that a step has helped. A service may start slowly, or recover by itself.

use crate::{incident::Incident, past::runs};
use protocol_documents::Step;
use protocol_records::Trigger;
use protocol_types::time::Timestamp;
use std::time::Duration;

/// A check runs right after each step. A recovery within this time is no coincidence.
const AT_ONCE: Duration = Duration::from_secs(2);

/// A service can take this long to start.
const STARTS_WITHIN: Duration = Duration::from_secs(600);

/// A later recovery counts if the problem had lasted this many times as long before the step.
const LASTED_FACTOR: u32 = 4;

impl Incident {
    /// An earlier step that explains a recovery at this time as well as the last one does.
    pub fn rival_step(&self, recovered_at: Timestamp) -> Option<&Step> {
        let is_one_by_one = matches!(self.trigger, Trigger::Check { .. }) && !self.is_staged();
        let last = self.repaired_by().filter(|_| is_one_by_one)?;
        // An undo only succeeds if the check passes.
        if recovered_at.since(last.ended_at?) <= AT_ONCE || self.step(last.step)?.is_undo() {
            return None;
        }
        let earlier = runs(self).filter(|(attempt, _)| {
            attempt.step != last.step
                && self.succeeded(attempt)
                && attempt.ended_at.is_some_and(|at| recovered_at.since(at) < STARTS_WITHIN)
        });
        earlier.map(|(_, step)| step).last()
    }

    /// Whether it is over, and one of several steps may have helped.
    pub(crate) fn has_unknown_credit(&self) -> bool {
        self.closed_at.and_then(|at| self.rival_step(at)).is_some()
    }

    /// Whether the problem would hardly have ended at that time without its steps.
    pub(crate) fn proves_repair(&self) -> bool {
        let times = || {
            let lasted = self.attempts.first()?.assigned_at.since(self.trigger.since());
            Some((lasted, self.closed_at?.since(self.last_attempt()?.ended_at?)))
        };
        times().is_some_and(|(lasted, took)| {
            took <= AT_ONCE || took.saturating_mul(LASTED_FACTOR) <= lasted
        })
    }
}
