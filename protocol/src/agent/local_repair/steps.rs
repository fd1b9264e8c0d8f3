//! Runs a repair without a quorum: evidence, then each step at most once, until the check passes.

use super::{Phase, Repair};
use crate::{
    agent::{Agent, Output, environment},
    ledger::{
        budgets::Budget,
        incident::{Attempt, Incident},
    },
    types::{outcome::Outcome, time::Now, verdict::Verdict},
};
use std::{sync::Arc, time::Duration};

/// How long the quorum must be missing. An election is shorter.
const NO_QUORUM_FOR: Duration = Duration::from_secs(3);

impl Agent {
    pub(in crate::agent) fn repair_locally(&mut self, now: Now, out: &mut Vec<Output>) {
        let ledger = Arc::clone(&self.context.ledger);
        let has_budget = ledger.budgets_of(self.context.info.id).next().is_some();
        let is_alone = has_budget && !self.context.has_quorum();
        let since = is_alone.then(|| self.local.no_quorum_since.unwrap_or(now.mono));
        self.local.no_quorum_since = since;
        if self.local.repair.is_none()
            && since.is_some_and(|since| now.mono >= since + NO_QUORUM_FOR)
        {
            self.local.repair = self.begin_repair(now, out);
        }
        let Some(Repair { mut incident, mut phase }) = self.local.repair.take() else { return };
        // The recovery of a mesh can lose a budget.
        let Some(budget) = ledger.budget(incident.id) else { return };
        while let Some(next) = self.advance(now, budget, &mut incident, phase, out) {
            if next == phase {
                self.local.repair = Some(Repair { incident, phase });
                return;
            }
            phase = next;
        }
        if self.worker.reports.contains_key(&(incident.id, 1)) {
            self.spend(incident.id, &incident.trigger);
        } else {
            // No step has started, so the budget is still good for the next failure.
            self.worker.drop_evidence(incident.id);
        }
    }

    fn begin_repair(&self, now: Now, out: &mut Vec<Output>) -> Option<Repair> {
        let mut budgets = self.context.ledger.budgets_of(self.context.info.id);
        // `explain` shows the refusals.
        let incident = budgets.find_map(|budget| self.due_repair(now, budget).ok()?)?;
        let items = incident.plan.as_ref()?.evidence.clone();
        if !incident.wants_evidence() {
            return Some(Repair { incident, phase: Phase::Ready });
        }
        let variables = environment::for_incident(&self.context, &incident, None);
        // Other hosts only keep evidence of incidents that they know.
        let keepers = Vec::new();
        out.push(Output::TakeEvidence { incident: incident.id, items, variables, keepers });
        let until = now.mono + incident.evidence_until.since(incident.opened_at);
        Some(Repair { incident, phase: Phase::Evidence { until } })
    }

    /// Returns the next phase, the same one if the repair waits, or `None` if it is over.
    fn advance(
        &mut self,
        now: Now,
        budget: &Budget,
        incident: &mut Incident,
        phase: Phase,
        out: &mut Vec<Output>,
    ) -> Option<Phase> {
        let key @ (id, attempt) = (incident.id, incident.next_step_index + 1);
        let outcome = self.worker.reports.get(&key).map(|report| report.outcome);
        let check = &budget.request.check;
        match phase {
            Phase::Evidence { until } => {
                let is_done = self.worker.evidence.contains_key(&id) || now.mono >= until;
                Some(if is_done { Phase::Ready } else { phase })
            }
            Phase::Ready => {
                let state = self.checks.state(check)?;
                let is_needed = state.verdict != Verdict::Pass && !self.checks.is_starting(check);
                if !is_needed
                    || self.context.has_quorum()
                    || self.may_start(now, budget, incident).is_err()
                {
                    return None;
                }
                self.worker.expect_report(key);
                out.push(Output::RecordStart { incident: id, attempt });
                Some(Phase::Recording)
            }
            Phase::Recording | Phase::Running if outcome == Some(Outcome::Refused) => None,
            Phase::Recording if !self.worker.started.contains(&key) => Some(phase),
            Phase::Recording => {
                let attempt = Attempt::local(attempt, incident.peer, self.context.clock.now(now));
                // The budget may have expired during the write.
                let allowed = self.may_start(now, budget, incident);
                match allowed.and_then(|()| self.context.work_order(incident, &attempt)) {
                    Ok(order) => out.push(Output::Execute(order)),
                    Err(refusal) => {
                        let why = refusal.to_string();
                        self.worker.conclude(&self.context, now, key, Outcome::Refused, why);
                    }
                }
                Some(Phase::Running)
            }
            Phase::Running => Some(if outcome.is_some() { Phase::Verifying } else { phase }),
            Phase::Verifying => {
                let settle = self.context.ledger.settle_of(incident.next_step()?, outcome?);
                let has_succeeded = outcome == Some(Outcome::Succeeded);
                self.checks.verify_step(check, key, now.mono, settle, has_succeeded);
                let state =
                    self.checks.state(check).filter(|state| state.verdict != Verdict::Pass)?;
                if !state
                    .verified
                    .is_some_and(|run| run.settled && (run.incident, run.attempt) == key)
                {
                    return Some(phase);
                }
                incident.next_step_index += 1;
                Some(Phase::Ready)
            }
        }
    }
}
