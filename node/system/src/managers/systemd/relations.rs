//! The other units that matter for the start of a unit.

use super::{ActiveState, client::Systemd, error::SystemdError, unit::UnitState};
use protocol_watch::{gate::Rival, life::Ending};

#[derive(Default)]
pub(super) struct Relations {
    pub(super) rival: Option<Rival>,
    /// The units that it wants, and that have stopped because of its crash.
    pub(super) companions: Vec<String>,
}

pub(super) async fn of(systemd: &Systemd, state: &UnitState) -> Result<Relations, SystemdError> {
    let mut found = Relations::default();
    let required = Vec::from_iter(state.requirements());
    let rivals = Vec::from_iter(state.conflicts.iter().chain(&state.conflicted_by));
    let bound = Vec::from_iter(state.bound_by.iter().filter(|unit| state.wants.contains(unit)));
    for name in [&required[..], &rivals, &bound].concat() {
        // All signals from before the answer about this unit have been handled.
        let other = systemd.known_unit(name).await?;
        let runs = !other.is_down() && other.active_state != ActiveState::Deactivating;
        if rivals.contains(&name) && (runs || other.has_job()) {
            found.rival = Some(Rival::Conflicting(name.clone()));
        } else if required.contains(&name) && !runs && !other.is_done() {
            found.rival = Some(Rival::Missing(name.clone()));
        } else if bound.contains(&name)
            && other.r#type != "oneshot"
            && !matches!(other.ending, Some(Ending::Stopped | Ending::Unheard))
            && other.active_exit >= state.active_exit
        {
            found.companions.push(name.clone());
        }
    }
    Ok(found)
}
