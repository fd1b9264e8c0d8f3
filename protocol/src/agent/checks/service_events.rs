//! Reacts when the service behind a check ends, without waiting for the next regular run.
//!
//! Speed must not cause harm. So only a crash makes a single failed run count. After any other end,
//! the service gets a whole interval to return, as it would with polling alone. Early runs during
//! that time can only find that it is back.

use super::{CheckScheduler, RECHECK_MIN, ScheduledCheck};
use crate::types::{id::Name, verdict::Verdict};
use std::{collections::VecDeque, time::Duration};

/// The pause between two early runs is this part of the time since the end.
const PAUSE_PARTS: u32 = 3;

/// Workers can outlive their main process for a moment. Their end is part of the same crash.
const AFTERMATH: Duration = Duration::from_secs(2);

/// How soon the run after a refused connection follows.
const AFTER_REFUSAL: Duration = Duration::from_secs(5);

/// Early runs would always find a service that is back, and hide that it ends all the time. So after
/// this many outages within [`OUTAGES_WITHIN`], only regular runs judge it.
const OUTAGES_MAX: usize = 3;
const OUTAGES_WITHIN: Duration = Duration::from_secs(600);

#[derive(Debug, Clone, Default)]
pub(super) struct ServiceEvents {
    /// When the service has crashed, and whether a run has passed since.
    crash: Option<(Duration, bool)>,
    ended_at: Option<Duration>,
    /// While the service has time to return: when that began, and when the regular run is due.
    grace: Option<(Duration, Duration)>,
    outages: VecDeque<Duration>,
    pub(super) was_refused: bool,
}

impl CheckScheduler {
    pub(in crate::agent) fn service_ended(&mut self, name: &Name, is_crash: bool, mono: Duration) {
        let Some(tracked) = self.tracked.get_mut(name).filter(|tracked| !tracked.fails()) else {
            return;
        };
        let events = &mut tracked.events;
        events.outages.retain(|at| mono.saturating_sub(*at) < OUTAGES_WITHIN);
        if is_crash {
            events.crash = Some((mono, false));
        } else if tracked.check.items().is_none() {
            events.ended_at = Some(mono);
            if events.grace.is_none() {
                if events.outages.len() >= OUTAGES_MAX {
                    return;
                }
                let is_well = tracked.bad_in_row == 0;
                events.grace =
                    Some((mono, if is_well { mono + tracked.check.every } else { tracked.due }));
            }
        }
        tracked.due = mono;
    }

    /// Takes a bad result that must not change the verdict, because the service may still return.
    /// Returns whether it was one.
    pub(super) fn excuses(&mut self, name: &Name, result: Verdict, mono: Duration) -> bool {
        let Some(tracked) = self.tracked.get_mut(name) else { return false };
        let (Some(began), Some((since, until))) = (tracked.running_since, tracked.events.grace)
        else {
            return false;
        };
        let is_crash = result == Verdict::Fail && tracked.events.sees_crash(began);
        // A warning can be a lasting state of a service that is back.
        let is_back = matches!(result, Verdict::Pass | Verdict::Warn);
        if is_back || is_crash || began >= until {
            // A run from before the end says nothing about it.
            tracked.events.grace = tracked.events.grace.filter(|_| began < since);
            return false;
        }
        tracked.running_since = None;
        tracked.events.was_refused = false;
        tracked.hear(began, mono);
        if tracked.bad_in_row == 0 {
            (tracked.bad_in_row, tracked.good_in_row) = (1, 0);
            tracked.events.outages.push_back(mono);
        }
        let pause = (mono.saturating_sub(since) / PAUSE_PARTS).max(RECHECK_MIN);
        tracked.due = tracked.due.min(mono + pause).min(until);
        true
    }
}

impl ServiceEvents {
    fn sees_crash(&self, began: Duration) -> bool {
        self.crash
            .is_some_and(|(at, has_passed)| began >= at && (!has_passed || began < at + AFTERMATH))
    }

    /// A repair has its own time to take effect.
    pub(super) const fn end_grace(&mut self) {
        self.grace = None;
    }
}

impl ScheduledCheck {
    /// The run that is under way has found a crash.
    pub(super) fn finds_crash(&mut self) {
        self.events.crash = self.running_since.map(|began| (began, false));
    }

    /// Must run before a result is counted. Skips or hastens the second opinion.
    pub(super) fn hasten(&mut self, result: Verdict, began: Duration, mono: Duration) {
        let is_crash = self.events.sees_crash(began);
        if is_crash {
            self.events.crash =
                self.events.crash.filter(|_| result != Verdict::Fail).map(|(at, _)| (at, true));
        }
        let was_refused = std::mem::take(&mut self.events.was_refused);
        // A written `fail_after` always applies.
        if result != Verdict::Fail || self.check.fail_after.is_some() {
            return;
        }
        let is_restarting = self.events.ended_at.is_some_and(|at| mono < at + self.check.every);
        if is_crash {
            self.bad_in_row = self.bad_in_row.max(self.check.runs_to_fail());
        } else if was_refused && !is_restarting && self.bad_in_row + 1 < self.check.runs_to_fail() {
            self.due = self.due.min(mono + AFTER_REFUSAL);
        }
    }
}
