//! Counts how often a job was missed or has failed, per day. Old days are dropped.

use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// How many days are remembered, including today. GoTel's `daystostorelogs`.
pub const FAILURE_DAYS: u16 = 30;

const DAY_MILLIS: u64 = 86_400_000;

/// The number of failures on each of the latest days, in UTC.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failures {
    /// The latest day with a failure, in days since 1970.
    day: u32,
    /// The failures on `day`, on the day before, and so on.
    counts: VecDeque<u32>,
}

impl Failures {
    pub(super) fn add(&mut self, at: Timestamp) {
        let day = day(at);
        let later = day.saturating_sub(self.day);
        if self.counts.is_empty() || later >= u32::from(FAILURE_DAYS) {
            self.counts = VecDeque::from([0]);
            self.day = day;
        }
        while self.day < day {
            self.counts.push_front(0);
            self.day += 1;
        }
        self.counts.truncate(usize::from(FAILURE_DAYS));
        // An event from before midnight can be logged after a later one. It then counts for the
        // later day.
        if let Some(count) = self.counts.front_mut() {
            *count = count.saturating_add(1);
        }
    }

    /// Removes a failure that turned out to be none.
    pub(super) fn take_back(&mut self, at: Timestamp) {
        let ago = usize::try_from(self.day.saturating_sub(day(at))).unwrap_or(usize::MAX);
        if let Some(count) = self.counts.get_mut(ago) {
            *count = count.saturating_sub(1);
        }
        while self.counts.back() == Some(&0) {
            self.counts.pop_back();
        }
    }

    /// The number of failures within the last [`FAILURE_DAYS`] days before `at`.
    pub fn recent(&self, at: Timestamp) -> u64 {
        let ago = day(at).saturating_sub(self.day);
        let kept = u32::from(FAILURE_DAYS).saturating_sub(ago);
        let kept = usize::try_from(kept).unwrap_or(usize::MAX);
        self.counts.iter().take(kept).map(|count| u64::from(*count)).sum()
    }
}

fn day(at: Timestamp) -> u32 {
    u32::try_from(at.millis() / DAY_MILLIS).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn on(day: u64) -> Timestamp {
        Timestamp::from_millis((20_000 + day) * DAY_MILLIS + 7)
    }

    #[test]
    fn failure_counts_cover_30_days_and_stay_small() {
        let mut failures = Failures::default();
        assert_eq!(
            (failures.recent(on(0)), protocol_types::codec::encode(&failures).len()),
            (0, 3)
        );
        for day in 0..100 {
            failures.add(on(day));
            failures.add(on(day));
        }
        assert_eq!(failures.recent(on(99)), 60);
        assert_eq!(failures.recent(on(100)), 58);
        assert_eq!((failures.recent(on(128)), failures.recent(on(129))), (2, 0));
        failures.take_back(on(99));
        assert_eq!(failures.recent(on(99)), 59);
        let bytes = protocol_types::codec::encode(&failures).len();
        assert!(bytes < 40, "{bytes}");
        failures.add(on(500));
        assert_eq!(failures.recent(on(500)), 1);
    }

    proptest! {
        #[test]
        fn failure_count_includes_exactly_the_last_30_days(
            steps in proptest::collection::vec(0_u64..40, 1..60),
        ) {
            let (mut failures, mut days, mut today) = (Failures::default(), Vec::new(), 0);
            for step in steps {
                today += step;
                failures.add(on(today));
                days.push(today);
                let recent_failures = days.iter().filter(|day| today - **day < 30).count();
                prop_assert_eq!(failures.recent(on(today)), u64::try_from(recent_failures).unwrap());
            }
        }
    }
}
