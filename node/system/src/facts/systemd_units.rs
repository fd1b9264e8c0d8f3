//! The state of systemd units.

pub use crate::managers::systemd::unit::Unit;
use crate::{HostResult, facts::places::Places, managers::systemd::Systemd};

/// Reads one unit, even if it is not loaded.
pub async fn one(places: &Places, name: &str) -> HostResult<Option<Unit>> {
    Ok(Systemd::new(places.clone()).find(name).await?.map(|state| state.summary()))
}
