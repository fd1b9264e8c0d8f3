//! Notices when the kept packages are out of date.

use super::{
    Changes,
    coverage::KnownCoverage,
    host_texts,
    package_files::{disk_of, update},
};
use node_disk::blocking::run_blocking;
use std::{collections::BTreeSet, fs, io, time::Duration};

const LOOK_EVERY: Duration = Duration::from_secs(300);
/// A failed download is repeated after so many looks.
const LOOKS_IN_A_DAY: u64 = 288;

/// Keeps the installed versions of the packages of services, while their archives still have them. It never returns.
pub async fn keep_packages(changes: &Changes) {
    let (folder, mut seen) = (changes.store.folder_of_packages(), None);
    for look in 0_u64.. {
        tokio::time::sleep(LOOK_EVERY).await;
        let mut services = changes.services().await;
        services.retain(|_, it| !it.is_container);
        let installed_at = fs::metadata(host_texts::PACKAGES).and_then(|it| it.modified()).ok();
        let is_full = disk_of(&folder).is_ok_and(|it| !it.has_room(&[], 0));
        let now = (
            installed_at,
            BTreeSet::from_iter(services.keys().cloned()),
            is_full,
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
