//! Decides whether a quiet log proves a repair.
//!
//! A dead service writes no errors either. So once a step has run, a failing `log` check only passes
//! after a step has succeeded, and its time to recover is over.

use super::ScheduledCheck;
use crate::{
    agent::context::AgentContext,
    document::Probe,
    ledger::incident::Incident,
    types::{
        outcome::{Outcome, Part},
        time::format_span,
        verdict::Verdict,
    },
};

const UNREPAIRED: &str = "the log is quiet, but the repair has not succeeded";

/// Why the run that is under way must not count as a pass.
pub(super) fn objection(context: &AgentContext, tracked: &ScheduledCheck) -> Option<String> {
    let state = tracked.state.as_ref();
    if !matches!(tracked.check.probe, Probe::Log(_))
        || state.is_some_and(|state| state.verdict == Verdict::Pass)
    {
        return None;
    }
    let own = (context.info.id, &tracked.check.name);
    let unrepaired = context.ledger.open_incidents().find(|incident| {
        incident.trigger.checks(incident.peer).any(|check| check == own)
            && last_step_succeeded(incident)
                .is_some_and(|is_good| !is_good || !incident.may_clear())
    });
    if let Some(incident) = unrepaired {
        let advice = format!(
            "if the service works, run `hearten incident close {} --reason …`",
            incident.id
        );
        return Some(format!("{UNREPAIRED}: {advice}"));
    }
    let repair = tracked.verifying.filter(|repair| !repair.is_bystander)?;
    if repair.has_succeeded {
        let span = format_span(repair.settled_at.saturating_sub(repair.from));
        let is_early = tracked.running_since? < repair.settled_at;
        return is_early.then(|| format!("the log must stay quiet for {span} after the repair"));
    }
    // The ledger doesn't know a repair without a quorum. Its next step waits for this result.
    let is_judged = state.and_then(|state| state.verified).is_some_and(|run| {
        run.settled && (run.incident, run.attempt) == (repair.incident, repair.attempt)
    });
    (!is_judged).then(|| UNREPAIRED.to_owned())
}

/// `None` if no step has started.
pub(super) fn last_step_succeeded(incident: &Incident) -> Option<bool> {
    let last = incident
        .attempts
        .iter()
        .rfind(|one| one.part == Part::Act && one.outcome() != Some(Outcome::Refused))?;
    Some(incident.succeeded(last))
}
