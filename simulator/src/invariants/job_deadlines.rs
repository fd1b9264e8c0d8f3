//! Missed jobs are reported, and only those. A job that checks in on time and retries failed
//! requests is never reported as missed, even if the leader changes or dies. A job that has stopped
//! is reported.

use super::{CallingJob, Observed};
use crate::invariants::invariant::{AgentStep, Invariant};
use crate::invariants::observation::whole;
use protocol::{
    ledger::jobs::{Job, RETRIES_WITHIN},
    types::job::{DeadlineModel, Schedule},
};
use std::{collections::BTreeMap, time::Duration};

/// How long after its deadline a stopped job must be reported as missed, if there was always a
/// leader.
const FOUND_WITHIN: Duration = Duration::from_secs(30);

/// The interval of a job is known after this many further check-ins. The mesh learns it from nine
/// check-ins.
const KNOWN_AFTER: u32 = 8;

/// After this many missed intervals, the learned deadline of a punctual job must have passed, even
/// if there were outages of the mesh.
const LEARNED_MOST: u32 = 2;

/// The number of misses of each job at the last check.
#[derive(Debug, Default)]
pub(super) struct JobStore {
    misses: BTreeMap<String, u32>,
}

impl Invariant for JobStore {
    fn name(&self) -> &'static str {
        "missed jobs are reported, and only those"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        if !agent_step.applied {
            return Ok(());
        }
        for job in whole(world.truth()).job_store().jobs() {
            let before = self.misses.insert(job.name.clone(), job.misses).unwrap_or(0);
            if job.misses <= before {
                continue;
            }
            let Some(model) = world.job(&job.name) else { continue };
            let Some(allowed) = least(job, &model) else { continue };
            let late = match model.ended {
                // The last check-in may be up to one interval older than the end of the job.
                Some(ended) => world.time().saturating_sub(ended) + model.every >= allowed,
                // Just after its start, a job can still be reported as missed, because it has not
                // checked in yet.
                None => world.time().saturating_sub(model.began) < Duration::from_secs(5),
            };
            if !late {
                return Err(format!(
                    "job {} is reported as missed at {:?}, but it checks in",
                    job.name,
                    world.time()
                ));
            }
        }
        Ok(())
    }

    fn at_end(&mut self, world: &dyn Observed) -> Result<(), String> {
        for (name, model) in world.jobs() {
            let Some(job) = whole(world.truth()).job_store().named(&name) else { continue };
            let Some(waits) = most(job, &model) else { continue };
            if let Schedule::Learned { by } = &job.pace.schedule
                && let Some(learned) = job.waits_for(by).filter(|learned| *learned > waits)
            {
                let every = model.every;
                let what = format!(
                    "job {name} checks in every {every:?}, but its learned deadline is {learned:?}"
                );
                return Err(what);
            }
            let Some(ended) = model.ended else { continue };
            // After an outage of the mesh, a job gets its whole deadline again.
            let most = ended + waits + waits + RETRIES_WITHIN + FOUND_WITHIN;
            if world.time() > most && job.trouble.is_none() {
                return Err(format!(
                    "job {name} stopped at {ended:?}, but is not reported as missed"
                ));
            }
        }
        Ok(())
    }
}

/// Returns how long a job must be silent before it may be reported as missed. `None` if its
/// schedule does not allow a conclusion.
fn least(job: &Job, model: &CallingJob) -> Option<Duration> {
    match &job.pace.schedule {
        Schedule::Every { period } => (*period >= model.every).then(|| *period + job.pace.grace),
        // The exact learned deadline is unknown here, but a punctual job must not be missed.
        Schedule::Learned { .. } if is_known(model) => Some(model.every + job.pace.grace),
        Schedule::Learned { .. } => Some(Duration::MAX),
        Schedule::Cron { .. } | Schedule::Calendar { .. } => None,
    }
}

/// Returns how long a job can be silent before it must be reported as missed, if there is no
/// outage. `None` if its schedule does not allow a conclusion.
fn most(job: &Job, model: &CallingJob) -> Option<Duration> {
    match &job.pace.schedule {
        Schedule::Every { period } => Some(*period + job.pace.grace),
        Schedule::Learned { by: DeadlineModel::Arrivals { at_least, .. } } if is_known(model) => {
            Some((model.every * LEARNED_MOST).max(*at_least) + job.pace.grace)
        }
        Schedule::Learned { .. } | Schedule::Cron { .. } | Schedule::Calendar { .. } => None,
    }
}

/// Whether a job has checked in often enough for the mesh to learn its interval.
fn is_known(model: &CallingJob) -> bool {
    model.ended.is_none_or(|ended| ended.saturating_sub(model.began) >= model.every * KNOWN_AFTER)
}
