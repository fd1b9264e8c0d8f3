//! Ends the budgets that their hosts have neither renewed nor returned.
//!
//! The log's time can jump ahead. So the leader also measures the time with its monotonic clock,
//! from when it saw the grant. The host counts from its request, which is earlier.

use super::{Leader, Output, Proposal};
use crate::{agent::context::AgentContext, record::Record, types::time::Now};

impl Leader {
    pub(in crate::agent) fn watch_budgets(&mut self, context: &AgentContext, now: Now) {
        let ids = context.ledger.reserved().map(|budget| budget.incident.id);
        let seen = |id| (id, self.budgets_seen.get(&id).copied().unwrap_or(now.mono));
        self.budgets_seen = ids.map(seen).collect();
    }

    pub(super) fn expire_budgets(
        &mut self,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        for budget in context.ledger.reserved() {
            let id = budget.incident.id;
            let seen = *self.budgets_seen.entry(id).or_insert(now.mono);
            if now.mono >= seen + budget.reserved_for() && context.clock.now(now) >= budget.until()
            {
                let record = Record::BudgetExpired { budget: id };
                self.propose(context, now, Proposal::ExpireBudget(id), record, out);
            }
        }
    }
}
