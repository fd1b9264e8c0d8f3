//! Requests, renews and returns the budgets of this host.

use crate::{
    agent::{Agent, Output, PendingFact, TICK},
    ledger::budgets::Budget,
    record::{
        Record, Trigger,
        budget::{BudgetRequest, JOURNAL_OUTPUT_BYTES_MAX, Journal},
    },
    types::{
        id::{IncidentId, Name},
        outcome::Outcome,
        rendezvous_hash::weight,
        time::Now,
        verdict::Verdict,
    },
};
use std::{sync::Arc, time::Duration};

/// A budget is renewed this often during its lifetime, so most of it is left when it is needed.
const RENEWALS: u32 = 5;

/// Each host of a small mesh lengthens the pause between requests by up to this time. So few hosts ask
/// for the same free budget.
const SPREAD_MILLIS: u64 = 50;

impl Agent {
    pub(in crate::agent) fn manage_budgets(&mut self, now: Now, out: &mut Vec<Output>) {
        let ledger = Arc::clone(&self.context.ledger);
        self.local.returning.retain(|id, _| ledger.budget(*id).is_some());
        // Until then, the replica may be old, and the checks are not scheduled.
        if !self.context.log_knows_this_start() || self.checks_of.is_none() {
            return;
        }
        for budget in ledger.budgets_of(self.context.info.id) {
            let is_kept = self.stopping.is_none()
                && !ledger.recalls_budgets()
                && self.context.check_budget(now, budget).is_ok();
            if !is_kept && !self.local.uses(budget) && !self.local.has_spent(budget) {
                self.give_up(now, budget);
            }
        }
        if self.local.is_returning() && self.context.has_quorum() {
            for (budget, journal) in self.local.returning.clone() {
                let record = Record::BudgetReturned { budget, journal };
                self.forward(now, PendingFact::BudgetReturn(budget), record, out);
            }
        }
        if now.mono >= self.local.next_request && self.stopping.is_none() {
            self.request_budgets(now, out);
        }
    }

    fn request_budgets(&mut self, now: Now, out: &mut Vec<Output>) {
        let (ledger, me) = (Arc::clone(&self.context.ledger), self.context.info.id);
        let hosts = u64::try_from(self.context.expected().count).unwrap_or_default().max(1);
        let (random, is_large) =
            (weight(now.wall.millis(), me), self.context.gossip_core().is_some());
        let spread = if is_large { 0 } else { random % (hosts * SPREAD_MILLIS) };
        self.local.next_request = now.mono + TICK + Duration::from_millis(spread);
        let runbooks = ledger.documents_for(me).runbooks();
        let local = runbooks.filter(|runbook| runbook.local_steps().next().is_some());
        let checks: Vec<_> = local.filter_map(|runbook| runbook.on.check()).collect();
        self.local
            .pace
            .retain(|check| checks.contains(&check) && ledger.budget_for(me, check).is_none());
        for check in checks {
            let Some(request) = self.request_for(now, check) else { continue };
            let is_paced = is_large && request.renews.is_none();
            if !is_paced || self.local.pace.allows(check, now.mono, hosts, random) {
                let fact = PendingFact::BudgetRequest(check.clone());
                self.forward(now, fact, Record::BudgetRequested { request }, out);
            }
        }
    }

    /// The request for this check, if one is due and the log would grant it.
    fn request_for(&self, now: Now, check: &Name) -> Option<BudgetRequest> {
        let (ledger, me) = (&self.context.ledger, self.context.info.id);
        let old = ledger.budget_for(me, check);
        let is_due = match old {
            Some(old) if self.local.uses(old) || self.local.has_spent(old) => false,
            Some(old) => now.mono.saturating_sub(old.request.asked_at) >= old.lifetime / RENEWALS,
            None => self.checks.state(check)?.verdict == Verdict::Pass,
        };
        if !is_due || !self.context.has_quorum() {
            return None;
        }
        let request = BudgetRequest {
            check: check.clone(),
            renews: old.map(|old| old.incident.id),
            agent: self.context.this_agent(),
            asked_at: now.mono,
        };
        let id = ledger.next_incident();
        let budget = ledger.grantable(id, me, &request, self.context.clock.now(now)).ok()?;
        self.context.check_runbook(&budget.incident).is_ok().then_some(request)
    }

    /// Returns a budget that this agent has not used. If an earlier agent did, this waits for its
    /// steps and for a verdict of the check.
    fn give_up(&mut self, now: Now, budget: &Budget) {
        let is_its = |key: &(IncidentId, u32)| budget.ids().any(|id| id == key.0);
        let started: Vec<_> = self.worker.started.iter().copied().filter(is_its).collect();
        let Some(&first) = started.first() else {
            self.local.returning.insert(budget.incident.id, None);
            return;
        };
        let check = budget.request.check.clone();
        if started.iter().any(|key| self.worker.is_running(*key)) || self.checks.is_pending(&check)
        {
            return;
        }
        for key in started {
            if !self.worker.reports.contains_key(&key) {
                let why = "the agent restarted, and found no report of the step".to_owned();
                self.worker.conclude(&self.context, now, key, Outcome::Unknown, why);
            }
        }
        let since = self.worker.reports.get(&first).and_then(|report| report.started_at);
        let since = since.unwrap_or(budget.incident.opened_at);
        let summary = "its output was lost when the agent restarted".to_owned();
        self.spend(first.0, &Trigger::Check { check, verdict: Verdict::Fail, since, summary });
    }

    /// Ends the use of a budget, and writes the journal if a step was started.
    pub(super) fn spend(&mut self, id: IncidentId, trigger: &Trigger) {
        let Trigger::Check { check, verdict, since, summary } = trigger else {
            unreachable!("only checks are repaired without a quorum")
        };
        let reports = (1..).map_while(|attempt| {
            let mut report = self.worker.reports.get(&(id, attempt))?.clone();
            report.output.truncate(report.output.floor_char_boundary(JOURNAL_OUTPUT_BYTES_MAX));
            Some(report)
        });
        let journal = Journal {
            verdict: *verdict,
            since: *since,
            summary: summary.clone(),
            evidence: self.worker.evidence.get(&id).cloned(),
            reports: reports.collect(),
            is_solved: self.checks.state(check).is_some_and(|state| state.verdict == Verdict::Pass),
        };
        self.local.returning.insert(id, (!journal.reports.is_empty()).then(|| Box::new(journal)));
    }
}
