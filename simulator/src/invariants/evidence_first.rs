//! No step is executed before the evidence is collected or its deadline has passed. A repair can
//! destroy the evidence of its cause, unless it only starts a crashed service.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant, executions};

#[derive(Debug)]
pub(super) struct EvidenceFirst;

impl Invariant for EvidenceFirst {
    fn name(&self) -> &'static str {
        "evidence comes before the first step"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        for execution in executions(world, agent_step) {
            let (incident, attempt) = execution?;
            let wanted = incident.wants_evidence() && !super::is_start(incident, attempt);
            let too_late = attempt.assigned_at >= incident.evidence_until;
            if wanted && incident.evidence.is_none() && !too_late {
                return Err(format!(
                    "attempt {} of {} was assigned at {}, without evidence and before the deadline for evidence at {}",
                    attempt.number, incident.id, attempt.assigned_at, incident.evidence_until
                ));
            }
        }
        Ok(())
    }
}
