//! Keeps the agent's ledger current: with log entries, snapshots or slices.

use super::{Agent, failure_detector, shared_replica};
use crate::{
    document::Probe,
    ledger::{Ledger, slice::Slice},
    record::{Entry, Position, Record},
    types::time::Now,
};
use std::sync::{Arc, OnceLock};

impl Agent {
    /// Notes that the log has gone on without a change to this host's slice.
    pub fn advance_slice(&mut self, slice: &Slice) {
        slice.advance(Arc::make_mut(&mut self.context.ledger));
    }

    pub(super) fn commit(&mut self, now: Now, position: Position, entry: Option<&Entry>) {
        if position.index <= self.context.ledger.position().index || self.context.ledger.is_slice()
        {
            return;
        }
        let applied =
            shared_replica::apply(Arc::make_mut(&mut self.context.ledger), position, entry);
        if let Some(entry) = entry {
            self.on_applied(now, entry, &applied);
        }
    }

    /// Updates this agent's own state after the ledger has applied an entry.
    pub(super) fn on_applied(
        &mut self,
        now: Now,
        entry: &Entry,
        applied: &crate::ledger::outcome::Outcome,
    ) {
        self.context.clock.observe(now, self.context.ledger.last_at());
        let record = &entry.record;
        if applied.is_ok() && failure_detector::watched_peers::is_touched_by(record) {
            self.context.watched.changed();
            self.context.expected = OnceLock::new();
        }
        if applied.is_ok() && matches!(record, Record::DocumentsApplied { .. }) {
            self.context.let_incidents_finish();
            self.context.authorise_new_revisions();
        }
        if applied.is_ok() && matches!(record, Record::OperatorsChanged { .. }) {
            // This host may have learned the new key before the signatures arrived.
            self.context.authorise_new_revisions();
            self.checks_of = None;
        }
        if matches!(
            record,
            Record::DocumentsApplied { .. }
                | Record::TrustChanged { .. }
                | Record::OperatorsChanged { .. }
        ) {
            // The gossip core depends on labels and votes.
            self.context.expected = OnceLock::new();
        }
        if applied.is_ok() && matches!(record, Record::Assigned { .. }) {
            self.leader.watch_attempts(&self.context, now);
        }
        if applied.is_ok() && matches!(record, Record::BudgetRequested { .. }) {
            self.leader.budget_timers.watch_budgets(&self.context, now);
        }
        if applied.is_ok() {
            self.look_at_alerts(record, now);
        }
    }

    pub(super) fn restored(&mut self, now: Now, ledger: Arc<Ledger>) {
        let (old, index) = (&self.context.ledger, ledger.position().index);
        let has_slice = old.is_slice() || ledger.is_slice();
        if index > old.position().index || (has_slice && index == old.position().index) {
            if has_slice && old.alerts().firing != ledger.alerts().firing {
                self.checks.make_due(now.mono, |check| matches!(check.probe, Probe::Alert(_)));
            }
            self.restore(ledger);
            self.context.clock.observe(now, self.context.ledger.last_at());
        }
    }

    pub(super) fn restore(&mut self, ledger: Arc<Ledger>) {
        // The snapshot may contain a new revision. Incidents that this host knows can still finish.
        let known = self.context.ledger.open_incidents().filter(|one| self.context.may_finish(one));
        self.context.finishing = known.map(|incident| incident.id).collect();
        let old = std::mem::replace(&mut self.context.ledger, ledger);
        #[cfg(feature = "mistakes")]
        if crate::fault_injection::is_active(
            crate::fault_injection::InjectedBug::SnapshotWithoutLimits,
        ) {
            Arc::make_mut(&mut self.context.ledger).documents.forget_limits();
        }
        self.context.watched.changed();
        self.context.expected = OnceLock::new();
        (self.announced, self.announced_boot) = (None, None);
        // Slices come often, and it takes long to verify documents.
        let (new, me) = (&self.context.ledger, self.context.info.id);
        if !new.is_slice()
            || (old.mesh(), old.documents(), old.format(), old.revision_for(me))
                != (new.mesh(), new.documents(), new.format(), new.revision_for(me))
        {
            self.checks_of = None;
            self.context.authorised.clear();
        }
        self.context.authorise_new_revisions();
    }
}
