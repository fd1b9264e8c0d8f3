//! A host that is silent for some seconds wakes no one, unless that recurs.
//!
//! Its incident opens at once, and runbooks act at once. Only the message about a silence without a runbook waits.

use crate::{Ledger, incident::Incident, recent_repairs::HOUR, repair_results::RECURRING_AT};
use protocol_types::feature::Feature;
use protocol_types::time::Timestamp;
use std::time::Duration;

const GAP_MAX: Duration = Duration::from_secs(15);

/// The leader asks often, so it searches no more incidents.
const SEARCHED_MAX: usize = 256;

impl Ledger {
    /// Until when the message about this incident waits for its host.
    pub fn gap_ends_at(&self, incident: &Incident) -> Option<Timestamp> {
        let waits = self.may_be_gap(incident) && !self.is_recurring_gap(incident);
        waits.then(|| incident.opened_at.plus(GAP_MAX))
    }

    /// Whether its host was silent before within an hour, repeatedly, and no one has heard of that.
    pub fn is_recurring_gap(&self, incident: &Incident) -> bool {
        let earlier =
            self.incidents.all.range(..incident.id).rev().take(SEARCHED_MAX).map(|(_, one)| one);
        let mut gaps = earlier.filter(|one| {
            one.peer == incident.peer
                && self.may_be_gap(one)
                && incident.opened_at.since(one.opened_at) < HOUR
        });
        let unreported = gaps.try_fold(1, |count, one| (!one.has_notified()).then_some(count + 1));
        self.may_be_gap(incident) && unreported.is_some_and(|count| count >= RECURRING_AT)
    }

    fn may_be_gap(&self, incident: &Incident) -> bool {
        self.has(Feature::Protection)
            && incident.plan.is_none()
            && incident.trigger.is_silence()
            && !incident.trigger.is_shutdown()
    }
}
