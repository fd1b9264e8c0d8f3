//! A host that may take back a lockout gets two minutes for that before its power is cut.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant, executions};
use protocol::{
    document::{Action, Power, spec::guard::Guard},
    types::silence::Silence,
};

#[derive(Debug)]
pub(super) struct LockoutFirst;

impl Invariant for LockoutFirst {
    fn name(&self) -> &'static str {
        "a power cycle waits until a lockout could have ended"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        for execution in executions(world, agent_step) {
            let (incident, attempt) = execution?;
            let action = incident.step(attempt.step).map(|step| &step.action);
            if matches!(action, Some(Action::Fence(fence)) if fence.power != Power::On)
                && incident.trigger.silence() == Some(Silence::Unreachable)
                && world.truth().guard_of(incident.peer, Guard::Lockout).is_some()
                && attempt.assigned_at.since(incident.trigger.since()).as_secs() < 120
            {
                return Err(format!(
                    "{} cuts the power of {} too soon",
                    incident.id,
                    world.name(incident.peer)
                ));
            }
        }
        Ok(())
    }
}
