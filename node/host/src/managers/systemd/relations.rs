//! The other units that matter for the start of a unit.

use super::{
    client::Systemd,
    error::SystemdError,
    unit::{ActiveState, UnitState},
};
use protocol::service::{Circumstances, Ending};

/// Adds the units that are in the way. Returns those that it wants, and that have stopped because of its crash.
pub(super) async fn add(
    systemd: &Systemd,
    state: &UnitState,
    around: &mut Circumstances,
) -> Result<Vec<String>, SystemdError> {
    let mut companions = Vec::new();
    let required = Vec::from_iter(state.requirements());
    let rivals = Vec::from_iter(state.conflicts.iter().chain(&state.conflicted_by));
    let bound = Vec::from_iter(state.bound_by.iter().filter(|unit| state.wants.contains(unit)));
    for name in [&required[..], &rivals, &bound].concat() {
        // All signals from before the answer about this unit have been handled.
        let other = systemd.known_unit(name).await?;
        let runs = !other.is_down() && other.active_state != ActiveState::Deactivating;
        if rivals.contains(&name) && (runs || other.has_job()) {
            around.conflicting_unit = Some(name.clone());
        } else if required.contains(&name) && !runs && !other.is_done() {
            around.missing_unit = Some(name.clone());
        } else if bound.contains(&name)
            && other.r#type != "oneshot"
            && !matches!(other.ending, Some(Ending::Stopped | Ending::Unheard))
            && other.active_exit >= state.active_exit
        {
            companions.push(name.clone());
        }
    }
    Ok(companions)
}
