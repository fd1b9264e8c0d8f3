//! Schedules of jobs: a fixed period, a cron expression, a systemd calendar event, or a learned
//! deadline.
//!
//! The leader evaluates cron expressions and calendar events, with the time zones that are built
//! into its program. It commits the resulting time. Other versions can have different time zones,
//! but they get the same ledger.

mod clock_changes;
pub(crate) mod cron;
pub mod older_formats;
pub mod recurring;
pub mod systemd_calendar;
mod systemd_spellings;

use crate::{
    false_alarm_rate::FalseAlarmRate,
    schedule::{
        recurring::{ScheduleError as CronError, read_cron, read_zone},
        systemd_calendar::{Calendar, CalendarError},
    },
    time::Timestamp,
};
use cron::CronLine;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use std::{ops::RangeInclusive, time::Duration};

const EXPRESSION_BYTES_MAX: usize = 200;

/// Separates the expressions of a job that runs at the times of each of them.
pub const SEPARATOR: &str = "; ";

/// A valid schedule occurs after this time. It is fixed, so that all hosts judge alike.
const VALID_FROM: Timestamp = Timestamp::from_millis(1_767_225_600_000);

/// Allowed rates of false alarms: one in 10 to one in 1,000,000,000.
pub const ONE_IN: RangeInclusive<u32> = 10..=1_000_000_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Schedule {
    /// At most this long after the previous check-in.
    Every { period: Duration },
    /// Minute, hour, day of the month, month, day of the week.
    Cron { expression: String, time_zone: String },
    /// A calendar event as in systemd's `OnCalendar=`.
    Calendar {
        expression: String,
        /// Used if the event itself doesn't name a time zone.
        time_zone: String,
    },
    /// Learned from earlier check-ins. The learned state is stored with the job.
    Learned { by: DeadlineModel },
}

/// How the deadline of a job is learned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeadlineModel {
    /// From the intervals between all events of the job; see `anomaly::Arrivals`.
    Arrivals {
        one_in: FalseAlarmRate,
        /// The deadline is at least this long after an event.
        at_least: Duration,
    },
    /// With the rule of `PaceHB`; see `anomaly::PaceHb`.
    PaceHb,
    /// Like [`DeadlineModel::Arrivals`], with a maximum.
    Within {
        one_in: FalseAlarmRate,
        /// The deadline is at least this long after an event.
        at_least: Duration,
        /// The deadline is at most this long after an event, even if too little is known to learn
        /// it.
        at_most: Duration,
    },
}

impl DeadlineModel {
    pub const ONE_IN: FalseAlarmRate = FalseAlarmRate::new(10_000);

    /// Default for the minimum time until a job is missed.
    pub const AT_LEAST: Duration = Duration::from_secs(30);

    pub const USUAL: Self = Self::Arrivals { one_in: Self::ONE_IN, at_least: Self::AT_LEAST };

    /// Hearten's own model with these settings.
    pub const fn arrivals(
        one_in: FalseAlarmRate,
        at_least: Duration,
        at_most: Option<Duration>,
    ) -> Self {
        match at_most {
            Some(at_most) => Self::Within { one_in, at_least, at_most },
            None => Self::Arrivals { one_in, at_least },
        }
    }

    pub fn check(&self) -> Result<(), ScheduleError> {
        let (one_in, at_least, at_most) = match *self {
            Self::Arrivals { one_in, at_least } => (one_in, at_least, None),
            Self::Within { one_in, at_least, at_most } => (one_in, at_least, Some(at_most)),
            Self::PaceHb => return Ok(()),
        };
        if !ONE_IN.contains(&one_in.many()) {
            return Err(ScheduleError::OneIn);
        }
        if at_least.max(at_most.unwrap_or_default()) > SPAN_MAX {
            return Err(ScheduleError::TooLong);
        }
        if at_most.is_some_and(|at_most| at_most.is_zero() || at_most < at_least) {
            return Err(ScheduleError::AtMost);
        }
        Ok(())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ScheduleError {
    #[error("the period must be at least {PERIOD_MIN:?}")]
    TooShort,
    #[error("periods and grace times must not be longer than one year")]
    TooLong,
    #[error("the rate of false alarms must be one in {} to one in {}", ONE_IN.start(), ONE_IN.end())]
    OneIn,
    #[error("at_most must be longer than zero and not shorter than at_least")]
    AtMost,
    #[error(
        "the expressions together, and the time zone, must not be longer than {EXPRESSION_BYTES_MAX} bytes"
    )]
    Expression,
    #[error("{0}")]
    Cron(#[from] CronError),
    #[error("{0}")]
    Calendar(#[from] CalendarError),
}

impl Schedule {
    /// Validates the schedule. It must occur at least once.
    pub fn check(&self) -> Result<(), ScheduleError> {
        self.check_size()?;
        match self {
            Self::Every { period } if *period < PERIOD_MIN => return Err(ScheduleError::TooShort),
            Self::Every { period } if *period > SPAN_MAX => return Err(ScheduleError::TooLong),
            Self::Every { .. } | Self::Learned { .. } => return Ok(()),
            Self::Cron { .. } | Self::Calendar { .. } => {}
        }
        // What a release has accepted stays valid, even if the clock skips all of its times.
        let comes = Due::read(self)?.after(VALID_FROM).is_some() || older_formats::accept(self);
        comes.then_some(()).ok_or(ScheduleError::Cron(CronError::Never))
    }

    /// Validates only what all replicas judge alike. Known time zones can differ between versions.
    pub fn check_size(&self) -> Result<(), ScheduleError> {
        match self {
            Self::Every { .. } => Ok(()),
            Self::Learned { by } => by.check(),
            Self::Cron { expression, time_zone } | Self::Calendar { expression, time_zone } => {
                if expression.len().max(time_zone.len()) > EXPRESSION_BYTES_MAX {
                    return Err(ScheduleError::Expression);
                }
                Ok(())
            }
        }
    }
}

/// A parsed schedule that can be evaluated many times.
#[derive(Debug, Clone)]
pub enum Due {
    Every(Duration),
    Calendar(Box<Calendar>, TimeZone),
    Learned,
    CronLine(Box<CronLine>, TimeZone),
    /// At the times of all these schedules. Without any, it never occurs.
    Several(Vec<Self>),
}

impl Due {
    pub fn read(schedule: &Schedule) -> Result<Self, ScheduleError> {
        match schedule {
            Schedule::Every { period } => Ok(Self::Every(*period)),
            Schedule::Cron { expression, time_zone } => Self::read_each(expression, |line| {
                Ok(Self::CronLine(Box::new(read_cron(line)?), read_zone(time_zone)?))
            }),
            Schedule::Calendar { expression, time_zone } => Self::read_each(expression, |event| {
                let (calendar, zone) = Calendar::read(event)?;
                let zone = read_zone(zone.as_ref().unwrap_or(time_zone))?;
                Ok(Self::Calendar(Box::new(calendar), zone))
            }),
            Schedule::Learned { .. } => Ok(Self::Learned),
        }
    }

    fn read_each(
        expression: &str,
        read: impl Fn(&str) -> Result<Self, ScheduleError>,
    ) -> Result<Self, ScheduleError> {
        if !expression.contains(SEPARATOR) {
            return read(expression);
        }
        expression.split(SEPARATOR).map(read).collect::<Result<_, _>>().map(Self::Several)
    }

    /// Returns the first time after this one. Returns `None` if the schedule never occurs again, or
    /// if the deadline is learned.
    pub fn after(&self, moment: Timestamp) -> Option<Timestamp> {
        self.next_run(moment, moment)
    }

    /// Like [`Self::after`], for a job that has existed since `since`. It may be the end of a long
    /// run that arrives in the repeated hour of autumn, and systemd doesn't start that job again.
    pub fn next_run(&self, moment: Timestamp, since: Timestamp) -> Option<Timestamp> {
        let instant = |at: Timestamp| {
            jiff::Timestamp::from_millisecond(i64::try_from(at.millis()).ok()?).ok()
        };
        let found = match self {
            Self::Every(period) => return Some(moment.plus(*period)),
            Self::Learned => return None,
            Self::Several(all) => {
                return all.iter().filter_map(|due| due.next_run(moment, since)).min();
            }
            Self::CronLine(line, zone) if line.has_fixed_time() => {
                clock_changes::fixed_job(instant(moment)?, zone, |wall| line.next_after(wall))
            }
            Self::CronLine(line, zone) => {
                clock_changes::wildcard_job(instant(moment)?, zone, |wall| line.next_after(wall))
            }
            Self::Calendar(calendar, zone) => {
                let since = instant(since)?;
                let has_run = |first| first > since && !calendar.runs_every_hour();
                let next = |wall| calendar.next_after(wall);
                clock_changes::timer(instant(moment)?, zone, next, has_run)
            }
        };
        u64::try_from(found?.as_millisecond()).ok().map(Timestamp::from_millis)
    }
}

/// Minimum time between two check-ins. Same as in GoTel.
pub const PERIOD_MIN: Duration = Duration::from_secs(10);

/// Maximum period, grace time and snooze: one year. Same as in Healthchecks.
pub const SPAN_MAX: Duration = Duration::from_secs(365 * 86_400);

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Timestamp {
        Timestamp::from_rfc3339(text).unwrap()
    }

    fn cron(expression: &str, zone: &str) -> Schedule {
        Schedule::Cron { expression: expression.to_owned(), time_zone: zone.to_owned() }
    }

    fn calendar(expression: &str, zone: &str) -> Schedule {
        Schedule::Calendar { expression: expression.to_owned(), time_zone: zone.to_owned() }
    }

    fn after(schedule: &Schedule, moment: &str) -> String {
        Due::read(schedule).unwrap().after(at(moment)).unwrap().to_string()
    }

    #[test]
    fn schedule_follows_the_local_time_of_its_time_zone() {
        let nightly = cron("30 2 * * *", "Europe/Paris");
        assert_eq!(after(&nightly, "2026-01-10T00:00:00Z"), "2026-01-10T01:30:00.000Z");
        assert_eq!(after(&nightly, "2026-01-10T01:30:00Z"), "2026-01-11T01:30:00.000Z");
        assert_eq!(after(&nightly, "2026-07-10T00:00:00Z"), "2026-07-10T00:30:00.000Z");
        let weekdays = calendar("Mon..Fri 18:30", "Europe/Paris");
        assert_eq!(after(&weekdays, "2026-01-09T17:30:00Z"), "2026-01-12T17:30:00.000Z");
        // The event's own time zone takes precedence.
        let message = calendar("*-*-* 06:00 America/New_York", "Europe/Paris");
        assert_eq!(after(&message, "2026-01-10T00:00:00Z"), "2026-01-10T11:00:00.000Z");
    }

    #[test]
    fn clock_changes_are_handled_like_the_scheduler() {
        let (cron, timer) = (|line| cron(line, "Europe/Paris"), |on| calendar(on, "Europe/Paris"));
        // Both changes are at 01:00 UTC.
        for (schedule, moment, due) in [
            (cron("30 2 * * *"), "2026-03-29T00:00", "2026-03-29T01:00"),
            (cron("*/15 2 * * *"), "2026-03-29T00:00", "2026-03-30T00:00"),
            (timer("02:30"), "2026-03-29T00:00", "2026-03-30T00:30"),
            (timer("hourly"), "2026-03-29T00:00", "2026-03-29T01:00"),
            (cron("30 2 * * *"), "2026-10-25T00:30", "2026-10-26T01:30"),
            (cron("0-59 2 * * *"), "2026-10-25T01:10", "2026-10-26T01:00"),
            (cron("*/5 * * * *"), "2026-10-25T00:55", "2026-10-25T01:00"),
            (cron("*/5 * * * *"), "2026-10-25T01:10", "2026-10-25T01:15"),
            (timer("*:0/5"), "2026-10-25T00:55", "2026-10-25T02:00"),
            (timer("*:0/5"), "2026-10-25T01:10", "2026-10-25T01:15"),
            (timer("02:30"), "2026-10-25T01:10", "2026-10-25T01:30"),
        ] {
            let next = after(&schedule, &format!("{moment}:00Z"));
            assert_eq!(next, format!("{due}:00.000Z"), "{schedule:?} after {moment}");
        }
    }

    #[test]
    fn long_run_of_a_timer_is_not_expected_again_in_the_repeated_hour() {
        let nightly = Due::read(&calendar("02:30", "Europe/Paris")).unwrap();
        let next = nightly.next_run(at("2026-10-25T01:10:00Z"), at("2026-01-01T00:00:00Z"));
        assert_eq!(next, Some(at("2026-10-26T01:30:00Z")));
    }

    #[test]
    fn several_expressions_are_due_at_the_earliest() {
        let twice = calendar("17:30; 12:00", "UTC");
        assert_eq!(after(&twice, "2026-01-10T00:00:00Z"), "2026-01-10T12:00:00.000Z");
        assert_eq!(after(&twice, "2026-01-10T12:00:00Z"), "2026-01-10T17:30:00.000Z");
    }

    #[test]
    fn invalid_or_impossible_schedule_is_rejected() {
        assert_eq!(cron("0 3 29 2 *", "UTC").check(), Ok(()));
        assert!(matches!(cron("0 3 30 2 *", "UTC").check(), Err(ScheduleError::Cron(_))));
        assert!(matches!(cron("often", "UTC").check(), Err(ScheduleError::Cron(_))));
        assert!(matches!(cron("0 3 * * *", "Mars/Base").check(), Err(ScheduleError::Cron(_))));
        assert!(matches!(cron(&"*".repeat(300), "UTC").check(), Err(ScheduleError::Expression)));
        assert!(matches!(calendar("*-02-30", "UTC").check(), Err(ScheduleError::Cron(_))));
        assert!(matches!(calendar("whenever", "UTC").check(), Err(ScheduleError::Calendar(_))));
        assert!(matches!(calendar("daily Mars/Base", "UTC").check(), Err(ScheduleError::Cron(_))));
    }
}
