//! Chooses when the faults of a drill happen.

use crate::catalog::Catalog;
use protocol::{
    document::Document,
    types::{format::Format, time::Timestamp},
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

/// The first hour from that night on with the least maintenance. Maintenance is a surprise only if it leaves no such gap.
pub(super) fn outside_maintenance(catalog: &Catalog, now: Timestamp) -> Timestamp {
    let windows = |start: &Timestamp| {
        let is_active = |document: &&Document| {
            let Document::Maintenance(window) = document else { return false };
            (0..12).any(|part| {
                window.schedule.covers_in(Format::NEWEST, start.plus(HOUR / 12 * part)).is_some()
            })
        };
        catalog.documents().filter(is_active).count()
    };
    (0..7 * 24).map(|hours| at_night(now).plus(HOUR * hours)).min_by_key(windows).unwrap_or(now)
}
