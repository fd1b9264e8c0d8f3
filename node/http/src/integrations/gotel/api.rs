//! HTTP handlers for GoTel's requests, and functions that the other job APIs share.
//!
//! A request succeeds only after its event is committed. After a 503, clients should try again, as
//! `curl --retry` does. If this host doesn't know a job, another host may have just created it. So
//! the host catches up with the leader before it reports that the job doesn't exist.

use crate::{
    auth::AuthenticatedClient,
    backend::whole,
    client::Caller,
    error::ApiError,
    integrations::{
        gotel::format::{self, ParsedRequest},
        healthchecks::format::new_uuid,
    },
    namespace::Namespace,
    request::let_in,
    state::Shared,
};
use axum::{Json, body::Body, extract::State};
use node_api::views::state_of_job;
use protocol::{
    ledger::jobs::{Job, JobStore},
    types::{
        job::{JobEvent, JobRef, Ping, Schedule},
        time::{Timestamp, format_span},
    },
};
use serde_json::{Value, json};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// How long the leader may take to report its position in the log.
const LEADER_WITHIN: Duration = Duration::from_secs(5);

/// How long the local copy counts as up to date after it caught up with the leader.
const FRESH_FOR: Duration = Duration::from_millis(300);

/// `GET /`: shows that the agent is running.
pub(crate) fn liveness() -> Json<Value> {
    Json(json!({ "success": true, "message": "A-OK!" }))
}

/// `POST /reservation`
pub(crate) async fn reserve(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let uuid = new_uuid(rand::random());
    let read = move |body: &[u8], _now| format::reservation(body, uuid);
    let (who, reported) = let_in(&shared, &caller, body, read).await?;
    make(&shared, &who, reported).await?;
    Ok(Json(Value::from("OK")))
}

pub(crate) async fn make(
    shared: &Shared,
    who: &AuthenticatedClient,
    mut reported: ParsedRequest,
) -> Result<(), ApiError> {
    let jobs = &who.jobs;
    if let JobEvent::Reserve(reservation) = &mut reported.word {
        jobs.put(reservation)?;
        let known = shared.backend.agent().ledger().check_schedule(&reservation.pace.schedule);
        known.map_err(|why| {
            node_events::parsed::ParseError(format!("this form of a schedule is new: {why}"))
        })?;
    }
    let name = jobs.job(&format::name(&reported.app, &reported.component));
    {
        let agent = shared.backend.agent();
        let job_store = whole(&agent)?.job_store();
        match job_store.named(&name) {
            Some(job) if job.declared && jobs.covers(job) => {
                return Err(ApiError::declared_job(&name));
            }
            Some(job) if !jobs.is_of(job) => return Err(ApiError::job_of_another(&name)),
            None if !job_store.has_room() => return Err(ApiError::too_many_jobs()),
            Some(_) | None => {}
        }
    }
    shared.jobs.commit(&who.sender, vec![reported.word]).await
}

/// `POST /checkin`
pub(crate) async fn check_in(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let backend = Arc::clone(&shared.backend);
    let read = move |body: &[u8], now| format::check_in(body, now, |text| backend.redact(text));
    let (who, reported) = let_in(&shared, &caller, body, read).await?;
    let app = known(&shared, &who, reported).await?.0;
    Ok(success(format!("Application checked in: {app}")))
}

/// `POST /snooze`
pub(crate) async fn snooze(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let (who, reported) = let_in(&shared, &caller, body, |body, _now| format::snooze(body)).await?;
    let app = known(&shared, &who, reported).await?.0;
    Ok(success(format!("Application alerting paused: {app}")))
}

/// `POST /checkout`
pub(crate) async fn check_out(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let (who, reported) =
        let_in(&shared, &caller, body, |body, _now| format::check_out(body)).await?;
    let name = format::name(&reported.app, &reported.component);
    let declared = {
        let agent = shared.backend.agent();
        who.jobs.find(whole(&agent)?.job_store(), &name).is_some_and(|job| job.declared)
    };
    if declared {
        return Err(ApiError::declared_job(&name));
    }
    let (app, component) = known(&shared, &who, reported).await?;
    Ok(success(format!("Application Removed [{app}/{component}] ")))
}

fn success(message: String) -> Json<Value> {
    Json(json!({ "success": true, "message": message }))
}

/// Commits an event about an existing job. The event refers to the job by its number.
async fn known(
    shared: &Shared,
    who: &AuthenticatedClient,
    reported: ParsedRequest,
) -> Result<(String, String), ApiError> {
    let jobs = &who.jobs;
    let ParsedRequest { mut word, app, component } = reported;
    let name = format::name(&app, &component);
    let id = find(shared, |job_store| jobs.find(job_store, &name).map(|job| job.id)).await?;
    let id = id.ok_or_else(|| ApiError::unknown_job(&jobs.job(&name)))?;
    match &mut word {
        JobEvent::Ping(Ping { job, .. })
        | JobEvent::Snooze { job, .. }
        | JobEvent::Checkout { job } => {
            *job = JobRef::Id(id);
        }
        JobEvent::Reserve(_)
        | JobEvent::Pause { .. }
        | JobEvent::Beat(_)
        | JobEvent::Vote { .. } => {}
    }
    shared.jobs.commit(&who.sender, vec![word]).await?;
    Ok((app, component))
}

/// Checks whether a client can create a job with this name, after it was not found. If another
/// request of the same client has just created the job, it stays as it is and can be pinged.
pub(crate) fn may_make(shared: &Shared, jobs: &Namespace, name: &str) -> Result<(), ApiError> {
    let agent = shared.backend.agent();
    let job_store = whole(&agent)?.job_store();
    match job_store.named(name) {
        Some(job) if jobs.is_of(job) => Ok(()),
        Some(_) => Err(ApiError::job_of_another(name)),
        None if job_store.has_room() => Ok(()),
        None => Err(ApiError::too_many_jobs()),
    }
}

/// Looks up jobs. Catches up with the leader before it returns `None`.
pub(crate) async fn find<T>(
    shared: &Shared,
    look: impl Fn(&JobStore) -> Option<T>,
) -> Result<Option<T>, ApiError> {
    let found = look(whole(&shared.backend.agent())?.job_store());
    if found.is_some() {
        return Ok(found);
    }
    catch_up_with_leader(shared).await?;
    Ok(look(whole(&shared.backend.agent())?.job_store()))
}

/// Catches up with the leader, unless that happened a moment ago.
pub(crate) async fn catch_up_with_leader(shared: &Shared) -> Result<(), ApiError> {
    // The lock lets concurrent requests share one answer from the leader.
    let asked = Instant::now();
    let mut fresh = shared.fresh.lock().await;
    if fresh.is_none_or(|fresh| fresh < asked && fresh.elapsed() > FRESH_FOR) {
        shared.backend.catch_up(LEADER_WITHIN).await.map_err(ApiError::uncommitted)?;
        *fresh = Some(Instant::now());
    }
    Ok(())
}

/// `GET /reservation`: newest check-in first.
pub(crate) async fn reservations(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
) -> Result<Json<Value>, ApiError> {
    let seen = shared.authenticator.open(&caller)?.jobs;
    let at = shared.backend.log_now();
    let agent = shared.backend.agent();
    let jobs = whole(&agent)?.job_store().jobs();
    let mut jobs: Vec<&Job> = jobs.filter(|job| seen.covers(job)).collect();
    jobs.sort_by_key(|job| std::cmp::Reverse(last_check_in(job)));
    let result: Vec<Value> = jobs.into_iter().map(|job| as_gotel(job, at)).collect();
    Ok(Json(json!({ "success": true, "result": result })))
}

/// The latest check-in of a job. For a job without one, GoTel uses the end of its first day.
pub(crate) fn last_check_in(job: &Job) -> Timestamp {
    job.last.unwrap_or(job.waits_from)
}

/// A job in GoTel's format, with some additional fields.
pub(crate) fn as_gotel(job: &Job, at: Timestamp) -> Value {
    let label = |key: &str| job.labels.get(key).map_or("", String::as_str);
    let units = match label("time_units") {
        units @ ("minutes" | "hours") => units,
        _ => "seconds",
    };
    let (frequency, schedule) = match &job.pace.schedule {
        Schedule::Every { period } => {
            let seconds = period.as_secs();
            let frequency = match units {
                "hours" => seconds / 3_600,
                "minutes" => seconds / 60,
                _ => seconds,
            };
            (frequency, format_span(*period))
        }
        Schedule::Cron { expression, .. } | Schedule::Calendar { expression, .. } => {
            (0, expression.clone())
        }
        Schedule::Learned { .. } => (0, "learned".to_owned()),
    };
    let last = last_check_in(job);
    let seconds = i64::try_from(last.millis() / 1_000).unwrap_or(i64::MAX);
    let written = jiff::Timestamp::from_second(seconds);
    let written = written.map(|at| at.strftime("%a, %d %b %Y %H:%M:%S UTC").to_string());
    let app = if label("app").is_empty() { job.name.as_str() } else { label("app") };
    json!({
        "job_id": job.id.0,
        "app": app,
        "component": label("component"),
        "owner": label("owner"),
        "notify": label("notify"),
        "alert_msg": job.text,
        "frequency": frequency,
        "time_units": units,
        "last_checkin": seconds,
        "last_checkin_str": written.unwrap_or_default(),
        "time_since_last_checkin": relative(last, at),
        "failing_sla": job.trouble.is_some(),
        "number_of_checkins": job.checkins,
        "name": job.name,
        "state": state_of_job(job, at),
        "schedule": schedule,
        "level": label("level"),
        "alerters": label("alerters"),
        "misses": job.misses,
        "failures": job.failures,
    })
}

/// A time in GoTel's words, such as `5 minutes ago`. For the future, `in 5 minutes`.
pub(crate) fn relative(moment: Timestamp, now: Timestamp) -> String {
    let ahead = moment > now;
    let seconds = if ahead { moment.since(now) } else { now.since(moment) }.as_secs();
    let (number, unit) = match seconds {
        0 => return "now".to_owned(),
        1..60 => (seconds, "second"),
        60..3_600 => (seconds / 60, "minute"),
        3_600..86_400 => (seconds / 3_600, "hour"),
        _ => (seconds / 86_400, "day"),
    };
    let plural = if number == 1 { "" } else { "s" };
    if ahead {
        format!("in {number} {unit}{plural}")
    } else {
        format!("{number} {unit}{plural} ago")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_times_match_the_gotel_format() {
        let at = |seconds: u64| Timestamp::from_millis(seconds * 1_000);
        for (then, now, output) in [
            (0, 0, "now"),
            (0, 1, "1 second ago"),
            (0, 59, "59 seconds ago"),
            (0, 120, "2 minutes ago"),
            (0, 7_300, "2 hours ago"),
            (0, 86_400, "1 day ago"),
            (86_400, 0, "in 1 day"),
        ] {
            assert_eq!(relative(at(then), at(now)), output);
        }
    }
}
