//! The format of GoTel's requests: reservations, check-ins, snoozes and check-outs.
//!
//! A reservation can have fields that GoTel doesn't have: `level` (the urgency), `alerters` (who is
//! notified), `host`, `grace` (in the time units of the reservation), and `cron` or `on_calendar`
//! with a `time_zone` instead of a frequency. The descriptive fields become labels, which checks
//! use to select jobs. Documents decide what is done about a job. A check-in can have a `state`,
//! `rid` and `exit_code`.
//!
//! GoTel ignored invalid values, such as an unknown time unit, a frequency of 0 or an empty `app`.
//! Here, each of them is an error.

use node_events::{
    json::{self, like_go as read},
    parsed::ParseError,
};
use protocol::types::{
    job::{
        BAKES_FOR, JobEvent, JobRef, JobRegistration, JobSchedule, Ping, Schedule, Signal,
        shortened,
    },
    schedule::PERIOD_MIN,
    time::Timestamp,
};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::{collections::BTreeMap, time::Duration};

/// `POST /reservation`.
#[derive(Debug, Deserialize)]
struct Reserve {
    app: String,
    #[serde(default)]
    component: String,
    #[serde(default)]
    notify: String,
    #[serde(default)]
    alert_msg: String,
    frequency: Option<u64>,
    time_units: Option<String>,
    #[serde(default)]
    owner: String,
    #[serde(default)]
    level: String,
    #[serde(default)]
    alerters: Alerters,
    #[serde(default)]
    host: String,
    #[serde(default)]
    grace: u64,
    cron: Option<String>,
    on_calendar: Option<String>,
    time_zone: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Alerters {
    One(String),
    Many(Vec<String>),
}

impl Default for Alerters {
    fn default() -> Self {
        Self::Many(Vec::new())
    }
}

/// `POST /checkin`.
#[derive(Debug, Deserialize)]
struct CheckIn {
    app: String,
    #[serde(default)]
    component: String,
    #[serde(default)]
    notes: String,
    state: Option<String>,
    rid: Option<String>,
    exit_code: Option<u8>,
}

/// `POST /snooze`.
#[derive(Debug, Deserialize)]
struct Snooze {
    app: String,
    #[serde(default)]
    component: String,
    duration: u64,
    time_units: String,
}

/// `POST /checkout`.
#[derive(Debug, Deserialize)]
struct Checkout {
    app: String,
    #[serde(default)]
    component: String,
}

/// A parsed request, with its application and component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParsedRequest {
    pub word: JobEvent,
    pub app: String,
    pub component: String,
}

pub fn name(app: &str, component: &str) -> String {
    format!("{app}/{component}")
}

/// Parses a reservation. `uuid` becomes the job's secret if the job is new.
pub fn reservation(body: &[u8], uuid: u128) -> Result<ParsedRequest, ParseError> {
    let reported: Reserve = json::fields(json::value(body).or_else(|error| {
        json::value(&with_comma(body, error.line()))
            .map_err(|_still_wrong| json::explained(error, body))
    })?)?;
    let pace = reported.pace()?;
    let mut labels = BTreeMap::from([
        ("job".to_owned(), name(&reported.app, &reported.component)),
        ("app".to_owned(), reported.app.clone()),
        ("component".to_owned(), reported.component.clone()),
    ]);
    let alerters = match reported.alerters {
        Alerters::One(one) => one,
        Alerters::Many(many) => many.join(","),
    };
    let message = [
        ("notify", reported.notify),
        ("owner", reported.owner),
        ("level", reported.level),
        ("alerters", alerters),
        ("host", reported.host),
        ("time_units", reported.time_units.unwrap_or_default()),
    ];
    for (key, value) in message.into_iter().filter(|(_, value)| !value.is_empty()) {
        labels.insert(key.to_owned(), value);
    }
    let reservation = JobRegistration {
        name: named(&reported.app, &reported.component)?,
        uuid: Some(uuid),
        labels,
        pace,
        text: reported.alert_msg,
        bakes_for: BAKES_FOR,
        only_new: false,
    };
    let word = JobEvent::Reserve(reservation);
    word.check().map_err(|error| ParseError(error.to_string()))?;
    Ok(ParsedRequest { word, app: reported.app, component: reported.component })
}

/// The first example in GoTel's own README, which people copy, lacks a comma between two lines. So
/// this adds one in front of the line with the error.
fn with_comma(body: &[u8], line: usize) -> Vec<u8> {
    let lines = body.split_inclusive(|byte| *byte == b'\n').take(line.saturating_sub(1));
    let (before, after) = body.split_at(lines.map(<[u8]>::len).sum());
    [before, b",", after].concat()
}

/// Parses a reservation from the HTML form.
pub fn form(body: &[u8], uuid: u128) -> Result<ParsedRequest, ParseError> {
    let mut reported = Map::new();
    for (key, value) in form_urlencoded::parse(body).filter(|(_, value)| !value.is_empty()) {
        let number = || value.parse::<u64>().map_or_else(|_| value.as_ref().into(), Value::from);
        let value = if key == "frequency" { number() } else { Value::from(value.as_ref()) };
        reported.insert(key.into_owned(), value);
    }
    reservation(Value::Object(reported).to_string().as_bytes(), uuid)
}

/// Parses a check-in. `at` is the log's time.
pub fn check_in(
    body: &[u8],
    at: Timestamp,
    redact: impl Fn(&str) -> String,
) -> Result<ParsedRequest, ParseError> {
    let reported: CheckIn = read(body)?;
    let signal = match (reported.state.as_deref(), reported.exit_code) {
        (None | Some("success"), None | Some(0)) => Signal::Success,
        (None | Some("fail"), code) => Signal::Fail(code),
        (Some("start"), None) => Signal::Start,
        (Some("log"), None) => Signal::Log,
        (Some("start" | "log" | "success"), Some(code)) => {
            return Err(ParseError(format!("exit_code {code} contradicts the state")));
        }
        (Some(other), _) => {
            return Err(ParseError(format!(
                "state {other:?} is not one of start, success, fail and log"
            )));
        }
    };
    let run =
        reported.rid.as_deref().map(crate::integrations::healthchecks::format::uuid).transpose()?;
    let job = JobRef::Name(named(&reported.app, &reported.component)?);
    let word =
        JobEvent::Ping(Ping { job, at, signal, run, body: shortened(&redact(&reported.notes)) });
    Ok(ParsedRequest { word, app: reported.app, component: reported.component })
}

pub fn snooze(body: &[u8]) -> Result<ParsedRequest, ParseError> {
    let reported: Snooze = read(body)?;
    let lasts = span("duration", reported.duration, &reported.time_units)?;
    let word =
        JobEvent::Snooze { job: JobRef::Name(named(&reported.app, &reported.component)?), lasts };
    word.check().map_err(|error| ParseError(error.to_string()))?;
    Ok(ParsedRequest { word, app: reported.app, component: reported.component })
}

pub fn check_out(body: &[u8]) -> Result<ParsedRequest, ParseError> {
    let reported: Checkout = read(body)?;
    let word = JobEvent::Checkout { job: JobRef::Name(named(&reported.app, &reported.component)?) };
    Ok(ParsedRequest { word, app: reported.app, component: reported.component })
}

impl Reserve {
    fn pace(&self) -> Result<JobSchedule, ParseError> {
        let time_zone = self.time_zone.clone().unwrap_or_else(|| "UTC".to_owned());
        let grace = match (self.grace, &self.time_units) {
            (0, _) => Duration::ZERO,
            (grace, Some(units)) => span("grace", grace, units)?,
            (_, None) => return Err(ParseError("grace needs time_units".to_owned())),
        };
        let schedule = match (self.frequency, &self.cron, &self.on_calendar) {
            (Some(frequency), None, None) => {
                let units = self.time_units.as_deref().unwrap_or_default();
                let period = span("frequency", frequency, units)?;
                if period < PERIOD_MIN {
                    let why = format!("frequency: {PERIOD_MIN:?} is the least");
                    return Err(ParseError(why));
                }
                Schedule::Every { period }
            }
            (None, Some(cron), None) => Schedule::Cron { expression: cron.clone(), time_zone },
            (None, None, Some(event)) => {
                Schedule::Calendar { expression: event.clone(), time_zone }
            }
            (None, None, None) => {
                let why = "missing field `frequency` (or `cron`, or `on_calendar`)";
                return Err(ParseError(why.to_owned()));
            }
            (Some(_), _, _) | (None, Some(_), Some(_)) => {
                let why = "frequency, cron and on_calendar: use only one of them";
                return Err(ParseError(why.to_owned()));
            }
        };
        Ok(JobSchedule { schedule, grace })
    }
}

fn named(app: &str, component: &str) -> Result<String, ParseError> {
    for (key, value) in [("app", app), ("component", component)] {
        if (key == "app" && value.is_empty())
            || value.len() > 120
            || value.chars().any(char::is_control)
        {
            let why = format!("{key} must have 1 to 120 bytes and no control characters");
            return Err(ParseError(why));
        }
    }
    Ok(name(app, component))
}

fn span(key: &str, number: u64, units: &str) -> Result<Duration, ParseError> {
    let seconds = match units {
        "seconds" => 1,
        "minutes" => 60,
        "hours" => 3_600,
        other => {
            let other: String = other.chars().take(40).collect();
            let why = format!("time_units {other:?} is not one of seconds, minutes and hours");
            return Err(ParseError(why));
        }
    };
    if number == 0 {
        return Err(ParseError(format!("{key} must not be 0")));
    }
    let seconds = number.checked_mul(seconds);
    let span = seconds.map(Duration::from_secs);
    span.filter(|span| *span <= protocol::types::schedule::SPAN_MAX)
        .ok_or_else(|| ParseError(format!("{key} is longer than a year")))
}
