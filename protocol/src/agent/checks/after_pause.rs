//! Gives a service time to start after a pause, which often ends right after a deployment.
//!
//! Steps wait for that time. Meanwhile, the host repeats its failing checks, so that no step is
//! based on a result from before the start.

use super::ScheduledCheck;
use crate::{
    agent::{Agent, context::AgentContext},
    document::{Check, runbook::TIME_TO_RECOVER},
    ledger::incident::Incident,
    record::Trigger,
    types::{
        id::PeerId,
        refusal::Refusal,
        service_status::ServiceStatus,
        time::{Now, Timestamp, format_span},
        verdict::Verdict,
    },
};
use std::time::Duration;

/// Short compared with the time to start, which then costs 15 runs.
const RECHECK_EVERY: Duration = Duration::from_secs(2);

const RECHECK_IN_PAUSE_EVERY: Duration = Duration::from_secs(5);

impl ScheduledCheck {
    /// Whether its service has failed, and its manager won't start it again.
    pub(super) fn has_dead_service(&self) -> bool {
        let has_ended = matches!(
            self.details.status,
            Some(ServiceStatus::Crashed | ServiceStatus::CannotStart)
        );
        self.fails() && (has_ended || self.details.is_given_up)
    }

    pub(super) fn repeat_after(&mut self, pause: Duration, mono: Duration) {
        if self.running_since.is_none() {
            self.due = self.due.min(mono.max(self.heard_at + pause));
        }
    }
}

impl Agent {
    /// A check that misses a good release between two bad ones sees one failure, and its undo goes back too far.
    pub(in crate::agent) fn recheck_in_pause(&mut self, now: Now) {
        if self.pauses_of(self.context.info.id, now).is_empty() {
            return;
        }
        for tracked in self.checks.tracked.values_mut().filter(|it| it.has_dead_service()) {
            tracked.repeat_after(RECHECK_IN_PAUSE_EVERY, now.mono);
        }
    }

    pub(in crate::agent) fn recheck_after_pause(&mut self, now: Now) {
        let context = &self.context;
        let (me, at) = (context.info.id, context.clock.now(now));
        let Some(end) = context.ended_pauses(me, at).map(|(_, end)| end).max() else { return };
        for tracked in self.checks.tracked.values_mut() {
            if let Some(state) = &tracked.state
                && matches!(state.verdict, Verdict::Warn | Verdict::Fail)
                && tracked.running_since.is_none()
                && let Some(delay) = context.delay_after_pause(me, &tracked.check, state.verdict)
                && at.since(end) < delay
            {
                tracked.due = tracked.due.min(now.mono.max(tracked.heard_at + RECHECK_EVERY));
            }
        }
    }
}

impl AgentContext {
    /// Refuses the next step while a service of this incident may still be starting.
    pub(in crate::agent) fn check_time_after_pause(
        &self,
        incident: &Incident,
        at: Timestamp,
    ) -> Result<(), Refusal> {
        // The steps of a sequence may need a service that does not run.
        if !incident.may_clear() {
            return Ok(());
        }
        let verdict = if let Trigger::Check { verdict, .. } = &incident.trigger {
            *verdict
        } else {
            Verdict::Fail
        };
        for (peer, name) in incident.trigger.checks(incident.peer) {
            let held_by = self
                .ended_pauses(peer, at)
                .filter(|pause| self.ledger.check_pause(incident, peer, *pause).is_err());
            if let Some(end) = held_by.map(|(_, end)| end).max()
                && let Some(check) = self.ledger.check_for(peer, name)
                && let Some(delay) = self.delay_after_pause(peer, check, verdict)
                && at.since(end) < delay
            {
                let summary = format!("it has {} after the end of the pause", format_span(delay));
                return Err(Refusal::StillStarting { check: name.clone(), summary });
            }
        }
        Ok(())
    }

    fn delay_after_pause(&self, peer: PeerId, check: &Check, verdict: Verdict) -> Option<Duration> {
        let labels = &self.ledger.roster().member(peer)?.labels;
        self.start_delay((peer, labels), check, verdict, Some(TIME_TO_RECOVER))
    }
}
