//! Approvals: asks a person before a step runs, and applies the answers and orders of operators.

use crate::{
    Ledger,
    apply::{incident_lifecycle, notification_routing},
    changes::Signer,
    documents::DocumentStore,
    incident::{ApprovalRequest, Fact, Incident, NotificationKind},
    incident_store::IncidentStore,
    outcome::{Context, Effect, Outcome},
};
use data_encoding::HEXLOWER;
use protocol_documents::{Approve, Mode};
use protocol_records::{
    Position, Trigger, operator_command::SignedOrder, trust_document::TrustDocument,
};
use protocol_types::{
    id::{IncidentId, Name, PeerId},
    incident_state::IncidentState,
    outcome::Part,
    refusal::Refusal,
    time::Timestamp,
};

impl Incident {
    /// Returns the approvers and the time limit for the next step, if it still needs an approval.
    pub fn needs_approval(&self) -> Option<Approve> {
        let (plan, step) = (self.plan.as_ref()?, self.next_step()?);
        if step.tells().is_some() || self.next_part != Part::Act {
            return None;
        }
        if let Some(approve) = &step.approve {
            return (!self.approved.contains_key(&self.next_step_index)).then(|| approve.clone());
        }
        // A runbook in the mode `ask` asks only once per incident.
        let asks = plan.mode == Mode::Ask && self.approved.is_empty();
        asks.then(Approve::default)
    }

    /// Whether a person is asked about `hearten repair undo`.
    pub fn asks_for_undo(&self) -> bool {
        let asked = self.asked.and_then(|asked| self.step(asked.step));
        !self.state.is_over() && asked.is_some_and(|step| step.is_undo())
    }

    /// Whether a person is asked about an undo, a cleanup or a block.
    pub fn asks_about_offer(&self) -> bool {
        let asked = self.asked.and_then(|asked| self.step(asked.step));
        !self.state.is_over() && asked.is_some_and(|step| step.names_offer())
    }

    /// Whether it waits for an answer, or has run out of steps.
    pub fn needs_person(&self) -> bool {
        self.asked.is_some() || self.state == IncidentState::HandedOver
    }

    /// Whether an undo is approved, and has not ended.
    pub fn has_approved_undo(&self) -> bool {
        self.is_undoing()
            || (self.approved.contains_key(&self.next_step_index)
                && self.next_step().is_some_and(|it| it.is_undo()))
    }

    /// Whether its runbook could only have undone a change, and no step has run.
    pub fn has_only_skipped_undo(&self) -> bool {
        let only_undoes = self
            .plan
            .as_ref()
            .is_some_and(|plan| matches!(&plan.steps[..], [step] if step.is_undo()));
        only_undoes && self.attempts.is_empty() && self.next_step().is_none()
    }

    pub fn is_undoing(&self) -> bool {
        self.in_flight()
            .and_then(|attempt| self.step(attempt.step))
            .is_some_and(|step| step.is_undo())
    }
}

impl IncidentStore {
    pub fn approve(
        &mut self,
        context: &Context,
        id: IncidentId,
        operator: &Signer,
        order: &SignedOrder,
    ) -> Outcome {
        let step = self.question(context, id, operator)?;
        self.record_approval(context, (id, step), operator, order)
    }

    fn record_approval(
        &mut self,
        context: &Context,
        (id, step): (IncidentId, u32),
        operator: &Signer,
        order: &SignedOrder,
    ) -> Outcome {
        let incident = self.still_open(id)?;
        let rule = incident.step(step).and_then(|it| it.approve.as_ref());
        if operator.is_browser && rule.is_some_and(|rule| rule.command_line) {
            incident.note(context.at, context.by, Fact::ApprovedInBrowser(operator.name.clone()));
            return Ok(Effect::Done);
        }
        incident.approved.insert(step, order.clone());
        incident.asked = None;
        incident.held = None;
        incident.note(context.at, context.by, Fact::Approved(step, operator.name.clone()));
        Ok(Effect::Done)
    }

    /// Forgets the approvals of revoked keys. Workers would refuse them, so a person is asked again.
    pub(crate) fn revoke_approvals(&mut self, document: &TrustDocument) {
        for incident in self.all.values_mut().filter(|incident| !incident.state.is_over()) {
            incident
                .approved
                .retain(|_, order| order.has_approvers(&document.trust, &document.browsers));
        }
    }

    pub(crate) fn deny(
        &mut self,
        context: &Context,
        id: IncidentId,
        operator: &Signer,
        reason: &str,
    ) -> Outcome {
        let step = self.question(context, id, operator)?;
        let incident = self.still_open(id)?;
        incident.asked = None;
        incident.held = None;
        incident.state = IncidentState::HandedOver;
        incident.note(
            context.at,
            context.by,
            Fact::Denied(step, operator.name.clone(), reason.to_owned()),
        );
        Ok(Effect::Done)
    }

    /// Returns the step of the open approval request, if this operator may answer it.
    fn question(
        &self,
        context: &Context,
        id: IncidentId,
        operator: &Signer,
    ) -> Result<u32, Refusal> {
        let incident = self.known(id)?;
        if incident.state.is_over() {
            return Err(Refusal::IncidentOver { incident: id });
        }
        let nothing = Refusal::NothingToApprove { incident: id };
        let question = incident.asked.ok_or_else(|| nothing.clone())?;
        let approve = incident.needs_approval().ok_or_else(|| nothing.clone())?;
        if question.until < context.at || question.step != incident.next_step_index {
            return Err(nothing);
        }
        check_approver(&approve, operator)?;
        Ok(question.step)
    }

    pub(crate) fn acknowledge(
        &mut self,
        context: &Context,
        id: IncidentId,
        operator: &Signer,
    ) -> Outcome {
        let incident = self.still_open(id)?;
        incident.note(context.at, context.by, Fact::Acknowledged(operator.name.clone()));
        Ok(Effect::Done)
    }
}

impl Ledger {
    /// Returns a copy of the ledger in which an operator has ordered this runbook, and the id of
    /// the new incident.
    pub fn as_if_ordered(
        &self,
        runbook: &Name,
        peer: PeerId,
        at: Timestamp,
    ) -> Result<(Self, IncidentId), Refusal> {
        let mut copy = self.clone();
        let position = Position { index: self.position.index + 1, term: self.position.term };
        let context = Context { position, at, by: peer };
        run_runbook(&mut copy, &context, runbook, peer, "as a trial")?;
        Ok((copy, self.next_incident()))
    }
}

fn check_approver(approve: &Approve, operator: &Signer) -> Result<(), Refusal> {
    let key = HEXLOWER.encode(&operator.key);
    let is_named = |by: &String| {
        by.eq_ignore_ascii_case(&operator.name) || (by.len() >= 8 && key.starts_with(by))
    };
    if !approve.by.is_empty() && !approve.by.iter().any(is_named) {
        return Err(Refusal::NotApprover);
    }
    Ok(())
}

/// Approves the undo on all hosts that have asked about its change up to this incident, or on none.
pub(super) fn approve_shared(
    ledger: &mut Ledger,
    context: &Context,
    last: IncidentId,
    operator: &Signer,
    order: &SignedOrder,
) -> Outcome {
    let shared = ledger
        .undo_up_to(last, context.at)
        .filter(|it| Some(it.edit) == protocol_formats::orders::shared_edit(&order.order.action));
    let why = "it does not ask about this change; look at the incident again".to_owned();
    let mut questions = Vec::new();
    for incident in shared.ok_or(Refusal::WrongState { incident: last, why })?.incidents() {
        let step = incident.asked.ok_or(Refusal::NothingToApprove { incident: incident.id })?.step;
        let rule = incident.step(step).and_then(|it| it.approve.as_ref());
        rule.map_or(Ok(()), |rule| check_approver(rule, operator))?;
        questions.push((incident.id, step));
    }
    for question in questions {
        ledger.incidents.record_approval(context, question, operator, order)?;
    }
    Ok(Effect::Done)
}

/// Opens an approval request. The leader holds the incident back until it is answered.
pub(crate) fn ask(ledger: &mut Ledger, context: &Context, id: IncidentId) -> Result<(), Refusal> {
    let reported = notification_routing::recipients(ledger, id);
    let incident = ledger.incidents.still_open(id)?;
    let approve = incident.needs_approval().ok_or(Refusal::NothingToApprove { incident: id })?;
    let question =
        ApprovalRequest { step: incident.next_step_index, until: context.at.plus(approve.within) };
    if incident.asked.is_some_and(|asked| asked.step == question.step) {
        let why = "a person has been asked already".to_owned();
        return Err(Refusal::WrongState { incident: id, why });
    }
    incident.asked = Some(question);
    notification_routing::notify_people(incident, context, &reported, NotificationKind::Asked);
    Ok(())
}

/// Opens an incident because an operator ordered a runbook.
pub(crate) fn run_runbook(
    ledger: &mut Ledger,
    context: &Context,
    runbook: &Name,
    peer: PeerId,
    reason: &str,
) -> Outcome {
    let trigger = ledger.documents_for(peer).wanted(runbook, reason, context.at)?;
    // An incident that already runs this runbook would repeat the same steps on the same host.
    // An incident that only waits, for a person or for the end of a storm, does not block the
    // order. The same rules apply to the order.
    let begins = |other: &Incident| {
        other.is_under_repair()
            || (other.state == IncidentState::Open && ledger.check_brake(other).is_ok())
    };
    let climbs = ledger.incidents.open_incidents().find(|other| {
        other.peer == peer
            && other.plan.as_ref().is_some_and(|plan| plan.name == *runbook)
            && begins(other)
    });
    if let Some(other) = climbs {
        return Err(Refusal::AlreadyOpen { incident: other.id });
    }
    incident_lifecycle::open(ledger, context, peer, &trigger)
}

impl DocumentStore {
    /// Builds the trigger for a runbook that an operator ordered.
    ///
    /// # Errors
    /// [`Refusal::UnknownDocument`] if the runbook does not exist.
    fn wanted(&self, runbook: &Name, reason: &str, since: Timestamp) -> Result<Trigger, Refusal> {
        let kind = protocol_types::document_key::DocumentKind::Runbook;
        let key = protocol_types::document_key::DocumentKey { kind, name: runbook.clone() };
        let known = self.runbook(runbook).ok_or(Refusal::UnknownDocument { key })?;
        let check = known.on.check().cloned();
        let (runbook, reason) = (runbook.clone(), reason.to_owned());
        Ok(Trigger::Operator { runbook, check, reason, since })
    }
}
