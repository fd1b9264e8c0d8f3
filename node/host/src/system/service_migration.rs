//! Turns what releases up to 0.4.0 have learned on a host into the state of the watcher.

use node_disk::durable_file::read_if_present;
use protocol_watch::{LearnedService, Watch};
use serde::{Deserialize, de::IgnoredAny};
use std::{collections::BTreeMap, path::Path};

#[derive(Deserialize)]
struct Services {
    services: BTreeMap<String, LearnedService>,
    watch: Option<IgnoredAny>,
}

/// Takes the content and the path of `services.json`. `None` if it has the watcher already.
pub(crate) fn migrate(bytes: &[u8], file: &Path) -> serde_json::Result<Option<Watch>> {
    let Services { services, watch: None } = serde_json::from_slice(bytes)? else {
        return Ok(None);
    };
    let failures = || -> anyhow::Result<_> {
        let Some(bytes) = read_if_present(&file.with_file_name("changes/incidents.json"))? else {
            return Ok(None);
        };
        let stored: serde_json::Value = serde_json::from_slice(&bytes)?;
        Ok(Option::deserialize(&stored["value"]["failures"])?)
    };
    let failures = failures().inspect_err(
        |error| tracing::warn!(%error, "the beginnings of the open failures are lost"),
    );
    Ok(Some(Watch::of_release(services, failures.ok().flatten().unwrap_or_default())))
}
