//! Writes times as a clock shows them.

use crate::{schedule::recurring::read_zone, time::Timestamp};
use jiff::{ZonedDateTime, tz::TimeZone};
use std::cell::RefCell;

thread_local! {
    /// The present time and the zone. Only set during [`on_clock`].
    static CLOCK: RefCell<Option<(Timestamp, String)>> = const { RefCell::new(None) };
}

/// Each timestamp that `write` formats becomes a [`clock_time`]. So a refusal has one wording for logs and messages.
pub fn on_clock<T>(now: Timestamp, zone: &str, write: impl FnOnce() -> T) -> T {
    let outer = CLOCK.replace(Some((now, zone.to_owned())));
    let written = write();
    CLOCK.set(outer);
    written
}

/// `None` outside of [`on_clock`].
pub(crate) fn on_present_clock(at: Timestamp) -> Option<String> {
    CLOCK.with_borrow(|clock| {
        let (now, zone) = clock.as_ref()?;
        in_words(at, *now, zone)
    })
}

fn in_zone(at: Timestamp, zone: &TimeZone) -> Option<ZonedDateTime> {
    let moment = jiff::Timestamp::from_millisecond(at.millis().try_into().ok()?).ok()?;
    Some(moment.to_zoned_datetime(zone.clone()))
}

/// Such as `03:15 CET`, or `03:15 CET on Jan 3` for another day. An unknown zone counts as UTC.
pub fn clock_time(at: Timestamp, now: Timestamp, zone: &str) -> String {
    in_words(at, now, zone).unwrap_or_else(|| at.to_string())
}

fn in_words(at: Timestamp, now: Timestamp, zone: &str) -> Option<String> {
    let zone = read_zone(zone).unwrap_or(TimeZone::UTC);
    let (then, now) = (in_zone(at, &zone)?, in_zone(now, &zone)?);
    let day = if then.date() == now.date() {
        ""
    } else if then.year() == now.year() {
        " on %b %-d"
    } else {
        " on %b %-d, %Y"
    };
    Some(then.strftime(&format!("%H:%M %Z{day}")).to_string())
}

/// For a column: `03:15`, or `Jan 3 03:15` for another day.
pub fn short_clock_time(at: Timestamp, now: Timestamp, zone: &str) -> String {
    let zone = read_zone(zone).unwrap_or(TimeZone::UTC);
    let Some((then, now)) = in_zone(at, &zone).zip(in_zone(now, &zone)) else {
        return at.to_string();
    };
    then.strftime(if then.date() == now.date() { "%H:%M" } else { "%b %-d %H:%M" }).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_become_clock_times_and_quoted_ones_stay() {
        let at = |text: &str| Timestamp::from_rfc3339(text).unwrap();
        let (now, quote) = (at("2027-01-04T23:30:00Z"), "at 2027-01-04T02:15:07.250Z");
        for (time, zone, expected) in [
            (at("2027-01-04T02:15:07Z"), "", "02:15 UTC"),
            (at("2027-01-04T02:15:00Z"), "Europe/Berlin", "03:15 CET on Jan 4"),
            (at("2026-07-01T12:00:00Z"), "No/Where", "12:00 UTC on Jul 1, 2026"),
            (Timestamp::from_millis(u64::MAX), "", "the end of time"),
        ] {
            let text = on_clock(now, zone, || format!("{time}: {quote}"));
            assert_eq!(text, format!("{expected}: {quote}"));
        }
        assert_eq!(now.to_string(), "2027-01-04T23:30:00.000Z");
    }
}
