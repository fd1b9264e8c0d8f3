//! Remembers which hosts answer a ping. After a restart, a silent host can't be asked any more.

use crate::context::Daemon;
use node_disk::{blocking::run_blocking, durable_file};
use protocol::agent::paths::own::Pings;
use std::path::Path;

const FILE: &str = "pings.json";

/// Without a readable file, nothing is known, so no silent host counts as dead.
pub(crate) fn load(data: &Path) -> Pings {
    let read = || -> anyhow::Result<Pings> {
        let bytes = durable_file::read_if_present(&data.join(FILE))?;
        Ok(bytes.map(|it| serde_json::from_slice(&it)).transpose()?.unwrap_or_default())
    };
    read().unwrap_or_else(|error| {
        tracing::warn!(%error, "{FILE} cannot be used; the agent pings all hosts again");
        Pings::new()
    })
}

/// Writes the file if the agent knows something else than `saved`.
pub(crate) async fn update(daemon: &Daemon, saved: &mut Pings) -> anyhow::Result<()> {
    let pings = daemon.agent().pings();
    if pings != *saved {
        let (path, bytes) = (daemon.data.join(FILE), serde_json::to_vec(&pings)?);
        run_blocking(move || durable_file::write_durably(&path, &bytes, durable_file::PRIVATE))
            .await??;
        *saved = pings;
    }
    Ok(())
}
