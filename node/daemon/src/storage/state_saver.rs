//! Saves a part of the state of the agent whenever it changes.

use crate::storage::saved_state::save;
use node_agent::clock::Clock;
use node_disk::blocking::run_blocking;
use serde::Serialize;
use std::{path::PathBuf, time::Duration};
use tokio_util::sync::CancellationToken;

/// Wait after a failed attempt.
const AGAIN: Duration = Duration::from_secs(30);

/// Where and until when state is saved.
pub(crate) struct StateSaver {
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) data: PathBuf,
}

/// Saves a value regularly, and once more when the agent stops. `current` returns it with its
/// version, so that an unchanged value is not written again.
pub(crate) async fn keep<T: Serialize + Send + 'static, V: PartialEq>(
    saver: StateSaver,
    name: &'static str,
    every: Duration,
    current: impl Fn() -> (V, T),
) {
    let (mut saved, mut wait) = (None, every);
    loop {
        let stopping = tokio::select! {
            () = saver.stop.cancelled() => true,
            () = saver.clock.tick(wait) => false,
        };
        let (version, value) = current();
        if saved.as_ref() != Some(&version) {
            let data = saver.data.clone();
            let written = run_blocking(move || save(&data, name, &value)).await;
            let written = written.map_err(|error| error.to_string());
            match written.and_then(|written| written.map_err(|error| error.to_string())) {
                Ok(()) => (saved, wait) = (Some(version), every),
                Err(error) => {
                    tracing::warn!(name, error, "a file could not be saved; will try again");
                    wait = AGAIN.max(every);
                }
            }
        }
        if stopping {
            return;
        }
    }
}
