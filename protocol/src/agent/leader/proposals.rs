//! The decisions that the leader has proposed, and that its replica has not applied yet.

use crate::{
    agent::{Output, context::AgentContext},
    internal::{AnyProposal, AnyRecord, Envelope, NewOutput},
    record::{Entry, Position, Record},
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
    pub(super) at: Option<u64>,
}

#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct PendingProposals {
    pub(super) under_way: BTreeMap<AnyProposal, PendingProposal>,
    pub(in crate::agent) new_outputs: Vec<NewOutput>,
}

impl PendingProposals {
    pub(crate) fn proposed(
        &mut self,
        now: Now,
        proposal: &AnyProposal,
        result: &Result<(Position, crate::ledger::outcome::Outcome), String>,
    ) {
        let Some(way) = self.under_way.get_mut(proposal) else { return };
        match result {
            Ok((position, Ok(_))) => way.at = Some(position.index),
            Ok((_, Err(_))) | Err(_) => way.until = now.mono + AFTER_REFUSAL,
        }
    }

    /// Proposes a decision, unless the same one is already pending.
    pub(in crate::agent) fn propose(
        &mut self,
        context: &AgentContext,
        now: Now,
        proposal: impl Into<AnyProposal>,
        record: impl Into<AnyRecord>,
        out: &mut Vec<Output>,
    ) {
        let (proposal, entry) = (proposal.into(), context.entry(now, record.into()));
        let can_wait = context.gossip_core().is_some()
            && matches!(
                entry.released_record(),
                Some(Record::Resolved { .. } | Record::Held { .. })
            );
        if self.under_way.contains_key(&proposal)
            || (can_wait && self.under_way.len() >= UNHURRIED_MAX)
        {
            return;
        }
        let way = PendingProposal { until: now.mono + PROPOSE_AGAIN, at: None };
        self.under_way.insert(proposal.clone(), way);
        match (proposal, entry.record) {
            (Envelope::Released(proposal), Envelope::Released(record)) => {
                let entry = Entry { at: entry.at, by: entry.by, term: entry.term, record };
                out.push(Output::Propose { proposal, entry });
            }
            (proposal, record) => {
                let entry = context.entry(now, record);
                self.new_outputs.push(NewOutput::Propose { proposal, entry });
            }
        }
    }
}
