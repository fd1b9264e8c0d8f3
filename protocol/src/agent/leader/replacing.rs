//! The duties of the leader before and after a step that replaces or reboots a host.

use super::incident_steps::hold;
use crate::{
    agent::{
        Output,
        context::AgentContext,
        failure_detector::suspicion::SuspicionTracker,
        leader::{
            aggregate_checks::LeaderChecks, appoint_voters::VoterChanges, proposals::PROPOSE_AGAIN,
        },
    },
    document::{By, Step, runbook::TIME_TO_RECOVER},
    ledger::incident::Incident,
    record::{Record, Trigger},
    types::{
        id::PeerId,
        incident_state::IncidentState,
        outcome::Part,
        refusal::Refusal,
        time::{Now, Timestamp},
    },
};
use std::ops::ControlFlow;

impl AgentContext {
    pub(super) fn is_being_replaced(&self, peer: PeerId, now: Now) -> bool {
        self.ledger.check_not_replaced(peer, self.clock.now(now)).is_err()
    }

    /// An ordered reboot repairs nothing, so it can wait. With fewer than three voters, it would wait forever.
    pub(super) fn may_reboot(&self, incident: &Incident, step: &Step) -> Result<(), Refusal> {
        let can_wait = step.reboot
            && incident.next_part == Part::Act
            && matches!(incident.trigger, Trigger::Operator { .. })
            && self.raft_status.voters.len() >= 3;
        if can_wait { self.keeps_quorum(|peer| peer == incident.target_of(step)) } else { Ok(()) }
    }

    /// A replaced host loses its vote, and the mesh must go on without it.
    pub(super) fn may_replace(&self, incident: &Incident, step: &Step) -> Result<(), Refusal> {
        if incident.next_part != Part::Act || !step.replaces_host {
            return Ok(());
        }
        let target = incident.target_of(step);
        self.keeps_quorum(|peer| peer == target)?;
        if target == self.info.id && step.by == By::Leader {
            let why = "the leader cannot replace itself, so another host has to lead".to_owned();
            return Err(Refusal::NoWorker { why });
        }
        Ok(())
    }
}

impl VoterChanges {
    /// Steps down if the next step of this incident has to replace this host from a leader.
    pub(super) fn make_way(
        &mut self,
        context: &AgentContext,
        incident: &Incident,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let is_in_the_way = matches!(incident.held, Some(Refusal::NoWorker { .. }))
            && incident.next_step().is_some_and(|step| {
                matches!(context.may_replace(incident, step), Err(Refusal::NoWorker { .. }))
            });
        if is_in_the_way && now.mono >= self.members_due {
            self.members_due = now.mono + PROPOSE_AGAIN;
            out.push(Output::StepDown { why: format!("{} replaces this host", incident.id) });
        }
    }
}

/// After a step has replaced a host, nothing goes on until an agent runs there. That can also be
/// the old one, if the step had nothing to do.
pub(super) fn await_host(
    suspicions: &SuspicionTracker,
    leader_checks: &LeaderChecks,
    context: &AgentContext,
    incident: &Incident,
    at: Timestamp,
) -> ControlFlow<Option<Record>> {
    let (roster, target) = (context.ledger.roster(), incident.latest_target());
    let until =
        incident.awaits_host_until().filter(|_| incident.state != IncidentState::HandedOver);
    let Some((until, member)) = until.zip(roster.member(target)) else {
        return ControlFlow::Continue(());
    };
    let host = roster.name(target);
    let is_back = roster.is_running(target) && suspicions.is_heard(context, target);
    let has_waited = matches!(incident.held, Some(Refusal::AwaitingHost { .. }));
    if !is_back && at >= until {
        let reason = format!("{host} was replaced, but no agent has started there in time");
        ControlFlow::Break(Some(Record::HandedOver { incident: incident.id, reason }))
    } else if !is_back {
        ControlFlow::Break(hold(incident, Refusal::AwaitingHost { host, until }))
    } else if has_waited && incident.may_clear() && at < member.since.plus(TIME_TO_RECOVER) {
        let reason = leader_checks.has_cleared(suspicions, context, incident, at);
        ControlFlow::Break(reason.map(|reason| Record::Resolved { incident: incident.id, reason }))
    } else {
        ControlFlow::Continue(())
    }
}
