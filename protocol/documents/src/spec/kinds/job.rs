//! `job`: jobs that have to check in. The leader evaluates it.

use crate::{
    Jobs,
    parse::{
        forms::{SHA256, SHORT_TEXT, TEXT, no_reason},
        reader::Reader,
        table::{number, one_or_more},
    },
    probe::RunTime,
    schema::{DURATION, DURATION_MAX, DURATION_OR_ZERO, Form, Table, Value, table, words},
    spec::kind::{Kind, Secrets},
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
const OF_A_JOB: [&str; 11] = [
    "harmless_exit_codes",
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

const RULE: Value = Value::Choice(&words(&RULES));

const RUN_TIME: Value =
    Value::Text(&Form::new("a duration from 1s to 365d, or \"learned\"", |text| {
        no_reason(run_time(text).is_some())
    }));

pub(crate) const JOB: Value = Value::Text(&Form::new("the name of a job", |text| {
    let reason = "use 1 to 100 letters, digits, \"-\", \"_\" and \".\", not beginning with \".\"";
    if is_slug(text) { Ok(()) } else { Err(reason.to_owned()) }
}));

table! {
    KEYS = "[[check]]" => JobSpec {
        jobs: Jobs = jobs,
        harmless_exit_codes: Vec<u8> = |check| Some(exit_codes(check)),
        run_time: Option<RunTime> = |check| Some(check.text("run_time").and_then(run_time)),
    };
    /// The name of a job that has to check in; or the labels of jobs that were registered by a request.
    job: Value::Either(&JOB, &Value::Selector), example = "nightly-backup";
    /// The time between two check-ins of the job. Default: `1d`.
    period: DURATION, needs = "job", example = "1d";
    /// When the job runs, as in a crontab. A list has one entry for each line.
    cron: Value::OneOrMore(&TEXT), needs = "job", example = "30 2 * * *";
    /// When the job runs, as in a systemd timer. A list has one entry for each `OnCalendar`.
    on_calendar: Value::OneOrMore(&TEXT), needs = "job", example = "Mon..Fri 18:30";
    /// Learns when the job has to check in.
    learned: Value::Either(&RULE, &Value::Table(&LEARNED)), needs = "job", example = "arrivals";
    /// The time zone of `cron` or `on_calendar`.
    time_zone: TEXT, default = "UTC", needs = "job", example = "Europe/Paris";
    /// How late the job may be. Default: `1h`, or `0s` with `learned`.
    grace: DURATION_OR_ZERO, needs = "job", example = "1h";
    /// How long the job may run after it has reported its start. Default: `grace`.
    run_time: RUN_TIME, needs = "job", example = "30m";
    /// Reports a job whose check-ins become irregular, even if none of them is late.
    regular -> bool: Value::Boolean, default = "false", needs = "job";
    /// The host on which the job runs, and on which it is repaired.
    host: TEXT, needs = "job", example = "db-1";
    /// The account on `host` that may report the job with `hearten job run`. Root always may.
    user: SHORT_TEXT, since = 6, needs = "job", example = "postgres";
    /// The text of the notification about the job.
    alert_text: TEXT, needs = "job", example = "The backup is missing.";
    /// The SHA-256 of a UUID that the job may use instead of its name, as at Healthchecks.io.
    uuid_sha256 -> Option<[u8; 32]>: SHA256, needs = "job";
    /// Exit codes that count as a success, like 0.
    harmless_exit_codes: Value::List(&Value::Number { min: 1, max: 255 }, 255), since = 7, needs = "job", example = "[24]";
    /// How long a job has to fail before this is a problem.
    failing_for -> Duration: DURATION_OR_ZERO, default = "0s", needs = "job", example = "2m";
    /// Jobs that were registered by a request are forgotten after this time without a check-in.
    forget_after -> Option<Duration>: Value::Duration { min: Duration::from_secs(3_600), max: DURATION_MAX },
        needs = "job", example = "7d";
}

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

impl Kind for JobSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }

    fn validate(reader: &mut Reader<'_, '_>) {
        for key in OF_A_JOB {
            if reader.has(key) && reader.entries("job").next().is_some() {
                let message =
                    format!("\"{key}\" has no effect for jobs that are registered by requests");
                reader.complain(key, &message, Some("leave it out, or write job = \"NAME\""));
            }
        }
    }
}

fn jobs(reader: &mut Reader<'_, '_>) -> Option<Jobs> {
    let declared = reader.value("job")?.is_str();
    if declared && reader.has("forget_after") {
        let message = "\"forget_after\" has no effect for a job that its check declares";
        reader.complain("forget_after", message, Some("leave it out"));
    }
    Some(if declared {
        Jobs::Job(Box::new(registration(reader)?))
    } else {
        Jobs::Those(reader.selector("job"))
    })
}

fn exit_codes(reader: &Reader<'_, '_>) -> Vec<u8> {
    let values = reader.value("harmless_exit_codes").into_iter().flat_map(one_or_more);
    values.filter_map(|value| number(value.as_integer()?)?.try_into().ok()).collect()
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
    if reader.has("user") && !reader.has("host") {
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
    if let Some(key) = written.first().filter(|_| !older_formats::accept(&schedule)) {
        reader.needs_format(6, key);
    }
    let grace = if reader.has("learned") { Duration::ZERO } else { usual.grace };
    Some(JobSchedule { schedule, grace: reader.duration("grace").unwrap_or(grace) })
}

/// One expression, or a list of them.
fn expression(reader: &mut Reader<'_, '_>, key: &'static str) -> Option<String> {
    if !reader.value(key)?.is_str() {
        reader.needs_format(6, key);
    }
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
