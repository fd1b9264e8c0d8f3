//! Grants and ends budgets, and merges the journals of repairs without a quorum.
//!
//! The record that merges a journal also removes its budget. So it is merged exactly once, however
//! often the host sends it.

use crate::{
    Ledger,
    apply::incident_closing,
    incident::{Attempt, Fact, Incident},
    outcome::{Context, Effect, Outcome},
    record_limits::check_journal,
};
use protocol_records::{
    Trigger,
    budget::{BudgetRequest, Journal},
};
use protocol_types::{
    id::IncidentId,
    incident_state::IncidentState,
    refusal::{Refusal, Violation},
};

pub(crate) fn grant_budget(
    ledger: &mut Ledger,
    context: &Context,
    request: &BudgetRequest,
) -> Outcome {
    let id = ledger.incident_at(context.position.index);
    let budget = ledger.grantable(id, context.by, request, context.at)?;
    ledger.use_number(id);
    // A host that was removed never sends its journal.
    ledger
        .budgets
        .retain(|(peer, _), old| old.expired_at.is_none() || ledger.roster.member(*peer).is_some());
    ledger.budgets.insert((context.by, request.check.clone()), budget);
    Ok(Effect::Done)
}

pub(crate) fn expire_budget(ledger: &mut Ledger, context: &Context, id: IncidentId) -> Outcome {
    let found = ledger.budgets.values_mut().find(|budget| budget.incident.id == id);
    let due = found.filter(|budget| budget.expired_at.is_none() && context.at >= budget.until());
    let budget = due.ok_or_else(|| Refusal::no_budget("none with this ID is due to expire"))?;
    budget.expired_at = Some(context.at);
    // It may have been used, so it still counts toward the repairs per hour.
    if let Some(plan) = &budget.incident.plan {
        ledger.incidents.memory.begin(context.at, &plan.name, budget.incident.peer);
    }
    Ok(Effect::Done)
}

pub(crate) fn take_back_budget(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    journal: Option<&Journal>,
) -> Outcome {
    let own = ledger.budget(id).filter(|budget| budget.incident.peer == context.by).cloned();
    let budget = own.ok_or_else(|| Refusal::no_budget("this host has none with this ID"))?;
    if let Some(journal) = journal {
        check_fits(journal, &budget.incident)
            .map_err(|why| Refusal::NotAllowed { by: context.by, why })?;
    }
    let check = budget.request.check;
    ledger.budgets.remove(&(context.by, check.clone()));
    if let Some(plan) = &budget.incident.plan {
        match (journal, budget.expired_at) {
            (Some(_), None) => ledger.incidents.memory.begin(context.at, &plan.name, context.by),
            (None, Some(at)) => ledger.incidents.memory.refund(at, &plan.name, context.by),
            (Some(_), Some(_)) | (None, None) => {}
        }
    }
    let Some(journal) = journal else { return Ok(Effect::Done) };
    let since = journal.since.max(budget.incident.opened_at).min(context.at);
    let (verdict, summary) = (journal.verdict, journal.summary.clone());
    let incident = Incident {
        id,
        trigger: Trigger::Check { check, verdict, since, summary },
        opened_at: since,
        evidence: journal.evidence.clone(),
        timeline: Vec::new(),
        ..budget.incident
    };
    merge(ledger, context, incident, journal)
}

/// Stores a local repair as an incident that is over. It doesn't become the latest incident of
/// its check, so the leader still opens one if the problem remains.
pub(crate) fn merge(
    ledger: &mut Ledger,
    context: &Context,
    mut incident: Incident,
    journal: &Journal,
) -> Outcome {
    let (id, by, mut at) = (incident.id, context.by, incident.opened_at);
    incident.note(at, by, Fact::Opened);
    if incident.evidence.is_some() {
        incident.note(at, by, Fact::EvidenceTaken);
    }
    let cooldown = incident.cooldown_key();
    ledger.incidents.all.insert(id, incident);
    for (number, report) in (1..).zip(&journal.reports) {
        // The clock of the host may be wrong, but a timeline never goes back.
        let started = report.started_at.unwrap_or(at).clamp(at, context.at);
        at = report.finished_at.clamp(started, context.at);
        let incident = ledger.incidents.known_mut(id)?;
        incident.attempts.push(Attempt::local(number, by, started));
        incident.note(started, by, Fact::StartedLocally(number));
        ledger.incidents.report(&Context { at, ..*context }, id, number, report)?;
    }
    ledger.incidents.last_repair_at.extend(cooldown.map(|key| (key, context.at)));
    ledger.incidents.known_mut(id)?.note(context.at, by, Fact::Merged);
    if journal.is_solved {
        incident_closing::resolve(
            ledger,
            context,
            id,
            "the check passed after a repair without a quorum",
        )?;
    } else {
        incident_closing::end(ledger, id, context.at, IncidentState::Closed);
    }
    ledger.incidents.index_incident(id);
    ledger.incidents.forget_old_incidents(ledger.documents.settings().keep_incidents, context.at);
    Ok(Effect::Opened(id))
}

fn check_fits(journal: &Journal, reserved: &Incident) -> Result<(), Violation> {
    check_journal(journal).map_err(Violation::of)?;
    let fits = (1..=reserved.local_steps().count()).contains(&journal.reports.len())
        && reserved.plan.as_ref().is_some_and(|plan| plan.answers(journal.verdict))
        && journal.evidence.as_ref().is_none_or(|evidence| evidence.taken_by == reserved.peer);
    if fits { Ok(()) } else { Err(Violation::OtherJournal) }
}
