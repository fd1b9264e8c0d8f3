//! Looks up each request in the table of calls before its handler runs.

use crate::{
    client::{Caller, Sender},
    error::ApiError,
    integrations::healthchecks::format::{self as ping, Whose},
    lease::while_allowed,
    state::Shared,
};
use axum::{
    extract::{MatchedPath, Request, State},
    http::{HeaderMap, Method, StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use node_api::access::{Interface, Who, table};
use std::sync::Arc;

/// Renders an error for a browser.
pub(crate) type ErrorPage = fn(&ApiError, &HeaderMap) -> Response;

pub(super) async fn check(
    State((shared, error_page)): State<(Arc<Shared>, ErrorPage)>,
    route: MatchedPath,
    caller: Caller,
    request: Request,
    next: Next,
) -> Response {
    let name = name_in_table(route.as_str(), &request);
    let mut allowed = authorize(&shared, &name, &caller).and_then(|counted| {
        counted.map_or(Ok(()), |sender| shared.authenticator.count_request(sender))
    });
    if allowed.is_ok() && !works_with_slice(&name) {
        allowed = shared
            .backend
            .need_whole_ledger()
            .await
            .map_err(|failure| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, failure.message));
    }
    let again = {
        let (shared, name, caller) = (Arc::clone(&shared), name.clone(), caller.clone());
        move || authorize(&shared, &name, &caller).map(drop)
    };
    let answered = match allowed {
        Ok(()) => while_allowed(again, next.run(request)).await,
        Err(error) => Err(error),
    };
    let response = match answered {
        Ok(response) => response,
        Err(error) if wants_page(&caller.headers) => error_page(&error, &caller.headers),
        Err(error) => error.into_response(),
    };
    if let status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) = response.status() {
        // The real path can contain a token.
        shared.backend.reject(&caller.sender().to_string(), &format!("{name}: {status}"));
    }
    response
}

/// Programs call these on every host, all the time.
fn works_with_slice(name: &str) -> bool {
    matches!(name, "GET /metrics" | "GET /counters")
        || table::of(Interface::Http).any(|call| call.who == Who::Anyone && call.name == name)
}

/// Whether the client asks for a web page, or for its updates.
pub(crate) fn wants_page(headers: &HeaderMap) -> bool {
    let mut accepted =
        headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    accepted.any(|types| types.contains("text/html") || types.contains("text/event-stream"))
}

/// Two routes serve two calls each, because other products have defined their paths.
pub(crate) fn name_in_table(route: &str, request: &Request) -> String {
    let method = if request.method() == Method::HEAD { "GET" } else { request.method().as_str() };
    if let Some(rest) = request.uri().path().strip_prefix("/ping/") {
        let has_uuid =
            ping::call(rest, None).is_ok_and(|call| matches!(call.whose, Whose::Uuid(_)));
        (if has_uuid { "ANY /ping/{uuid}" } else { "ANY /ping/{token}/{name}" }).to_owned()
    } else if (method, route) == ("GET", "/") && wants_page(request.headers()) {
        "GET / (web page)".to_owned()
    } else {
        format!("{method} {route}")
    }
}

/// Returns the client for the rate limit, unless the handler applies that.
fn authorize(shared: &Shared, name: &str, caller: &Caller) -> Result<Option<Sender>, ApiError> {
    let authenticator = &shared.authenticator;
    authenticator.check_host(caller)?;
    match table::of(Interface::Http).find(|call| call.name == name).map(|call| call.who) {
        Some(Who::Anyone) => Ok(None),
        // Only the handler knows where the request has its secret or its token.
        Some(Who::SecretHolder | Who::SenderWithKey) => Ok(None),
        Some(Who::Sender) => authenticator.may_send(caller).map(|()| None),
        Some(Who::Silencer) => authenticator.may_silence(caller).map(Some),
        Some(Who::Reader) => authenticator.may_read(caller).map(Some),
        Some(Who::ScriptReader) => {
            let sender = authenticator.may_read(caller)?;
            authenticator.may_see_scripts(caller).map(|()| Some(sender))
        }
        Some(
            Who::Owner
            | Who::Group
            | Who::Operator(_)
            | Who::Applicant
            | Who::Member
            | Who::Voter
            | Who::NoOne,
        )
        | None => {
            let why =
                format!("the table of calls has no rule for {name}: this is a bug in Hearten");
            Err(ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, why))
        }
    }
}
