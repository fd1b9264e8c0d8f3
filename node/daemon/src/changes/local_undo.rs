//! Carries out `hearten undo`. Root on this host decides, so it needs neither an incident nor a quorum.

use super::restoration::{CheckCall, Restoration};
use crate::{context::Daemon, steps::step_error::StepError};
use node_actions::steps::files::AttemptFiles;
use node_api::{Exit, Failure};
use node_changes::{
    LocalUndo, UndoRequest,
    local_undo::{plan_local_undo, record_now},
};
use std::time::Duration;

/// As long as the step of a recipe waits.
const TURN_WITHIN: Duration = Duration::from_secs(300);

pub(crate) async fn plan(daemon: &Daemon, request: UndoRequest) -> Result<LocalUndo, Failure> {
    let planned = plan_local_undo(&daemon.host.changes, &daemon.host.facts, request).await;
    let planned = planned.map_err(|why| {
        Failure::new(Exit::Failed, format!("the record of changes can't be read: {why}"))
    })?;
    planned.map_err(|why| Failure::not_found(why.to_string()))
}

/// Returns what it has done. `change` is the digest of what root has seen.
pub(crate) async fn run(
    daemon: &Daemon,
    request: UndoRequest,
    change: &str,
) -> Result<String, Failure> {
    let conflict = |why: &str| Failure::new(Exit::Conflict, format!("nothing was changed: {why}"));
    let busy = || conflict("a step or another undo runs on this host; try again when it has ended");
    let _own_turn = tokio::time::timeout(TURN_WITHIN, daemon.host.turn_to_undo.lock())
        .await
        .map_err(|_late| busy())?;
    let _turn = daemon.host.turn_to_act.try_write().map_err(|_taken| busy())?;
    // The steps of an earlier agent go on without it.
    let steps = AttemptFiles::list(&daemon.data).map_err(|error| conflict(&error.to_string()))?;
    if steps.iter().any(AttemptFiles::is_locked) {
        return Err(busy());
    }
    let with_passwords = request.with_passwords;
    let LocalUndo { undo, mut services, preview, spared } = plan(daemon, request).await?;
    if undo.is_empty() || preview.change != change {
        return Err(conflict(
            "the files have changed since they were shown; run the command again",
        ));
    }
    let (check, involved) = failure_of(daemon, &services).unzip();
    let mut involved = involved.unwrap_or_default();
    services.retain(|it| !involved.contains(it));
    involved.append(&mut services);
    involved.retain(|it| !spared.contains(it));
    tracing::info!(change, paths = undo.len(), "taking a change back for `hearten undo`");
    let restoration =
        Restoration { with_passwords, ..Restoration::of(daemon, undo, involved, check.as_ref()) };
    let result = restoration.run(format!("by-hand-{change}"), None).await;
    record_after_undo(daemon).await;
    result.map_err(|error| match error {
        StepError::Declined { reason, .. } => conflict(&reason),
        StepError::Failed(why) | StepError::Unfinished(_, why) => Failure::new(Exit::Failed, why),
    })
}

/// For an undo that no one waits to repeat. `None` if a step or another undo keeps running.
pub(super) async fn wait_for_turn(daemon: &Daemon) -> Option<impl Sized> {
    let turns = async {
        let to_undo = daemon.host.turn_to_undo.lock().await;
        (daemon.host.turn_to_act.write().await, to_undo)
    };
    tokio::time::timeout(TURN_WITHIN, turns).await.ok()
}

/// The next `hearten undo` can then take this one back, even after a further edit.
pub(super) async fn record_after_undo(daemon: &Daemon) {
    if let Err(why) = record_now(&daemon.host.changes, &daemon.host.facts).await {
        tracing::info!(%why, "only the next scan records this undo");
    }
}

/// A failing check that involves one of these services, with all that it involves.
fn failure_of(daemon: &Daemon, services: &[String]) -> Option<(CheckCall, Vec<String>)> {
    let failing = daemon.host.facts.services().ask(|it| {
        let all = it.inquiries().map(|(name, it)| (name.clone(), it.found.involved.clone()));
        Vec::from_iter(
            all.filter(|(_, involved)| involved.iter().any(|one| services.contains(one))),
        )
    });
    failing
        .into_iter()
        .find_map(|(name, involved)| Some((daemon.agent().signed_check(&name).ok()?, involved)))
}
