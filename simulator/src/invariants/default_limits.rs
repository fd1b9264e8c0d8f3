//! The default limits never hold back the repair of a dead service for good.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant};
use crate::invariants::observation::whole;
use protocol::{
    document::Bounds,
    ledger::incident::Incident,
    record::Trigger,
    types::{refusal::Refusal, verdict::Verdict},
};

/// Checks only the final state.
#[derive(Debug)]
pub(super) struct DefaultLimits;

impl Invariant for DefaultLimits {
    fn name(&self) -> &'static str {
        "the default limits do not keep a dead service dead"
    }

    fn after(&mut self, _world: &dyn Observed, _step: &AgentStep<'_>) -> Result<(), String> {
        Ok(())
    }

    fn at_end(&mut self, world: &dyn Observed) -> Result<(), String> {
        let ledger = world.truth();
        // A hold that waits for another repair ends with it.
        if ledger.documents().has_limits()
            || !world.is_led()
            || ledger.open_incidents().any(Incident::is_under_repair)
        {
            return Ok(());
        }
        for incident in ledger.open_incidents().filter(|one| one.held.is_some()) {
            let Trigger::Check { check, .. } = &incident.trigger else { continue };
            let is_dead =
                world.broken().get(&(incident.peer, check.clone())) == Some(&Verdict::Fail);
            let has_own =
                incident.plan.as_ref().is_none_or(|plan| plan.bounds != Bounds::default());
            let held = whole(ledger).permit(incident, world.now().max(ledger.last_at()));
            if let Err(
                refusal @ (Refusal::MinHealthy { .. }
                | Refusal::OneAtATime { .. }
                | Refusal::Share { .. }
                | Refusal::BlastRadius { .. }),
            ) = held
                && is_dead
                && !has_own
                && world.runs(incident.peer)
            {
                return Err(format!("nothing will end the hold of {}: {refusal}", incident.id));
            }
        }
        Ok(())
    }
}
