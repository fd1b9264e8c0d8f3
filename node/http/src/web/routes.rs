//! The paths of the web interface, the API and the metrics. [`node_api::access`] says who may use them.

use super::{
    actions, api,
    live::Live,
    metrics::Metrics,
    pages,
    resource::{JSON, Resource, has},
};
use crate::{
    backend::Backend,
    error::{ApiError, no_such_path},
    guard::wants_page,
    integrations::gotel,
    service_hosts::ServiceHosts,
    state::Shared,
};
use axum::{
    Extension, Router,
    extract::State,
    http::{HeaderMap, StatusCode, Uri, header},
    response::{IntoResponse, Response},
    routing::{MethodRouter, get, post},
};
use std::sync::Arc;

const PAGES: [&str; 12] = [
    "/services",
    "/checks",
    "/drill",
    "/checks/{name}",
    "/hosts",
    "/hosts/{name}",
    "/runbooks",
    "/runbooks/{name}",
    "/jobs",
    "/incidents",
    "/incidents/{id}",
    "/sign-in",
];

type Server = State<Arc<Shared>>;

pub fn routes(backend: &Arc<dyn Backend>, hosts: Arc<dyn ServiceHosts>) -> Router<Arc<Shared>> {
    let router = PAGES.iter().fold(Router::new(), |router, path| router.route(path, get(page)));
    api::ENDPOINTS
        .iter()
        .fold(router, |router, endpoint| router.route(&format!("/v1/{}", endpoint.name), get(list)))
        .route("/", get(front_page))
        .route("/style.css", file("text/css", include_str!("assets/style.css")))
        .route("/live.js", file("text/javascript", include_str!("assets/live.js")))
        .route("/sign.js", file("text/javascript", include_str!("assets/sign.js")))
        .route("/v1/openapi.json", get(openapi))
        .route("/actions", post(without_script))
        .route("/actions/prepare", post(actions::prepare))
        .route("/actions/submit", post(actions::submit))
        .route("/actions/sign-in", post(actions::sign_in))
        .route("/metrics", get(metrics))
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(ready))
        .fallback(unknown)
        .layer(Extension(Arc::new(Live::new(Arc::clone(backend), hosts))))
        .layer(Extension(Arc::new(Metrics::new(backend.log_now()))))
}

fn file(media_type: &'static str, text: &'static str) -> MethodRouter<Arc<Shared>> {
    get(move |request: HeaderMap| async move {
        Resource::new(media_type, text, Vec::new()).respond(&request)
    })
}

async fn openapi(request: HeaderMap) -> Response {
    Resource::new(JSON, api::openapi().to_string(), Vec::new()).respond(&request)
}

async fn list(
    live: Extension<Arc<Live>>,
    request: HeaderMap,
    uri: Uri,
) -> Result<Response, ApiError> {
    live.respond(|agent, now, uri, _| api::render(agent, now, uri), uri, &request).await
}

async fn page(live: Extension<Arc<Live>>, request: HeaderMap, uri: Uri) -> Response {
    // The query asks for a dry run, which is expensive and is not updated live.
    let skips_query =
        uri.path().starts_with("/runbooks/") && has(&request, header::ACCEPT, "text/event-stream");
    let uri = uri.path().parse().ok().filter(|_| skips_query).unwrap_or(uri);
    let response = live.respond(pages::render, uri, &request).await;
    response.unwrap_or_else(|error| error_page(&error, &request))
}

pub fn error_page(error: &ApiError, request: &HeaderMap) -> Response {
    pages::error(error).respond(request)
}

/// The clients of GoTel check at this path whether the server runs.
async fn front_page(live: Extension<Arc<Live>>, request: HeaderMap, uri: Uri) -> Response {
    if wants_page(&request) {
        page(live, request, uri).await
    } else {
        gotel::api::liveness().into_response()
    }
}

async fn unknown(request: HeaderMap, uri: Uri) -> Response {
    if has(&request, header::ACCEPT, "text/html") {
        pages::error(&super::resource::not_found("page", uri.path())).respond(&request)
    } else {
        no_such_path().into_response()
    }
}

/// Forms arrive here only if the script that signs them does not run.
async fn without_script(request: HeaderMap) -> Response {
    let why = "nothing was changed: your browser must sign each action, so turn on JavaScript, or use the command line";
    pages::error(&ApiError::new(StatusCode::BAD_REQUEST, why)).respond(&request)
}

async fn metrics(
    shared: Server,
    live: Extension<Arc<Live>>,
    metrics: Extension<Arc<Metrics>>,
    request: HeaderMap,
) -> Result<Response, ApiError> {
    let network = shared.backend.counters();
    // The state of the mesh matters most when the disk of this host fails.
    let own =
        tokio::time::timeout(std::time::Duration::from_secs(1), shared.backend.own_checks()).await;
    let own = own.unwrap_or_else(|_elapsed| {
        Err(node_api::Failure::unavailable("the disk is slow".to_owned()))
    });
    let own = own.unwrap_or_else(|failure| {
        tracing::warn!(%failure, "the metrics lack the values of this host's checks");
        Vec::new()
    });
    let text = live
        .read(move |agent, now| metrics.encode(agent, agent.log_now(now), network, &own))
        .await?;
    let text =
        text.map_err(|error| ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    let media_type = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    Ok(Resource::new(media_type, text, Vec::new()).respond(&request))
}

/// Whether this host can pass on changes. A load balancer should prefer such hosts.
async fn ready(shared: Server) -> Result<&'static str, ApiError> {
    let why = "this host knows no leader with a quorum: see `hearten status`";
    let is_ready = shared.backend.agent().context().has_quorum();
    is_ready.then_some("ok\n").ok_or_else(|| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, why))
}
