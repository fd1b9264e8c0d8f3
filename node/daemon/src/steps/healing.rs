//! The parts of `hearten repair` around the gate: the service of a step that names none, and the undo of a standing approval.

use super::step_error::StepError;
use crate::{changes::diagnoses, checks::check_runner, context::Daemon};
use node_changes::{Explanation, leftovers::move_aside};
use node_system::services::uptime;
use protocol::{
    agent::{WorkOrder, output::Variables},
    document::{Check, Probe, parse::standing_approval::StandingApproval},
    types::verdict::Verdict,
};
use protocol_watch::{Input, ServiceId, TargetKind, shortage::ReliefPlan};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A restarted service has this time to open its port. No one is told meanwhile.
const STARTS_WITHIN: Duration = Duration::from_secs(60);
const CHECK_EVERY: Duration = Duration::from_secs(2);

/// The service of a step that names none.
pub(super) async fn target(
    daemon: &Daemon,
    order: &WorkOrder,
    check: &Check,
) -> Result<(TargetKind, String), StepError> {
    let found = if let Probe::Memory(_) = check.probe {
        let found =
            Box::pin(daemon.host.changes.shortages.restart_for_memory(&daemon.host.facts)).await?;
        // Another service may have grown since the question.
        let was_named = |name: &String| match diagnoses::told(daemon, order.incident)
            .and_then(|it| it.relief)
        {
            Some(ReliefPlan::Restart { service, .. }) => service == *name,
            Some(_) | None => {
                daemon.agent().view().details(daemon.me, &check.name).restart_of == *name
            }
        };
        found.filter(|it| was_named(&it.1)).map(|(kind, name, _)| (kind, name))
    } else {
        diagnoses::find_restart(daemon, &check.name).await?.map(|it| (it.kind, it.suspect.id.name))
    };
    found.ok_or(StepError::declined("no service on this host looks stuck"))
}

/// Only for the file that the host has reported, and only if it is still in the way. Returns a sentence about it.
pub(super) async fn move_leftover(
    daemon: &Daemon,
    check: &Check,
) -> Result<Option<String>, String> {
    let reported = daemon.agent().view().details(daemon.me, &check.name).leftover;
    if reported.is_empty() {
        return Ok(None);
    }
    let found = diagnoses::investigate_check(daemon, &check.name).await?;
    let Some(path) = found.and_then(|it| it.leftover).filter(|it| *it == reported) else {
        return Ok(None);
    };
    let moved = node_disk::blocking::run_blocking(move || move_aside(path.as_ref())).await;
    let kept = moved.map_err(|error| error.to_string())??;
    Ok(Some(format!("moved {reported} to {}", kept.display())))
}

/// Ends when the check passes or the service has a client, so that a slow start wakes no one.
pub(super) async fn await_start(
    daemon: &Daemon,
    (check, variables): &(Check, Variables),
    id: &ServiceId,
) {
    let (facts, began, deadline) = (&daemon.host.facts, uptime(), Instant::now() + STARTS_WITHIN);
    facts.services().tell(Input::Repaired { check: check.name.clone() });
    facts.forget();
    let waiting = async {
        while !facts.services().get(id).has_served_since(began)
            && Box::pin(check_runner::run(daemon, check, variables.clone())).await.0.verdict
                == Verdict::Fail
            && Instant::now() < deadline
        {
            sleep(CHECK_EVERY).await;
        }
    };
    daemon.shutdown.cancel_commands.run_until_cancelled(Box::pin(waiting)).await;
}

/// The difference that one of these approvals lets this host take back now.
pub(super) async fn covered_undo(
    daemon: &Daemon,
    approvals: &[StandingApproval],
    check: &Check,
) -> Result<(String, Explanation), StepError> {
    let found = diagnoses::investigate_check(daemon, &check.name).await?.unwrap_or_default();
    let details = daemon.agent().view().details(daemon.me, &check.name);
    let claim =
        found.undo_claim(details).filter(|claim| approvals.iter().any(|it| it.covers(claim)));
    let edit = claim.and_then(|it| it.edit);
    edit.map(|it| (it.to_string(), found))
        .ok_or(StepError::declined("no standing approval covers this change"))
}
