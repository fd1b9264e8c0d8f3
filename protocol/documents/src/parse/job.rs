//! `job = "nightly-backup"` and the keys beside it: a job that has to check in.

use super::{forms::no_reason, reader::Reader};
use crate::{
    JobProbe, Jobs,
    probe::RunTime,
    schema::{DURATION, DURATION_OR_ZERO, Form, Value, table, words},
};
use protocol_learning::FalseAlarmRate;
use protocol_types::{
    job::{
        DeadlineModel, JobEvent, JobRegistration, JobSchedule, ONE_IN, Schedule, ScheduleError,
        WordError, is_slug,
    },
    schedule::{SEPARATOR, SPAN_MAX, older_formats, recurring::ScheduleError as CronError},
    time::{format_span, parse_span},
};
use std::time::Duration;

/// Keys that only apply to a job that its check declares.
pub(super) const OF_A_JOB: [&str; 10] = [
    "period",
    "cron",
    "on_calendar",
    "learned",
    "time_zone",
    "grace",
    "host",
    "user",
    "alert_text",
    "uuid_sha256",
];

/// The keys that say when a job has to check in.
const SCHEDULES: [&str; 4] = ["period", "cron", "on_calendar", "learned"];

const RULES: [(&str, DeadlineModel); 2] =
    [("arrivals", DeadlineModel::USUAL), ("pacehb", DeadlineModel::PaceHb)];

pub(super) const RULE: Value = Value::Choice(&words(&RULES));

pub(super) const JOB: Value = Value::Text(&Form::new("the name of a job", |text| {
    let reason = "use 1 to 100 letters, digits, \"-\", \"_\" and \".\", not beginning with \".\"";
    if is_slug(text) { Ok(()) } else { Err(reason.to_owned()) }
}));

pub(super) const RUN_TIME: Value =
    Value::Text(&Form::new("a duration from 1s to 365d, or \"learned\"", |text| {
        no_reason(run_time(text).is_some())
    }));

table! {
    /// How a deadline is learned from the times of earlier check-ins.
    LEARNED = "learned";
    /// One in so many check-ins may be reported as missing by mistake.
    one_in: Value::Number { min: *ONE_IN.start(), max: *ONE_IN.end() }, default = "10000";
    /// The shortest time without a check-in that can be reported.
    at_least: DURATION_OR_ZERO, default = "30s";
    /// The longest time without a check-in that is accepted. Default: no limit.
    at_most: DURATION, example = "1h";
}

pub(super) fn job(reader: &mut Reader<'_, '_>) -> Option<JobProbe> {
    let declared = reader.value("job")?.is_str();
    if declared && reader.has("forget_after") {
        let message = "\"forget_after\" has no effect for a job that its check declares";
        reader.complain("forget_after", message, Some("leave it out"));
    }
    let jobs = if declared {
        Jobs::Job(Box::new(registration(reader)?))
    } else {
        Jobs::Those(reader.selector("job"))
    };
    Some(JobProbe {
        jobs,
        failing_for: reader.duration("failing_for")?,
        forget_after: reader.duration("forget_after"),
        uuid: reader.sha256("uuid_sha256"),
        run_time: reader.text("run_time").and_then(run_time),
        regular: reader.boolean("regular"),
    })
}

fn run_time(text: &str) -> Option<RunTime> {
    if text == "learned" {
        return Some(RunTime::Learned);
    }
    let limit = parse_span(text).ok()?;
    (Duration::from_secs(1)..=SPAN_MAX).contains(&limit).then_some(RunTime::AtMost(limit))
}

fn registration(reader: &mut Reader<'_, '_>) -> Option<JobRegistration> {
    let name = reader.text("job")?;
    let mut job = JobRegistration::new(name, schedule(reader)?);
    job.labels.insert("job".to_owned(), name.to_owned());
    job.labels.extend(reader.string("host").map(|host| ("host".to_owned(), host)));
    if reader.has_newer(&["user"]) && !reader.has("host") {
        let hint = "each host has its own accounts, so write host = \"NAME\"";
        reader.complain("user", "\"user\" needs \"host\"", Some(hint));
    }
    job.labels.extend(reader.string("user").map(|user| ("user".to_owned(), user)));
    job.text = reader.string("alert_text").unwrap_or_default();
    if let Err(error) = JobEvent::Reserve(job.clone()).check() {
        let key = match &error {
            WordError::Schedule(ScheduleError::Cron(CronError::TimeZone(_))) => "time_zone",
            WordError::Schedule(_) => match &job.pace.schedule {
                Schedule::Every { .. } => "period",
                Schedule::Cron { .. } => "cron",
                Schedule::Calendar { .. } => "on_calendar",
                Schedule::Learned { .. } => "learned",
            },
            WordError::Text => "alert_text",
            WordError::Labels => "host",
            WordError::Span => "grace",
            WordError::Name | WordError::Body => "job",
        };
        reader.complain(key, &format!("\"{key}\": {error}"), None);
        return None;
    }
    Some(job)
}

fn schedule(reader: &mut Reader<'_, '_>) -> Option<JobSchedule> {
    let written: Vec<&'static str> = SCHEDULES.into_iter().filter(|key| reader.has(key)).collect();
    if let [first, second, ..] = written.as_slice() {
        let message = format!("\"{first}\" and \"{second}\" cannot be combined");
        reader.complain(second, &message, Some("a job has one schedule"));
        return None;
    }
    let time_zone = reader.string("time_zone")?;
    if reader.has("time_zone") && !reader.has("cron") && !reader.has("on_calendar") {
        let message = "\"time_zone\" has no effect without \"cron\" or \"on_calendar\"";
        reader.complain("time_zone", message, None);
    }
    let usual = JobSchedule::USUAL;
    let schedule = match written.first() {
        None => usual.schedule,
        Some(&"period") => Schedule::Every { period: reader.duration("period")? },
        Some(&"cron") => Schedule::Cron { expression: expression(reader, "cron")?, time_zone },
        Some(&"on_calendar") => {
            Schedule::Calendar { expression: expression(reader, "on_calendar")?, time_zone }
        }
        Some(_) => Schedule::Learned { by: learned(reader)? },
    };
    if let Some(key) = written.first() {
        reader.note_newer_unless(older_formats::accept(&schedule), key);
    }
    let grace = if reader.has("learned") { Duration::ZERO } else { usual.grace };
    Some(JobSchedule { schedule, grace: reader.duration("grace").unwrap_or(grace) })
}

/// One expression, or a list of them.
fn expression(reader: &mut Reader<'_, '_>, key: &'static str) -> Option<String> {
    reader.note_newer_unless(reader.value(key)?.is_str(), key);
    Some(reader.texts(key).join(SEPARATOR))
}

fn learned(reader: &mut Reader<'_, '_>) -> Option<DeadlineModel> {
    let Some(mut table) = reader.table("learned") else { return reader.choice("learned", &RULES) };
    let (at_least, at_most) = (table.duration("at_least")?, table.duration("at_most"));
    if at_most.is_some_and(|at_most| at_most < at_least) {
        let message =
            format!("\"at_most\" must not be shorter than \"at_least\", {}", format_span(at_least));
        table.complain("at_most", &message, None);
        return None;
    }
    let one_in = FalseAlarmRate::new(table.number("one_in")?);
    Some(DeadlineModel::arrivals(one_in, at_least, at_most))
}
