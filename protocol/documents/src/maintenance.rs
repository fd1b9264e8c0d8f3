//! Maintenance: periods in which nothing is repaired on some hosts, once or recurring.

use crate::Selector;
use jiff::civil::DateTime;
use protocol_types::{
    id::Name,
    schedule::recurring::{read_cron, read_zone, wall_clock},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

pub use protocol_types::schedule::recurring::{ScheduleError, check_recurring};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Maintenance {
    pub name: Name,
    pub selector: Selector,
    pub schedule: Schedule,
    pub reason: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Schedule {
    Once {
        from: Timestamp,
        until: Timestamp,
    },
    Recurring {
        /// Minute, hour, day of the month, month, day of the week.
        cron: String,
        /// Name of the time zone, such as `Europe/Paris`. Default: UTC.
        time_zone: String,
        /// Duration of each period, in local time.
        lasts: Duration,
    },
}

/// The operators' permission to start maintenance without a signature, through Alertmanager's API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SilencePolicy {
    /// The hosts that may accept silences.
    pub via: Vec<Name>,
    /// The hosts whose problems can be silenced.
    pub selector: Selector,
    pub longest: Duration,
}

impl Schedule {
    /// Returns when the current maintenance period ends, or `None` if there is none at this time.
    ///
    /// Recurring schedules use the time zones that are built into this program, not those of the
    /// host. Every replica must get the same result. They follow local time, so a period takes
    /// longer in the night when the clock is set back.
    pub fn covers(&self, at: Timestamp) -> Option<Timestamp> {
        self.covers_by(at, |cron, after| read_cron(cron).ok()?.next_after(after))
    }

    /// Like [`Self::covers`], with another search for the next time of a cron line.
    pub fn covers_by(
        &self,
        at: Timestamp,
        next: fn(&str, DateTime) -> Option<DateTime>,
    ) -> Option<Timestamp> {
        match self {
            Self::Once { from, until } => (*from <= at && at < *until).then_some(*until),
            Self::Recurring { cron, time_zone, lasts } => {
                let zone = read_zone(time_zone).ok()?;
                let wall = wall_clock(at, &zone)?;
                // A period that began earlier than this has ended.
                let earliest = wall.checked_sub(*lasts).ok()?;
                let begin = next(cron, earliest)?;
                let end = begin.checked_add(*lasts).ok()?;
                if !(begin <= wall && wall < end) {
                    return None;
                }
                let until = end.to_zoned_datetime(zone).ok()?.timestamp().as_millisecond();
                // If the clock skips an hour, the computed end can lie in the past.
                Some(Timestamp::from_millis(u64::try_from(until).ok()?.max(at.millis() + 1)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Timestamp {
        Timestamp::from_rfc3339(text).unwrap()
    }

    fn nightly(time_zone: &str) -> Schedule {
        Schedule::Recurring {
            cron: "30 2 * * *".to_owned(),
            time_zone: time_zone.to_owned(),
            lasts: Duration::from_secs(3_600),
        }
    }

    #[test]
    fn recurring_maintenance_follows_the_local_time_of_its_time_zone() {
        let paris = nightly("Europe/Paris");
        // Paris is one hour ahead of UTC in winter, and two hours in summer.
        assert_eq!(paris.covers(at("2026-01-10T01:29:59Z")), None);
        assert_eq!(paris.covers(at("2026-01-10T01:30:00Z")), Some(at("2026-01-10T02:30:00Z")));
        assert_eq!(paris.covers(at("2026-01-10T02:29:59Z")), Some(at("2026-01-10T02:30:00Z")));
        assert_eq!(paris.covers(at("2026-01-10T02:30:00Z")), None);
        assert_eq!(paris.covers(at("2026-07-10T00:45:00Z")), Some(at("2026-07-10T01:30:00Z")));
        assert!(nightly("UTC").covers(at("2026-07-10T02:45:00Z")).is_some());
        // The clock skips this hour: nothing panics, and the maintenance ends.
        for minute in 0..180 {
            let moment = at("2026-03-29T00:00:00Z").plus(Duration::from_secs(60 * minute));
            if let Some(until) = paris.covers(moment) {
                assert!(until > moment, "{moment}");
            }
        }
    }

    #[test]
    fn invalid_or_impossible_recurring_maintenance_is_rejected() {
        assert_eq!(check_recurring("0 3 * * 0", "Europe/Paris"), Ok(()));
        assert_eq!(check_recurring("0 3 29 2 *", "UTC"), Ok(()));
        assert_eq!(check_recurring("0 3 30 2 *", "UTC"), Err(ScheduleError::Never));
        assert!(matches!(check_recurring("often", "UTC"), Err(ScheduleError::Cron(_))));
        assert!(matches!(check_recurring("0 3 * * * UTC", "UTC"), Err(ScheduleError::Cron(_))));
        assert!(matches!(check_recurring("0 3 * * *", "Mars"), Err(ScheduleError::TimeZone(_))));
    }

    #[test]
    fn one_time_maintenance_covers_only_its_own_period() {
        let once =
            Schedule::Once { from: at("2026-01-01T00:00:00Z"), until: at("2026-01-01T01:00:00Z") };
        assert_eq!(once.covers(at("2025-12-31T23:59:59Z")), None);
        assert!(once.covers(at("2026-01-01T00:59:59Z")).is_some());
        assert_eq!(once.covers(at("2026-01-01T01:00:00Z")), None);
    }
}
