//! When a fact is sent to the leader again. A busy leader must write each copy to the log to refuse it.

use std::time::Duration;

/// The wait doubles with each copy.
const WAIT_FIRST: Duration = Duration::from_secs(1);
const WAIT_MAX: Duration = Duration::from_secs(16);

/// A fact that the replica doesn't show yet.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Forwarded {
    pub(super) due: Duration,
    /// How many may have reached the leader.
    copies: u32,
}

impl Forwarded {
    pub(super) fn sent(self, now: Duration, wait_min: Duration) -> Self {
        let wait = (WAIT_FIRST * 2_u32.saturating_pow(self.copies)).min(WAIT_MAX);
        Self { due: now + wait.max(wait_min), copies: self.copies.saturating_add(1) }
    }

    /// The latest copy has reached no leader.
    pub(super) fn record_failure(&mut self, now: Duration) {
        *self =
            Self { due: self.due.min(now + WAIT_FIRST / 4), copies: self.copies.saturating_sub(1) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_copies_that_may_have_arrived_make_the_wait_longer() {
        let mut fact = Forwarded::default();
        let waits = [false, false, true, true, true, true, true, true].map(|arrives| {
            fact = fact.sent(Duration::ZERO, Duration::ZERO);
            if !arrives {
                fact.record_failure(Duration::ZERO);
            }
            fact.due.as_millis()
        });
        assert_eq!(waits, [250, 250, 1_000, 2_000, 4_000, 8_000, 16_000, 16_000]);
    }
}
