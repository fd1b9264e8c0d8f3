//! Carries out `hearten repair undo`: finds the files that a person has approved, and has them restored.

use super::{
    diagnoses,
    restoration::{CHECK_EVERY, CheckCall, Restoration},
};
use crate::{checks::check_runner, context::Daemon, steps::step_error::StepError};
use node_changes::Explanation;
use node_system::services::uptime;
use protocol::{
    story::Remedy,
    types::{id::IncidentId, shared_change::EditId, verdict::Verdict},
};
use protocol_watch::Input;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A step waits for this part of its time limit while its service starts. The undo needs the rest.
const WAIT_PARTS: u32 = 4;

/// A manager starts a broken service again and again, so an approval can arrive during a start. Only the end of that
/// start shows whether the undo is still needed.
pub(crate) async fn verdict_after_start(
    daemon: &Daemon,
    (check, variables): &CheckCall,
    step_timeout: Duration,
) -> Verdict {
    let (facts, deadline) = (&daemon.host.facts, Instant::now() + step_timeout / WAIT_PARTS);
    loop {
        facts.forget();
        let found = Box::pin(check_runner::judge(daemon, check, variables.clone())).await.finding();
        if !facts.services().ask(|it| it.is_in_start(&found, uptime()))
            || Instant::now() >= deadline
        {
            return found.verdict;
        }
        sleep(CHECK_EVERY).await;
    }
}

/// Returns the output of the step. `approved` is the digest in the approval.
pub(crate) async fn run(
    daemon: &Daemon,
    incident: IncidentId,
    approved: (Option<String>, bool),
    check: &CheckCall,
) -> Result<String, StepError> {
    let result = Box::pin(restore(daemon, incident, approved, check)).await;
    if matches!(result, Err(StepError::Declined { .. })) {
        let (check, incident) = (check.0.name.clone(), incident.0);
        daemon.host.facts.services().tell(Input::OfferEnded { check, incident });
    }
    result
}

async fn restore(
    daemon: &Daemon,
    incident: IncidentId,
    (approved, is_from_chat): (Option<String>, bool),
    check: &CheckCall,
) -> Result<String, StepError> {
    let changes = &daemon.host.changes;
    let approved = approved
        .ok_or(StepError::declined("no approval names a change, and the step needs `approve`"))?;
    let is_approved = |it: &Explanation| it.offers(&approved);
    let present = async || {
        diagnoses::investigate_check(daemon, &check.0.name).await.map(|it| it.filter(is_approved))
    };
    let offer = match diagnoses::told(daemon, incident).filter(is_approved) {
        // The question has shown the difference of another host.
        None if EditId::parse(&approved).is_some() => present().await?,
        known => known,
    };
    let mut offer = offer.ok_or(StepError::declined(format!(
        "change {approved} is not the one that this host offers now"
    )))?;
    if let Some(path) = changes.changed_again(&offer.undo).await? {
        return Err(StepError::declined(format!("{path} has changed again since the question")));
    }
    if !offer.is_careful {
        offer = present().await?.ok_or(StepError::declined(format!(
            "an earlier release has offered change {approved}, which may hold data or other edits"
        )))?;
    }
    if is_from_chat
        && !offer.diagnosis.findings.remedy.as_ref().is_some_and(Remedy::is_offer_without_risk)
    {
        return Err(StepError::declined("it has a risk here, so it needs the key of an operator"));
    }
    let Explanation { undo, first, involved, .. } = offer;
    Restoration { first, ..Restoration::of(daemon, undo, involved, Some(check)) }
        .run(incident.to_string(), Some(incident.0))
        .await
}
