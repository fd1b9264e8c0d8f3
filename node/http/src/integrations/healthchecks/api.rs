//! HTTP handler for Healthchecks' pings. The URL contains a token and a job's name, or a job's
//! secret.

use crate::{
    backend::whole,
    body_limit::receive_shortened,
    client::{Caller, Sender},
    error::ApiError,
    integrations::{
        gotel::api::{find, may_make},
        healthchecks::format::{self, Call, Whose},
    },
    namespace::Namespace,
    state::Shared,
};
use axum::{
    body::Body,
    extract::{RawQuery, State},
    http::{HeaderName, Method, StatusCode, Uri, header},
    response::{IntoResponse, Response},
};
use protocol::{
    ledger::jobs::{Job, JobStore},
    types::job::{BODY_BYTES_MAX, JobEvent, JobRef, JobRegistration, JobSchedule, Ping},
};
use std::{collections::BTreeMap, sync::Arc};

/// Allows pages of all sites to read the answer.
const FOR_PAGES: (HeaderName, &str) = (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*");

const PAGES_SEND: (HeaderName, &str) =
    (header::ACCESS_CONTROL_ALLOW_METHODS, "HEAD, GET, POST, OPTIONS");

/// A proxy that caches the answer to a `GET` would swallow the next pings.
pub(crate) async fn uncached(answer: Response) -> Response {
    let never = "max-age=0, no-cache, no-store, must-revalidate, private";
    ([(header::CACHE_CONTROL, never)], answer).into_response()
}

/// `/ping/…`
pub(crate) async fn ping(
    State(shared): State<Arc<Shared>>,
    method: Method,
    caller: Caller,
    uri: Uri,
    RawQuery(query): RawQuery,
    body: Body,
) -> Result<Response, ApiError> {
    let path = uri.path().strip_prefix("/ping/").unwrap_or_default();

    let read = format::call(path, query.as_deref());
    let mut who = match &read {
        Ok(Call { whose: Whose::Slug { key, .. }, .. }) => {
            shared.authenticator.by_key(&caller, key)?
        }
        Ok(Call { whose: Whose::Uuid(_), .. }) => shared.authenticator.by_secret(&caller)?,
        Err(error) if !format::is_route(path) => {
            return Err(ApiError::new(StatusCode::NOT_FOUND, error.to_string()));
        }
        Err(_) => match path.split('/').next().filter(|first| format::uuid(first).is_err()) {
            Some(key) => shared.authenticator.by_key(&caller, key)?,
            None => shared.authenticator.by_secret(&caller)?,
        },
    };
    let Call { whose, signal, run, create } = read?;
    // Each known job has its own rate limit. Requests for unknown jobs count for the client's
    // address.
    if let Some(job) = by(whole(&shared.backend.agent())?.job_store(), &who.jobs, &whose) {
        who.sender = Sender::Job(job.name.clone());
    }
    let who = shared.authenticator.check_rate_limit(who)?;
    let jobs = &who.jobs;
    let by_secret = matches!(whose, Whose::Uuid(_));
    if by_secret && method == Method::OPTIONS {
        // Browsers send an OPTIONS request before a page may send anything that a plain form
        // cannot.
        return Ok((StatusCode::NO_CONTENT, [FOR_PAGES, PAGES_SEND]).into_response());
    }
    let at = shared.backend.log_now();
    let body = receive_shortened(body, |text| shared.backend.redact(text)).await;
    let look = |job_store: &JobStore| by(job_store, jobs, &whose).map(|job| job.id);
    let id = find(&shared, look).await?;
    let word = |job: JobRef| JobEvent::Ping(Ping { job, at, signal, run, body });
    match (id, &whose) {
        (Some(id), _) => {
            shared.jobs.commit(&who.sender, vec![word(JobRef::Id(id))]).await?;
            let ponged = ponged(StatusCode::OK, "OK");
            Ok(if by_secret { ([FOR_PAGES], ponged).into_response() } else { ponged })
        }
        (None, Whose::Slug { slug, .. }) if create => {
            may_make(&shared, jobs, &jobs.job(slug))?;
            let mut reservation = created(slug);
            jobs.put(&mut reservation)?;
            let job = JobRef::Name(reservation.name.clone());
            shared
                .jobs
                .commit(&who.sender, vec![JobEvent::Reserve(reservation), word(job)])
                .await?;
            Ok(ponged(StatusCode::CREATED, "Created"))
        }
        (None, Whose::Slug { slug, .. }) => Err(ApiError::unknown_job(&jobs.job(slug))),
        (None, Whose::Uuid(uuid)) => Err(ApiError::unknown_job(&format::uuid_text(*uuid))),
    }
}

/// A job that its first ping creates. As in Healthchecks, it has to check in once a day, with one
/// hour of grace.
fn created(slug: &str) -> JobRegistration {
    let mut reservation = JobRegistration::new(slug, JobSchedule::USUAL);
    reservation.uuid = Some(format::new_uuid(rand::random()));
    reservation.labels = BTreeMap::from([("job".to_owned(), slug.to_owned())]);
    reservation.only_new = true;
    reservation
}

fn ponged(status: StatusCode, text: &'static str) -> Response {
    let limit = BODY_BYTES_MAX.to_string();
    (status, [("ping-body-limit", limit.as_str())], text).into_response()
}

fn by<'a>(job_store: &'a JobStore, jobs: &Namespace, whose: &Whose) -> Option<&'a Job> {
    match whose {
        Whose::Uuid(uuid) => job_store.with_uuid(*uuid),
        Whose::Slug { slug, .. } => jobs.find(job_store, slug),
    }
}
