//! Writes the times in a message as a clock shows them.
//!
//! The log has finished sentences with exact times, which no release can change. So this works on the text.

use crate::{schedule::recurring::read_zone, time::Timestamp};
use jiff::{ZonedDateTime, tz::TimeZone};

/// Our sentences have a time after one of these. A quoted line of a log keeps its own.
const BEFORE_A_TIME: [&str; 7] = ["since", "until", "by", "at", "before", "after", "from"];

fn in_zone(at: Timestamp, zone: &TimeZone) -> Option<ZonedDateTime> {
    let moment = jiff::Timestamp::from_millisecond(at.millis().try_into().ok()?).ok()?;
    Some(moment.to_zoned_datetime(zone.clone()))
}

/// Such as `03:15 CET`, or `03:15 CET on Jan 3` for another day. An unknown zone counts as UTC.
pub fn clock_time(at: Timestamp, now: Timestamp, zone: &str) -> String {
    let zone = read_zone(zone).unwrap_or(TimeZone::UTC);
    let Some((then, now)) = in_zone(at, &zone).zip(in_zone(now, &zone)) else {
        return at.to_string();
    };
    let day = if then.date() == now.date() {
        ""
    } else if then.year() == now.year() {
        " on %b %-d"
    } else {
        " on %b %-d, %Y"
    };
    then.strftime(&format!("%H:%M %Z{day}")).to_string()
}

/// For a column: `03:15`, or `Jan 3 03:15` for another day.
pub fn short_clock_time(at: Timestamp, now: Timestamp, zone: &str) -> String {
    let zone = read_zone(zone).unwrap_or(TimeZone::UTC);
    let Some((then, now)) = in_zone(at, &zone).zip(in_zone(now, &zone)) else {
        return at.to_string();
    };
    then.strftime(if then.date() == now.date() { "%H:%M" } else { "%b %-d %H:%M" }).to_string()
}

pub fn with_clock_times(text: &str, now: Timestamp, zone: &str) -> String {
    let (mut shown, mut before) = (String::with_capacity(text.len()), "");
    for word in text.split_inclusive(' ') {
        let bare = word.trim_end_matches([' ', ':', ';', ',', '.', ')']);
        let at = BEFORE_A_TIME.contains(&before).then(|| Timestamp::from_rfc3339(bare).ok());
        match at.flatten().filter(|at| at.to_string() == bare) {
            Some(at) => shown.extend([&clock_time(at, now, zone), &word[bare.len()..]]),
            None => shown.push_str(word),
        }
        before = bare;
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_times_become_clock_times_and_quoted_ones_stay() {
        let now = Timestamp::from_rfc3339("2027-01-04T23:30:00Z").unwrap();
        for (text, zone, expected) in [
            ("since 2027-01-04T02:15:07.250Z: audit", "", "since 02:15 UTC: audit"),
            ("by 2027-01-04T02:15:00.000Z;", "Europe/Berlin", "by 03:15 CET on Jan 4;"),
            ("until 2026-07-01T12:00:00.000Z.", "No/Where", "until 12:00 UTC on Jul 1, 2026."),
            ("said: 2027-01-04T02:15:07.250Z oops", "", "said: 2027-01-04T02:15:07.250Z oops"),
            ("failed at 2027-01-04T02:15:07+01:00", "", "failed at 2027-01-04T02:15:07+01:00"),
        ] {
            assert_eq!(with_clock_times(text, now, zone), expected);
        }
    }
}
