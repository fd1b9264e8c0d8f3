//! Lists alerts and silences in the format of Alertmanager's API, version 2.

use super::parameters::{AlertmanagerError, ListOptions, silence_id};
use crate::state::Shared;
use axum::{
    Json,
    extract::{Path, RawQuery, State, rejection::PathRejection},
};
use protocol::{
    ledger::alert_silences::StoredSilence,
    types::{id::Labels, time::Timestamp},
};
use serde_json::{Value, json};
use std::sync::Arc;

/// `GET /api/v2/alerts`
pub(crate) async fn alerts(
    State(shared): State<Arc<Shared>>,
    RawQuery(query): RawQuery,
) -> Result<Json<Vec<Value>>, AlertmanagerError> {
    let options = ListOptions::parse(query).map_err(AlertmanagerError::invalid)?;
    let receiver = Labels::from([("name".to_owned(), "hearten".to_owned())]);
    let mut rows = Vec::new();
    if options.receiver.is_some_and(|wanted| !wanted.matches(&receiver)) {
        return Ok(Json(rows));
    }
    let at = shared.backend.log_now();
    let all: Vec<_> = shared
        .backend
        .agent()
        .ledger()
        .alerts()
        .firing(at)
        .map(|(id, one)| (id, one.clone()))
        .collect();
    for (id, firing) in all {
        // Thousands of alerts with slow filters must not block the agent.
        tokio::task::yield_now().await;
        let alert = &firing.alert;
        if !options.filter.iter().all(|matcher| matcher.matches(&alert.labels)) {
            continue;
        }
        let agent = shared.backend.agent();
        let silences = agent.ledger().silences_of(alert, at);
        let (state, is_wanted) = if silences.is_empty() {
            ("active", options.active)
        } else {
            ("suppressed", options.silenced)
        };
        if is_wanted {
            rows.push(json!({
                "fingerprint": id.to_string(),
                "labels": alert.labels,
                "annotations": { "summary": alert.summary },
                "startsAt": alert.starts_at,
                "endsAt": firing.until(),
                "updatedAt": firing.since,
                "receivers": [receiver],
                "status": { "state": state, "silencedBy": silences, "inhibitedBy": [], "mutedBy": [] },
            }));
        }
    }
    Ok(Json(rows))
}

/// `GET /api/v2/silences`. A filter selects the silences that have the same matcher.
pub(crate) async fn silences(
    State(shared): State<Arc<Shared>>,
    RawQuery(query): RawQuery,
) -> Result<Json<Vec<Value>>, AlertmanagerError> {
    let filter = ListOptions::parse(query).map_err(AlertmanagerError::invalid)?.filter;
    let at = shared.backend.log_now();
    let agent = shared.backend.agent();
    let all =
        agent.ledger().whole().ok_or_else(AlertmanagerError::only_a_slice)?.silences().values();
    let wanted =
        all.filter(|stored| filter.iter().all(|one| stored.silence.matchers.contains(one)));
    Ok(Json(wanted.map(|stored| silence_json(stored, at)).collect()))
}

/// `GET /api/v2/silence/ID`
pub(crate) async fn silence(
    State(shared): State<Arc<Shared>>,
    id: Result<Path<String>, PathRejection>,
) -> Result<Json<Value>, AlertmanagerError> {
    let at = shared.backend.log_now();
    let agent = shared.backend.agent();
    let stored = agent
        .ledger()
        .whole()
        .ok_or_else(AlertmanagerError::only_a_slice)?
        .silences()
        .get(&silence_id(id)?);
    Ok(Json(silence_json(stored.ok_or_else(AlertmanagerError::unknown_silence)?, at)))
}

fn silence_json(StoredSilence { silence, updated_at, .. }: &StoredSilence, at: Timestamp) -> Value {
    let state = if silence.ends_at <= at {
        "expired"
    } else if silence.is_active(at) {
        "active"
    } else {
        "pending"
    };
    let matchers = silence.matchers.iter().map(|one| json!({
            "name": one.name, "value": one.value(), "isRegex": one.is_regex(), "isEqual": one.is_equal,
        }));
    json!({
        "id": silence.id,
        "matchers": matchers.collect::<Vec<_>>(),
        "startsAt": silence.starts_at,
        "endsAt": silence.ends_at,
        "updatedAt": updated_at,
        "createdBy": silence.created_by,
        "comment": silence.comment,
        "status": { "state": state },
    })
}
