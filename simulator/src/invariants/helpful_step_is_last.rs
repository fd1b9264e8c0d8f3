//! Outside sequences and ladders, a step that helps is never followed by a more drastic one.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant, executions};
use protocol::{
    ledger::incident::Incident,
    record::Trigger,
    types::{id::IncidentId, outcome::Part},
};
use std::{collections::BTreeSet, time::Duration};

/// How long a service may take to start, if its step has no `settle`.
const BY_DEFAULT: Duration = Duration::from_secs(30);

const LOOKS_EVERY: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct HelpfulStepIsLast {
    next: Duration,
    /// The leader may not have learned of the recovery in these incidents.
    disturbed: BTreeSet<IncidentId>,
}

/// The step that has solved the problem of this incident in the time that it has for that.
fn helpful_step(world: &dyn Observed, incident: &Incident) -> Option<u32> {
    let Trigger::Check { check, .. } = &incident.trigger else { return None };
    let ((id, number), start_time) = world.repaired_by(&(incident.peer, check.clone()))?;
    let attempt = incident.attempts.iter().find(|one| (incident.id, one.number) == (id, number))?;
    let settle = incident.step(attempt.step)?.settle;
    let is_in_time = start_time < settle.unwrap_or(BY_DEFAULT);
    let is_alternative = !incident.plan.as_ref()?.sequence && incident.ladder().is_none();
    (is_in_time && is_alternative && incident.succeeded(attempt)).then_some(attempt.step)
}

impl Invariant for HelpfulStepIsLast {
    fn name(&self) -> &'static str {
        "a step that helps is not followed by a more drastic one"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        if world.time() >= self.next {
            self.next = world.time() + LOOKS_EVERY;
            let helped =
                world.truth().open_incidents().filter(|one| helpful_step(world, one).is_some());
            let disturbed = helped.filter(|one| !world.runs(one.peer) || !world.is_calm());
            self.disturbed.extend(disturbed.map(|incident| incident.id));
        }
        for execution in executions(world, agent_step) {
            let (incident, attempt) = execution?;
            if let Some(helpful) = helpful_step(world, incident)
                && attempt.step > helpful
                && attempt.part == Part::Act
                && !self.disturbed.contains(&incident.id)
                && !world.clocks_jumped()
            {
                let (id, step, helpful) = (incident.id, attempt.step + 1, helpful + 1);
                return Err(format!("{id} runs step {step}, although step {helpful} has helped"));
            }
        }
        Ok(())
    }
}
