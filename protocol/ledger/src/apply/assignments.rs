//! Assigns a step to a worker, if the rules allow it.

use crate::{
    Ledger, first_restart,
    incident::{Attempt, Fact, Incident, Reboot},
    members::Roster,
    outcome::{Context, Effect, Outcome},
    repair_rules,
    standing_approvals::rules::{covering_approval, record_use},
};
use protocol_documents::{By, Step};
use protocol_types::{
    fault_injection::{self, InjectedBug},
    healing::RepairClaim,
    id::{IncidentId, PeerId},
    incident_state::IncidentState,
    member::MemberStatus,
    outcome::Part,
    refusal::Refusal,
    time::Timestamp,
};

pub use crate::incident::ATTEMPT_MARGIN;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Assignment {
    pub(crate) attempt: u32,
    pub(crate) step: u32,
    pub(crate) part: Part,
    pub(crate) worker: PeerId,
    pub(crate) start_by: Timestamp,
    pub(crate) until: Timestamp,
}

impl Ledger {
    /// Checks whether the next step may be assigned to this worker now. The leader asks before it
    /// proposes the assignment, and [`Ledger::apply`] asks again when it is committed.
    pub fn assignable(
        &self,
        id: IncidentId,
        worker: PeerId,
        leader: PeerId,
        at: Timestamp,
    ) -> Result<&Step, Refusal> {
        may_assign(self, id, (worker, leader), at, true, None)
    }
}

pub(crate) fn may_assign<'a>(
    ledger: &'a Ledger,
    id: IncidentId,
    (worker, leader): (PeerId, PeerId),
    at: Timestamp,
    with_limits: bool,
    claim: Option<&RepairClaim>,
) -> Result<&'a Step, Refusal> {
    let incident = ledger.incidents.known(id)?;
    let wrong = |why: &str| Refusal::WrongState { incident: id, why: why.to_owned() };
    if incident.state.is_over() {
        return Err(Refusal::IncidentOver { incident: id });
    }
    incident.is_idle()?;
    if incident.plan.is_none() {
        return Err(Refusal::NoRunbook);
    }
    if let Some(refusal) = incident.stuck() {
        return Err(refusal);
    }
    let step = incident.next_step().ok_or_else(|| wrong("no step is left to run"))?;
    if step.tells().is_some() {
        return Err(wrong("the next step notifies a person"));
    }
    let awaits_evidence = incident.wants_evidence() && incident.evidence.is_none();
    if awaits_evidence && at < incident.evidence_until && !ledger.is_start_next(incident) {
        return Err(Refusal::AwaitingEvidence { until: incident.evidence_until });
    }
    let target = incident.target_of(step);
    let fits = match (incident.next_part, step.by) {
        // Verification and undo run where the step ran.
        (Part::Verify | Part::Undo, _) => {
            incident.worker_of(incident.next_step_index) == Some(worker)
        }
        (Part::Act, By::Affected) => worker == target,
        (Part::Act, By::Neighbor) => {
            worker != target && ledger.roster.may_act_as_neighbor(incident, step, worker)
        }
        (Part::Act, By::Leader) => worker == leader,
    };
    let member = ledger.roster.member(worker);
    let replaces_itself = worker == target && step.replaces_host;
    if !fits || replaces_itself || member.is_none() {
        let why = format!("{worker} is not the {} host of {id}", step.by.as_str());
        return Err(Refusal::Misassigned { why });
    }
    match member.map(|member| member.status()) {
        Some(MemberStatus::Running) => {}
        // An agentless host runs only its own steps, and only those that a surgeon can carry
        // out.
        Some(MemberStatus::AgentlessHost) if worker == target => {
            ledger.roster.is_for_surgeons(incident, step)?
        }
        Some(MemberStatus::AgentlessHost | MemberStatus::Stopped | MemberStatus::Left) | None => {
            return Err(Refusal::PeerNotRunning);
        }
    }
    if with_limits {
        repair_rules::check_all(ledger, incident, at)?;
        first_restart::check_turn(ledger, incident, at)?;
    }
    if incident.needs_approval().is_some()
        && claim.is_none_or(|it| covering_approval(ledger, incident, it, at).is_none())
    {
        let step = incident.next_step_index;
        let until = incident.asked.map_or(at, |asked| asked.until);
        return Err(Refusal::AwaitingApproval { incident: id, step, until });
    }
    crate::shared_undos::rules::check_first_host(ledger, incident, at)?;
    Ok(step)
}

pub(crate) fn assign(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    given: &Assignment,
    claim: Option<&RepairClaim>,
) -> Outcome {
    if ledger.incidents.known(id)?.state == IncidentState::HandedOver {
        let why = "it was handed over to a person".to_owned();
        return Err(Refusal::WrongState { incident: id, why });
    }
    let with_limits = !fault_injection::is_active(InjectedBug::LimitsOfTheLeaderAlone);
    let step = may_assign(ledger, id, (given.worker, context.by), context.at, with_limits, claim)?;
    let reboots = step.reboot && given.part == Part::Act;
    let reboot = if reboots { Reboot::Awaited } else { Reboot::NotMeant };
    let earliest = given.start_by.plus(step.timeout).plus(ATTEMPT_MARGIN);
    if given.until < earliest {
        let why = format!("the attempt could still act after {}", given.until);
        return Err(Refusal::Misassigned { why });
    }
    let target = ledger.incidents.all.get(&id).map(|incident| incident.target_of(step));
    let boot_id = target.and_then(|peer| ledger.roster.current_or_former(peer)?.boot_id.clone());
    let of_agentless_host = ledger.roster.is_agentless(given.worker);
    let incident = ledger.incidents.known(id)?;
    let expected = u32::try_from(incident.attempts.len()).unwrap_or(u32::MAX).saturating_add(1);
    if given.attempt != expected {
        let attempt = given.attempt;
        return Err(Refusal::AttemptOutOfOrder { incident: id, attempt, expected });
    }
    if given.step != incident.next_step_index || given.part != incident.next_part {
        let why = format!("step {} is not the next one", given.step.saturating_add(1));
        return Err(Refusal::Misassigned { why });
    }
    if let Some(claim) = claim.filter(|_| incident.needs_approval().is_some()) {
        record_use(ledger, context, id, claim);
    }
    let incident =
        ledger.incidents.all.get_mut(&id).ok_or(Refusal::IncidentOver { incident: id })?;
    incident.attempts.push(Attempt {
        number: given.attempt,
        step: given.step,
        part: given.part,
        worker: given.worker,
        assigned_at: context.at,
        term: context.position.term,
        start_by: given.start_by,
        until: given.until,
        report: None,
        ended_at: None,
        boot_id,
        reboot,
    });
    if let Some(attempt) = incident.attempts.last().filter(|_| of_agentless_host) {
        ledger.agentless_hosts.give(id, attempt);
    }
    incident.state = IncidentState::Acting;
    incident.held = None;
    incident.not_before = None;
    incident.note(context.at, context.by, Fact::Assigned(given.attempt));
    let begun = incident.plan.as_ref().filter(|_| given.attempt == 1).map(|p| p.name.clone());
    let peer = incident.peer;
    if let Some(runbook) = begun {
        ledger.incidents.memory.begin(context.at, &runbook, peer);
        ledger.incidents.join_batch(id);
    }
    Ok(Effect::Done)
}

impl Roster {
    /// Checks whether a surgeon can carry out the next part of this step, if the step is for an
    /// agentless host.
    pub fn is_for_surgeons(&self, incident: &Incident, step: &Step) -> Result<(), Refusal> {
        let agentless_host = self.is_agentless(incident.target_of(step));
        let runs = step.action.command().is_some() || incident.next_part != Part::Act;
        // A step that reboots the host is never possible, because an agentless host does not report
        // its boot id.
        let can = !step.reboot
            && !step.replaces_host
            && ((runs && !step.needs_agent()) || step.by != By::Affected);
        if agentless_host && !can {
            return Err(Refusal::NotForSurgeons { step: step.name.clone() });
        }
        Ok(())
    }

    /// Whether a peer may run this step as a neighbor. Its labels must match. If several neighbors
    /// are to try, it must not have tried yet.
    pub fn may_act_as_neighbor(&self, incident: &Incident, step: &Step, worker: PeerId) -> bool {
        let labels = self.member(worker).map(|member| &member.labels);
        let has_tried = || incident.tried_by(incident.next_step_index).contains(&worker);
        labels.is_some_and(|labels| step.selector.fits(labels)) && (step.count <= 1 || !has_tried())
    }
}
