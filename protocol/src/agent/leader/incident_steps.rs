//! Decides what happens next in each open incident: resolve it, wait, run a step, or hand it over
//! to a person.

use super::{
    fencing::Fencing,
    hold_timeouts::{RETURNING_FOR, held_since},
};
use crate::{
    agent::{
        Output, Proposal,
        context::AgentContext,
        failure_detector::storm::HoldReason,
        leader::{Leader, replacing, side_effects, worker_choice},
        standing_approvals::repair_claim,
    },
    document::repair::is_for_backend,
    ledger::{
        agentless_hosts::HANDING_OVER,
        apply::claims::assignable_with,
        hold_back::HoldBack,
        incident::{ATTEMPT_MARGIN, Incident},
        repair_rules,
    },
    record::Record,
    types::{
        incident_state::IncidentState,
        outcome::Part,
        refusal::Refusal,
        time::{Now, Timestamp},
    },
};
use std::{ops::ControlFlow, time::Duration};

/// How long a worker has to start an assigned step. This is longer than a follower needs to learn
/// of the assignment when it has to find another voter first.
pub(crate) const START_WITHIN: Duration = Duration::from_secs(10);

/// How long the leader waits for the report of an outcome after `until`.
const REPORT_GRACE: Duration = Duration::from_secs(3);

impl Leader {
    pub(super) fn step_incidents(
        &mut self,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let at = context.clock.now(now);
        let mut turns = std::mem::take(&mut self.turns);
        for incident in context.ledger.open_incidents() {
            self.voter_changes.make_way(context, incident, now, out);
            let record = self.next_step(context, incident, now, at, &mut turns);
            let record = record.and_then(|record| {
                match self.suspicions.before_fencing(context, incident, &record, now, out) {
                    Fencing::Allowed => Some(record),
                    Fencing::Probing => None,
                    Fencing::Unconfirmed(refusal) => hold(incident, refusal),
                    Fencing::Instead(record) => Some(*record),
                }
            });
            let record = record.map(|record| context.with_edit(incident, record));
            if let Some(record) = record
                .or_else(|| self.update_turns.hold_packages(context, incident, at))
                .or_else(|| context.offer_late_undo(incident))
            {
                self.proposals.propose(context, now, Proposal::Step(incident.id), record, out);
            }
        }
        turns.end_round();
        self.turns = turns;
    }

    /// The next log record for an incident; `None` while it only has to wait.
    fn next_step(
        &self,
        context: &AgentContext,
        incident: &Incident,
        now: Now,
        at: Timestamp,
        turns: &mut super::turns::Turns,
    ) -> Option<Record> {
        let id = incident.id;
        if incident.trigger.is_storm() {
            let reason = self.storms.storm_is_over(&self.suspicions, context, id, now, at)?;
            return Some(Record::Resolved { incident: id, reason });
        }
        if let Some(withdrawn) =
            self.leader_checks.unclaimed(&self.suspicions, context, incident, at)
        {
            return Some(withdrawn);
        }
        if let Some(attempt) = incident.in_flight() {
            let given = attempt.until.since(attempt.assigned_at);
            let lost = at > attempt.until.plus(REPORT_GRACE)
                && self.watch.has_lasted((id, attempt.number), given, now.mono);
            return lost.then(|| Record::Lost {
                incident: id,
                attempt: attempt.number,
                reason: format!(
                    "{} did not report the outcome by {}",
                    context.ledger.roster().name(attempt.worker),
                    attempt.until
                ),
            });
        }
        if let ControlFlow::Break(record) =
            replacing::await_host(&self.suspicions, &self.leader_checks, context, incident, at)
        {
            return record;
        }
        if let Some(reason) =
            self.leader_checks.has_cleared(&self.suspicions, context, incident, at)
        {
            if let ControlFlow::Break(record) =
                side_effects::await_other_checks(context, incident, at)
            {
                return record;
            }
            return Some(Record::Resolved { incident: id, reason });
        }
        if context.ledger.roster().member(incident.peer).is_none() {
            let reason = "the host was removed in the middle of a sequence".to_owned();
            let is_news = incident.state != IncidentState::HandedOver;
            return is_news.then_some(Record::HandedOver { incident: id, reason });
        }
        if let (Some(due), Some(attempt)) = (incident.reboot_due(), incident.last_attempt()) {
            // If the host had rebooted, it would have reported its new boot id.
            let missed = Record::NotRebooted { incident: id, attempt: attempt.number };
            return (at >= due).then_some(missed);
        }

        if let Some(rating) = context.new_rating(incident) {
            return Some(rating);
        }
        match incident.state {
            IncidentState::HandedOver => (context.details_of(incident).has_failed_start
                && context.is_start_due(incident, at))
            .then_some(Record::Restarted { incident: id, is_for_undo: false }),
            IncidentState::Resolved | IncidentState::Closed => None,
            IncidentState::Verifying if !context.verified(incident, at) => None,
            IncidentState::Open
            | IncidentState::Acting
            | IncidentState::Verifying
            | IncidentState::Waiting => {
                let is_pending = || self.proposals.under_way.contains_key(&Proposal::Step(id));
                let is_due =
                    context.gossip_core().is_none() || (!is_pending() && turns.take(incident));
                is_due.then(|| self.next_step_record(context, incident, at))?
            }
        }
    }

    fn next_step_record(
        &self,
        context: &AgentContext,
        incident: &Incident,
        at: Timestamp,
    ) -> Option<Record> {
        let id = incident.id;
        let held = |refusal| hold(incident, refusal);
        if incident.plan.is_none()
            && let Err(refusal) = repair_rules::may_notify(&context.ledger, incident, at)
        {
            return held(refusal);
        }
        // This comes before a person is asked or notified, so that a storm causes one notification
        // instead of thirty.
        match self.storms.before_a_silence_is_acted_on(&self.suspicions, context, incident) {
            HoldReason::Not => {}
            HoldReason::For(refusal) => return held(refusal),
            HoldReason::ProbesPending => return None,
        }
        if context.ledger.gap_ends_at(incident).is_some_and(|end| at < end) {
            return None;
        }
        if incident.plan.is_none() {
            let reason = "no runbook covers this problem".to_owned();
            return Some(Record::HandedOver { incident: id, reason });
        }
        if let Some(refusal) = incident.stuck().or(context.check_one_epoch().err()) {
            return held(refusal);
        }
        // A silence also holds back the steps that notify people.
        if let Err(refusal) = HoldBack::Silence.permits(&context.ledger, incident, at) {
            return held(refusal);
        }
        // A machine that was built again must not be built a second time without a person.
        if let Some(other) = context.rebuilt_by(incident) {
            let reason = format!("{other} has built this host again, but it is still silent");
            return Some(Record::HandedOver { incident: id, reason });
        }
        if context.awaits_first_result(incident, at) {
            return None;
        }
        if let Err(refusal) = context.has_started(incident, at) {
            return held(refusal);
        }
        if context.ledger.documents().may_restart(incident) || context.is_start_due(incident, at) {
            return Some(Record::Restarted { incident: id, is_for_undo: false });
        }
        let Some(step) = incident.next_step() else {
            let what = incident.trigger.wording().unsolved;
            let reason = if incident.ended_half_way() {
                "the sequence has ended half-way".to_owned()
            } else if incident.has_only_skipped_undo() {
                crate::agent::undo_rules::NOTHING_TO_UNDO.to_owned()
            } else if incident.attempts.is_empty() && incident.step(0).is_some_and(is_for_backend) {
                "no step could help".to_owned()
            } else {
                format!("every step was tried and {what}")
            };
            return Some(Record::HandedOver { incident: id, reason });
        };
        if let Err(refusal) = context.ledger.check_old_hosts(incident) {
            return held(refusal);
        }
        match context.skip_useless(incident, at) {
            Some(Ok(skipped)) => return Some(skipped),
            Some(Err(refusal)) => return held(refusal),
            None => {}
        }
        if let Err(refusal) = HoldBack::Shadow.permits(&context.ledger, incident, at) {
            return held(refusal);
        }
        if step.tells().is_some() {
            return Some(Record::Called { incident: id, step: incident.next_step_index });
        }
        if let Some(reason) = context.lacks_proof(incident, step) {
            return Some(Record::HandedOver { incident: id, reason });
        }
        if incident.next_part == Part::Act
            && let Err(refusal) = repair_rules::passed_over(&context.ledger, incident, at)
        {
            return Some(Record::Skipped { incident: id, step: incident.next_step_index, refusal });
        }
        if self.failing_ladders.waits_for_checks(context, incident, at) {
            return None;
        }
        if let Some(refusal) = self.suspicions.is_returning(context, incident, at) {
            let lasts = |since: Timestamp| at >= since.plus(RETURNING_FOR);
            if held_since(incident, &refusal).is_some_and(lasts) {
                return Some(Record::Skipped {
                    incident: id,
                    step: incident.next_step_index,
                    refusal,
                });
            }
            return held(refusal);
        }
        if let Err(refusal) =
            context.may_replace(incident, step).and_then(|()| context.may_reboot(incident, step))
        {
            return held(refusal);
        }
        if let Some(until) = context.lockout_ends_by(incident).filter(|until| at < *until) {
            return held(Refusal::Settling { until });
        }
        let worker = match worker_choice::choose_worker(
            &self.suspicions,
            &self.storms,
            context,
            incident,
            step,
        ) {
            Ok(worker) => worker,
            Err(refusal) if context.is_nobody_left(incident, step, at) => {
                return Some(Record::Skipped {
                    incident: id,
                    step: incident.next_step_index,
                    refusal,
                });
            }
            Err(refusal) => return held(refusal),
        };
        let claim = repair_claim(context, incident);
        let assignable =
            assignable_with(&context.ledger, id, (worker, context.info.id), at, claim.as_ref());
        let would_ask = matches!(assignable, Err(Refusal::AwaitingApproval { .. }))
            && incident.asked.is_none_or(|asked| asked.step != incident.next_step_index);
        if (assignable.is_ok() || would_ask)
            && let Err(refusal) = context.check_time_after_pause(incident, at)
        {
            return held(refusal);
        }
        match assignable {
            Err(Refusal::AwaitingApproval { .. }) => ask(incident, at),
            Err(refusal) => held(refusal),
            Ok(step) => {
                let (within, margin) = match context.claim_within(worker) {
                    Some(within) => (within, ATTEMPT_MARGIN.saturating_add(HANDING_OVER)),
                    None => (START_WITHIN, ATTEMPT_MARGIN),
                };
                let start_by = at.plus(within);
                let until = start_by.plus(step.timeout).plus(margin);
                let attempts = u32::try_from(incident.attempts.len()).unwrap_or(u32::MAX);
                Some(Record::Assigned {
                    incident: id,
                    attempt: attempts.saturating_add(1),
                    step: incident.next_step_index,
                    part: incident.next_part,
                    worker,
                    start_by,
                    until,
                    claim: None,
                })
            }
        }
    }
}

/// Asks a person for approval, waits for the answer, and hands the incident over if none comes in
/// time.
fn ask(incident: &Incident, at: Timestamp) -> Option<Record> {
    let (id, step) = (incident.id, incident.next_step_index);
    match incident.asked.filter(|asked| asked.step == step) {
        Some(asked) if at > asked.until => {
            let reason = format!("step {} was not approved in time", step + 1);
            Some(Record::HandedOver { incident: id, reason })
        }
        Some(asked) if incident.has_earlier_question() => {
            hold(incident, Refusal::AwaitingApproval { incident: id, step, until: asked.until })
        }
        Some(_) => None,
        None => {
            let until = at.plus(incident.needs_approval()?.within);
            let refusal = Refusal::AwaitingApproval { incident: id, step, until };
            Some(Record::Held { incident: id, refusal, edit: None })
        }
    }
}

/// Records why an incident is on hold, once per reason. Short waits are not recorded, because
/// `explain` can compute them. There is one exception: they replace a reason that only the leader
/// can see, because `explain` would otherwise still show it.
pub(super) fn hold(incident: &Incident, refusal: Refusal) -> Option<Record> {
    let passing = matches!(
        refusal,
        Refusal::AwaitingEvidence { .. }
            | Refusal::Settling { .. }
            | Refusal::AttemptUnderWay { .. }
            | Refusal::Backoff { .. }
            | Refusal::Quiescing { .. }
            | Refusal::PeerNotRunning
    );
    let known = incident
        .held
        .as_ref()
        .is_some_and(|held| std::mem::discriminant(held) == std::mem::discriminant(&refusal));
    let is_other_window = matches!((&incident.held, &refusal),
        (Some(Refusal::Maintenance { name: old, .. }), Refusal::Maintenance { name, .. }) if old != name);
    let known = known && !is_other_window;
    let seen_by_leader = matches!(
        incident.held,
        Some(
            Refusal::NoWorker { .. }
                | Refusal::Returning { .. }
                | Refusal::TwoEpochs
                | Refusal::NotAttested { .. }
                | Refusal::StillStarting { .. }
                | Refusal::AwaitingHost { .. }
                | Refusal::QuorumLost { .. }
        )
    );
    (!known && (!passing || seen_by_leader)).then_some(Record::Held {
        incident: incident.id,
        refusal,
        edit: None,
    })
}
