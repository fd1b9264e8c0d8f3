//! Canary rollouts: a runbook repairs one host, then growing batches, and stops if it doesn't help.
//!
//! The ledger stores only which incidents are in the latest batch. Everything else follows from
//! their states, so a new leader continues the rollout.

use crate::{
    Ledger,
    incident::{EVIDENCE_MARGIN, Incident, Subject},
    incident_store::{Batch, IncidentStore},
};
use protocol_documents::Rollout;
use protocol_records::Trigger;
use protocol_types::{
    id::{IncidentId, Name},
    incident_state::IncidentState,
    outcome::Outcome,
    refusal::Refusal,
    time::Timestamp,
};
use std::time::Duration;

/// How much larger a batch is than the one before.
const GROWTH: usize = 2;

/// A repair starts if the current batch has room, or if that batch has ended and settled.
pub(super) fn in_batch(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    let store = &ledger.incidents;
    let batch = rollout_of(incident).and_then(|runbook| store.batches.get(runbook));
    let Some(batch) = batch.filter(|_| incident.attempts.is_empty()) else { return Ok(()) };
    let host = |incident: &Incident| ledger.roster().name(incident.peer);
    if let Some(failed) = store.members(batch).find_map(|member| store.failure_of(member)) {
        return Err(Refusal::RolloutStopped { incident: failed.id, host: host(failed) });
    }
    if store.has_room(batch) {
        return Ok(());
    }
    let settles = |member: &Incident| member.settles_until().is_some_and(|until| until > at);
    let acts = |member: &Incident| member.in_flight().is_some_and(|attempt| attempt.until > at);
    match store.members(batch).find(|member| !has_ended(member) || settles(member) || acts(member))
    {
        Some(member) => Err(Refusal::Rollout { incident: member.id, host: host(member) }),
        None => Ok(()),
    }
}

/// Gives a corrected runbook to the incidents that still wait for their batch. Otherwise, a
/// stopped rollout could only continue with the runbook that has failed.
pub(crate) fn update_rollouts(ledger: &mut Ledger, at: Timestamp) {
    let waiting = ledger.open_incidents().filter(|one| one.attempts.is_empty() && !has_ended(one));
    let changes = waiting.filter_map(|one| {
        let (name, labels) = (rollout_of(one)?, &ledger.roster.member(one.peer)?.labels);
        let plan = ledger.documents_for(one.peer).runbook_for(&one.trigger, labels)?.to_plan();
        (plan.name == *name && plan.rollout == Rollout::Canary && one.plan.as_ref() != Some(&plan))
            .then(|| (one.id, plan, ledger.revision_for(one.peer)))
    });
    for (id, plan, revision) in changes.collect::<Vec<_>>() {
        let Some(incident) = ledger.incidents.all.get_mut(&id) else { continue };
        // The new runbook has not helped anywhere yet.
        if let Some(batch) = ledger.incidents.batches.get_mut(&plan.name) {
            batch.size = 0;
        }
        let evidence: Duration = plan.evidence.iter().map(|item| item.timeout).sum();
        incident.evidence_until = at.plus(evidence + EVIDENCE_MARGIN);
        (incident.plan, incident.revision) = (Some(plan), revision);
        (incident.next_step_index, incident.all_steps_done) = (0, false);
        (incident.held, incident.asked) = (None, None);
        incident.approved.clear();
    }
}

impl IncidentStore {
    /// Adds an incident to the rollout of its runbook when its repair starts.
    pub(super) fn join_batch(&mut self, id: IncidentId) {
        let Some(incident) = self.all.get(&id) else { return };
        let Some(runbook) = rollout_of(incident) else { return };
        // A fault that appears after a batch may have another cause, so it needs its own canary.
        let has_waited = |member: &Incident| member.closed_at >= Some(incident.opened_at);
        let is_proven = |batch| {
            self.members(batch).all(|member| self.has_helped(member))
                && self.members(batch).any(has_waited)
        };
        let mut batch = match self.batches.get(runbook) {
            Some(batch) if self.has_room(batch) => batch.clone(),
            Some(batch) if batch.size > 0 && is_proven(batch) => {
                Batch { size: batch.incidents.len() * GROWTH, incidents: Vec::new() }
            }
            Some(_) | None => Batch { size: 1, incidents: Vec::new() },
        };
        batch.incidents.push(id);
        self.batches.insert(runbook.clone(), batch);
    }

    /// Forgets a rollout when its last incident has ended.
    pub(super) fn end_rollout(&mut self, id: IncidentId) {
        if let Some(runbook) = self.all.get(&id).and_then(rollout_of)
            && !self.open_incidents().any(|other| rollout_of(other) == Some(runbook))
        {
            self.batches.remove(runbook);
        }
    }

    fn members<'a>(&'a self, batch: &'a Batch) -> impl Iterator<Item = &'a Incident> {
        batch.incidents.iter().filter_map(|id| self.all.get(id))
    }

    fn has_room(&self, batch: &Batch) -> bool {
        batch.incidents.len() < batch.size
            && !self.members(batch).all(has_ended)
            && self.members(batch).all(|member| !has_ended(member) || self.has_helped(member))
    }

    fn has_helped(&self, member: &Incident) -> bool {
        member.was_repaired() && self.relapse_of(member).is_none()
    }

    /// The open incident which shows that this repair did not help.
    fn failure_of<'a>(&'a self, member: &'a Incident) -> Option<&'a Incident> {
        if member.state.is_over() {
            return self.relapse_of(member).filter(|relapse| !relapse.state.is_over());
        }
        // A host that refuses all steps says nothing about the runbook.
        let has_run = member.attempts.iter().any(|one| one.outcome() != Some(Outcome::Refused));
        let needs_person = member.state == IncidentState::HandedOver || member.stuck().is_some();
        (has_run && needs_person).then_some(member)
    }

    /// The next incident about the same fault, if it was opened before the repair had settled.
    fn relapse_of(&self, member: &Incident) -> Option<&Incident> {
        let latest = self.latest_about(member.peer, Subject::of(&member.trigger))?;
        (latest.id != member.id && latest.opened_at < member.settles_until()?).then_some(latest)
    }
}

impl Incident {
    /// Whether its runbook goes through the hosts in batches.
    pub fn is_in_rollout(&self) -> bool {
        rollout_of(self).is_some()
    }

    /// Whether another incident is of the same rollout, and has not begun.
    pub fn is_awaited_by(&self, other: &Self) -> bool {
        self.is_in_rollout()
            && rollout_of(self) == rollout_of(other)
            && other.attempts.is_empty()
            && !has_ended(other)
    }
}

/// The runbook whose rollout this incident belongs to. Orders of operators don't wait for one.
fn rollout_of(incident: &Incident) -> Option<&Name> {
    let plan = incident.plan.as_ref().filter(|plan| plan.rollout == Rollout::Canary)?;
    (!matches!(incident.trigger, Trigger::Operator { .. })).then_some(&plan.name)
}

fn has_ended(member: &Incident) -> bool {
    member.state.is_over() || member.state == IncidentState::HandedOver
}
