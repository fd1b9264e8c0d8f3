//! Decides whether the latest state of a check ends its incident, and says why.

use crate::{
    agent::narrator::credit_of,
    ledger::incident::Incident,
    story::StepName,
    trigger::check::says,
    types::{
        alert::EXPIRED, health_report::CheckState, id::Name, refusal::Refusal,
        report::CheckDetails, time::Timestamp, verdict::Verdict,
    },
};

/// Describes why the latest state of a check resolves an incident that was opened with `verdict` at
/// `since`. `None` if the problem is not solved.
pub(crate) fn solved(
    check: &Name,
    state: &CheckState,
    details: &CheckDetails,
    (verdict, since): (Verdict, Timestamp),
    incident: &Incident,
) -> Option<String> {
    let plan = incident.plan.as_ref();
    let was_unclear = verdict == Verdict::Unknown;
    // Both times come from the affected host. An older report must not resolve a newer incident.
    // But a check can stop flapping or waiting for another one without a change of its verdict.
    let is_unchanged = if was_unclear { state.is_left_alone() } else { state.since <= since };
    if is_unchanged {
        return None;
    }
    let is_now = match state.verdict {
        Verdict::Pass if details.has_expired_alert => {
            format!("no longer fails, but the problem may remain: {EXPIRED}")
        }
        Verdict::Pass if details.is_absent => format!("no longer fails: {}", state.summary),
        Verdict::Pass => {
            let credit = credit_of(incident, state.since, |it| StepName::Own(it.name.clone()));
            format!("passes again{}", credit.clause())
        }
        // A warning resolves the incident only if neither it nor the runbook is about warnings.
        Verdict::Warn
            if verdict != Verdict::Warn && plan.is_none_or(|plan| !plan.answers(Verdict::Warn)) =>
        {
            "only warns now".to_owned()
        }
        // The failure opens an incident of its own, so that the runbook repairs it.
        Verdict::Fail if was_unclear || (verdict == Verdict::Warn && plan.is_none()) => {
            "fails now, which is a new incident".to_owned()
        }
        Verdict::Warn | Verdict::Fail | Verdict::Unknown => return None,
    };
    Some(format!("check \"{check}\" {is_now}"))
}

/// Describes a change between `warn` and `fail` while the repair waits for other hosts. The default
/// limits treat them differently, so the new verdict needs an incident of its own.
pub(crate) fn changed(
    check: &Name,
    state: &CheckState,
    (verdict, since): (Verdict, Timestamp),
    incident: &Incident,
) -> Option<String> {
    let held =
        incident.held.as_ref().filter(|_| incident.attempts.is_empty() && state.since > since)?;
    let is_limited = matches!(
        held,
        Refusal::MinHealthy { .. }
            | Refusal::Share { .. }
            | Refusal::OneAtATime { .. }
            | Refusal::SlowedDown { .. }
    );
    let is_other =
        state.verdict != verdict && matches!(state.verdict, Verdict::Warn | Verdict::Fail);
    (is_limited && is_other)
        .then(|| format!("check \"{check}\" {} now, which is a new incident", says(state.verdict)))
}
