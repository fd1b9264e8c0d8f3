//! Decides whether a host gets a budget, and what the budgets reserve.

use crate::{
    Ledger,
    apply::incident_lifecycle,
    budgets::{Budget, reservations::obstacle},
    incident::Incident,
    outcome::Context,
    repair_rules,
};

use protocol_records::{Position, Trigger, budget::BudgetRequest};
use protocol_types::{
    id::{IncidentId, PeerId},
    refusal::Refusal,
    time::Timestamp,
    verdict::Verdict,
};

/// How many budgets can be valid at once. Each one is renewed in the log.
const BUDGETS_MAX: usize = 1_000;

pub(crate) fn recalls_budgets(ledger: &Ledger) -> bool {
    let is_lost = |budget: &Budget| ledger.incidents.is_silent(budget.incident.peer);
    ledger.open_incidents().any(|one| {
        matches!(one.held, Some(Refusal::Reserved { .. }))
            && obstacle(ledger, one, ledger.last_at, is_lost).is_none()
    })
}

pub(crate) fn local_incident(
    ledger: &Ledger,
    id: IncidentId,
    peer: PeerId,
    trigger: &Trigger,
    at: Timestamp,
) -> Result<Incident, Refusal> {
    let position = Position { index: id.0, ..ledger.position };
    let incident =
        incident_lifecycle::draft(ledger, &Context { position, at, by: peer }, peer, trigger)?;
    let check = trigger.check().and_then(|check| ledger.documents_for(peer).check(check));
    let needs_leader = check.is_none_or(|check| check.probe.is_judged_by_leader());
    if needs_leader || incident.local_steps().next().is_none() {
        return Err(Refusal::no_budget("no step may run without a quorum"));
    }
    match ledger.incidents.under_repair(at).find(|other| other.latest_target() == peer) {
        Some(other) => Err(Refusal::AlreadyOpen { incident: other.id }),
        None => Ok(incident),
    }
}

pub(crate) fn grantable(
    ledger: &Ledger,
    id: IncidentId,
    peer: PeerId,
    request: &BudgetRequest,
    at: Timestamp,
) -> Result<Budget, Refusal> {
    if !ledger.roster.is_running(peer) {
        return Err(Refusal::PeerNotRunning);
    }
    if ledger.recalls_budgets() {
        return Err(Refusal::no_budget("another repair waits for the budgets"));
    }
    let (check, summary) = (request.check.clone(), String::new());
    let trigger = Trigger::Check { check, verdict: Verdict::Fail, since: at, summary };
    let incident = ledger.local_incident(id, peer, &trigger, at)?;
    let old = ledger.budget_for(peer, &request.check);
    let is_outdated = |old: &Budget| {
        old.expired_at.is_some()
            || old.request.agent != request.agent
            || (old.incident.revision, &old.incident.plan) != (incident.revision, &incident.plan)
    };
    if old.map(|old| old.incident.id) != request.renews || old.is_some_and(is_outdated) {
        return Err(Refusal::no_budget("the request does not match the host's last budget"));
    }
    if old.is_none() && ledger.reserved().count() >= BUDGETS_MAX {
        return Err(Refusal::no_budget("the mesh has the maximum number of budgets"));
    }
    repair_rules::permit(ledger, &incident, at)?;
    let lifetime = ledger.settings().budget_lifetime;
    Ok(Budget { incident, request: request.clone(), lifetime, expired_at: None })
}
