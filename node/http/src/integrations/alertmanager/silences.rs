//! Creates and ends silences. This host authenticates the client, and the ledger enforces the limits.

use super::parameters::{AlertmanagerError, MATCHERS_MAX, silence_id};
use crate::{client::Caller, error::ApiError, integrations::moment, request::said, state::Shared};
use axum::{
    Json,
    body::Body,
    extract::{Path, State, rejection::PathRejection},
    http::StatusCode,
};
use node_api::forward_error::COMMAND_WITHIN;
use node_events::parsed::ParseError;
use protocol::{
    record::{
        Record,
        alert_silence::{AlertSilence, Matcher},
    },
    types::{id::Name, refusal::Refusal, time::Timestamp},
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PostedSilence {
    /// The silence that this one replaces.
    id: Option<String>,
    matchers: Vec<PostedMatcher>,
    starts_at: Option<String>,
    ends_at: Option<String>,
    created_by: String,
    comment: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PostedMatcher {
    name: String,
    value: String,
    #[serde(default)]
    is_regex: bool,
    is_equal: Option<bool>,
}

impl PostedSilence {
    fn read(self, now: Timestamp) -> Result<(AlertSilence, Option<Name>), String> {
        if self.matchers.len() > MATCHERS_MAX {
            return Err(format!("a silence can have at most {MATCHERS_MAX} matchers"));
        }
        let name = |id: String| Name::parse(&id).map_err(|error| format!("id: {error}"));
        let matchers = self.matchers.iter().map(|one| {
            Matcher::try_new(&one.name, &one.value, one.is_regex, one.is_equal.unwrap_or(true))
        });
        let silence = AlertSilence {
            id: name(random_uuid())?,
            matchers: matchers.collect::<Result<_, _>>().map_err(|error| error.to_string())?,
            starts_at: moment("startsAt", self.starts_at.as_deref())?.unwrap_or(now),
            ends_at: moment("endsAt", self.ends_at.as_deref())?.ok_or("endsAt is missing")?,
            created_by: self.created_by,
            comment: self.comment,
        };
        silence.check().map_err(|error| error.to_string())?;
        Ok((silence, self.id.filter(|id| !id.is_empty()).map(name).transpose()?))
    }
}

/// `POST /api/v2/silences`
pub(crate) async fn create(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Value>, AlertmanagerError> {
    let client = shared.authenticator.open_to_silencer(&caller)?;
    let read = |body: &[u8], now| {
        node_events::json::like_go::<PostedSilence>(body)?.read(now).map_err(ParseError)
    };
    let (silence, replaces) = said(&shared, &client, body, read).await?;
    let answer = json!({ "silenceID": silence.id });
    store(&shared, Record::SilenceCreated { silence, replaces, client: client.to_string() })
        .await?;
    Ok(Json(answer))
}

/// `DELETE /api/v2/silence/ID`
pub(crate) async fn expire(
    State(shared): State<Arc<Shared>>,
    id: Result<Path<String>, PathRejection>,
    caller: Caller,
) -> Result<(), AlertmanagerError> {
    let client = shared.authenticator.open_to_silencer(&caller)?.to_string();
    store(&shared, Record::SilenceExpired { id: silence_id(id)?, client }).await
}

async fn store(shared: &Shared, record: Record) -> Result<(), AlertmanagerError> {
    let committed = shared.backend.commit(record, COMMAND_WITHIN).await;
    let (position, outcome) = committed
        .map_err(|error| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, error.to_string()))?;
    shared.backend.wait_applied(position).await;
    match outcome {
        Ok(_) => Ok(()),
        Err(Refusal::UnknownMaintenance { .. }) => Err(AlertmanagerError::unknown_silence()),
        Err(refusal) => Err(AlertmanagerError::invalid(refusal.to_string())),
    }
}

/// Clients expect a UUID of version 4.
fn random_uuid() -> String {
    let hex = format!("{:032x}", rand::random::<u128>());
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}
