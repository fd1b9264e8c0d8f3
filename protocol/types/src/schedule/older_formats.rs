//! How the releases of formats 4 and 5 read schedules.
//!
//! Every host reads a document itself. So a mesh must refuse all other schedules until it has
//! format 6.
//!
//! These releases parse cron lines with `cronexpr`. Their log entries must replay with its results,
//! even the wrong ones, so it stays for them. Later formats use the parser in `cron.rs`.

use super::{Calendar, Schedule};
use cronexpr::MakeTimestamp;
use jiff::{Timestamp, civil, tz::Offset};

/// These releases accept a schedule that occurs soon after this day.
const FIRST_DAY: civil::DateTime = civil::date(2026, 1, 1).at(0, 0, 0, 0);

/// They search this far for a calendar event.
const LAST_DAY: civil::Date = civil::date(2035, 1, 7);

pub fn accept(schedule: &Schedule) -> bool {
    match schedule {
        Schedule::Every { .. } | Schedule::Learned { .. } => true,
        Schedule::Cron { expression, .. } => accept_cron(expression),
        Schedule::Calendar { expression, .. } => {
            Calendar::parse(expression).is_ok_and(|(event, _)| {
                event.next_after(FIRST_DAY).is_some_and(|at| at.date() <= LAST_DAY)
            })
        }
    }
}

pub fn accept_cron(line: &str) -> bool {
    next_of_line(line, FIRST_DAY).is_some()
}

/// Their library misses `L` in December.
pub fn next_of_line(line: &str, wall: civil::DateTime) -> Option<civil::DateTime> {
    let crontab = cronexpr::parse_crontab(&format!("{} UTC", line.trim())).ok()?;
    // It has its own version of jiff, so times pass as numbers.
    let after =
        MakeTimestamp::from_nanosecond(Offset::UTC.to_timestamp(wall).ok()?.as_nanosecond());
    let next = crontab.find_next(after.ok()?).ok()?.timestamp().as_second();
    Some(Offset::UTC.to_datetime(Timestamp::from_second(next).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::recurring::check_recurring;
    use proptest::prelude::*;

    const ITEM: &str = "(\\*|\\+?0?[0-9]|[1-5][0-9]|L|SUN|FRI|sat|JAN|DEC)(-([0-9]|[1-5][0-9]|SUN|SAT|DEC))?(/[0-9]|L|W|#[0-6])?";

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4_000))]

        #[test]
        fn line_that_older_formats_accept_stays_valid(
            place in 0..5_usize,
            items in prop::collection::vec(ITEM, 1..3),
        ) {
            let mut fields = ["0", "0", "*", "*", "*"].map(str::to_owned);
            fields[place] = items.join(",");
            let line = fields.join(" ");
            prop_assert!(!accept_cron(&line) || check_recurring(&line, "UTC").is_ok(), "{line}");
        }
    }
}
