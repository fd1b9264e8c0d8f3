//! The parameters and the errors of Alertmanager's API.

use crate::error::ApiError;
use axum::{
    Json,
    extract::{Path, rejection::PathRejection},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use protocol::{record::alert_silence::Matcher, types::id::Name};

/// Each one can be a regular expression, which has to be compiled.
pub(super) const MATCHERS_MAX: usize = 32;

/// `amtool` shows the text of an error only if it is a JSON string, with status 400 or 404.
pub(crate) struct AlertmanagerError(ApiError);

impl AlertmanagerError {
    pub(super) fn invalid(why: String) -> Self {
        Self(ApiError::new(StatusCode::BAD_REQUEST, why))
    }

    pub(super) fn only_a_slice() -> Self {
        Self(ApiError::only_a_slice())
    }

    pub(super) fn unknown_silence() -> Self {
        let why = "there is no such silence: `amtool silence query` lists them";
        Self(ApiError::new(StatusCode::NOT_FOUND, why))
    }
}

impl From<ApiError> for AlertmanagerError {
    fn from(error: ApiError) -> Self {
        Self(error)
    }
}

impl IntoResponse for AlertmanagerError {
    fn into_response(self) -> Response {
        match self.0.status {
            StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND => {
                (self.0.status, Json(self.0.message)).into_response()
            }
            _ => self.0.into_response(),
        }
    }
}

pub(super) fn silence_id(
    path: Result<Path<String>, PathRejection>,
) -> Result<Name, AlertmanagerError> {
    path.ok()
        .and_then(|Path(id)| Name::parse(&id).ok())
        .ok_or_else(AlertmanagerError::unknown_silence)
}

/// The query string of a listing.
pub(super) struct ListOptions {
    pub(super) filter: Vec<Matcher>,
    pub(super) active: bool,
    pub(super) silenced: bool,
    /// A matcher for the label `name`.
    pub(super) receiver: Option<Matcher>,
}

impl ListOptions {
    pub(super) fn parse(query: Option<String>) -> Result<Self, String> {
        let mut options = Self { filter: Vec::new(), active: true, silenced: true, receiver: None };
        for (key, value) in form_urlencoded::parse(query.unwrap_or_default().as_bytes()) {
            let flag =
                || value.parse::<bool>().map_err(|_other| format!("{key} must be true or false"));
            match &*key {
                _ if value.is_empty() => {}
                "filter" if options.filter.len() == MATCHERS_MAX => {
                    return Err(format!("use at most {MATCHERS_MAX} filters"));
                }
                "filter" => options.filter.push(matcher(&value)?),
                "active" => options.active = flag()?,
                "silenced" => options.silenced = flag()?,
                "receiver" if options.receiver.is_none() => {
                    options.receiver = Some(
                        Matcher::try_new("name", &value, true, true)
                            .map_err(|error| error.to_string())?,
                    )
                }
                // No alert is `inhibited` or `unprocessed`.
                _ => {}
            }
        }
        Ok(options)
    }
}

/// Parses a filter such as `host=web-1` or `host!~"db-\d+"`.
fn matcher(text: &str) -> Result<Matcher, String> {
    let invalid = || format!("{text:.80} is not a filter: write NAME=VALUE, or use !=, =~ or !~");
    let (name, rest) = text.split_at(text.find(['=', '!']).ok_or_else(invalid)?);
    let operator = ["=~", "!~", "!=", "="].into_iter().find(|one| rest.starts_with(one));
    let operator = operator.ok_or_else(invalid)?;
    let value = rest[operator.len()..].trim();
    let value = match value.strip_prefix('"') {
        Some(quoted) => quoted.strip_suffix('"').ok_or_else(invalid)?,
        None => value,
    };
    // Other backslashes belong to a regular expression.
    let pieces = value.split(r"\\").map(|piece| piece.replace("\\\"", "\"").replace(r"\n", "\n"));
    let value = pieces.collect::<Vec<_>>().join("\\");
    Matcher::try_new(name.trim(), &value, operator.ends_with('~'), operator.starts_with('='))
        .map_err(|error| error.to_string())
}
