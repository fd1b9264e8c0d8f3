//! Budgets: leases that let a host repair one of its checks once without a quorum.
//!
//! The majority can't know whether an unreachable host uses its budget. So every limit counts a
//! budget as a running repair, from its grant until the host returns it or it expires. Then no
//! partition can exceed a limit. If a repair waits for budgets, all hosts return theirs.

pub(crate) mod apply;
pub(crate) mod reservations;
pub(crate) mod rules;

use crate::incident::{ATTEMPT_MARGIN, Incident};
use protocol_documents::{Runbook, Step};
use protocol_records::budget::BudgetRequest;
use protocol_types::{id::IncidentId, time::Timestamp};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    /// The repair that is reserved. Its ID is the index of the grant, and identifies the budget.
    pub incident: Incident,
    pub request: BudgetRequest,
    /// For how long steps may start.
    pub lifetime: Duration,
    /// An expired budget reserves nothing. It is kept until the host says whether it was used.
    pub expired_at: Option<Timestamp>,
}

impl Budget {
    /// The IDs that the host may use. It may not have learned of the latest renewal.
    pub fn ids(&self) -> impl Iterator<Item = IncidentId> + use<> {
        self.request.renews.into_iter().chain([self.incident.id])
    }

    /// The lifetime, and the time for a step that starts in the last moment.
    pub fn reserved_for(&self) -> Duration {
        let steps =
            self.incident.local_steps().map(|step| step.timeout + step.settle.unwrap_or_default());
        // Two bad clocks drift apart by less than 0.1 %.
        let drift = self.lifetime / 1_000;
        self.lifetime + drift + steps.max().unwrap_or_default() + ATTEMPT_MARGIN
    }

    pub fn until(&self) -> Timestamp {
        self.incident.opened_at.plus(self.reserved_for())
    }
}

impl Incident {
    pub fn local_steps(&self) -> impl Iterator<Item = &Step> {
        self.plan.iter().flat_map(Runbook::local_steps)
    }
}
