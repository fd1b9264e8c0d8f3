//! Finds a failure that is healed again and again, and says its pattern.

use crate::time::{Timestamp, format_span};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const MINUTE: u64 = 60;
const HOUR: u64 = 3_600;
const DAY: u64 = 86_400;
/// A nightly job doesn't always reach the same point at the same time.
const DAILY_WITHIN: u64 = 45 * MINUTE;
const KEPT_MAX: usize = 99;

/// Stored in the ledger and on hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recurrence {
    /// Oldest first.
    times: Vec<Timestamp>,
    is_reported: bool,
}

impl Recurrence {
    /// The series ends after so long without an event.
    pub const WITHIN: Duration = Duration::from_secs(7 * DAY);
    pub const REPORTED_AT: usize = 3;

    pub fn add(&mut self, at: Timestamp) {
        self.times.retain(|it| at.since(*it) < Self::WITHIN);
        self.is_reported &= !self.times.is_empty();
        self.times.push(at);
        self.times.drain(..self.times.len().saturating_sub(KEPT_MAX));
    }

    pub fn forget_since(&mut self, at: Timestamp) {
        self.times.retain(|it| *it < at);
    }

    pub fn count(&self, now: Timestamp) -> usize {
        self.times.iter().filter(|it| now.since(**it) < Self::WITHIN).count()
    }

    /// Oldest first.
    pub fn times(&self) -> &[Timestamp] {
        &self.times
    }

    /// The time since its first event.
    pub fn age(&self, now: Timestamp) -> Duration {
        self.times.first().map(|it| now.since(*it)).unwrap_or_default()
    }

    /// True once for each series.
    pub fn take_report(&mut self) -> bool {
        self.times.len() >= Self::REPORTED_AT && !std::mem::replace(&mut self.is_reported, true)
    }

    /// The longest time between two of its latest events.
    pub fn longest_gap(&self) -> Duration {
        Duration::from_secs(self.gaps().max().unwrap_or(0))
    }

    fn gaps(&self) -> impl Iterator<Item = u64> {
        let latest = self.times.windows(2).rev().take(Self::REPORTED_AT - 1);
        latest.map(|pair| pair[1].since(pair[0]).as_secs())
    }

    /// Such as `every day at about 03:00 UTC`.
    pub fn pattern(&self) -> String {
        let gaps = Vec::from_iter(self.gaps());
        let total: u64 = gaps.iter().sum();
        let mean = total / gaps.len().max(1).try_into().unwrap_or(1);
        if gaps.iter().all(|it| it.abs_diff(DAY) <= DAILY_WITHIN) {
            let latest = self.times.last().map_or(0, |it| it.millis() / 1_000);
            let at = rounded(latest, 15 * MINUTE) % DAY;
            format!("every day at about {:02}:{:02} UTC", at / HOUR, at % HOUR / MINUTE)
        } else if gaps.iter().all(|it| it.abs_diff(mean) <= mean / 4) {
            format!("about every {}", roughly(mean))
        } else {
            format!("within about {}", roughly(total))
        }
    }
}

const fn rounded(seconds: u64, unit: u64) -> u64 {
    (seconds + unit / 2) / unit * unit
}

fn roughly(seconds: u64) -> String {
    let unit = [DAY, HOUR].into_iter().find(|it| seconds >= 3 * it).unwrap_or(MINUTE);
    format_span(Duration::from_secs(rounded(seconds, unit).max(MINUTE)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minutes: u64) -> Timestamp {
        Timestamp::from_millis(minutes * MINUTE * 1_000)
    }

    #[test]
    fn pattern_names_the_time_of_day_the_interval_or_the_span() {
        for (minutes, expected) in [
            ([170, 1_440 + 195, 2_880 + 183], "every day at about 03:00 UTC"),
            ([5, 66, 127], "about every 1h1m"),
            ([0, 100, 5_800], "within about 4d"),
        ] {
            let mut series = Recurrence::default();
            minutes.into_iter().for_each(|it| series.add(at(it)));
            assert_eq!(series.pattern(), expected);
        }
    }

    #[test]
    fn series_is_reported_once_and_again_after_a_quiet_week() {
        let mut series = Recurrence::default();
        let reported = [0, 1, 2, 3, 9, 17, 18, 19, 40, 48, 56].into_iter().filter(|day| {
            series.add(at(day * 1_440));
            series.take_report()
        });
        assert_eq!(Vec::from_iter(reported), [2, 19]);
    }
}
