//! Shares work between the agents of one process, as in the simulator.
//!
//! Agents with the same ledger get the same result from the next entry, and a valid signature is
//! valid for all of them. A simulation with thousands of agents can therefore apply an entry once
//! ([`Applied`]), verify a report once ([`Verified`]), and pass both to all agents. This is safe,
//! because both types can only be created by doing the work. An agent accepts an [`Applied`] only
//! if it has exactly the ledger that the entry was applied to. The real agent does not use this
//! module.

use super::{Agent, Output};
use crate::{
    agent::{
        context::AgentContext,
        shared_replica::{Verified, apply},
    },
    ledger::Ledger,
    record::{Entry, Position},
    types::time::Now,
};
use std::sync::Arc;

/// A log entry with the ledger before and after it.
#[derive(Debug, Clone)]
pub struct Applied {
    position: Position,
    entry: Option<Entry>,
    before: Arc<Ledger>,
    after: Arc<Ledger>,
    outcome: crate::ledger::outcome::Outcome,
}

impl Applied {
    /// Applies an entry to a copy of this ledger. `entry` is `None` for Raft's internal entries.
    pub fn new(before: Arc<Ledger>, position: Position, entry: Option<Entry>) -> Self {
        let mut after = Ledger::clone(&before);
        let outcome = apply(&mut after, position, entry.as_ref());
        Self { position, entry, before, after: Arc::new(after), outcome }
    }

    pub const fn position(&self) -> Position {
        self.position
    }

    pub const fn before(&self) -> &Arc<Ledger> {
        &self.before
    }

    pub const fn after(&self) -> &Arc<Ledger> {
        &self.after
    }
}

impl AgentContext {
    /// This agent's ledger. The agent copies it only if it has to change it while it is shared.
    pub const fn shared_ledger(&self) -> &Arc<Ledger> {
        &self.ledger
    }
}

impl Agent {
    /// Starts with a shared ledger instead of the one from the configuration.
    pub fn begin_at(&mut self, ledger: Arc<Ledger>) {
        self.restore(ledger);
        self.context.let_incidents_finish();
    }

    /// Like [`super::Input::Committed`], for an entry that was already applied. Returns `None` and
    /// changes nothing if this agent has a different ledger than the one that the entry was applied
    /// to.
    pub fn adopt(&mut self, now: Now, applied: &Applied) -> Option<Vec<Output>> {
        if !Arc::ptr_eq(&self.context.ledger, &applied.before) {
            return None;
        }
        let is_newly_degraded = self.context.before_input(now);
        self.context.ledger = Arc::clone(&applied.after);
        if let Some(entry) = &applied.entry {
            self.on_applied(now, entry, &applied.outcome);
        }
        Some(self.concluded(now, is_newly_degraded))
    }

    /// Like [`super::Input::Restored`], with a shared ledger.
    pub fn restore_shared(&mut self, now: Now, ledger: Arc<Ledger>) -> Vec<Output> {
        let is_newly_degraded = self.context.before_input(now);
        self.restored(now, ledger);
        self.concluded(now, is_newly_degraded)
    }

    /// Like [`super::Input::ReportReceived`], for a report that was already verified.
    pub fn hear_verified(&mut self, now: Now, verified: &Verified) -> Vec<Output> {
        let is_newly_degraded = self.context.before_input(now);
        self.context.view.hear_verified(&self.context.ledger, verified);
        self.concluded(now, is_newly_degraded)
    }

    fn concluded(&mut self, now: Now, is_newly_degraded: bool) -> Vec<Output> {
        let mut out = Vec::new();
        self.after_input(now, is_newly_degraded, &mut out);
        out
    }
}
