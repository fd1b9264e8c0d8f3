//! Jobs as JSON.

use crate::views::envelope::{Row, SCHEMA, list};
use protocol::{
    agent::Agent,
    ledger::jobs::{Job, Learned, TroubleKind},
    record::Record,
    types::{
        id::Labels,
        job::{DeadlineModel, JobEvent, JobRef, Schedule, uuid_text},
        refusal::Refusal,
        time::{Timestamp, format_span},
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct JobRow {
    pub name: String,
    pub id: u64,
    /// `new`, `well`, `running`, `missed`, `overran`, `failed`, `irregular`, `paused` or `snoozed`.
    pub state: String,
    pub trouble: Option<String>,
    #[schemars(with = "Option<super::envelope::Time>")]
    pub since: Option<Timestamp>,
    pub schedule: String,
    pub time_zone: Option<String>,
    pub grace: String,
    pub service_hours: Option<String>,
    /// The median time between check-ins, or how long the latest heartbeat of PaceHB is valid.
    pub learned_pace: Option<String>,
    /// How long the job may stay silent.
    pub learned_wait: Option<String>,
    /// The number of check-ins.
    pub learned_from: Option<u64>,
    /// The number of values that the metric of its heartbeats was learned from.
    pub metric_values: Option<u64>,
    /// When the job counts as missed, if it is expected.
    #[schemars(with = "Option<super::envelope::Time>")]
    pub deadline: Option<Timestamp>,
    #[schemars(with = "Option<super::envelope::Time>")]
    pub last: Option<Timestamp>,
    pub ran_for: Option<String>,
    /// How long a run may take, if a check sets `run_time`.
    pub run_limit: Option<String>,
    /// The learned range of intervals, if a check sets `regular`.
    pub usual_interval: Option<String>,
    pub checkins: u64,
    pub misses: u32,
    pub failures: u32,
    /// No notifications are sent until then, because a person voted on the alerts of this job.
    #[schemars(with = "Option<super::envelope::Time>")]
    pub quiet_until: Option<Timestamp>,
    /// When the job is deleted if it stays silent.
    #[schemars(with = "Option<super::envelope::Time>")]
    pub forgotten_at: Option<Timestamp>,
    #[schemars(with = "Option<super::envelope::Time>")]
    pub snoozed_until: Option<Timestamp>,
    pub declared: bool,
    pub labels: Labels,
    /// The checks that watch it, with their hosts. If there are none, no one is notified.
    pub checks: Vec<String>,
}

impl Row for JobRow {
    const LIST: &str = "jobs";
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct JobView {
    pub schema: u32,
    #[serde(flatten)]
    pub row: JobRow,
    /// The secret in the job's ping URL.
    pub uuid: Option<String>,
    pub made_at: Timestamp,
    pub alert_text: String,
    /// Oldest first.
    pub recent: Vec<SignalRow>,
    /// The text of the latest signal that had one.
    pub body: String,
    /// The text of the latest failure.
    pub failed_with: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SignalRow {
    pub at: Timestamp,
    /// `success`, `start`, `fail` or `log`.
    pub event: String,
}

/// Sorted by name.
pub fn jobs(agent: &Agent, at: Timestamp) -> Value {
    let whole = agent.ledger().whole();
    let mut jobs: Vec<&Job> = whole.into_iter().flat_map(|it| it.job_store().jobs()).collect();
    jobs.sort_by(|one, other| one.name.cmp(&other.name));
    list(jobs.into_iter().map(|job| row(agent, job, at)))
}

/// The same data as in a list, plus the latest signals.
pub fn job(agent: &Agent, name: &str, at: Timestamp) -> Result<Value, Refusal> {
    let job = named(agent, name)?;
    let recent = job
        .recent
        .iter()
        .map(|reported| SignalRow { at: reported.at, event: reported.signal.as_str().to_owned() });
    Ok(json!(JobView {
        schema: SCHEMA,
        row: row(agent, job, at),
        uuid: job.uuid.map(uuid_text),
        made_at: job.made_at,
        alert_text: job.text.clone(),
        recent: recent.collect(),
        body: job.body.clone(),
        failed_with: job.failed_with.clone()
    }))
}

pub fn row(agent: &Agent, job: &Job, at: Timestamp) -> JobRow {
    let mut waits_for = None;
    let (schedule, time_zone) = match &job.pace.schedule {
        Schedule::Every { period } => (format_span(*period), None),
        Schedule::Cron { expression, time_zone } | Schedule::Calendar { expression, time_zone } => {
            (expression.clone(), Some(time_zone))
        }
        Schedule::Learned { by } => {
            waits_for = job.waits_for(by);
            let of_pacehb = *by == DeadlineModel::PaceHb;
            ((if of_pacehb { "learned (PaceHB)" } else { "learned" }).to_owned(), None)
        }
    };
    let learned = job.learned.as_ref();
    let silent = job.silent_since().zip(agent.ledger().documents().forgets_after(job));
    let checks = agent.context().checks_of_job(job).into_iter().map(|(check, peer)| match peer {
        Some(peer) => format!("{check} on {}", agent.ledger().roster().name(peer)),
        None => format!("{check}, which selects no host"),
    });
    JobRow {
        name: job.name.clone(),
        id: job.id.0,
        state: state(job, at).to_owned(),
        trouble: job.trouble.as_ref().map(|_| job.in_words(None)),
        since: job.trouble.as_ref().map(|trouble| trouble.since),
        schedule,
        time_zone: time_zone.cloned(),
        grace: format_span(job.pace.grace),
        service_hours: job.rules.service_hours.as_ref().map(ToString::to_string),
        learned_pace: learned.and_then(Learned::pace).map(format_span),
        learned_wait: waits_for.map(format_span),
        learned_from: learned.and_then(Learned::arrivals),
        deadline: agent
            .ledger()
            .whole()
            .and_then(|it| it.job_store().deadline(job))
            .map(|deadline| deadline.at),
        metric_values: job.metric_values(),
        last: job.last,
        ran_for: job.ran_for.map(format_span),
        run_limit: job.rules.run_time.map(|_| format_span(job.run_limit())),
        usual_interval: job.usual_interval(),
        checkins: job.checkins,
        misses: job.misses,
        failures: job.failures,
        quiet_until: job.quiet.map(|quiet| quiet.until).filter(|until| *until > at),
        forgotten_at: silent.map(|(since, after)| since.plus(after)),
        snoozed_until: Some(job.snoozed_until).filter(|until| *until > at),
        declared: job.declared,
        labels: job.labels.clone(),
        checks: checks.collect(),
    }
}

/// The state of a job in one word.
pub fn state(job: &Job, at: Timestamp) -> &'static str {
    match job.trouble.as_ref().map(|trouble| trouble.kind) {
        Some(TroubleKind::Missed { .. }) => "missed",
        Some(TroubleKind::Overran { .. }) => "overran",
        Some(TroubleKind::Failed(_)) => "failed",
        Some(TroubleKind::Irregular) => "irregular",
        None if job.paused => "paused",
        None if job.snoozed_until > at => "snoozed",
        None if job.run.is_some() => "running",
        None if job.last.is_some() => "well",
        None => "new",
    }
}

/// Creates the log record that pauses or resumes a job.
pub fn pause(agent: &Agent, name: &str, pauses: bool) -> Result<Record, Refusal> {
    let job = JobRef::Id(named(agent, name)?.id);
    Ok(Record::JobEventsReceived { words: vec![JobEvent::Pause { job, pauses }], nonce: None })
}

fn named<'a>(agent: &'a Agent, name: &str) -> Result<&'a Job, Refusal> {
    let unknown = || Refusal::NoSuchJob { job: name.chars().take(80).collect() };
    agent.ledger().whole().and_then(|it| it.job_store().named(name)).ok_or_else(unknown)
}
