//! HTTP handlers for `PaceHB`'s API: heartbeats, votes, the list of checks, and their history.
//!
//! The `api_key` is a token from the file `intake_tokens`. Without this file, any key works on a
//! loopback address. The key is part of the body or the URL. So the body is read before the client
//! is known, and has to be short.

use crate::{
    auth::AuthenticatedClient,
    backend::whole,
    body_limit::receive_small,
    client::{Caller, Sender},
    error::ApiError,
    integrations::{
        gotel::api::{find, may_make},
        pacehb::format::{self, Asked, Heartbeat},
    },
    namespace::Namespace,
    state::Shared,
};
use axum::{
    Json,
    body::Body,
    extract::{RawQuery, State},
    http::{HeaderValue, header},
};
use protocol::{
    ledger::jobs::{Job, JobStore},
    types::job::{Health, JobEvent, JobRef, shortened},
};
use serde_json::{Value, json};
use std::{collections::BTreeMap, sync::Arc};

/// `POST /`
pub(crate) async fn beat(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let (who, body) = let_in(&shared, &caller, body).await?;
    take(&shared, &who, format::heartbeat(&body, None, |text| shared.backend.redact(text))?).await
}

/// `POST /http`
pub(crate) async fn beat_of_http(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let (who, body) = let_in(&shared, &caller, body).await?;
    take(&shared, &who, format::heartbeat(&body, Some("http"), |text| shared.backend.redact(text))?)
        .await
}

/// `POST /vote`. As in `PaceHB`, a vote changes nothing before the first notification about the
/// check.
pub(crate) async fn vote(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let (who, body) = let_in(&shared, &caller, body).await?;
    let (check, up) = format::vote(&body)?;
    let jobs = who.jobs.clone();
    let asked = Asked { key: String::new(), check: Some(check.clone()), kind: None, jobs };
    let voted = |job: &Job| JobEvent::Vote { job: JobRef::Id(job.id), up };
    let words = find(&shared, |job_store| some(those(job_store, &asked).map(voted))).await?;
    shared.jobs.commit(&who.sender, words.ok_or_else(|| ApiError::unknown_job(&check))?).await?;
    Ok(Json(json!([])))
}

/// `GET /heartbeats`
pub(crate) async fn heartbeats(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    RawQuery(query): RawQuery,
) -> Result<Json<Value>, ApiError> {
    let (_, asked) = let_ask(&shared, &caller, query.as_deref())?;
    let at = shared.backend.log_now();
    let agent = shared.backend.agent();
    let job_store = whole(&agent)?.job_store();
    let listed = those(job_store, &asked).filter_map(|job| {
        let deadline = job_store.deadline(job).map(|deadline| deadline.at);
        format::listed(job, &asked, deadline, at)
    });
    Ok(Json(listed.collect()))
}

/// `DELETE /heartbeats`
pub(crate) async fn forget(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    RawQuery(query): RawQuery,
) -> Result<&'static str, ApiError> {
    let (who, asked) = let_ask(&shared, &caller, query.as_deref())?;
    let check = named(&asked)?;
    let look = |job_store: &JobStore| {
        some(those(job_store, &asked).map(|job| (job.id, job.name.clone(), job.declared)))
    };
    let jobs = find(&shared, look).await?.ok_or_else(|| ApiError::unknown_job(&check))?;
    if let Some((_, name, _)) = jobs.iter().find(|(_, _, declared)| *declared) {
        return Err(ApiError::declared_job(name));
    }
    let out = |(id, _, _)| JobEvent::Checkout { job: JobRef::Id(id) };
    shared.jobs.commit(&who, jobs.into_iter().map(out).collect()).await?;
    Ok("OK")
}

/// `GET /history`. As in `PaceHB`, the result is empty if the check is unknown.
pub(crate) async fn history(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    RawQuery(query): RawQuery,
) -> Result<Json<Value>, ApiError> {
    let (_, asked) = let_ask(&shared, &caller, query.as_deref())?;
    named(&asked)?;
    let look = |job_store: &JobStore| those(job_store, &asked).next().map(format::history);
    Ok(Json(find(&shared, look).await?.unwrap_or_default().into()))
}

/// `POST /echo`: writes the request to the agent's log, so that users can see what their webhook
/// sends. Headers with credentials are left out.
pub(crate) async fn echo(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<&'static str, ApiError> {
    shared.authenticator.open(&caller)?;
    let body = receive_small(body).await?;
    let secret = [header::AUTHORIZATION, header::PROXY_AUTHORIZATION, header::COOKIE];
    let headers: BTreeMap<&str, &HeaderValue> = caller
        .headers
        .iter()
        .filter(|(name, _)| !secret.contains(name))
        .map(|(name, value)| (name.as_str(), value))
        .collect();
    let body = shortened(&String::from_utf8_lossy(&body));
    tracing::info!(?body, ?headers, "received a request to /echo");
    Ok("ok")
}

/// Commits a heartbeat, and returns the health of the check.
async fn take(
    shared: &Shared,
    who: &AuthenticatedClient,
    reported: Heartbeat,
) -> Result<Json<Value>, ApiError> {
    let jobs = &who.jobs;
    let reported = reported.within(jobs)?;
    let at = shared.backend.log_now();
    if find(shared, |job_store| his(job_store, jobs, &reported).map(|_| ())).await?.is_none() {
        may_make(shared, jobs, &reported.name)?;
    }
    let uuid = crate::integrations::healthchecks::format::new_uuid(rand::random());
    let words = {
        let agent = shared.backend.agent();
        reported.words(his(whole(&agent)?.job_store(), jobs, &reported), at, uuid)
    };
    shared.jobs.commit(&who.sender, words).await?;
    // The commit waits until this host has applied the entry. If the host lags too far behind, the
    // answer is unknown or about an earlier heartbeat with this value. Incidents are not affected.
    let health = reported.state.or_else(|| {
        let agent = shared.backend.agent();
        his(agent.ledger().whole()?.job_store(), jobs, &reported)?
            .feed
            .as_ref()?
            .verdict_on(reported.metric?)
    });
    Ok(Json(json!({ "status": health.unwrap_or(Health::Unknown).as_str() })))
}

/// The job of a heartbeat, if the client can see it.
fn his<'a>(job_store: &'a JobStore, jobs: &Namespace, reported: &Heartbeat) -> Option<&'a Job> {
    job_store.named(&reported.name).filter(|job| jobs.covers(job))
}

fn those<'a>(job_store: &'a JobStore, asked: &Asked) -> impl Iterator<Item = &'a Job> {
    job_store.jobs().filter(|job| asked.is_for(job))
}

fn some<T>(found: impl Iterator<Item = T>) -> Option<Vec<T>> {
    let found: Vec<T> = found.collect();
    (!found.is_empty()).then_some(found)
}

fn named(asked: &Asked) -> Result<String, ApiError> {
    let why = || node_events::parsed::ParseError("the URL has no check=…".to_owned());
    asked.check.clone().ok_or_else(|| why().into())
}

/// Reads a body, and authenticates the client by the key in it.
async fn let_in(
    shared: &Shared,
    caller: &Caller,
    body: Body,
) -> Result<(AuthenticatedClient, Vec<u8>), ApiError> {
    let body = receive_small(body).await?;
    let key = format::key(&body);
    let who = open(shared, caller, key.as_deref().unwrap_or_default())?;
    key?;
    Ok((who, body))
}

/// Parses a query string, and authenticates the client by the key in it.
fn let_ask(
    shared: &Shared,
    caller: &Caller,
    query: Option<&str>,
) -> Result<(Sender, Asked), ApiError> {
    let asked = format::asked(query);
    let AuthenticatedClient { jobs, sender } =
        open(shared, caller, asked.as_ref().map_or("", |asked| &asked.key))?;
    Ok((sender, Asked { jobs, ..asked? }))
}

/// Runs before any mistake in the request is reported, so that unknown clients learn nothing.
fn open(shared: &Shared, caller: &Caller, key: &str) -> Result<AuthenticatedClient, ApiError> {
    if caller.headers.contains_key(header::AUTHORIZATION) {
        return shared.authenticator.open(caller);
    }
    shared.authenticator.open_with_key(caller, key)
}
