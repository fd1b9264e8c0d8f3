//! Probes an unreachable host again before a step cuts its power.
//!
//! Minutes can pass between the first probes and this step, and an earlier step may have woken the
//! host. The leader asks the witnesses before it assigns the step. The worker probes once more
//! before it starts: see [`crate::agent::executor`].

use crate::{
    agent::{
        Agent, Output,
        context::AgentContext,
        failure_detector::suspicion::{RoundResult, SuspicionTracker},
        leader::notification_facts::Content,
    },
    document::{Action, Power, spec::guard::Guard},
    fault_injection::{self, InjectedBug},
    ledger::incident::{Incident, NotificationKind},
    record::Record,
    types::{
        outcome::Part,
        refusal::Refusal,
        silence::Silence,
        time::{Now, Timestamp},
    },
};
use std::time::Duration;

const LOCKOUT_ENDS_WITHIN: Duration = Duration::from_secs(120);

/// A controller needs seconds. A cloud can take many minutes to stop a machine that hangs.
const SWITCHES_WITHIN: Duration = Duration::from_secs(150);

pub(super) enum Fencing {
    Allowed,
    /// The witnesses are being asked.
    Probing,
    Unconfirmed(Refusal),
    /// The host answers. This record follows instead of the step.
    Instead(Box<Record>),
}

impl AgentContext {
    /// Whether this part of a step cuts the power of a host only because nothing there answers.
    /// Operators and runbooks for `agent-down` know that the host is up.
    pub(in crate::agent) fn needs_silence(
        &self,
        incident: &Incident,
        step: u32,
        part: Part,
    ) -> bool {
        let cuts_power = incident.step(step).is_some_and(|step| {
            let is_reset = step.reboot && matches!(step.action, Action::Http(_));
            (is_reset || matches!(&step.action, Action::Fence(fence) if fence.power != Power::On))
                && incident.target_of(step) == incident.peer
        });
        cuts_power
            && part == Part::Act
            && incident.trigger.silence() == Some(Silence::Unreachable)
            && !fault_injection::is_active(InjectedBug::FencedWithoutProbe)
    }

    /// Until then, the next step must not cut the power. The host may take back the change that has cut it off.
    pub(super) fn lockout_ends_by(&self, incident: &Incident) -> Option<Timestamp> {
        let may_return = self.needs_silence(incident, incident.next_step_index, incident.next_part)
            && self.ledger.guard_of(incident.peer, Guard::Lockout).is_some();
        may_return.then(|| incident.opened_at.plus(LOCKOUT_ENDS_WITHIN))
    }
}

impl Agent {
    pub(super) fn report_slow_fencing(&mut self, now: Now) {
        let (at, context) = (self.log_now(now), &self.context);
        for incident in context.ledger.open_incidents().filter(|it| it.notices.is_empty()) {
            let is_slow = incident.in_flight().is_some_and(|it| {
                it.report.is_none()
                    && at.since(it.assigned_at) >= SWITCHES_WITHIN
                    && context.needs_silence(incident, it.step, it.part)
            });
            if is_slow {
                let title = format!(
                    "{} is down, and switching its power takes long",
                    context.ledger.roster().name(incident.peer)
                );
                let content = Content {
                    lines: None,
                    number: 0,
                    news: NotificationKind::Recurring,
                    about: "slow-fencing",
                    problem: format!("{}/slow-fencing", incident.id),
                    text: format!("{title}. Another message follows if it doesn't return."),
                    title,
                    explain: format!("hearten incident explain {}", incident.id),
                };
                self.notes.add(context, now, &content.problem, &content);
            }
        }
    }
}

impl SuspicionTracker {
    /// Decides whether this record may be proposed now.
    pub(super) fn before_fencing(
        &mut self,
        context: &AgentContext,
        incident: &Incident,
        record: &Record,
        now: Now,
        out: &mut Vec<Output>,
    ) -> Fencing {
        let Record::Assigned { step, part, worker, .. } = record else { return Fencing::Allowed };
        let (id, peer) = (incident.id, incident.peer);
        // A host that was stopped meanwhile is not probed by the leader. The worker still does it.
        if !context.needs_silence(incident, *step, *part)
            || !context.ledger.roster().is_running(peer)
        {
            return Fencing::Allowed;
        }
        match self.fresh_result(peer, now.mono) {
            Some(RoundResult::Silent(Silence::Unreachable)) => Fencing::Allowed,
            Some(RoundResult::Silent(Silence::AgentDown | Silence::Silent)) => {
                let reason = "the host answers again, but its agent does not".to_owned();
                Fencing::Instead(Box::new(
                    if incident.may_clear() && !context.must_stay_open(incident) {
                        Record::Resolved {
                            incident: id,
                            reason: format!("{reason}, which is a new incident"),
                        }
                    } else {
                        Record::HandedOver { incident: id, reason }
                    },
                ))
            }
            Some(RoundResult::Unconfirmed(refusal)) => Fencing::Unconfirmed(refusal.clone()),
            None => {
                // A worker that has refused the step may be the only one that reaches the host.
                let workers =
                    incident.attempts.iter().map(|attempt| attempt.worker).chain([*worker]);
                self.look_again(context, now, peer, workers, out);
                Fencing::Probing
            }
        }
    }
}
