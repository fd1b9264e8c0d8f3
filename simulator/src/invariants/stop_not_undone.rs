//! No step undoes the stop of a service without an approval, if its check has `service`.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant, executions};

#[derive(Debug)]
pub(super) struct StopNotUndone;

impl Invariant for StopNotUndone {
    fn name(&self) -> &'static str {
        "a service that an admin has stopped stays stopped"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        for execution in executions(world, agent_step) {
            let (incident, attempt) = execution?;
            let Some(name) = incident.trigger.check() else { continue };
            let check = world.truth().check_for(incident.peer, name);
            let since = world.stopped_since(&(incident.peer, name.clone()));
            // Only the next run of the check finds the stop.
            let is_known = check.zip(since).is_some_and(|(check, since)| {
                check.service.is_some() && world.time() > since + check.every + check.timeout
            });
            let step = incident.plan.as_ref().zip(incident.step(attempt.step));
            if is_known && step.is_some_and(|(plan, step)| !plan.is_careful(step) && !plan.sequence)
            {
                let host = world.name(incident.peer);
                return Err(format!("{} repairs {name} on {host}, which is stopped", incident.id));
            }
        }
        Ok(())
    }
}
