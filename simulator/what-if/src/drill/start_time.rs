//! Chooses when the faults of a drill happen.

use crate::catalog::Catalog;
use protocol::{
    document::{Document, Notifier, Severity},
    types::time::Timestamp,
};
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);

/// When no one is at work: the next Sunday at 03:00 UTC.
pub(super) fn at_night(now: Timestamp) -> Timestamp {
    const HOUR_MILLIS: u64 = 3_600_000;
    // 1970 began on a Thursday.
    const FIRST: u64 = (3 * 24 + 3) * HOUR_MILLIS;
    Timestamp::from_millis(
        now.millis().saturating_sub(FIRST).next_multiple_of(7 * 24 * HOUR_MILLIS) + FIRST,
    )
}

/// The hours of the week from that night on.
pub(super) fn week(now: Timestamp) -> impl Iterator<Item = Timestamp> {
    (0..7 * 24).map(move |hours| at_night(now).plus(HOUR * hours))
}

/// The first hour with the least maintenance in which most notifiers are quiet. Maintenance is a surprise only if
/// it leaves no gap.
pub(super) fn worst_hour(catalog: &Catalog, now: Timestamp) -> Timestamp {
    let windows = |start: &Timestamp| {
        let is_active = |document: &&Document| {
            let Document::Maintenance(window) = document else { return false };
            (0..12).any(|part| window.schedule.covers(start.plus(HOUR / 12 * part)).is_some())
        };
        catalog.documents().filter(is_active).count()
    };
    let awake = |start: &Timestamp| {
        let is_awake = |notifier: &&Notifier| {
            let quiet = notifier.policy.quiet_until(Severity::Critical, *start);
            quiet.is_none_or(|until| until.since(*start) < HOUR / 2)
        };
        catalog.notifiers().filter(is_awake).count()
    };
    week(now).min_by_key(|start| (windows(start), awake(start))).unwrap_or(now)
}
