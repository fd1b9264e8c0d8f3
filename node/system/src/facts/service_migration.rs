//! Turns what releases up to 0.4.0 have learned on a host into the state of the watcher.

use node_disk::durable_file::read_if_present;
use protocol::formats::host_records::{Incidents, Services};
use protocol_watch::Watch;
use std::path::Path;

/// Takes the content and the path of `services.json`. `None` if it has the watcher already.
pub(crate) fn migrate(bytes: &[u8], file: &Path) -> serde_json::Result<Option<Watch>> {
    let Some(services) = serde_json::from_slice::<Services<_>>(bytes)?.good_states() else {
        return Ok(None);
    };
    let incidents = || -> anyhow::Result<Incidents> {
        let bytes = read_if_present(&file.with_file_name(Incidents::PATH))?;
        Ok(bytes.map(|it| serde_json::from_slice(&it)).transpose()?.unwrap_or_default())
    };
    let incidents = incidents().inspect_err(
        |error| tracing::warn!(%error, "the beginnings of the open failures are lost"),
    );
    Ok(Some(Watch::knowing(services, incidents.unwrap_or_default().failures())))
}
