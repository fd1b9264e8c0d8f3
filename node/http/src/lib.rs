//! The HTTP server.
//!
//! It contains no code for a specific product: the routes come from [`crate::integrations`]. One busy
//! or slow client cannot block the others, because each has a share of the connections, the requests
//! (`rate_limit`), the large bodies (`body_limit`) and the active alerts (`alert_quota`).
//!
//! - [`backend`] is all that the server knows of the running agent.
//! - `guard` enforces the table of calls, and `local_user` finds the user of a connection.
//! - `auth` checks tokens, and `request` reads and authorizes a request. `lease` ends a long one with its token.
//! - `commit_batcher` commits the events of many requests in one log entry.

pub(crate) mod alert_quota;
pub mod auth;
pub mod backend;
pub(crate) mod body_limit;
pub(crate) mod client;
pub(crate) mod client_quota;
pub(crate) mod commit_batcher;
pub(crate) mod error;
pub(crate) mod guard;
pub mod integrations;
pub mod known_alerts;
pub(crate) mod lease;
pub(crate) mod listener;
pub(crate) mod local_user;
pub(crate) mod namespace;
pub(crate) mod request;
pub mod service_hosts;
pub(crate) mod state;
pub mod tls;
pub mod web;

use crate::{backend::Backend, state::Shared};
use axum::{Json, Router, extract::State, middleware, routing::get};
use node_events::json_mapping::Mapping;

use auth::Authenticator;
use std::{net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};
use tls::Tls;

pub use tls::Files;

/// The address to listen on, and who can send requests to it.
#[derive(Debug, Clone)]
pub struct Address {
    pub at: SocketAddr,
    /// The certificate and its key, if the address uses TLS.
    pub tls: Option<Files>,
    /// The token file.
    pub tokens: Option<PathBuf>,
    /// The local users that need no token.
    pub users: Vec<String>,
    /// The rate limit of one client, unless it is the default.
    pub per_second: Option<std::num::NonZeroUsize>,
    /// Mappings for the JSON of other systems.
    pub mappings: Vec<Mapping>,
}

/// How long to wait before the address is tried again.
const BIND_AGAIN: Duration = Duration::from_secs(10);

/// Serves the routes of the integrations until the agent stops.
pub async fn serve(
    backend: Arc<dyn Backend>,
    address: Address,
    routes: Router<Arc<Shared>>,
    error_page: guard::ErrorPage,
) {
    let at = address.at;
    let stop = backend.stop().clone();
    let (listener, tls) = loop {
        let tls = address.tls.clone().map(Tls::of).transpose();
        match (tokio::net::TcpListener::bind(at).await, tls) {
            (Ok(listener), Ok(tls)) => break (listener, tls),
            // Another program may release the address later. The rest of the agent doesn't wait for
            // it.
            (Err(error), _) => {
                tracing::error!(address = %at, %error, "the HTTP address cannot be opened; set another with `http` in hearten.toml, or \"off\"");
                backend.set_problem(Some(format!(
                    "cannot listen on {at}: {error}; set another address with `http` in hearten.toml, or \"off\""
                )));
            }
            // Without a valid certificate, the server doesn't fall back to plain HTTP.
            (Ok(_), Err(error)) => {
                tracing::error!(address = %at, %error, "the HTTP address has no certificate");
                backend.set_problem(Some(format!("no TLS on {at}: {error}")));
            }
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(BIND_AGAIN) => {}
        }
    };
    backend.set_problem(None);
    let authenticator =
        Authenticator::new(at, address.tokens, &address.users).with_rate(address.per_second);
    for complaint in authenticator.complaints() {
        tracing::warn!(%complaint, "some HTTP clients will be rejected because of a mistake");
    }
    let shared = Arc::new(Shared::new(Arc::clone(&backend), authenticator, address.mappings));
    drop(tokio::spawn(Arc::clone(&shared.gatherer).carry(Arc::clone(&backend))));
    drop(tokio::spawn(Arc::clone(&shared.jobs).carry(backend)));
    let router = routes
        .route("/counters", get(counters))
        .route_layer(middleware::from_fn_with_state(
            (Arc::clone(&shared), error_page),
            guard::check,
        ))
        .method_not_allowed_fallback(error::no_such_method)
        .with_state(Arc::clone(&shared));
    listener::serve(listener, tls, router, &shared).await;
}

async fn counters(State(shared): State<Arc<Shared>>) -> Json<serde_json::Value> {
    Json(serde_json::json!({ "schema": 1, "counters": shared.backend.counters() }))
}
