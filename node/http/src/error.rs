//! Errors of the HTTP API: a status code, and JSON that says what is wrong and what to do.

use crate::client_quota::QuotaExceeded;
use axum::{
    Json,
    http::{HeaderValue, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use node_events::parsed::ParseError;
use protocol::{ledger::jobs::JOBS_MAX, types::refusal::Refusal};
use serde_json::json;
use std::fmt::Display;

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiError {
    pub(crate) status: StatusCode,
    pub(crate) message: String,
}

impl ApiError {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into() }
    }

    pub(crate) fn only_a_slice() -> Self {
        let why = "this host keeps only its own part of a large mesh's data: ask a voter";
        Self::new(StatusCode::SERVICE_UNAVAILABLE, why)
    }

    pub(crate) fn too_large(bytes_max: usize) -> Self {
        let message = format!("the body has more than {bytes_max} bytes");
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, message)
    }

    /// The events may or may not be in the log.
    pub(crate) fn uncommitted(why: impl Display) -> Self {
        let message = format!("the events may not be in the log, send them again: {why}");
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }

    pub(crate) fn too_many(what: &str, why: &QuotaExceeded) -> Self {
        Self::new(StatusCode::TOO_MANY_REQUESTS, format!("too many {what}: {why}"))
    }

    pub(crate) fn unknown_job(job: &str) -> Self {
        let message = format!("there is no job {job:?}: reserve it first");
        Self::new(StatusCode::NOT_FOUND, message)
    }

    pub(crate) fn declared_job(job: &str) -> Self {
        let message = format!("job {job:?} is declared by a document: change it there");
        Self::new(StatusCode::CONFLICT, message)
    }

    pub(crate) fn job_of_another(job: &str) -> Self {
        let message = format!("job {job:?} belongs to another client: use another name");
        Self::new(StatusCode::CONFLICT, message)
    }

    pub(crate) fn too_many_jobs() -> Self {
        let message = format!("there are already {JOBS_MAX} jobs: check out some of them");
        Self::new(StatusCode::TOO_MANY_REQUESTS, message)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let Self { status, message } = self;
        // GoTel's clients read `success` and `message`.
        let body = Json(json!({
            "schema": 1, "status": "error", "success": false, "error": message, "message": message,
        }));
        let mut response = (status, body).into_response();
        let headers = response.headers_mut();
        if [StatusCode::TOO_MANY_REQUESTS, StatusCode::SERVICE_UNAVAILABLE].contains(&status) {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        if status == StatusCode::UNAUTHORIZED {
            // Makes a browser ask for the password.
            let ask = HeaderValue::from_static("Basic realm=\"hearten\"");
            headers.insert(header::WWW_AUTHENTICATE, ask);
        }
        response
    }
}

impl From<ParseError> for ApiError {
    fn from(why: ParseError) -> Self {
        Self::new(StatusCode::BAD_REQUEST, why.to_string())
    }
}

/// The log refused an event.
impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        // The job may have changed after this host checked it. The error is the same as if the check
        // had found the problem.
        if let Refusal::NoSuchJob { job } = &refusal {
            Self::unknown_job(job)
        } else if let Refusal::JobDeclared { job } = &refusal {
            Self::declared_job(job)
        } else if let Refusal::JobOfAnother { job, .. } = &refusal {
            Self::job_of_another(job)
        } else if let Refusal::TooManyJobs { .. } = &refusal {
            Self::too_many_jobs()
        } else {
            Self::new(StatusCode::TOO_MANY_REQUESTS, refusal.to_string())
        }
    }
}

pub(crate) fn no_such_path() -> ApiError {
    let error = "there is nothing at this path: POST /v1/alertmanager, /api/v2/alerts, /api/v2/silences, /v1/reception, \
         /v1/passive, /v1/report or /v1/intake/NAME, GET /v1/openapi.json, /metrics, /v1/operation, /counters or /ping; POST /reservation, \
         /checkin, /snooze or /checkout, GET /reservation, /status, /badguests or /nodes; \
         /ping/UUID or /ping/KEY/SLUG";
    ApiError::new(StatusCode::NOT_FOUND, error)
}

/// The `Allow` header of the answer lists the methods.
pub(crate) async fn no_such_method(method: Method) -> ApiError {
    let shown: String = method.as_str().chars().take(20).collect();
    let error =
        format!("{shown} is not allowed for this path: the `Allow` header lists the methods");
    ApiError::new(StatusCode::METHOD_NOT_ALLOWED, error)
}
