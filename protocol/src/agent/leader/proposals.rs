//! The decisions that the leader has proposed, and that its replica has not applied yet.

use crate::{
    agent::{Output, Proposal, context::AgentContext},
    record::{Position, Record},
    types::time::Now,
};
use std::{collections::BTreeMap, time::Duration};

/// How long to wait for a pending decision before it is proposed again.
pub(super) const PROPOSE_AGAIN: Duration = Duration::from_secs(5);

/// How long to wait after a refused or lost decision before the next one about the same subject.
const AFTER_REFUSAL: Duration = Duration::from_millis(200);

/// In a large mesh, thousands of incidents can end at once. They must leave room for new ones.
const UNHURRIED_MAX: usize = 96;

#[derive(Debug, Clone, Copy)]
pub(crate) struct PendingProposal {
    /// When the decision may be proposed again.
    pub(super) until: Duration,
    /// The position in the log. The decision stays pending until the replica has applied it.
    at: Option<u64>,
    is_refused: bool,
}

#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct PendingProposals {
    pub(super) under_way: BTreeMap<Proposal, PendingProposal>,
}

impl PendingProposals {
    pub(crate) fn proposed(
        &mut self,
        now: Now,
        proposal: &Proposal,
        result: &Result<(Position, crate::ledger::outcome::Outcome), String>,
    ) {
        let Some(way) = self.under_way.get_mut(proposal) else { return };
        match result {
            Ok((position, Ok(_))) => way.at = Some(position.index),
            Ok((position, Err(_))) => {
                *way = PendingProposal {
                    until: now.mono + AFTER_REFUSAL,
                    at: Some(position.index),
                    is_refused: true,
                };
            }
            Err(_) => way.until = now.mono + AFTER_REFUSAL,
        }
    }

    /// A replica that lags would lead to the same decision again, and each copy would add to its lag.
    pub(super) fn expire(&mut self, now: Duration, applied: u64) {
        self.under_way.retain(|_, way| {
            let lags = way.at.is_some_and(|at| at > applied);
            if lags && way.until <= now {
                way.until = now + AFTER_REFUSAL;
            }
            way.until > now && (lags || way.at.is_none() || way.is_refused)
        });
    }

    /// Proposes a decision, unless the same one is already pending, or a host is too old to read it.
    pub(in crate::agent) fn propose(
        &mut self,
        context: &AgentContext,
        now: Now,
        proposal: Proposal,
        record: Record,
        out: &mut Vec<Output>,
    ) {
        let entry = context.entry(now, record);
        let can_wait = context.gossip_core().is_some()
            && matches!(entry.record, Record::Resolved { .. } | Record::Held { .. });
        if self.under_way.contains_key(&proposal)
            || context.ledger.check_writable(&entry.record).is_err()
            || (can_wait && self.under_way.len() >= UNHURRIED_MAX)
        {
            return;
        }
        let way = PendingProposal { until: now.mono + PROPOSE_AGAIN, at: None, is_refused: false };
        self.under_way.insert(proposal.clone(), way);
        out.push(Output::Propose { proposal, entry });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{agent::Proposal, types::id::IncidentId};

    #[test]
    fn decision_is_not_repeated_until_the_replica_has_its_answer() {
        for is_refused in [false, true] {
            let mut proposals = PendingProposals::default();
            let way = PendingProposal { until: AFTER_REFUSAL, at: Some(9), is_refused };
            proposals.under_way.insert(Proposal::Step(IncidentId(1)), way);
            proposals.expire(10 * PROPOSE_AGAIN, 8);
            assert_eq!(proposals.under_way.len(), 1);
            proposals.expire(11 * PROPOSE_AGAIN, 9);
            assert_eq!(proposals.under_way.len(), 0);
        }
    }
}
