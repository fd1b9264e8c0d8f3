//! A leader's decision is valid only in the term in which it was made. If it is logged in a later
//! term, it has no effect.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant, is_stale};

/// The number of log entries that were read.
#[derive(Debug, Default)]
pub(super) struct Terms {
    read: usize,
}

impl Invariant for Terms {
    fn name(&self) -> &'static str {
        "a decision holds in its own term only"
    }

    fn after(&mut self, world: &dyn Observed, _step: &AgentStep<'_>) -> Result<(), String> {
        while let Some(logged) = world.log().get(self.read) {
            self.read += 1;
            let stale = logged.entry.as_ref().filter(|entry| is_stale(logged.position, entry));
            if let Some(entry) = stale.filter(|_| logged.effect.is_some()) {
                return Err(format!(
                    "{} made a decision in term {} that took effect in term {}: {:?}",
                    world.name(entry.by),
                    entry.term,
                    logged.position.term,
                    entry.record
                ));
            }
        }
        Ok(())
    }
}
