//! An approval for several hosts covers only those that had asked by then. One host tries it first.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant, executions};
use protocol::{
    formats::orders,
    ledger::incident::{Attempt, Fact, Incident},
    types::{outcome::Outcome, refusal::Refusal, time::Timestamp},
};

#[derive(Debug)]
pub(super) struct SharedUndos;

/// The times of the questions that came before this attempt.
fn questions(incident: &Incident, attempt: &Attempt) -> impl Iterator<Item = Timestamp> {
    let all = incident
        .timeline
        .iter()
        .filter(|it| matches!(it.fact, Fact::Held(Refusal::AwaitingApproval { .. })));
    all.map(|it| it.at).filter(|at| *at <= attempt.assigned_at)
}

impl Invariant for SharedUndos {
    fn name(&self) -> &'static str {
        "a shared undo goes to one host first, and only to those that had asked"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        for execution in executions(world, agent_step) {
            let ((incident, attempt), all) = (execution?, world.truth().incidents());
            let approval = incident.approved.get(&attempt.step);
            let Some(signed) =
                approval.filter(|it| orders::shared_edit(&it.order.action).is_some())
            else {
                continue;
            };
            if let Some(named) = orders::approval(&signed.order.action).map(|it| it.incident)
                && all.get(&named).is_some_and(|it| {
                    questions(it, attempt).max() < questions(incident, attempt).min()
                })
            {
                return Err(format!(
                    "{} has asked after {named}, but uses its approval",
                    incident.id
                ));
            }
            let others = all.values().filter(|it| it.id != incident.id).flat_map(|other| {
                other.attempts.iter().filter(|it| other.approved.get(&it.step) == approval)
            });
            let others = Vec::from_iter(others.filter(|it| {
                it.assigned_at <= attempt.assigned_at && it.outcome() != Some(Outcome::Refused)
            }));
            let ended = || {
                others.iter().filter(|it| it.ended_at.is_some_and(|at| at <= attempt.assigned_at))
            };
            if !others.is_empty()
                && (ended().next().is_none()
                    || ended().any(|it| it.outcome() != Some(Outcome::Succeeded)))
            {
                return Err(format!("{} follows an undo that has not helped", incident.id));
            }
        }
        Ok(())
    }
}
