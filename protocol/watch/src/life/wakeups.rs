//! Notices that a daemon without a port hangs. One that works by the clock, such as cron, wakes up every minute.

use std::time::Duration;

/// A process works by the clock if it has never slept longer than [`NAP_MAX`] for this long.
const LEARNED_AFTER: Duration = Duration::from_secs(300);
const NAP_MAX: Duration = Duration::from_secs(75);
const HANGS_AFTER: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub struct Wakeups {
    count: u64,
    changed_at: Duration,
    regular_since: Option<Duration>,
    is_irregular: bool,
}

impl Wakeups {
    /// Takes the number of its context switches. Returns whether it hangs.
    pub fn record(&mut self, count: u64, now: Duration) -> bool {
        if std::mem::replace(&mut self.count, count) != count {
            self.changed_at = now;
        }
        let is_learned = self.changed_at >= *self.regular_since.get_or_insert(now) + LEARNED_AFTER;
        let asleep_for = now.saturating_sub(self.changed_at);
        self.is_irregular |= !is_learned && asleep_for > NAP_MAX;
        !self.is_irregular && asleep_for >= HANGS_AFTER
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_process_that_woke_every_minute_can_hang() {
        for (every, until, hangs_at) in
            [(60, 9_999, None), (60, 600, Some(720)), (200, 600, None), (1, 100, None)]
        {
            let mut wakeups = Wakeups::default();
            let mut times = (0..2_000).step_by(30);
            let found = times.find(|at: &u64| {
                wakeups.record(1 + at.min(&until) / every, Duration::from_secs(*at))
            });
            assert_eq!(found, hangs_at, "{every} {until}");
        }
    }
}
