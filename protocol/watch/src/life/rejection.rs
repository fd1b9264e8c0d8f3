//! Decides when a person must hear that a running service has rejected its new configuration.

use std::time::Duration;

const LOADS_WITHIN: Duration = Duration::from_secs(15);

/// After a reload, the old configuration still serves, and the admin may be at work. After a start, none does.
const AFTER_START: Duration = Duration::from_secs(10);
const AFTER_RELOAD: Duration = Duration::from_secs(300);

/// The times of the errors about one edit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rejection {
    pub first: Duration,
    pub last: Duration,
}

impl Rejection {
    pub const fn at(time: Duration) -> Self {
        Self { first: time, last: time }
    }

    /// `loaded` is the latest start or reload.
    pub fn is_due(self, started: Duration, loaded: Duration, now: Duration) -> bool {
        let is_of_start = self.first < started + LOADS_WITHIN;
        started <= self.last
            && loaded < self.last + LOADS_WITHIN
            && now >= self.first + if is_of_start { AFTER_START } else { AFTER_RELOAD }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_is_urgent_and_a_later_good_load_ends_it() {
        let due_at = |times: [u64; 2]| {
            let [started, loaded] = times.map(Duration::from_secs);
            (100..999).find(|now| {
                Rejection::at(Duration::from_secs(100)).is_due(
                    started,
                    loaded,
                    Duration::from_secs(*now),
                )
            })
        };
        assert_eq!(
            [[99, 101], [0, 101], [0, 150], [105, 105]].map(due_at),
            [Some(110), Some(400), None, None]
        );
    }
}
