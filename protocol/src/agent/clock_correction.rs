//! Brings the time of the log back after a clock was ahead.

use super::{Agent, Output, Proposal, log_clock::LogClock};
use crate::{
    record::Record,
    types::time::{Now, Timestamp},
};
use std::time::Duration;

/// Clocks that agree can differ by a third of this.
const AHEAD_MAX: Duration = Duration::from_secs(30);

/// 2026-01-01. A clock that shows an earlier time was never set.
const PLAUSIBLE_FROM: Timestamp = Timestamp::from_millis(1_767_225_600_000);

impl Agent {
    /// Says whether a majority of the voters has the same time as this host.
    pub const fn confirm_clock(&mut self, is_confirmed: bool) {
        self.is_clock_confirmed = is_confirmed;
    }

    /// Proposes a correction if the log is ahead. Workers count on the deadlines of their attempts,
    /// so it waits until none runs.
    pub(super) fn correct_clock(&mut self, now: Now, out: &mut Vec<Output>) {
        let (ledger, by) = (&self.context.ledger, self.log_now(now).since(now.wall));
        if by > AHEAD_MAX
            && self.is_clock_confirmed
            && now.wall >= PLAUSIBLE_FROM
            && ledger.open_incidents().all(|incident| incident.in_flight().is_none())
        {
            let record = Record::ClockCorrected { by };
            self.leader.proposals.propose(&self.context, now, Proposal::CorrectClock, record, out);
        }
    }

    /// Moves the times that this agent has taken from the log.
    pub(super) fn follow_clock_correction(&mut self, now: Now, out: &mut Vec<Output>) {
        let latest = self.context.ledger.correction();
        let Some(correction) = latest.filter(|_| latest != self.correction) else { return };
        self.correction = latest;
        self.context.clock = LogClock::default();
        self.context.clock.observe(now, self.context.ledger.last_at());
        let at = self.log_now(now);
        let moved = |time: Timestamp| time.moved_back(at, correction.by);
        self.checks.move_times(moved);
        self.context.view.move_times(moved);
        self.leader.reset();
        self.tell(now, out);
    }
}
