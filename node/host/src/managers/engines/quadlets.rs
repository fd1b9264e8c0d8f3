//! Finds out who has ended a container that a unit runs. For systemd, `podman stop` looks like a crash.

use super::{answers::Details, client::Engine, events, podman_socket};
use crate::system::{Facts, service_memory::uptime};
use jiff::Timestamp;
use protocol::service::ServiceRun;
use std::time::Duration;

/// A variable of the unit, and a label of its container.
pub(super) const UNIT: &str = "PODMAN_SYSTEMD_UNIT";

/// Engines log a stop after the end of the container. A step waits this long for that.
pub(super) const LOGGED_WITHIN: Duration = Duration::from_secs(3);

pub(crate) fn is_named_in(environment: &[String]) -> bool {
    environment.iter().any(|variable| variable.split('=').next() == Some(UNIT))
}

/// For a container in the state "stopping". Podman logs no stop if the container is removed first.
pub(super) fn record_stopping(facts: &Facts, details: &Details) {
    if let Some(unit) = details.label(UNIT) {
        facts.services().update(unit, |history| history.was_stopped = Some(true));
    }
}

/// Asks Podman about a unit that has failed, once for each run.
pub(crate) async fn record_stop(facts: &Facts, unit: &str, run: &ServiceRun, down_for: Duration) {
    if facts.services().get(unit).was_stopped.is_some() {
        return;
    }
    tokio::time::sleep(LOGGED_WITHIN.saturating_sub(down_for)).await;
    let began = Timestamp::now().checked_sub(uptime().saturating_sub(run.started));
    let (podman, label) = (Engine(podman_socket::USUAL.into()), format!("{UNIT}={unit}"));
    let found = events::after(&podman, began.unwrap_or_default(), ["label", &label], |it| {
        it.attribute(UNIT) == Some(unit)
    });
    match found.await {
        Ok(events) => drop(facts.services().update(unit, |history| {
            if history.run().is_some_and(|latest| latest.id == run.id) {
                history.was_stopped =
                    history.was_stopped.max(Some(events.iter().any(|it| it.action == "stop")));
            }
        })),
        Err(error) => tracing::info!(%error, unit, "Podman doesn't say who has ended this unit"),
    }
}
