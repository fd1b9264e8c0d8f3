//! Agents execute only what an operator signed: checks, evidence and steps.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant};
use protocol::{
    agent::{Output, Work},
    document::{Check, Collect, Document, EvidenceItem, Probe, command::Command, parse::parse},
};

/// Checks each step of an agent. Uses the documents of the scenario, not those in the ledger.
#[derive(Debug, Default)]
pub(super) struct Authorised {
    /// All commands that the scenario's operator signed.
    signed: Option<Vec<Command>>,
    /// Each check is examined at its first run.
    seen: Vec<Check>,
}

impl Invariant for Authorised {
    fn name(&self) -> &'static str {
        "only authorized documents are executed"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        let mut wanted: Vec<Command> = Vec::new();
        for output in agent_step.outputs {
            if let Output::RunCheck { check, .. } = output {
                if !self.seen.contains(check) {
                    self.seen.push(Check::clone(check));
                    wanted.extend(of_check(check));
                }
            } else if let Output::Execute(order) = output {
                match &order.work {
                    Work::Command(command) => wanted.push(command.clone()),
                    Work::Heal(check) => wanted.extend(of_check(check)),
                    Work::Http(_)
                    | Work::Fence { .. }
                    | Work::Wake { .. }
                    | Work::Ssh(_)
                    | Work::RestartContainer(_) => {}
                }
            } else if let Output::TakeEvidence { items, .. } = output {
                wanted.extend(of_evidence(items).cloned());
            }
        }
        if wanted.is_empty() {
            return Ok(());
        }
        let signed = self.signed.get_or_insert_with(|| commands(world));
        match wanted.into_iter().find(|command| !signed.contains(command)) {
            None => Ok(()),
            Some(command) => {
                let who = world.name(agent_step.peer);
                Err(format!("{who} executes {command:?}, but no operator signed it"))
            }
        }
    }
}

fn of_check(check: &Check) -> Option<Command> {
    if let Probe::Command(probe) = &check.probe { Some(probe.command.clone()) } else { None }
}

fn of_evidence(items: &[EvidenceItem]) -> impl Iterator<Item = &Command> {
    items.iter().filter_map(|item| {
        if let Collect::Run(command) = &item.collect { Some(command) } else { None }
    })
}

fn commands(world: &dyn Observed) -> Vec<Command> {
    let sources = world.documents();
    let parsed = sources.iter().flat_map(|source| parse(source).unwrap_or_default());
    let mut commands = Vec::new();
    for document in parsed.map(|parsed| parsed.document.clone()) {
        if let Document::Check(check) = document {
            commands.extend(check.variants().filter_map(of_check));
        } else if let Document::Runbook(runbook) = document {
            commands.extend(of_evidence(&runbook.evidence).cloned());
            for step in runbook.steps {
                commands.extend(step.action.command().cloned());
                commands.extend(step.undo.into_iter().chain(step.verify));
            }
        }
    }
    commands
}
