//! Turns the files of releases up to 0.5.0 into the state of the watcher. They stay, so that a host can roll back.

use node_disk::durable_file::read_if_present;
use protocol::formats::host_records::{
    FILES, Failures, INCIDENTS, LifeWith, Part, Services, USELESS,
};
use protocol_watch::{GoodState, ServiceId, Watch, life::ServiceHistory};
use serde::de::{DeserializeOwned, IgnoredAny};
use std::path::Path;

/// Takes the content of `services.json`. Also returns the ID of the boot in which that was written.
pub(super) fn migrate(bytes: &[u8], data: &Path) -> serde_json::Result<(String, Watch)> {
    let Services::<_, ServiceHistory, _> { boot, services, watch } = serde_json::from_slice(bytes)?;
    let watch = match watch {
        Some(watch) => watch,
        None => {
            let old: Services<ServiceId, LifeWith<GoodState>, IgnoredAny> =
                serde_json::from_slice(bytes)?;
            let good = old.services.into_iter().map(|(id, it)| (id, it.expected));
            Watch::knowing(good.collect(), part::<Failures>(data, INCIDENTS).failures)
        }
    };
    Ok((
        boot,
        watch.with_parts(services, part(data, FILES), (part(data, INCIDENTS), part(data, USELESS))),
    ))
}

/// Those releases also took a damaged part for a missing one.
fn part<T: DeserializeOwned + Default>(data: &Path, name: &str) -> T {
    let read = || -> anyhow::Result<Option<Part<T>>> {
        Ok(read_if_present(&data.join(name))?.map(|it| serde_json::from_slice(&it)).transpose()?)
    };
    let read = read().inspect_err(|error| tracing::warn!(name, %error, "this file is left out"));
    read.ok().flatten().map(|it| it.value).unwrap_or_default()
}
