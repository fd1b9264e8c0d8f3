//! The trait of all invariants, and the queries that they share.

use crate::invariants::observation::Observed;
use protocol::{
    agent::Output,
    ledger::incident::{Attempt, Incident},
    record::{Author, Entry, Position, local_start::LocalStart},
    types::id::PeerId,
};

#[derive(Debug)]
pub struct AgentStep<'a> {
    pub peer: PeerId,
    pub outputs: &'a [Output],
    /// Whether the agent applied log entries in this step.
    pub applied: bool,
}

pub trait Invariant: Send {
    fn name(&self) -> &'static str;

    /// Checks the world after a step.
    ///
    /// # Errors
    /// Returns what is wrong.
    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String>;

    /// Checks the final state, when all incidents should have ended.
    ///
    /// # Errors
    /// Returns what is wrong.
    fn at_end(&mut self, _world: &dyn Observed) -> Result<(), String> {
        Ok(())
    }
}

/// Returns the incident and attempt of every execution that starts in this step, as they are in the
/// committed log. Those without a quorum are not in it yet: `budgets` and `local_starts` check them.
pub(super) fn executions<'w>(
    world: &'w dyn Observed,
    agent_step: &AgentStep<'_>,
) -> Vec<Result<(&'w Incident, &'w Attempt), String>> {
    let orders = agent_step.outputs.iter().filter_map(|output| {
        let Output::Execute(order) = output else { return None };
        let is_local = world.truth().budget(order.incident).is_some()
            || LocalStart::is_local_id(order.incident);
        (!is_local).then_some(order)
    });
    orders
        .map(|order| {
            let missing = || {
                let (incident, attempt) = (order.incident, order.attempt);
                format!("attempt {attempt} of {incident} is executed, but is not in the log")
            };
            let incident = world.truth().incidents().get(&order.incident).ok_or_else(missing)?;
            let attempt = incident.attempts.iter().find(|a| a.number == order.attempt);
            Ok((incident, attempt.ok_or_else(missing)?))
        })
        .collect()
}

/// Whether a host is up, so that its checks can fail. Agentless hosts always count as up.
pub(super) fn is_there(world: &dyn Observed, peer: PeerId) -> bool {
    world.runs(peer) || world.truth().roster().is_agentless(peer)
}

/// Whether the entry is a leader's decision that was logged in a later term than its own.
pub(crate) fn is_stale(position: Position, entry: &Entry) -> bool {
    entry.record.author() == Author::Leader && entry.term != position.term
}
