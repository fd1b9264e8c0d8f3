//! The latest start and reload among the services that people would miss.

use crate::{
    managers::systemd::ActiveState,
    system::{Facts, service_memory::uptime},
};
use std::time::Duration;

/// A service that has started this long before the first error may be its cause.
const STARTED_BEFORE: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Loads {
    started: Duration,
    /// The time of the latest start or reload.
    pub(crate) changed: Duration,
}

impl Loads {
    pub(crate) async fn of(facts: &Facts) -> Self {
        let (mut started, mut changed) = facts.services().latest_loads();
        // The history of a unit can be a minute old. A host without systemd has none.
        let units = facts.recent_unit_states().await;
        for unit in units.iter().flatten().filter(|unit| unit.is_lasting() && !unit.is_down()) {
            let stops = unit.active_state == ActiveState::Deactivating && unit.has_job();
            started = started.max(if stops { uptime() } else { unit.started() });
            changed = changed.max(unit.state_change);
        }
        Self { started, changed }
    }

    /// Whether a service has started around this time, or since.
    pub(crate) fn has_start_since(self, time: Duration) -> bool {
        self.started + STARTED_BEFORE >= time
    }
}
