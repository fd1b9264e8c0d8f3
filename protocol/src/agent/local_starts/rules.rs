//! Decides which service this host starts next without a quorum.

use crate::{
    agent::Agent,
    document::Step,
    ledger::{
        apply::failed_starts::wait_after_failed_starts, incident::Incident, recent_repairs::HOUR,
    },
    record::{Trigger, local_start::LocalStart},
    types::{
        id::{IncidentId, Name},
        outcome::Outcome,
        refusal::Refusal,
        service_status::ServiceStatus,
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};

fn refused<T>(why: &str) -> Result<T, Refusal> {
    Err(Refusal::LocalPolicy { why: why.to_owned() })
}

fn number(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

impl Agent {
    pub(super) fn find_due_start(&mut self, now: Now, id: IncidentId) -> Option<(Incident, Name)> {
        let report = self.context.view.report(self.context.info.id)?;
        let failing = report.checks.iter().filter(|(_, state)| state.verdict == Verdict::Fail);
        let failing: Vec<_> = failing.map(|(check, state)| (check.clone(), state.since)).collect();
        self.local_starts
            .worked_on
            .retain(|check, since| failing.contains(&(check.clone(), *since)));
        failing.into_iter().find_map(|(check, since)| match self.due_start(now, id, &check) {
            Ok(incident) => Some((incident?, check)),
            Err(Refusal::Maintenance { .. }) => {
                self.local_starts.worked_on.insert(check, since);
                None
            }
            // `explain` shows it.
            Err(_refusal) => None,
        })
    }

    /// `None` if the check shows no crash, or its runbook has no start.
    fn due_start(
        &self,
        now: Now,
        id: IncidentId,
        check: &Name,
    ) -> Result<Option<Incident>, Refusal> {
        let (me, at) = (self.context.info.id, self.log_now(now));
        let details = self.context.view.details(me, check);
        let may_have_crashed = details.status.is_none_or(|status| status == ServiceStatus::Crashed);
        let state = self
            .checks
            .state(check)
            .filter(|state| state.verdict == Verdict::Fail && !state.is_left_alone());
        let Some(state) = state.filter(|_| may_have_crashed) else { return Ok(None) };
        let (since, summary) = (state.since, state.summary.clone());
        let trigger =
            Trigger::Check { check: check.clone(), verdict: Verdict::Fail, since, summary };
        let Some(incident) = self.context.ledger.local_start(id, me, &trigger, at)? else {
            return Ok(None);
        };
        self.may_start_locally(now, &incident)?;
        if self.local_starts.worked_on.contains_key(check) {
            return refused("it was down during maintenance, so someone may have worked on it");
        }
        self.check_earlier_starts(&incident, details.has_failed_start, at)?;
        Ok(Some(incident))
    }

    /// The rules that can change between the decision and the start.
    pub(super) fn may_start_locally(&self, now: Now, incident: &Incident) -> Result<(), Refusal> {
        let (ledger, at) = (&self.context.ledger, self.log_now(now));
        if self.stopping.is_some() {
            return Err(Refusal::PeerNotRunning);
        }
        ledger
            .local_start(incident.id, incident.peer, &incident.trigger, at)?
            .ok_or(Refusal::NoRunbook)?;
        self.context.check_runbook(incident)?;
        self.context.check_not_paused(incident, now)?;
        self.context.check_time_after_pause(incident, at)?;
        // The assigned and the local start of one crash must not both run.
        let mut own = ledger.open_incidents().filter(|one| {
            one.peer == incident.peer && one.trigger.check() == incident.trigger.check()
        });
        match own.find(|one| {
            one.in_flight().is_some_and(|it| self.worker.is_executing((one.id, it.number)))
        }) {
            Some(other) => Err(Refusal::AlreadyOpen { incident: other.id }),
            None => Ok(()),
        }
    }

    /// The ledger lacks the starts of this outage, so their cooldown, their waits and `repeat` are kept here.
    fn check_earlier_starts(
        &self,
        incident: &Incident,
        has_failed_start: bool,
        at: Timestamp,
    ) -> Result<(), Refusal> {
        let all = self.local_starts.unlogged.iter().rev();
        let own = all.filter(|start| start.check.as_ref() == incident.trigger.check());
        let (Some(latest), Some(plan)) = (own.clone().next(), &incident.plan) else {
            return Ok(());
        };
        // Nothing but the check tells whether a start program has worked.
        let has_program = incident.step(0).is_some_and(Step::has_start_program);
        let is_same_failure = latest.since == incident.trigger.since();
        if is_same_failure && self.local_starts.verifying.contains_key(&latest.number) {
            return refused("its last start may still take effect");
        }
        let has_failed = |start: &&LocalStart| {
            start.report.as_ref().is_some_and(|it| it.outcome.for_runbook() == Outcome::Failed)
                || (has_program && !start.is_solved)
        };
        let failures = number(own.clone().take_while(has_failed).count());
        if failures > 0 && !has_failed_start && !has_program && is_same_failure {
            return refused("its start has declined, so a person has to decide");
        }
        let ledger = &self.context.ledger;
        let within = |span| own.clone().filter(move |start| at.since(start.started_at) < span);
        let repeat = plan.repeat.unwrap_or_default();
        if let Some(oldest) = within(repeat.within).next_back() {
            let times =
                number(within(repeat.within).count() + ledger.repeated_starts(incident, at));
            if !latest.is_solved || (ledger.limits_helpful_steps(plan) && times >= repeat.times) {
                let step = incident.step(0).map(|step| step.name.clone()).unwrap_or_default();
                return Err(Refusal::Repeated {
                    step,
                    times,
                    until: oldest.started_at.plus(repeat.within),
                });
            }
        }
        let cooldown = ledger.cooldown(incident, number(within(HOUR).count()), at);
        let wait = failures.checked_sub(1).map_or(cooldown, wait_after_failed_starts);
        let until = latest.started_at.plus(wait);
        // After the clock was set back, the start would wait for too long.
        match failures {
            _ if at >= until || at.plus(wait) < latest.started_at => Ok(()),
            0 => Err(Refusal::CoolDown { runbook: plan.name.clone(), until }),
            _ => Err(Refusal::Backoff { until }),
        }
    }

    /// Explains whether this host starts the service of a check by itself. `None` if no runbook has it do so.
    pub(in crate::agent) fn explain_local_start(&self, now: Now, check: &Name) -> Option<String> {
        match self.due_start(now, LocalStart::default().local_id(), check) {
            Ok(due) => {
                due.map(|_| format!("{} is about to start it by itself", self.context.info.name))
            }
            Err(refusal) => Some(refusal.to_string()),
        }
    }
}
