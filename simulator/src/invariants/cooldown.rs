//! Repairs do not oscillate: a runbook respects its cooldown between two incidents of a host, and
//! an incident repeats no step more often than allowed.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant, executions};
use protocol::{
    document::{Retry, Step},
    ledger::incident::{ATTEMPTS_PER_STEP_MAX, Attempt, Incident},
    record::{Entry, Record},
    types::{
        id::{IncidentId, Name, PeerId},
        outcome::Part,
        refusal::Refusal,
        silence::Silence,
    },
};
use std::{collections::BTreeMap, time::Duration};

/// The last action of each runbook on each host for each kind of silence: its incident and time.
#[derive(Debug, Default)]
pub(super) struct CoolDown {
    acted: BTreeMap<(Name, PeerId, Option<Silence>), (IncidentId, Duration)>,
    /// The number of executions, by incident, try of its ladder, step and part.
    tried: BTreeMap<(IncidentId, u32, u32, Part), u32>,
    /// The number of log entries that were read.
    read: usize,
    /// The number of surgeon operations that were checked.
    seen: usize,
}

/// Returns how often a part of a step can be executed in one incident: the configured tries, plus
/// the tolerated attempts with an unknown outcome.
fn times_at_most(step: Option<&Step>) -> u32 {
    let tries = match step.map(|step| step.retry) {
        Some(Retry::Times { times, .. }) => times,
        Some(Retry::Until { every, within }) => {
            let times = within.as_millis() / every.as_millis().max(1);
            u32::try_from(times).unwrap_or(u32::MAX).saturating_add(1)
        }
        None => 0,
    };
    tries.saturating_add(ATTEMPTS_PER_STEP_MAX)
}

impl Invariant for CoolDown {
    fn name(&self) -> &'static str {
        "actions per target are bounded"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        for execution in executions(world, agent_step) {
            let (incident, attempt) = execution?;
            self.acts(world, incident, attempt)?;
        }
        for operation in world.operations().iter().skip(self.seen) {
            self.seen += 1;
            let (id, number) = operation.key;
            let Some(incident) = world.truth().incidents().get(&id) else { continue };
            let attempt = incident.attempts.iter().find(|attempt| attempt.number == number);
            if let Some(attempt) = attempt {
                self.acts(world, incident, attempt)?;
            }
        }
        while let Some(logged) = world.log().get(self.read) {
            self.read += 1;
            if let Some(entry) = &logged.entry {
                not_longer_than_configured(world, entry)?;
            }
        }
        Ok(())
    }
}

impl CoolDown {
    /// Called when a peer or a surgeon starts to execute an attempt.
    fn acts(
        &mut self,
        world: &dyn Observed,
        incident: &Incident,
        attempt: &Attempt,
    ) -> Result<(), String> {
        let Some(plan) = &incident.plan else { return Ok(()) };
        // Each try of a ladder runs all steps again. Tries beyond the allowed ones count as the last.
        let ladder = incident.ladder().and_then(|(name, _)| world.truth().documents().ladder(name));
        let restarts_max = ladder.map_or(0, |ladder| ladder.tries.saturating_sub(1));
        let key = (incident.id, incident.restarts.min(restarts_max), attempt.step, attempt.part);
        let tried = self.tried.entry(key).or_default();
        *tried += 1;
        if *tried > times_at_most(incident.step(attempt.step)) {
            return Err(format!(
                "step {} of {} is executed too often ({tried} times)",
                attempt.step + 1,
                incident.id
            ));
        }
        if attempt.part == Part::Verify {
            // Verifying a step changes nothing on the host, so it needs no cooldown.
            return Ok(());
        }
        let key = (plan.name.clone(), incident.peer, incident.trigger.silence());
        let before = self.acted.insert(key, (incident.id, world.time()));
        // If a clock jumps ahead, the log's time follows it and cooldowns end early. This is
        // accepted, because the ledger itself never reads a clock.
        if let Some((other, at)) = before.filter(|(other, _)| *other != incident.id)
            && !world.clocks_jumped()
            && world.time()
                < at + if plan.has_growing_cooldown() {
                    Duration::from_secs(1)
                } else {
                    plan.cooldown
                }
        {
            return Err(format!(
                "runbook \"{}\" acts on {} for {} at {:?}, but its cooldown is still running: it acted for {other} at {at:?}",
                plan.name,
                world.name(incident.peer),
                incident.id,
                world.time()
            ));
        }
        Ok(())
    }
}

/// Checks that a cooldown is never longer than configured, counted from its log entry. A clock that
/// was ahead, or a new leader with another clock, must not prolong it.
fn not_longer_than_configured(world: &dyn Observed, entry: &Entry) -> Result<(), String> {
    let Record::Held { incident, refusal: Refusal::CoolDown { runbook, until }, .. } =
        &entry.record
    else {
        return Ok(());
    };
    let plan = world.truth().incidents().get(incident).and_then(|known| known.plan.as_ref());
    match plan {
        Some(plan) if *until > entry.at.plus(plan.cooldown) => Err(format!(
            "{incident} is on hold because runbook \"{runbook}\" cools down until {until}, but the log entry is from {}, so this is too long",
            entry.at
        )),
        Some(_) | None => Ok(()),
    }
}
