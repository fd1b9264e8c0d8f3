//! Notices when the kept packages are out of date, or when the disk needs their space.

use crate::{
    Changes,
    coverage::KnownCoverage,
    package_files::{give_way, update},
};
use node_disk::blocking::run_blocking;
use node_system::facts::installed::PACKAGES;
use std::{collections::BTreeSet, fs, io, path::Path, time::Duration};

const LOOK_EVERY: Duration = Duration::from_secs(300);
/// A deploy can fill a disk within seconds.
const MEASURE_EVERY: Duration = Duration::from_secs(2);
/// A failed download is repeated after so many looks.
const LOOKS_IN_A_DAY: u64 = 288;

/// Keeps the installed versions of the packages of services, while their archives still have them. It never returns.
pub async fn keep_packages(changes: &Changes) {
    let (folder, mut seen) = (changes.store.folder_of_packages(), None);
    for look in 0..=u64::MAX {
        let kept = watch_disk(&folder).await;
        let mut services = changes.services();
        services.retain(|_, it| !it.is_container);
        let installed_at = fs::metadata(PACKAGES).and_then(|it| it.modified()).ok();
        let now = (
            installed_at,
            BTreeSet::from_iter(services.keys().cloned()),
            kept,
            look / LOOKS_IN_A_DAY,
        );
        if installed_at.is_none()
            || services.is_empty()
            || !rustix::process::geteuid().is_root()
            || seen.replace(now.clone()) == Some(now)
        {
            continue;
        }
        let folder = folder.clone();
        let updated = run_blocking(move || update(&folder, &services)).await;
        match updated.map_err(io::Error::other).flatten() {
            Ok(unkept) => *changes.coverage.lock() = KnownCoverage::with_unkept(unkept),
            Err(error) => tracing::info!(%error, "the packages of services are not kept"),
        }
    }
}

/// Waits for the next look. Returns how many files are kept by then, and whether the disk has room for any.
async fn watch_disk(folder: &Path) -> (usize, bool) {
    let until = tokio::time::Instant::now() + LOOK_EVERY;
    loop {
        let own = folder.to_owned();
        let measured =
            run_blocking(move || give_way(&own)).await.map_err(io::Error::other).flatten();
        let found = measured
            .inspect_err(|error| tracing::debug!(%error, "the kept packages can't give way"))
            .unwrap_or_default();
        let left = until.saturating_duration_since(tokio::time::Instant::now());
        if left.is_zero() {
            return found;
        }
        tokio::time::sleep(if found.0 == 0 { left } else { left.min(MEASURE_EVERY) }).await;
    }
}
