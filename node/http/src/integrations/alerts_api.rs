//! HTTP handlers for alerts from external systems.
//!
//! A request succeeds only after its new events are committed. So accepted alerts are not lost, and
//! sending them again changes nothing.

use crate::{
    client::{Caller, Sender},
    error::ApiError,
    integrations::{alertmanager as formats, hospital::alert_format, nagios_passive},
    known_alerts::{dated, news},
    request::let_in,
    state::Shared,
};
use axum::{
    Json,
    body::Body,
    extract::{Path, State, rejection::PathRejection},
    http::StatusCode,
};
use node_events::parsed::ParsedEvents;
use serde_json::{Value, json};
use std::sync::Arc;

pub(crate) async fn alertmanager(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let taken = async {
        let (who, words) = let_in(&shared, &caller, body, formats::webhook).await?;
        take(&shared, &who.sender, words).await
    };
    taken.await.map_err(for_alertmanager)
}

/// Alertmanager retries after a 5xx status but gives up after 429, because the `Retrier` in its
/// `notify/webhook` has no list of codes.
fn for_alertmanager(error: ApiError) -> ApiError {
    match error.status {
        StatusCode::TOO_MANY_REQUESTS => {
            ApiError { status: StatusCode::SERVICE_UNAVAILABLE, ..error }
        }
        _ => error,
    }
}

pub(crate) async fn prometheus(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let (who, words) = let_in(&shared, &caller, body, formats::api).await?;
    take(&shared, &who.sender, words).await
}

/// `POST /v1/reception`. The answer is `was CRITICAL` if Hospital would have started an operation,
/// and `was OK` if not.
pub(crate) async fn reception(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let (who, read) = let_in(&shared, &caller, body, alert_format::read).await?;
    let now = shared.backend.log_now();
    let read = {
        let agent = shared.backend.agent();
        let documents = agent.ledger().documents();
        let agentless_host = |id: &str| {
            documents.agentless_host_of(id).map(|agentless_host| agentless_host.name.clone())
        };
        read.reception(now, agent.ledger().alerts(), agentless_host)
    };
    let was = read.was;
    drop(take(&shared, &who.sender, read.words).await?);
    Ok(Json(json!({ "status": format!("was {was}") })))
}

pub(crate) async fn passive(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let (who, words) = let_in(&shared, &caller, body, nagios_passive::results).await?;
    take(&shared, &who.sender, words).await
}

/// `POST /v1/intake/NAME`: JSON from any system that has a mapping in `hearten.toml`.
pub(crate) async fn mapped(
    State(shared): State<Arc<Shared>>,
    name: Result<Path<String>, PathRejection>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, ApiError> {
    let mapping = name.ok().and_then(|Path(name)| {
        shared.mappings.iter().find(|mapping| mapping.name.as_str() == name).cloned()
    });
    // Authenticate first, so that unknown clients don't learn which mappings exist.
    let read = move |body: &[u8], now| mapping.map(|mapping| mapping.words(body, now)).transpose();
    let (who, words) = let_in(&shared, &caller, body, read).await?;
    let missing = "hearten.toml of this host has no [[intake]] of that name";
    let words = words.ok_or_else(|| ApiError::new(StatusCode::NOT_FOUND, missing))?;
    take(&shared, &who.sender, words).await
}

/// Commits the events that change something.
async fn take(
    shared: &Shared,
    sender: &Sender,
    words: ParsedEvents,
) -> Result<Json<Value>, ApiError> {
    let count = words.len();
    let ParsedEvents { mut words, undated, refused } = words;
    if let Some(first) = refused.first().filter(|_| count > 0) {
        // Most senders discard a successful answer.
        tracing::warn!(%sender, count = refused.len(), first, "a part of a request was refused");
    }
    if count == 0 && !refused.is_empty() {
        return Err(ApiError::new(StatusCode::BAD_REQUEST, refused.join("; ")));
    }
    words.extend(dated(&*shared.backend, undated));
    let news = news(&*shared.backend, words);
    let answer = json!({
        "schema": 1, "status": "success", "alerts": count, "changed": news.len(),
        "refused": refused,
    });
    {
        let now = shared.backend.log_now();
        let agent = shared.backend.agent();
        let mut quota = shared.alert_quota.lock();
        quota
            .take(sender, &news, agent.ledger().alerts(), now)
            .map_err(|why| ApiError::too_many("active alerts", &why))?;
    }
    shared.gatherer.commit(sender, news).await?;
    Ok(Json(answer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{http::header, response::IntoResponse};
    use protocol::types::refusal::Refusal;

    #[test]
    fn alert_limit_returns_503_to_alertmanager_and_429_to_others() {
        let refusal = Refusal::TooManyAlerts { most: 10 };
        let full = ApiError::from(refusal);
        let unreadable = ApiError::new(StatusCode::BAD_REQUEST, "no JSON");
        for (error, status, again) in [
            (full.clone(), StatusCode::TOO_MANY_REQUESTS, true),
            (for_alertmanager(full), StatusCode::SERVICE_UNAVAILABLE, true),
            (for_alertmanager(unreadable), StatusCode::BAD_REQUEST, false),
        ] {
            let response = error.into_response();
            assert_eq!(response.status(), status);
            assert_eq!(response.headers().contains_key(header::RETRY_AFTER), again);
        }
    }
}
