//! The format of `PaceHB`'s requests: heartbeats, votes and queries.
//!
//! A check is a job that has to check in. The first heartbeat of an unknown check creates the job,
//! with a learned deadline. The deadline follows `PaceHB`'s rule, or Hearten's own rule if the
//! heartbeat has `one_in`, which sets the rate of false alarms. A type other than `heartbeat` is
//! part of the job's name, such as `http:foo.com`.
//!
//! A heartbeat cannot choose who is notified, because Hearten never calls an address from a
//! request. Tags and type become labels, which checks use to select jobs. Documents decide who is
//! notified.

use crate::namespace::Namespace;
use node_events::parsed::ParseError;
use protocol::{
    anomaly::FalseAlarmRate,
    ledger::jobs::{HISTORY_MAX, Job},
    types::{
        job::{
            Beat, DeadlineModel, Health, JobEvent, JobRef, JobRegistration, JobSchedule, NAMESPACE,
            ONE_IN, Schedule, shortened,
        },
        schedule::SPAN_MAX,
        time::{Timestamp, format_span, parse_span},
    },
};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::{collections::BTreeMap, time::Duration};

/// The default type of a heartbeat.
const PLAIN: &str = "heartbeat";

/// The longest name of a check. Together with its type, it has to fit into the name of a job.
const CHECK_BYTES_MAX: usize = 200;

const TYPE_BYTES_MAX: usize = 40;

/// Fields with an address to notify. They are rejected.
const ADDRESSES: [&str; 4] = ["webhook", "webhook_url", "webhook_config", "alert_endpoint"];

/// For PaceHB, `400.0` is a whole number too.
fn whole_number<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<i64>, D::Error> {
    let whole = |number: serde_json::Number| {
        let parsed = number.to_string().trim_end_matches(".0").parse().ok();
        parsed.ok_or_else(|| serde::de::Error::custom(format!("{number} is not a whole number")))
    };
    Option::deserialize(from)?.map(whole).transpose()
}

/// `POST /` and `POST /http`.
#[derive(Debug, Deserialize)]
struct Received {
    check: String,
    state: Option<String>,
    #[serde(default, deserialize_with = "whole_number")]
    ttl: Option<i64>,
    #[serde(default, deserialize_with = "whole_number")]
    elapsed: Option<i64>,
    tags: Option<Vec<String>>,
    summary: Option<String>,
    heartbeat_type: Option<String>,
    transition_to: Option<String>,
    metric: Option<f64>,
    one_in: Option<u32>,
    at_least: Option<String>,
    at_most: Option<String>,
}

/// `POST /vote`.
#[derive(Debug, Deserialize)]
struct Vote {
    check: String,
    vote: String,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Heartbeat {
    pub name: String,
    /// The reported health. If it is missing, the metric decides.
    pub state: Option<Health>,
    pub metric: Option<f64>,
    ttl: Option<i64>,
    then: Option<Health>,
    elapsed: Option<i64>,
    summary: String,
    labels: BTreeMap<String, String>,
    asks_for: Option<DeadlineModel>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Asked {
    pub key: String,
    /// `None` for all checks.
    pub check: Option<String>,
    /// The type of the check. `None` for all types.
    pub kind: Option<String>,
    pub jobs: Namespace,
}

/// Reads the client's key from a body.
pub fn key(body: &[u8]) -> Result<String, ParseError> {
    #[derive(Deserialize)]
    struct Key {
        api_key: String,
    }
    Ok(node_events::json::strict::<Key>(body)?.api_key)
}

/// Parses a heartbeat. `kind` is its type if the path implies one.
pub fn heartbeat(
    body: &[u8],
    kind: Option<&str>,
    redact: impl Fn(&str) -> String,
) -> Result<Heartbeat, ParseError> {
    let message: BTreeMap<String, Value> = node_events::json::strict(body)?;
    if let Some(key) = ADDRESSES.into_iter().find(|key| message.contains_key(*key)) {
        let why = "no address from a request is called: define a notifier in a document instead";
        return Err(ParseError(format!("{key}: {why}")));
    }
    let reported: Received = node_events::json::strict(body)?;
    let state = match (reported.state.as_deref(), reported.metric) {
        (Some("OK"), _) => Some(Health::Ok),
        (Some("CRITICAL"), _) => Some(Health::Critical),
        (None, Some(_)) => None,
        (Some(_), _) | (None, None) => {
            let why = "Not a valid state value - should be OK or CRITICAL - or you should include a metric number to learn from.";
            return Err(ParseError(why.to_owned()));
        }
    };
    let then = reported.transition_to.as_deref().map(|word| {
        let why =
            || format!("transition_to {:?} is not one of OK, CRITICAL and UNKNOWN", short(word));
        Health::parse(word).ok_or_else(|| ParseError(why()))
    });
    let asks_for =
        rule(reported.one_in, reported.at_least.as_deref(), reported.at_most.as_deref())?;
    if asks_for.is_some() && reported.ttl.is_some() {
        let why = "ttl and one_in exclude each other: ttl sets the deadline, one_in has it learned";
        return Err(ParseError(why.to_owned()));
    }
    let seconds = reported.ttl.and_then(|ttl| u64::try_from(ttl).ok());
    if seconds.is_some_and(|seconds| seconds > SPAN_MAX.as_secs()) {
        return Err(ParseError("ttl is longer than a year".to_owned()));
    }
    let kind = kind.or(reported.heartbeat_type.as_deref()).unwrap_or(PLAIN);
    let name = named(&reported.check, kind)?;
    let mut labels = BTreeMap::from([
        ("job".to_owned(), name.clone()),
        ("check".to_owned(), reported.check),
        ("heartbeat_type".to_owned(), kind.to_owned()),
    ]);
    if let Some(tags) = reported.tags.filter(|tags| !tags.is_empty()) {
        labels.insert("tags".to_owned(), tags.join(","));
    }
    let heartbeat = Heartbeat {
        name,
        state,
        metric: reported.metric,
        ttl: reported.ttl,
        then: then.transpose()?,
        elapsed: reported.elapsed,
        summary: shortened(&redact(reported.summary.as_deref().unwrap_or_default())),
        labels,
        asks_for,
    };
    let reserve = JobEvent::Reserve(heartbeat.reservation(None, 0));
    reserve.check().map_err(|error| ParseError(error.to_string()))?;
    Ok(heartbeat)
}

impl Heartbeat {
    /// Moves the check into the client's namespace.
    pub fn within(mut self, jobs: &Namespace) -> Result<Self, ParseError> {
        let mut reservation = self.reservation(None, 0);
        jobs.put(&mut reservation)?;
        (self.name, self.labels) = (reservation.name, reservation.labels);
        Ok(self)
    }

    /// The events that this heartbeat adds to the log. `known` is its job, if it exists. `uuid`
    /// becomes the secret of a new job.
    pub fn words(&self, known: Option<&Job>, at: Timestamp, uuid: u128) -> Vec<JobEvent> {
        let beat = |job: JobRef| {
            JobEvent::Beat(Beat {
                job,
                at,
                health: self.state,
                ttl: self.ttl,
                then: self.then,
                elapsed: self.elapsed,
                value: self.metric.map(Into::into),
                summary: self.summary.clone(),
            })
        };
        let Some(job) = known else {
            let reserve = JobEvent::Reserve(self.reservation(None, uuid));
            return vec![reserve, beat(JobRef::Name(self.name.clone()))];
        };
        let mut words = Vec::new();
        // A heartbeat must not change a job that a document or another client defines.
        let namespace = self.labels.get(NAMESPACE).map(String::as_str);
        if !job.declared && job.feed.is_some() && job.namespace() == namespace {
            let reserve = self.reservation(Some(job), uuid);
            if reserve.labels != job.labels || reserve.pace != job.pace {
                words.push(JobEvent::Reserve(reserve));
            }
        }
        words.push(beat(JobRef::Id(job.id)));
        words
    }

    fn reservation(&self, known: Option<&Job>, uuid: u128) -> JobRegistration {
        let schedule = self.asks_for.map(|by| Schedule::Learned { by });
        let kept = known.map(|job| job.pace.schedule.clone());
        let schedule = schedule.or(kept).unwrap_or(Schedule::Learned { by: DeadlineModel::PaceHb });
        let pace = JobSchedule { schedule, grace: Duration::ZERO };
        let mut reservation = JobRegistration::new(&self.name, pace);
        reservation.uuid = Some(uuid);
        reservation.labels = self.labels.clone();
        reservation.only_new = known.is_none();
        reservation
    }
}

/// Parses a vote: the check, and whether its alerts were useful.
pub fn vote(body: &[u8]) -> Result<(String, bool), ParseError> {
    let reported: Vote = node_events::json::strict(body)?;
    match reported.vote.as_str() {
        "up" => Ok((reported.check, true)),
        "down" => Ok((reported.check, false)),
        _ => Err(ParseError("Not a valid vote value - should be 'up' or 'down'.".to_owned())),
    }
}

/// Parses a query string.
pub fn asked(query: Option<&str>) -> Result<Asked, ParseError> {
    let (mut key, mut check, mut kind) = (None, None, None);
    for (name, value) in form_urlencoded::parse(query.unwrap_or_default().as_bytes()) {
        match name.as_ref() {
            "api_key" => key = Some(value.into_owned()),
            "check" => check = Some(value.into_owned()),
            "type" => kind = Some(value.into_owned()),
            // Other parameters are ignored.
            _ => {}
        }
    }
    let key = key.ok_or_else(|| ParseError("the URL has no api_key=…".to_owned()))?;
    Ok(Asked { key, check, kind, jobs: Namespace::ALL })
}

impl Asked {
    /// Whether the query selects a job. Only jobs with heartbeats are selected.
    pub fn is_for(&self, job: &Job) -> bool {
        let check = self.called(job);
        let kind = job.labels.get("heartbeat_type").map_or(PLAIN, String::as_str);
        job.feed.is_some()
            && self.jobs.covers(job)
            && self.check.as_ref().is_none_or(|asked| asked == check)
            && self.kind.as_ref().is_none_or(|asked| asked == kind)
    }

    /// The client's name for a job. Two namespaces can have checks with the same name, so a client
    /// that sees both gets the full names of the jobs.
    fn called<'a>(&self, job: &'a Job) -> &'a String {
        let of_another = self.jobs.is_all() && job.namespace().is_some();
        job.labels.get("check").filter(|_| !of_another).unwrap_or(&job.name)
    }
}

/// A check in the format of `GET /heartbeats`.
pub fn listed(
    job: &Job,
    asked: &Asked,
    deadline: Option<Timestamp>,
    at: Timestamp,
) -> Option<Value> {
    let feed = job.feed.as_ref()?;
    let last_seen = seconds(feed.at);
    // As in `PaceHB`, a heartbeat that is valid forever has an expiry time in the past.
    let for_ever = feed.ttl.filter(|ttl| *ttl < 0).map(|ttl| last_seen.saturating_add(ttl));
    let expires = for_ever.or(deadline.map(seconds));
    let tags = job.labels.get("tags").map(|tags| tags.split(',').collect::<Vec<_>>());
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let heartbeat = json!({
        "api_key": asked.key,
        "check": asked.called(job),
        "state": feed.health.as_str(),
        "heartbeat_type": job.labels.get("heartbeat_type").map_or(PLAIN, String::as_str),
        "ttl": feed.ttl,
        "elapsed": feed.elapsed,
        "tags": tags,
        "summary": text(&job.body),
        "transition_to": feed.then.map(Health::as_str),
        "metric": feed.value.map(f64::from).map(number),
    });
    Some(message(json!({
        "expires": expires,
        "lastSeen": last_seen,
        "calculatedState": job.health(at).unwrap_or(feed.health).as_str(),
        "heartBeat": message(heartbeat),
    })))
}

/// The answer to `GET /history`: the latest [`HISTORY_MAX`] values, newest first.
pub fn history(job: &Job) -> Vec<Value> {
    let points = job.feed.iter().flat_map(|feed| feed.history.iter().rev().take(HISTORY_MAX));
    let reported = points.map(|point| {
        message(json!({
            "timestamp": seconds(point.at),
            "state": point.health.as_str(),
            "current": point.value.map(f64::from).map(number),
            "predicted": point.predicted.map(f64::from).map(number),
        }))
    });
    reported.collect()
}

/// Removes fields without a value.
fn message(mut value: Value) -> Value {
    if let Some(fields) = value.as_object_mut() {
        *fields = std::mem::take(fields)
            .into_iter()
            .filter(|(_, value)| !value.is_null())
            .collect::<Map<_, _>>();
    }
    value
}

/// Writes whole numbers without a decimal point, as `PaceHB` does.
fn number(value: f64) -> Value {
    let text = format!("{value}");
    text.parse::<i64>().map_or_else(|_fraction| json!(value), Value::from)
}

fn seconds(at: Timestamp) -> i64 {
    i64::try_from(at.millis().saturating_add(500) / 1_000).unwrap_or(i64::MAX)
}

/// The name of the job for a check of this type.
fn named(check: &str, kind: &str) -> Result<String, ParseError> {
    for (key, value, most) in
        [("check", check, CHECK_BYTES_MAX), ("heartbeat_type", kind, TYPE_BYTES_MAX)]
    {
        if value.is_empty() || value.len() > most || value.chars().any(char::is_control) {
            let why = format!("{key} must have 1 to {most} bytes and no control characters");
            return Err(ParseError(why));
        }
    }
    Ok(if kind == PLAIN { check.to_owned() } else { format!("{kind}:{check}") })
}

/// Hearten's own rule for the deadline, if the heartbeat asks for it.
fn rule(
    one_in: Option<u32>,
    at_least: Option<&str>,
    at_most: Option<&str>,
) -> Result<Option<DeadlineModel>, ParseError> {
    let Some(one_in) = one_in else {
        return match (at_least, at_most) {
            (None, None) => Ok(None),
            (Some(_), _) => Err(ParseError(
                "at_least needs one_in: PaceHB's rule has no lower limit".to_owned(),
            )),
            (None, Some(_)) => {
                Err(ParseError("at_most needs one_in: PaceHB's rule has no upper limit".to_owned()))
            }
        };
    };
    if !ONE_IN.contains(&one_in) {
        let why = format!("one_in: {} to {}", ONE_IN.start(), ONE_IN.end());
        return Err(ParseError(why));
    }
    let span = |key: &str, text: Option<&str>| {
        let span = text.map(parse_span).transpose();
        span.map_err(|error| ParseError(format!("{key}: {error}")))
    };
    let at_least = span("at_least", at_least)?.unwrap_or(DeadlineModel::AT_LEAST);
    let at_most = span("at_most", at_most)?;
    if let Some(at_most) = at_most.filter(|at_most| at_most.is_zero() || *at_most < at_least) {
        let (most, least) = (format_span(at_most), format_span(at_least));
        let why = format!("at_most: {most} is 0, or shorter than at_least ({least})");
        return Err(ParseError(why));
    }
    Ok(Some(DeadlineModel::arrivals(FalseAlarmRate::new(one_in), at_least, at_most)))
}

fn short(text: &str) -> String {
    text.chars().take(40).collect()
}
