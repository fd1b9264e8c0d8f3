//! The latest start and reload among the services that people would miss.

use crate::{
    facts::{Facts, service_memory::uptime},
    managers::systemd::ActiveState,
};
use protocol_watch::{Loads, ServiceId};

/// The service `up` is left out, because it is known to have started.
pub async fn latest(facts: &Facts, up: Option<&ServiceId>) -> Loads {
    let Loads { mut started, mut changed } =
        facts.services().ask(|it| it.latest_loads(up, uptime()));
    // The history of a unit can be a minute old. A host without systemd has none.
    let units = facts.recent_unit_states().await;
    for unit in units
        .iter()
        .flatten()
        .filter(|unit| unit.is_lasting() && !unit.is_down() && up.is_none_or(|it| *it != unit.id()))
    {
        let stops = unit.active_state == ActiveState::Deactivating && unit.has_job();
        if unit.restarts() == 0 || !facts.services().get(&unit.id()).keeps_failing(uptime()) {
            started = started.max(if stops { uptime() } else { unit.started() });
        }
        changed = changed.max(unit.state_change);
    }
    Loads { started, changed }
}
