//! The second HTTPS address of a host. It serves only the web interface, and only to invited browsers.

use super::{actions, browser_proof::Challenges, pages, routes};
use crate::{
    auth::{self, Authenticator},
    backend::Backend,
    client::Caller,
    error::ApiError,
    guard,
    lease::while_allowed,
    listener,
    service_hosts::ServiceHosts,
    state::Shared,
    tls::{Files, Tls},
};
use axum::{
    extract::{MatchedPath, Request, State},
    http::StatusCode,
    middleware::{self, Next},
    response::{IntoResponse, Response},
};
use node_api::access::{Interface, Who, table};
use std::{net::SocketAddr, num::NonZeroUsize, sync::Arc};

/// A page needs about five requests.
const PER_SECOND: Option<NonZeroUsize> = NonZeroUsize::new(50);

/// Serves browsers until the agent stops. An error says why it can't begin.
pub async fn serve_phones(
    backend: Arc<dyn Backend>,
    hosts: Arc<dyn ServiceHosts>,
    at: SocketAddr,
    files: Files,
) -> Result<(), String> {
    let tls = Tls::of(files)?;
    let socket = tokio::net::TcpListener::bind(at).await;
    let socket = socket.map_err(|error| format!("cannot listen on {at}: {error}"))?;
    let routes = routes::routes(&backend, hosts);
    let authenticator = Authenticator::new(at, None, &[]).with_rate(PER_SECOND);
    let shared = Arc::new(Shared::new(backend, authenticator, Vec::new()));
    let state = (Arc::clone(&shared), Arc::new(Challenges::new()));
    let router = routes
        .route_layer(middleware::from_fn_with_state(state, check))
        .with_state(Arc::clone(&shared));
    listener::serve(socket, Some(tls), router, &shared).await;
    Ok(())
}

async fn check(
    State((shared, challenges)): State<(Arc<Shared>, Arc<Challenges>)>,
    route: MatchedPath,
    caller: Caller,
    request: Request,
    next: Next,
) -> Response {
    let (name, headers) = (guard::name_in_table(route.as_str(), &request), &caller.headers);
    let refuse = |error: ApiError| match guard::wants_page(headers) {
        true => routes::error_page(&error, headers),
        false => error.into_response(),
    };
    let limited = shared.authenticator.limit_rate(&caller);
    if let Err(error) = limited.and_then(|()| auth::is_link_or_own_page(headers)) {
        return refuse(error);
    }
    // The usual page would show the state of the mesh.
    if name == "GET /sign-in" {
        return pages::plain_sign_in().respond(headers);
    }
    let who = table::of(Interface::Http).find(|call| call.name == name).map(|call| call.who);
    let mut browser = None;
    // Its handler checks the code of the invitation.
    if who != Some(Who::Anyone) && name != "POST /actions/sign-in" {
        let now = shared.backend.now().mono;
        let proven = challenges.proven_key(&caller, now);
        // A browser that was invited again has a new key, but its cookie still proves the old one.
        let Some(key) = proven.filter(|key| actions::name_of(&shared, *key).is_some()) else {
            if proven.is_some() {
                shared
                    .backend
                    .reject(&caller.sender().to_string(), &format!("{name}: not invited"));
            }
            let answer = match guard::wants_page(headers) {
                true => pages::locked().respond(headers),
                false => actions::not_invited().into_response(),
            };
            return ([("hearten-challenge", challenges.for_client(&caller, now))], answer)
                .into_response();
        };
        browser = Some(key);
        if let Err(failure) = shared.backend.need_whole_ledger().await {
            return refuse(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, failure.message));
        }
    }
    let is_invited = {
        let shared = Arc::clone(&shared);
        move || match browser {
            Some(key) => actions::name_of(&shared, key).map(drop).ok_or_else(actions::not_invited),
            None => Ok(()),
        }
    };
    let response = while_allowed(is_invited, next.run(request)).await.unwrap_or_else(refuse);
    if response.status() == StatusCode::GONE {
        shared.backend.reject(&caller.sender().to_string(), &format!("{name}: no such invitation"));
    }
    response
}
