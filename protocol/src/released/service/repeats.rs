//! Follows an event that comes again and again, such as an error or a refused connection.

use std::time::Duration;

const COUNT_MIN: u32 = 4;
const GAP_MAX: Duration = Duration::from_secs(25);

/// A reported failure must not seem to be over just because no client has come.
const REPORTED_GAP_MAX: Duration = Duration::from_secs(120);
const REPAIR_SHOWS_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Repeats {
    pub(super) first: Duration,
    last: Duration,
    count: u32,
    /// Until then, another failure or planned work has explained it.
    explained_at: Option<Duration>,
    is_reported: bool,
}

impl Repeats {
    pub(super) const fn begin(now: Duration) -> Self {
        Self { first: now, last: now, count: 0, explained_at: None, is_reported: false }
    }

    pub(super) const fn add(&mut self, now: Duration) {
        (self.last, self.count) = (now, self.count.saturating_add(1));
    }

    /// `changed` is the latest start, reload or repair of the service.
    pub(super) fn is_over(&self, changed: Duration, now: Duration) -> bool {
        let is_repaired = changed > self.first && now < changed + REPAIR_SHOWS_WITHIN;
        now > self.last + if self.is_reported && !is_repaired { REPORTED_GAP_MAX } else { GAP_MAX }
    }

    /// Whether it has gone on for this long without an explanation.
    pub(super) fn has_lasted(&mut self, time: Duration, is_explained: bool) -> bool {
        self.explained_at = self.explained_at.max(is_explained.then_some(self.last));
        self.is_reported |=
            self.count >= COUNT_MIN && self.last >= self.explained_at.unwrap_or(self.first) + time;
        self.is_reported
    }

    /// Whether nothing was known to be wrong meanwhile.
    pub(super) const fn was_harmless(&self) -> bool {
        !self.is_reported && self.explained_at.is_none()
    }
}
