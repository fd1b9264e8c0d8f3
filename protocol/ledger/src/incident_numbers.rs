//! Numbers the incidents. No number is used twice, because workers and other systems remember them.
//!
//! Up to format 9, an incident has the index of the entry that has opened it.

use crate::Ledger;
use protocol_types::{feature::Feature, id::IncidentId};

impl Ledger {
    /// The number of the incident that the next entry would open.
    pub const fn next_incident(&self) -> IncidentId {
        self.incident_at(self.position.index + 1)
    }

    pub(crate) const fn incident_at(&self, index: u64) -> IncidentId {
        IncidentId(if self.has(Feature::Stories) { self.last_incident.0 + 1 } else { index })
    }

    /// Call it once the entry is accepted.
    pub(crate) const fn use_number(&mut self, id: IncidentId) {
        if self.has(Feature::Stories) {
            self.last_incident = id;
        }
    }

    /// An entry takes at most one number. So no earlier incident has a higher one than the index.
    pub(crate) const fn continue_numbers_after_position(&mut self) {
        self.use_number(IncidentId(self.position.index));
    }
}
