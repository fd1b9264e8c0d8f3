//! `[[maintenance]]`: times when nothing is repaired on some hosts.

use super::{
    forms::{NAME, TEXT, TIME},
    reader::Reader,
};
use crate::{
    Maintenance, Schedule,
    schema::{DURATION, Value, table},
};
use protocol_types::{
    schedule::{
        older_formats,
        recurring::{ScheduleError, check_recurring},
    },
    time::Timestamp,
};

table! {
    /// During maintenance, nothing is repaired, and silent hosts open no incident.
    MAINTENANCE = "[[maintenance]]" => Maintenance = maintenance;
    /// The name of the maintenance.
    name: NAME, required = true, example = "backups";
    /// The hosts. Default: all hosts.
    where: Value::Selector, example = "{ role = \"db\" }";
    /// The reason, which is shown in the status.
    reason: TEXT, example = "weekly backups";
    /// The beginning of a single maintenance.
    from: TIME, needs = "until", example = "2026-12-24T18:00:00Z";
    /// The end of a single maintenance.
    until: TIME, needs = "from", example = "2026-12-25T06:00:00Z";
    /// When a recurring maintenance begins, as in a crontab.
    cron: TEXT, needs = "lasts", example = "30 2 * * 0";
    /// The time zone of `cron`.
    time_zone: TEXT, default = "UTC", needs = "cron", example = "Europe/Paris";
    /// How long a recurring maintenance lasts.
    lasts: DURATION, needs = "cron", example = "2h";
}

fn maintenance(reader: &mut Reader<'_, '_>) -> Option<Maintenance> {
    let once = reader.has("from") || reader.has("until");
    if once == reader.has("cron") {
        let hint = "write cron = \"0 3 * * 0\" and lasts = \"2h\", or from = … and until = …";
        reader.complain("cron", "it must be either single or recurring", Some(hint));
        return None;
    }
    let schedule = if once {
        let time = |key| Timestamp::from_rfc3339(reader.text(key)?).ok();
        let (from, until) = (time("from")?, time("until")?);
        if until <= from {
            reader.complain("until", "\"until\" must be later than \"from\"", None);
        }
        Schedule::Once { from, until }
    } else {
        recurring(reader)?
    };
    let reason = reader.string("reason").unwrap_or_default();
    Some(Maintenance {
        name: reader.name("name")?,
        selector: reader.selector("where"),
        schedule,
        reason,
    })
}

/// Reads `cron`, `time_zone` and `lasts`.
pub(super) fn recurring(reader: &mut Reader<'_, '_>) -> Option<Schedule> {
    let (cron, time_zone) = (reader.string("cron")?, reader.string("time_zone")?);
    if let Err(error) = check_recurring(&cron, &time_zone) {
        let key = match error {
            ScheduleError::TimeZone(_) => "time_zone",
            ScheduleError::Cron(_) | ScheduleError::Never => "cron",
        };
        reader.complain(key, &format!("\"{key}\": {error}"), None);
    }
    if !older_formats::accept_cron(&cron) {
        reader.needs_format(6, "cron");
    }
    Some(Schedule::Recurring { cron, time_zone, lasts: reader.duration("lasts")? })
}
