//! HTTP handlers for Hospital's surgeons, which run scripts on hosts without an agent. `GET
//! /v1/operation` waits for an operation, and `POST /v1/report` reports its result.
//!
//! An operation is sent only after its claim is committed, and it is never sent again: not if the
//! answer is lost, not to another surgeon with the same id, and not by another host. If a surgeon
//! disappears with an operation, the outcome is unknown, and the runbook says what to do.

use crate::{
    backend::{Backend, whole},
    body_limit::receive_ends,
    client::Caller,
    error::ApiError,
    integrations::{gotel::api::catch_up_with_leader, hospital::report_format},
    request::said,
    state::Shared,
};
use axum::{
    Json,
    body::Body,
    extract::State,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use node_system::process::bounded_output::beginning;
use protocol::{
    agent::surgeon_script::Operation,
    explain::cause,
    ledger::{agentless_hosts::hash_of, outcome::Outcome, record_limits::OUTPUT_BYTES_MAX},
    record::Record,
    types::{id::PeerId, refusal::Refusal},
};
use serde_json::{Value, json};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// How long a request waits for an operation before the answer is empty.
const WAITS: Duration = Duration::from_secs(30);

/// How often to look for an operation.
const LOOKS_EVERY: Duration = Duration::from_millis(250);

/// How long the commit of a claim may take. If it takes longer, the operation is not sent.
const CLAIMED_WITHIN: Duration = Duration::from_secs(20);

/// How long to try to commit a report. A surgeon sends it only once.
const REPORTED_WITHIN: Duration = Duration::from_secs(60);

/// The size of an operation's id. Every JSON parser reads an integer of 53 bits correctly.
const ID_BITS: u32 = 53;

/// Waits for an operation for the surgeon's host.
pub(crate) async fn operation(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Response, ApiError> {
    let who = shared.authenticator.open_to_secret(&caller)?;
    let asking = |body: &[u8], _now| report_format::asking(body);
    let id = said(&shared, &who.sender, body, asking).await?;
    let unknown = "no agentless host has a surgeon with this application id: `hearten agentless new NAME` makes one";
    // The id can be replaced while its surgeon waits.
    let host = || {
        let host = shared.backend.agent().context().agentless_host_of(&id);
        host.ok_or_else(|| ApiError::new(StatusCode::UNAUTHORIZED, unknown))
    };
    host()?;
    let nothing = || StatusCode::NO_CONTENT.into_response();
    let Ok(_place) = shared.surgeons.try_acquire() else { return Ok(nothing()) };
    let until = Instant::now() + WAITS;
    while Instant::now() < until {
        if let Some(operation) = next(&*shared.backend, host()?)
            && let Some(id) = claim(&*shared.backend, &operation).await
        {
            let reported = json!([{ "id": id, "script": operation.script }]);
            return Ok(Json(reported).into_response());
        }
        tokio::select! {
            () = shared.backend.stop().cancelled() => break,
            () = tokio::time::sleep(LOOKS_EVERY) => {}
        }
    }
    Ok(nothing())
}

fn next(backend: &dyn Backend, agentless_host: PeerId) -> Option<Operation> {
    let now = backend.now();
    match backend.agent().operation_for(agentless_host, now) {
        Ok(operation) => operation,
        Err(refusal) => {
            tracing::debug!(%agentless_host, %refusal, "an operation is on hold");
            None
        }
    }
}

/// Commits a claim. Returns the operation's id if the log accepted the claim.
async fn claim(backend: &dyn Backend, operation: &Operation) -> Option<u64> {
    let id = rand::random::<u64>() >> (u64::BITS - ID_BITS);
    let Operation { incident, attempt, .. } = *operation;
    let record = Record::Claimed { incident, attempt, operation: hash_of(id) };
    // A retry with the same id is the same claim, so a lost answer does no harm.
    match bring(backend, record, CLAIMED_WITHIN).await {
        Ok(Ok(_)) => {
            tracing::info!(%incident, attempt, "handed to a surgeon");
            Some(id)
        }
        Ok(Err(refusal)) => {
            tracing::debug!(%incident, attempt, %refusal, "not handed to a surgeon");
            None
        }
        // The claim may be in the log. In this case, no surgeon has the operation, and its outcome
        // will be unknown.
        Err(error) => {
            tracing::warn!(%incident, attempt, %error, "the claim of a surgeon was not committed");
            None
        }
    }
}

async fn bring(
    backend: &dyn Backend,
    record: Record,
    within: Duration,
) -> Result<Outcome, node_api::forward_error::ForwardError> {
    let (position, outcome) = backend.commit(record, within).await?;
    backend.wait_applied(position).await;
    Ok(outcome)
}

/// Receives the result of an operation. A repeated report gets the same answer.
pub(crate) async fn report(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    shared.authenticator.open_to_secret(&caller)?;
    let backend = &*shared.backend;
    // If the logs are too long, the result still counts.
    let (beginning, skipped, end, received) = receive_ends(body, OUTPUT_BYTES_MAX).await;
    received?;
    let body = match skipped {
        0 => [beginning, end].concat(),
        _ => report_format::without_middle(&beginning, &end),
    };
    let body = protocol::text::decode_lossy(&body);
    let (operation, mut report) = report_format::report(body.as_bytes(), backend.log_now())?;
    let unknown = || ApiError::new(StatusCode::NOT_FOUND, Refusal::NoSuchOperation.to_string());
    // Don't commit reports with invented ids.
    if !is_known(&shared, operation).await? {
        return Err(unknown());
    }
    report.output = redacted(backend, operation, &report.output)?;
    match bring(backend, Record::Operated { operation, report }, REPORTED_WITHIN).await {
        Ok(Ok(_)) => Ok(Json(json!({ "status": "success" }))),
        Ok(Err(Refusal::NoSuchOperation)) => Err(unknown()),
        Ok(Err(refusal)) => Err(ApiError::new(StatusCode::CONFLICT, refusal.to_string())),
        Err(error) => Err(ApiError::uncommitted(error)),
    }
}

/// Applies the patterns of the operation's runbook. No output stays if its incident is gone.
fn redacted(backend: &dyn Backend, operation: u64, output: &str) -> Result<String, ApiError> {
    let incident = {
        let (agent, hash) = (backend.agent(), hash_of(operation));
        let ledger = whole(&agent)?;
        let hosts = ledger.agentless_hosts();
        let key = hosts.given.keys().find(|(id, attempt)| hosts.is_claimed_by(*id, *attempt, hash));
        key.and_then(|(id, _)| agent.ledger().incidents().get(id)).cloned()
    };
    let output = incident.map(|it| cause::redacted(&it, output)).unwrap_or_default();
    Ok(beginning(&output, OUTPUT_BYTES_MAX).to_owned())
}

/// Whether a surgeon received this operation. Catches up with the leader before it returns `false`.
async fn is_known(shared: &Shared, operation: u64) -> Result<bool, ApiError> {
    let is_known = || Ok(whole(&shared.backend.agent())?.agentless_hosts().knows(operation));
    if is_known()? {
        return Ok(true);
    }
    catch_up_with_leader(shared).await?;
    is_known()
}
