//! What the leader claims for a step that a standing approval may cover, and what its worker verifies.

use super::{Agent, WorkOrder, context::AgentContext};
use crate::{
    document::{
        Document,
        parse::standing_approval::StandingApproval,
        repair::{is_for_backend, repair_kind},
    },
    ledger::incident::Incident,
    types::{
        document_key::DocumentKind,
        healing::{LeftDown, Relief, RepairClaim, RepairKind},
        report::SharedCause,
    },
};

/// `None` if no standing approval could cover the next step of this incident.
pub fn repair_claim(context: &AgentContext, incident: &Incident) -> Option<RepairClaim> {
    incident.needs_approval().filter(|_| incident.ladder().is_none())?;
    let (step, details) = (incident.next_step()?, context.details_of(incident));
    let repair = repair_kind(step)?;
    let of_shortage = |repair, service: &str| {
        Some(RepairClaim { service: service.to_owned(), repair, edit: None, prevents_start: false })
    };
    let (is_wanted, service) = match (repair, &details.shared_cause) {
        (RepairKind::Cleanup, Some(SharedCause::Disk(mount)))
            if details.relief == Some(Relief::Cleanup { is_routine: true }) =>
        {
            return of_shortage(repair, mount);
        }
        (RepairKind::Cleanup | RepairKind::Leak, _) => return None,
        (RepairKind::Restart, _)
            if details.relief == Some(Relief::Leak) && is_for_backend(step) =>
        {
            return of_shortage(RepairKind::Leak, &details.restart_of);
        }
        (RepairKind::Undo, Some(SharedCause::Service(owner))) => (false, owner),
        (RepairKind::Undo, _) => (false, &details.service),
        (RepairKind::Restart, _) => (
            // An admin can end a server with its own command.
            details.is_left_to_others() && details.left_down.is_none_or(|it| it == LeftDown::Exit),
            if is_for_backend(step) { &details.restart_of } else { &details.service },
        ),
    };
    let is_undo = repair == RepairKind::Undo;
    (!service.is_empty() && !is_wanted && (!is_undo || details.is_plain_edit)).then(|| {
        RepairClaim {
            service: service.clone(),
            repair,
            edit: details.edit.filter(|_| is_undo),
            prevents_start: is_undo && details.is_broken_by_change,
        }
    })
}

/// `None` unless this step asks, and no person has approved it. It may then only do what one of these covers.
pub fn approvals_in_place_of_a_person(
    agent: &Agent,
    order: &WorkOrder,
) -> Option<Vec<StandingApproval>> {
    let incident = agent.incident_of_step(order.incident)?;
    let attempt = incident.attempts.iter().find(|it| it.number == order.attempt)?;
    incident.step(attempt.step)?.approve.as_ref()?;
    let is_personal = agent.context.has_personal_approval(incident, attempt);
    (!is_personal).then(|| agent.context.signed_approvals(incident, attempt.step))
}

impl AgentContext {
    /// The standing approvals for this kind of step, as this host has verified them in the documents.
    pub(super) fn signed_approvals(&self, incident: &Incident, step: u32) -> Vec<StandingApproval> {
        let repair = incident.step(step).and_then(repair_kind);
        let own = self.signed_document(self.info.id, DocumentKind::Host, &self.info.name);
        let own = own.and_then(Document::as_host).map(|it| &it.standing_approvals);
        let all = own.into_iter().chain(self.signed_settings().map(|it| &it.standing_approvals));
        let fitting = all.flatten().filter(|it| Some(it.repair.of_step()) == repair);
        fitting.filter(|_| incident.peer == self.info.id).cloned().collect()
    }
}
