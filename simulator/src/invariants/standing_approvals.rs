//! A step that asks runs without a person only under a standing approval: for its service and repair, within its budget.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant, executions};
use protocol::{
    document::{
        Document,
        parse::{parse, standing_approval::StandingApproval},
    },
    types::{healing::RepairKind, id::PeerId, outcome::Part, time::Timestamp},
};

/// Uses the documents of the scenario, not those in the ledger.
#[derive(Debug, Default)]
pub(super) struct StandingApprovals {
    uses: Vec<(PeerId, String, RepairKind, Timestamp)>,
}

fn signed_for(world: &dyn Observed, host: &str) -> Vec<StandingApproval> {
    let parsed = world.documents().iter().flat_map(|source| parse(source).unwrap_or_default());
    let own = parsed.filter_map(|it| {
        Document::as_host(&it.document).filter(|it| it.name.as_str() == host).cloned()
    });
    own.flat_map(|it| it.standing_approvals).collect()
}

impl Invariant for StandingApprovals {
    fn name(&self) -> &'static str {
        "no standing approval acts outside its service, its repair or its budget"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        for execution in executions(world, agent_step) {
            let (incident, attempt) = execution?;
            let step = incident
                .step(attempt.step)
                .filter(|it| it.approve.is_some() && attempt.part == Part::Act);
            let Some(step) = step.filter(|_| incident.approved.is_empty()) else { continue };
            let (id, peer, at) = (incident.id, incident.peer, attempt.assigned_at);
            let check = incident.trigger.check().and_then(|it| world.truth().check_for(peer, it));
            let service = check
                .and_then(|it| it.watched_service())
                .map(|it| it.as_str().to_owned())
                .unwrap_or_default();
            let repair = if step.is_undo() { RepairKind::Undo } else { RepairKind::Restart };
            let mut own = signed_for(world, &world.name(peer));
            own.retain(|it| {
                (&it.service, it.repair) == (&service, repair) && step.is_built_in_repair()
            });
            let Some(within) = own.iter().map(|it| it.within).min() else {
                return Err(format!("{id} runs \"{}\" without any approval", step.name));
            };
            self.uses.push((peer, service.clone(), repair, at));
            let recent = self.uses.iter().filter(|it| {
                (it.0, &it.1, it.2) == (peer, &service, repair) && at.since(it.3) < within
            });
            if u32::try_from(recent.count()).unwrap_or(u32::MAX)
                > own.iter().map(|it| it.times).sum()
            {
                return Err(format!("{id} exceeds the budget of its standing approval"));
            }
        }
        Ok(())
    }
}
