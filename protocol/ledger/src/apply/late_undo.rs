//! Goes back to an undo that was skipped or declined, because its host has found another change.

use crate::{
    Ledger,
    incident::{Fact, Incident, TimelineEntry},
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::Step;
use protocol_formats::attempts::Declined;
use protocol_types::feature::Feature;
use protocol_types::{id::IncidentId, incident_state::IncidentState, refusal::Refusal};

/// A host can find a change, and lose it again before the question.
const RETURNS_MAX: u32 = 3;

impl Ledger {
    /// The place of an undo that was skipped, if no step has run and no one has answered a question since. A start that
    /// has not helped is an exception: only that has loaded the change.
    pub fn skipped_undo(&self, incident: &Incident) -> Option<u32> {
        let is_start =
            |place| incident.step(place).is_some_and(|it| it.is_built_in_repair() && !it.is_undo());
        let has_only_started = self.has(Feature::UndoAfterStart)
            && incident.state == IncidentState::HandedOver
            && incident.attempts.iter().all(|it| is_start(it.step));
        if !may_return(incident)
            || !self.has(Feature::Releases)
            || !(incident.approved.is_empty() || has_only_started)
        {
            return None;
        }
        let mut latest = latest_facts(incident)
            .take_while(|it| has_only_started || !matches!(it, Fact::Assigned(_)));
        latest.find_map(|fact| {
            let Fact::Skipped(place, Refusal::LocalPolicy { .. }) = fact else { return None };
            incident.step(*place).is_some_and(Step::is_undo).then_some(*place)
        })
    }

    /// The place of an approved undo that has changed nothing, if no step has run and no one has answered since.
    pub fn declined_undo(&self, incident: &Incident) -> Option<u32> {
        let last = incident.last_attempt()?;
        let is_declined = last.report.as_ref().and_then(Declined::of).is_some()
            && incident.step(last.step).is_some_and(Step::is_undo)
            && incident.approved.last_key_value().is_some_and(|(place, _)| *place == last.step)
            && latest_facts(incident).any(|it| matches!(it, Fact::Assigned(_)));
        (is_declined && self.has(Feature::UndoAfterStart) && may_return(incident))
            .then_some(last.step)
    }
}

/// Whether it waits for a person, and has not gone back too often.
fn may_return(incident: &Incident) -> bool {
    let waits = if incident.state == IncidentState::HandedOver {
        incident.next_step().is_none()
    } else {
        incident.state == IncidentState::Waiting && incident.asked.is_some()
    };
    let restarts = incident.timeline.iter().filter(|line| line.fact == Fact::Restarted).count();
    let returns = u32::try_from(restarts).map(|it| it.saturating_sub(incident.restarts));
    waits && incident.ladder().is_none() && returns.is_ok_and(|it| it < RETURNS_MAX)
}

/// Newest first, back to its latest restart or denial.
fn latest_facts(incident: &Incident) -> impl Iterator<Item = &Fact> {
    let facts = incident.timeline.iter().rev().map(|line| &line.fact);
    facts.take_while(|it| !matches!(it, Fact::Restarted | Fact::Denied(..)))
}

impl Incident {
    /// Whether a question follows this restart, instead of another try of the first step.
    pub fn returns_to_undo(&self, restart: &TimelineEntry) -> bool {
        let next = self.timeline.iter().skip_while(|line| *line != restart).nth(1);
        self.ladder().is_none()
            && next
                .is_some_and(|it| matches!(it.fact, Fact::Held(Refusal::AwaitingApproval { .. })))
    }
}

pub(super) fn offer(ledger: &mut Ledger, context: &Context, id: IncidentId) -> Outcome {
    let why = "it has skipped no undo".to_owned();
    let incident = ledger.incidents.known(id)?;
    let undo = ledger
        .skipped_undo(incident)
        .or_else(|| ledger.declined_undo(incident))
        .ok_or(Refusal::WrongState { incident: id, why })?;
    let incident = ledger.incidents.still_open(id)?;
    (incident.next_step_index, incident.all_steps_done) = (undo, false);
    (incident.state, incident.held, incident.asked) = (IncidentState::Open, None, None);
    // An approval covers one start, and not another one after the undo.
    incident.approved.clear();
    incident.note(context.at, context.by, Fact::Restarted);
    Ok(Effect::Done)
}
