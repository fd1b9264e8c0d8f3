//! The periods of a maintenance. Formats 4 and 5 read its cron line with another parser.

use protocol_documents::Schedule;
use protocol_types::{
    feature::Feature, format::Format, schedule::older_formats::next_of_line, time::Timestamp,
};

/// Like [`Schedule::covers`], as all hosts of a mesh with this format compute it.
pub fn covers(schedule: &Schedule, at: Timestamp, format: Format) -> Option<Timestamp> {
    if format.has(Feature::MoreForms) {
        schedule.covers(at)
    } else {
        schedule.covers_by(at, next_of_line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn last_day_of_december_counts_when_all_hosts_know_it() {
        let (cron, time_zone) = ("0 2 L * *".to_owned(), "UTC".to_owned());
        let monthly = Schedule::Recurring { cron, time_zone, lasts: Duration::from_secs(3_600) };
        let counts = |at, format| {
            covers(&monthly, Timestamp::from_rfc3339(at).unwrap(), Format(format)).is_some()
        };
        assert!(counts("2026-12-31T02:30:00Z", 6) && counts("2026-11-30T02:30:00Z", 5));
        assert!(!counts("2026-12-31T02:30:00Z", 5));
    }
}
