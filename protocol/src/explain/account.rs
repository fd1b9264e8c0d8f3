//! Tells the incident of a service as a colleague would: without the names of checks, and without steps for other faults.

use super::{Sentence, line, present, step, subject_of};
use crate::{
    agent::context::AgentContext,
    document::Step,
    ledger::incident::{Fact, Incident, TimelineEntry},
    types::{
        id::{Name, PeerId},
        incident_state::IncidentState,
        refusal::Refusal,
        time::Timestamp,
    },
};

/// What users call the thing that this check watches on this host.
pub fn watched_by(context: &AgentContext, peer: PeerId, check: &Name) -> String {
    let details = context.view.details(peer, check);
    match check.item() {
        Some(item) if item.contains("://") => subject_of(check).to_owned(),
        _ if details.status.is_some() && !details.service.is_empty() => details.service,
        // An item such as `/var` says too little alone.
        Some(item) if !item.ends_with(".service") => format!("{} {item}", check.base()),
        Some(_) | None => subject_of(check).to_owned(),
    }
}

/// Whether a recipe has named its check and its steps.
fn is_of_recipe(incident: &Incident) -> bool {
    let mut steps = incident.plan.iter().flat_map(|it| &it.steps);
    incident
        .trigger
        .check()
        .is_some_and(|it| it.item().is_some() || steps.any(Step::is_built_in_repair))
}

/// A recipe has steps for many faults. Only a person who has to take over needs to know why no restart was offered.
pub fn is_step_for_another_fault(incident: &Incident, entry: &TimelineEntry) -> bool {
    let Fact::Skipped(place, Refusal::LocalPolicy { .. }) = entry.fact else { return false };
    incident.step(place).is_some_and(|step| {
        let is_missed = incident.state == IncidentState::HandedOver
            && step.approve.is_some()
            && !step.names_offer();
        step.is_built_in_repair() && !is_missed
    })
}

/// Like [`line()`], with the service in place of a recipe's check.
pub fn plain_line(context: &AgentContext, incident: &Incident, entry: &TimelineEntry) -> String {
    if let Fact::Held(Refusal::AwaitingApproval { step: place, .. }) = entry.fact {
        return format!("asked whether to run {}", step(incident, place));
    }
    with_service(context, incident, line(&context.ledger, incident, entry))
}

fn with_service(context: &AgentContext, incident: &Incident, text: String) -> String {
    let Some(check) = incident.trigger.check().filter(|_| is_of_recipe(incident)) else {
        return text;
    };
    let named = format!("the check of {}", watched_by(context, incident.peer, check));
    text.replace(&format!("check \"{check}\""), &named)
}

/// Empty unless the incident is of a recipe. The author of a runbook wants its whole [`narrative`](super::narrative).
pub fn account(context: &AgentContext, incident: &Incident, at: Timestamp) -> Vec<Sentence> {
    if !is_of_recipe(incident) {
        return Vec::new();
    }
    // The results of a step and of a notification say the same as their beginnings.
    let is_news = |entry: &&TimelineEntry| {
        !matches!(entry.fact, Fact::Assigned(_) | Fact::Called(_) | Fact::EvidenceTaken)
            && !is_step_for_another_fault(incident, entry)
    };
    let past = incident.timeline.iter().filter(is_news);
    let past = past.map(|it| Sentence { at: Some(it.at), text: plain_line(context, incident, it) });
    let now = present(&context.ledger, incident, context.acting_leader(), at);
    past.chain(now.map(|text| Sentence { at: None, text: with_service(context, incident, text) }))
        .collect()
}
