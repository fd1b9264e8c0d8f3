//! Without a quorum and a budget, a host only starts its own crashed services, and only if no limit is written.
//! Each such start runs once, and the log has it in the end.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant};
use protocol::{
    agent::{Output, Work},
    document::repair::{RepairAction, RepairCommand},
    ledger::incident::Fact,
    record::local_start::LocalStart,
    types::id::{IncidentId, PeerId},
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct LocalStarts {
    executed: BTreeMap<PeerId, BTreeSet<IncidentId>>,
}

impl Invariant for LocalStarts {
    fn name(&self) -> &'static str {
        "a lone host only starts its own services, and logs each start"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        for output in agent_step.outputs {
            let Output::Execute(order) = output else { continue };
            if !LocalStart::is_local_id(order.incident) {
                continue;
            }
            let (host, replica) = (world.name(agent_step.peer), world.replica(agent_step.peer));
            let is_start = matches!(&order.work, Work::Command(command)
                if RepairCommand::of(command).and_then(RepairCommand::repair).is_some_and(|it| it.action == RepairAction::Start));
            if !is_start || order.variables.get("HEARTEN_HOST") != Some(&host) {
                return Err(format!("{host} executes {:?} without a quorum", order.work));
            }
            if replica
                .is_some_and(|own| own.frozen().is_some() || own.documents().limits_hold_starts())
            {
                return Err(format!("{host} starts a service, but knows of a freeze or a limit"));
            }
            if !self.executed.entry(agent_step.peer).or_default().insert(order.incident) {
                return Err(format!("{host} executes the start {} twice", order.incident));
            }
        }
        Ok(())
    }

    fn at_end(&mut self, world: &dyn Observed) -> Result<(), String> {
        for (host, executed) in
            self.executed.iter().filter(|(host, _)| world.is_led() && world.runs(**host))
        {
            let own = world.truth().incidents().values().filter(|one| one.peer == *host);
            let lines = own.flat_map(|one| &one.timeline);
            let logged = lines.filter(|line| line.fact == Fact::StartedLocally(1)).count();
            // An agent can die between the record and the start. The log then has one more.
            if logged < executed.len() {
                let (host, count) = (world.name(*host), executed.len());
                return Err(format!("{host} has made {count} starts, but the log has {logged}"));
            }
        }
        Ok(())
    }
}
