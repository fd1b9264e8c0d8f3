//! Active jobs are never forgotten, even after a long outage of the mesh. Jobs that stopped long
//! ago are forgotten.

use super::{CallingJob, Observed};
use crate::invariants::invariant::{AgentStep, Invariant};
use crate::invariants::observation::whole;
use protocol::ledger::jobs::RETRIES_WITHIN;
use std::{collections::BTreeSet, time::Duration};

/// How long after its expiry a stopped job must be forgotten, if there was always a leader.
const FORGOTTEN_WITHIN: Duration = Duration::from_secs(30);

/// The jobs that existed at the last check.
#[derive(Debug, Default)]
pub(super) struct Forgotten {
    known: BTreeSet<String>,
}

impl Invariant for Forgotten {
    fn name(&self) -> &'static str {
        "active jobs are kept, and stopped jobs are forgotten"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        if !agent_step.applied {
            return Ok(());
        }
        let truth = world.truth();
        let known: BTreeSet<String> =
            whole(truth).job_store().jobs().map(|job| job.name.clone()).collect();
        let before = std::mem::replace(&mut self.known, known);
        for name in before.difference(&self.known) {
            let Some(model) = world.job(name) else { continue };
            let after = truth.documents().forgets_soonest();
            if !after.is_some_and(|after| may_be_forgotten(&model, after, world.time())) {
                let (time, ended) = (world.time(), model.ended);
                return Err(format!(
                    "job {name}, which ended at {ended:?}, is forgotten too early, at {time:?}"
                ));
            }
        }
        Ok(())
    }

    fn at_end(&mut self, world: &dyn Observed) -> Result<(), String> {
        let truth = world.truth();
        for (name, model) in world.jobs() {
            let Some(job) = whole(truth).job_store().named(&name).filter(|job| !job.declared)
            else {
                continue;
            };
            let Some(after) = truth.documents().forgets_after(job) else { continue };
            let Some(ended) = model.ended else { continue };
            // After an outage of the mesh, a job gets its whole expiry time again.
            let after = after.max(model.every * 2);
            let most = ended + after + after + RETRIES_WITHIN + FORGOTTEN_WITHIN;
            if world.time() > most {
                return Err(format!("job {name} stopped at {ended:?}, but is not forgotten"));
            }
        }
        Ok(())
    }
}

fn may_be_forgotten(model: &CallingJob, after: Duration, now: Duration) -> bool {
    match model.ended {
        // The last check-in may be up to one interval older than the end of the job.
        Some(ended) => now.saturating_sub(ended) + model.every >= after,
        // A running job is never forgotten, no matter how rarely it checks in. Only just after a
        // restart can its previous run still be forgotten.
        None => now.saturating_sub(model.began) < Duration::from_secs(5),
    }
}
