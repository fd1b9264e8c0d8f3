//! The rules that a worker checks itself before it starts an attempt.

use super::context::AgentContext;
use crate::{
    ledger::incident::{Attempt, Incident},
    types::{id::IncidentId, outcome::Part, refusal::Refusal, time::Now},
};

/// Returns the reason why this host must not start the current attempt, if there is one.
pub(super) fn refusal_to_start(
    context: &AgentContext,
    id: IncidentId,
    now: Now,
) -> Option<Refusal> {
    let Some(incident) = context.ledger.incidents().get(&id) else {
        return Some(Refusal::UnknownIncident { incident: id });
    };
    // An operator may have closed the incident since the step was assigned.
    let Some(attempt) = incident.in_flight().filter(|_| !incident.state.is_over()) else {
        return Some(Refusal::IncidentOver { incident: id });
    };
    rules(context, incident, attempt, now).err()
}

fn rules(
    context: &AgentContext,
    incident: &Incident,
    attempt: &Attempt,
    now: Now,
) -> Result<(), Refusal> {
    let misassigned = |why: &str| Refusal::Misassigned { why: why.to_owned() };
    if attempt.worker != context.info.id {
        return Err(misassigned("it is another host's"));
    }
    may_run(context, incident, attempt, now)?;
    context.check_own_labels(incident)?;
    if attempt.part == Part::Act {
        context.check_not_paused(incident, now)?;
        let step = incident.step(attempt.step).ok_or(Refusal::NoRunbook)?;
        context.check_not_left_to_others(incident, step)?;
    }
    context.check_approval(incident, attempt)?;
    // Without a work order, the voters are not asked. The report must name the real reason.
    context.work_order(incident, attempt)?;
    // An agent that has just started cannot judge the age of an assignment by time, because its
    // clock may be wrong.
    let own = context.ledger.roster().member(context.info.id);
    if own.is_none_or(|own| attempt.assigned_at <= own.since) {
        return Err(misassigned("the step was assigned before this agent started"));
    }
    let plan = incident.plan.as_ref().ok_or(Refusal::NoRunbook)?;
    let level = incident.step(attempt.step).and_then(|step| step.level.as_ref());
    let runbook = level.map_or(&plan.name, |level| &level.runbook);
    match context.policy.refusal(runbook) {
        Some(why) => Err(Refusal::LocalPolicy { why: why.to_owned() }),
        None => Ok(()),
    }
}

/// The rules that do not depend on the worker. The voters check them too.
pub(super) fn may_run(
    context: &AgentContext,
    incident: &Incident,
    attempt: &Attempt,
    now: Now,
) -> Result<(), Refusal> {
    if context.clock.now(now) > attempt.start_by {
        return Err(Refusal::TooLate { start_by: attempt.start_by });
    }
    context.ledger.check_not_frozen()?;
    context.check_one_epoch()?;
    // The storm brake may have been engaged since the step was assigned.
    // A worker with a slice leaves this to the voters, which confirm each step.
    if let Some(whole) = context.ledger.whole() {
        whole.unbraked(incident)?;
    }
    as_signed(context, incident)
}

/// Checks that the documents are not outdated, that enough operators signed the incident's runbook,
/// and that the runbook is meant for the affected host.
///
/// The runbook itself may be older: an incident goes on with the one that it began with.
pub(super) fn as_signed(context: &AgentContext, incident: &Incident) -> Result<(), Refusal> {
    let misassigned = |why: &str| Refusal::Misassigned { why: why.to_owned() };
    let plan = incident.plan.as_ref().ok_or(Refusal::NoRunbook)?;
    let Some(affected) = context.ledger.roster().member(incident.peer) else {
        return Err(Refusal::UnknownPeer { peer: incident.peer.to_string() });
    };
    context.check_newest_revision()?;
    if !context.may_finish(incident) {
        return Err(misassigned(
            "the documents changed, and this host did not know the incident then",
        ));
    }
    // The replica only names the runbook. The signatures decide whether it may run here.
    if !context.plan_is_authorised(incident) {
        let needed = context.trust.thresholds.documents;
        return Err(Refusal::NotSigned { valid: 0, needed });
    }
    if !plan.selector.fits(&affected.labels) {
        return Err(misassigned("the runbook is not for a host with these labels"));
    }
    Ok(())
}
