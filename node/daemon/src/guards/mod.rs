//! Stops a bad change at the first host.
//!
//! - `settling` waits until this host has served for a while after a change.
//! - `updates` waits for the turn of an automatic update, and `holds` keeps bad versions from it. Both use `trial`.
//! - `lockout` takes back a change that has cut this host off, and `lockout_report` tells people.

pub(crate) mod holds;
pub(crate) mod lockout;
mod lockout_report;
mod settling;
mod trial;
pub(crate) mod updates;

use crate::{changes::local_undo, checks::service_pages, context::Daemon};
use node_api::{Exit, Failure, host_requests::HostRequest, queries::json};
use std::sync::Arc;

pub(crate) async fn answer(
    daemon: &Arc<Daemon>,
    request: HostRequest,
) -> Result<serde_json::Value, Failure> {
    match request {
        HostRequest::OwnHolds => json(&holds::own_holds(daemon)),
        HostRequest::UpdateTurn { marker } => json(&updates::ask_for_turn(daemon, marker)),
        HostRequest::PauseQuietly(pause) => {
            crate::steps::local_pause::set_with(daemon, pause, true).await
        }
        HostRequest::ChangePause(change) => {
            json(&crate::steps::pause_holders::change(daemon, change).await?)
        }
        HostRequest::PreviewUndo(request) => {
            json(&Box::pin(local_undo::plan(daemon, request)).await?.preview)
        }
        HostRequest::Undo { request, change } => {
            json(&Box::pin(local_undo::run(daemon, request, &change)).await?)
        }
        HostRequest::Trial(request) => {
            json(&Box::pin(crate::changes::trial::answer(daemon, request)).await?)
        }
        HostRequest::Service { name, host, period } => {
            json(&Box::pin(service_pages::view(daemon, (&name, host.as_deref()), period)).await?)
        }
        HostRequest::Use { host } => json(&Box::pin(service_pages::use_of(daemon, &host)).await?),
        HostRequest::OwnLog { service } => {
            let logs = Box::pin(service_pages::own_log(daemon, &service)).await;
            json(&logs.map_err(|why| Failure::new(Exit::Failed, why))?)
        }
        HostRequest::ReadLog(signed) => {
            json(&Box::pin(service_pages::read_log(daemon, signed)).await?)
        }
        HostRequest::Risks => json(&Box::pin(crate::changes::risks::view(daemon)).await?),
        HostRequest::Settle { lasts, timeout, except } => {
            let settled = settling::wait(daemon, (lasts, timeout), except).await;
            json(&Box::pin(settling::explained(daemon, settled)).await)
        }
    }
}
