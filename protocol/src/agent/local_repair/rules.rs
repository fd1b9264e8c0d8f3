//! Decides whether this host may start a step without a quorum.
//!
//! No voter confirms such a step. So the host relies on its own check, and on documents whose
//! signatures it has verified itself.

use crate::{
    agent::{Agent, context::AgentContext, start_rules::as_signed},
    ledger::{budgets::Budget, incident::Incident},
    record::Trigger,
    types::{id::PeerId, refusal::Refusal, time::Now, verdict::Verdict},
};

impl AgentContext {
    pub(super) const fn this_agent(&self) -> (u64, u64) {
        (self.info.generation, self.info.run.id)
    }

    pub(super) fn check_budget(&self, now: Now, budget: &Budget) -> Result<(), Refusal> {
        let why = if budget.request.agent != self.this_agent() {
            // This agent can't tell how old the budget is, or whether it was returned.
            "the agent has restarted"
        } else if budget.incident.revision != self.ledger.revision_for(self.info.id) {
            "the documents have changed"
        } else if budget.expired_at.is_some()
            || now.mono.saturating_sub(budget.request.asked_at) >= budget.lifetime
            || self.clock.now(now).since(budget.incident.opened_at) >= budget.lifetime
        {
            "it has expired"
        } else {
            return Ok(());
        };
        Err(Refusal::no_budget(why))
    }

    /// Checks that operators signed the runbook for this host, and that its own policy allows it.
    pub(in crate::agent) fn check_runbook(&self, incident: &Incident) -> Result<(), Refusal> {
        self.check_one_epoch()?;
        as_signed(self, incident)?;
        self.check_own_labels(incident)?;
        match incident.plan.as_ref().and_then(|plan| self.policy.refusal(&plan.name)) {
            Some(why) => Err(Refusal::LocalPolicy { why: why.to_owned() }),
            None => Ok(()),
        }
    }
}

impl Agent {
    /// The repair that this budget allows now. `None` if its check needs no repair.
    pub(super) fn due_repair(
        &self,
        now: Now,
        budget: &Budget,
    ) -> Result<Option<Incident>, Refusal> {
        let Some(state) = self.checks.state(&budget.request.check).filter(|state| {
            matches!(state.verdict, Verdict::Warn | Verdict::Fail) && !state.is_left_alone()
        }) else {
            return Ok(None);
        };
        // A forged snapshot could bring back a budget that was returned.
        if budget.ids().any(|id| self.worker.started.contains(&(id, 1))) {
            return Err(Refusal::no_budget("it was already used"));
        }
        let trigger = Trigger::Check {
            check: budget.request.check.clone(),
            verdict: state.verdict,
            since: state.since,
            summary: state.summary.clone(),
        };
        let (me, at) = (self.context.info.id, self.context.clock.now(now));
        let incident = self.context.ledger.local_incident(budget.incident.id, me, &trigger, at)?;
        self.may_start(now, budget, &incident)?;
        Ok(Some(incident))
    }

    pub(super) fn may_start(
        &self,
        now: Now,
        budget: &Budget,
        incident: &Incident,
    ) -> Result<(), Refusal> {
        self.context.check_budget(now, budget)?;
        let is_covered = incident.plan == budget.incident.plan
            && incident.next_step().is_some_and(|step| step.without_quorum);
        if !is_covered {
            return Err(Refusal::no_budget("it is not for this step"));
        }
        if self.local.has_spent(budget) {
            return Err(Refusal::no_budget("it was already used or returned"));
        }
        if self.stopping.is_some() {
            return Err(Refusal::PeerNotRunning);
        }
        self.context.check_runbook(incident)?;
        self.context.ledger.check_old_hosts(incident)?;
        self.context.check_not_paused(incident, now)?;
        if let Some(step) = incident.next_step() {
            self.context.check_not_left_to_others(incident, step)?;
        }
        self.context.check_time_after_pause(incident, self.context.clock.now(now))?;
        let only_a_slice = || Refusal::no_budget("this host lacks the data to apply the limits");
        let whole = self.context.ledger.whole().ok_or_else(only_a_slice)?;
        whole.permit(incident, self.context.clock.now(now))
    }

    /// Explains whether a host repairs this problem by itself. `None` if no step allows that.
    pub(crate) fn explain_local_repair(
        &self,
        now: Now,
        peer: PeerId,
        trigger: &Trigger,
    ) -> Option<String> {
        let ledger = &self.context.ledger;
        let member = ledger.roster().member(peer)?;
        let (runbook, host) =
            (ledger.documents_for(peer).runbook_for(trigger, &member.labels)?, &member.info().name);
        if runbook.starts_after_a_crash() && peer == self.context.info.id {
            return self.explain_local_start(now, trigger.check()?);
        } else if runbook.starts_after_a_crash() {
            return Some(match ledger.may_start_alone(peer, runbook) {
                Ok(()) => {
                    format!("{host} may start it by itself: run this command there for details")
                }
                Err(refusal) => refusal.to_string(),
            });
        }
        runbook.local_steps().next()?;
        Some(match ledger.budget_for(peer, trigger.check()?) {
            None => format!("{host} has no budget to repair itself"),
            Some(_) if peer != self.context.info.id => {
                format!("{host} got a budget to repair itself: run this command there for details")
            }
            Some(budget) if self.local.uses(budget) => format!("{host} is repairing itself"),
            Some(budget) => match self.due_repair(now, budget) {
                Ok(Some(_)) => format!("{host} is about to repair itself"),
                Ok(None) => "the check flaps, or depends on one that fails".to_owned(),
                Err(refusal) => refusal.to_string(),
            },
        })
    }
}
