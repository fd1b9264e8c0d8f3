//! The web pages, rendered on the server. `maud` escapes every value.
//!
//! `frame` surrounds each page. `widgets`, `forms`, `board`, `risks`, `incident_lists`, `incident_chart` and
//! `history_charts` are shared parts. `breakdown` belongs to the history, and `service_chart` to a service.
//! All other files are pages.

mod board;
mod breakdown;
mod changes;
mod checks;
mod coverage;
mod drill;
mod forms;
mod frame;
mod history;
mod history_charts;
mod hosts;
mod incident;
mod incident_chart;
mod incident_lists;
mod jobs;
mod overview;
mod risks;
mod runbooks;
mod service;
mod service_chart;
mod start;
#[cfg(test)]
mod tests;
mod view;
mod widgets;

pub(super) use frame::error;

use super::{
    from_hosts::FromHosts,
    resource::{Resource, not_found},
};
use crate::error::ApiError;
use axum::http::{StatusCode, Uri};

use protocol::types::document_key::DocumentKind;
use protocol::{agent::Agent, types::time::Now};
use view::View;

/// Whether the mesh has no documents, except for the notifier that is one of the first steps.
pub(super) fn is_empty(agent: &Agent) -> bool {
    let mut kinds = agent.ledger().documents().documents().keys().map(|key| key.kind);
    kinds.all(|kind| matches!(kind, DocumentKind::Notifier | DocumentKind::Secret))
}

pub(super) fn plain_sign_in() -> Resource {
    frame::plain(StatusCode::OK, "Sign in", &start::sign_in())
}

pub(super) fn locked() -> Resource {
    frame::plain(StatusCode::FORBIDDEN, "Hearten", &start::locked())
}

pub(super) fn render(
    agent: &Agent,
    now: Now,
    uri: &Uri,
    from_hosts: &FromHosts,
) -> Result<Resource, ApiError> {
    let view = View::new(agent, now, uri, from_hosts);
    let path: Vec<&str> = uri.path().split('/').skip(1).collect();
    let is_new = is_empty(agent) && view.status.incidents.open == 0;
    let service = view.query.text("name").to_owned();
    let (title, main) = match path[..] {
        [""] if is_new => ("First steps", start::first_steps(&view, &from_hosts.services)),
        ["checks"] => ("Checks", checks::list(&view)),
        ["checks", name] => (name, checks::page(&view, name)?),
        [""] => ("Overview", overview::page(&view)),
        ["services"] if service.is_empty() => ("Services", board::page(&view)),
        ["services"] => {
            (node_api::views::service_names::short_name(&service), service::page(&view)?)
        }
        ["hosts"] => ("Hosts", hosts::list(&view)),
        ["hosts", name] => (name, hosts::page(&view, name)?),
        ["runbooks"] => ("Runbooks", runbooks::list(&view)),
        ["runbooks", name] => (name, runbooks::page(&view, name)?),
        ["drill"] => ("Drill", drill::page(&view)),
        ["jobs"] => ("Jobs", jobs::page(&view)),
        ["incidents"] => ("History", history::page(&view)),
        ["incidents", id] => (id, incident::page(&view, id)?),
        ["sign-in"] => ("Sign in", start::sign_in()),
        _ => return Err(not_found("page", uri.path())),
    };
    Ok(frame::page(view, path[0], title, &main))
}

/// The HTML of the page at this path, for benchmarks.
pub fn html(agent: &Agent, now: Now, path: &str) -> Option<Vec<u8>> {
    html_with(agent, now, path, &FromHosts::default())
}

/// Like [`html()`], with the answers of other hosts.
pub fn html_with(agent: &Agent, now: Now, path: &str, from_hosts: &FromHosts) -> Option<Vec<u8>> {
    render(agent, now, &path.parse().ok()?, from_hosts).ok().map(|page| page.body.into())
}
