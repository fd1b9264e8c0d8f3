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
            if let Some(entry) = stale.filter(|entry| was_taken(world, logged.position, entry)) {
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

/// Whether the ledger accepted the entry.
fn was_taken(world: &dyn Observed, position: Position, entry: &Entry) -> bool {
    let incidents = world.truth().incidents();
    if let Record::Opened { .. } = &entry.record {
        return incidents.contains_key(&IncidentId(position.index));
    }
    // The effects of other decisions cannot be traced back to a log position.
    let Record::Assigned { incident, attempt, worker, start_by, .. } = &entry.record else {
        return false;
    };
    incidents.get(incident).is_some_and(|known| {
        known.attempts.iter().any(|one| {
            (one.number, one.worker, one.start_by, one.term)
                == (*attempt, *worker, *start_by, position.term)
        })
    })
}
