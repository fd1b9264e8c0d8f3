//! Keeps a canary rollout from moving on while a repair has broken another check of its host.
//!
//! The host runs all its checks after the step. The incident is resolved only when those that passed before have
//! passed again.

use super::verification::{VERIFY_GRACE, time_to_pass};
use crate::{
    agent::context::AgentContext,
    document::{Check, Probe},
    ledger::incident::{Attempt, Incident},
    record::Record,
    types::{
        health_report::CheckState, id::Name, incident_state::IncidentState, time::Timestamp,
        verdict::Verdict,
    },
};
use std::{ops::ControlFlow, time::Duration};

/// A service that is still starting after this time is reported anyway.
const STARTING_MAX: Duration = Duration::from_secs(600);

/// `Continue` if the incident can be resolved. Otherwise it waits, or is handed over, which stops the rollout.
pub(super) fn await_other_checks(
    context: &AgentContext,
    incident: &Incident,
    at: Timestamp,
) -> ControlFlow<Option<Record>> {
    let ledger = &context.ledger;
    let is_awaited = incident.is_in_rollout()
        && ledger.open_incidents().any(|other| incident.is_awaited_by(other));
    let attempts = incident.attempts.first().zip(incident.last_attempt());
    let Some(((first, last), host)) = attempts.zip(ledger.roster().member(incident.peer)) else {
        return ControlFlow::Continue(());
    };
    if !is_awaited {
        return ControlFlow::Continue(());
    }
    let recovered_at = last.ended_at.unwrap_or(at).plus(ledger.settle_after(incident));
    let due =
        |check: &Check| recovered_at.max(host.since).plus(time_to_pass(check)).plus(VERIFY_GRACE);
    let report =
        context.view.report(incident.peer).filter(|it| it.generation == host.info().generation);
    let mut waits = false;
    for (name, state) in report.into_iter().flat_map(|report| &report.checks) {
        let Some(check) = ledger.check_for(incident.peer, name) else { continue };
        if incident.trigger.check() == Some(name)
            || !has_passed_before(context, incident, first, (name, state))
            || passes_again(incident, last, check, state)
        {
            continue;
        }
        waits = true;
        let is_starting = context.view.details(incident.peer, name).is_starting;
        let is_late = at >= due(check) && !(is_starting && at < recovered_at.plus(STARTING_MAX));
        if is_late && incident.state != IncidentState::HandedOver {
            let reason =
                format!("check \"{name}\" passed before the repair, and has not passed since");
            return ControlFlow::Break(Some(Record::HandedOver { incident: incident.id, reason }));
        }
    }
    // An agent that has just started reports a check only after its first runs.
    let own = ledger
        .documents_for(incident.peer)
        .checks()
        .filter(|check| check.selector.fits(&host.labels));
    let mut unreported = own.filter(|check| {
        !check.is_judged_by_leader()
            && !check.is_unbound()
            && report.is_none_or(|report| !report.checks.contains_key(&check.name))
    });
    waits |= host.since > first.assigned_at
        && unreported.any(|check| at < due(check).plus(check.every.min(STARTING_MAX)));
    if waits { ControlFlow::Break(None) } else { ControlFlow::Continue(()) }
}

fn has_passed_before(
    context: &AgentContext,
    incident: &Incident,
    first: &Attempt,
    (name, state): (&Name, &CheckState),
) -> bool {
    // After a reboot, only an older incident shows that a verdict is not new.
    let is_older = |other: &Incident| {
        other.peer == incident.peer
            && other.trigger.check() == Some(name)
            && other.opened_at < first.assigned_at
    };
    // A warning opens no incident, so it may be old too.
    let host = context.ledger.roster().member(incident.peer);
    let is_undated =
        state.verdict == Verdict::Warn && host.is_some_and(|host| host.since > first.assigned_at);
    (state.verdict == Verdict::Pass || state.since >= first.assigned_at && !is_undated)
        && !context.ledger.open_incidents().any(is_older)
}

fn passes_again(incident: &Incident, last: &Attempt, check: &Check, state: &CheckState) -> bool {
    let is_verified = state.verified.is_some_and(|run| {
        (run.incident, run.attempt) == (incident.id, last.number) && !run.settled
    });
    // An alert can't be asked for, and other hosts have a say in a check with `from`.
    let is_passive = matches!(check.probe, Probe::Alert(_)) || check.from.is_some();
    state.verdict == Verdict::Pass
        && (is_verified || is_passive || Some(state.since) > last.ended_at)
}
