//! Keeps the evidence of a host within its disk budget.
//!
//! Old bundles are deleted before a new one is written, and only one change runs at a time. So the
//! budget is never exceeded, not even for a moment. Texts and files have half of it each, so that a few
//! core dumps do not displace the texts of a month.

use super::store::{self, Bundle, Retention};
use crate::evidence::error::EvidenceError;
use node_disk::blocking::run_blocking;
use parking_lot::Mutex;
use protocol::types::id::{IncidentId, PeerId};
use std::{
    num::NonZeroU32,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

/// Enough for some thousands of texts, and three of the largest files.
const BUDGET_DEFAULT_MIB: u32 = 512;

/// Leaves time to investigate.
const AGE_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// The files of one incident, with some overhead. A compromised host cannot displace more than this.
const INCIDENT_MAX_BYTES: u64 = 130 << 20;

/// Files leave this much disk space for the log and the repair.
const FREE_MIN_BYTES: u64 = 64 << 20;

/// What a bundle contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum BundleKind {
    Text,
    FilePart,
}

#[derive(Debug)]
pub struct Archive {
    texts: Arc<Mutex<PathBuf>>,
    /// It has a lock of its own, because a repair waits only briefly for a copy of the text.
    files: Arc<Mutex<PathBuf>>,
    budget_bytes: u64,
}

impl Archive {
    pub fn new(data: &Path, budget_mib: Option<NonZeroU32>) -> Self {
        let budget_bytes = u64::from(budget_mib.map_or(BUDGET_DEFAULT_MIB, NonZeroU32::get)) << 20;
        let [texts, files] =
            ["evidence", "evidence/files"].map(|name| Arc::new(Mutex::new(data.join(name))));
        Self { texts, files, budget_bytes: budget_bytes / 2 }
    }

    /// The disk space for each kind of bundle.
    pub const fn budget_bytes(&self) -> u64 {
        self.budget_bytes
    }

    /// Returns the bundle when it is on disk.
    pub async fn add(
        &self,
        incident: IncidentId,
        kind: BundleKind,
        bundle: Bundle,
        taker: PeerId,
    ) -> Result<Bundle, EvidenceError> {
        let bytes = bundle.disk_bytes();
        let rest =
            self.budget_bytes.checked_sub(bytes).ok_or(EvidenceError::OverBudget { bytes })?;
        self.with_folder(kind, move |folder| {
            let spared = (kind == BundleKind::FilePart).then_some(incident);
            if spared.is_some() {
                let used = store::used_by(folder, incident)?;
                if used > rest.min(INCIDENT_MAX_BYTES) {
                    return Err(EvidenceError::OverBudget { bytes: used + bytes });
                }
                // The folder may not exist yet.
                let disk = folder.ancestors().find_map(|path| rustix::fs::statvfs(path).ok());
                if disk.is_some_and(|disk| {
                    disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_MIN_BYTES
                }) {
                    return Err(EvidenceError::DiskAlmostFull);
                }
            }
            store::prune(
                folder,
                Retention { bytes: rest, age: AGE_MAX, spared },
                SystemTime::now(),
            )?;
            store::store(folder, incident, taker, &bundle).map(|()| bundle)
        })
        .await
    }

    pub async fn read(
        &self,
        incident: IncidentId,
        hash: [u8; 32],
    ) -> Result<Option<Bundle>, EvidenceError> {
        let read = move |folder: &Path| store::read(folder, incident, hash);
        match self.with_folder(BundleKind::Text, read).await? {
            None => self.with_folder(BundleKind::FilePart, read).await,
            text => Ok(text),
        }
    }

    /// Deletes the bundles of unwanted hosts, and those that are too old or over the budget.
    pub async fn prune(
        &self,
        is_unwanted: impl Fn(PeerId) -> bool + Copy + Send + 'static,
    ) -> Result<(), EvidenceError> {
        let retention = Retention { bytes: self.budget_bytes, age: AGE_MAX, spared: None };
        let prune = move |folder: &Path| {
            store::remove(folder, is_unwanted)?;
            store::prune(folder, retention, SystemTime::now()).map(drop)
        };
        self.with_folder(BundleKind::Text, prune).await?;
        self.with_folder(BundleKind::FilePart, prune).await
    }

    async fn with_folder<T: Send + 'static>(
        &self,
        kind: BundleKind,
        work: impl FnOnce(&Path) -> Result<T, EvidenceError> + Send + 'static,
    ) -> Result<T, EvidenceError> {
        let folder = Arc::clone(match kind {
            BundleKind::Text => &self.texts,
            BundleKind::FilePart => &self.files,
        });
        let done = run_blocking(move || work(&folder.lock()));
        done.await.unwrap_or(Err(EvidenceError::Stopped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn evidence_stays_within_the_budget_and_one_host_displaces_no_others() {
        let data = tempfile::tempdir().unwrap();
        let archive = Archive::new(data.path(), NonZeroU32::new(2));
        let add = |host, kib: usize| {
            let bundle = Bundle { hash: rand::random(), bytes: vec![0; kib << 10] };
            archive.add(
                IncidentId(rand::random()),
                BundleKind::Text,
                bundle,
                PeerId::from_random(host),
            )
        };
        let used_kib = || -> u64 {
            let files = std::fs::read_dir(data.path().join("evidence")).unwrap();
            files.map(|file| file.unwrap().metadata().unwrap().len() >> 10).sum()
        };
        add(1, 300).await.unwrap();
        for _ in 0..3 {
            add(2, 400).await.unwrap();
        }
        assert_eq!(used_kib(), 700);
        add(3, 500).await.unwrap();
        assert!(matches!(add(4, 1025).await, Err(EvidenceError::OverBudget { .. })));
        assert_eq!(used_kib(), 800);
    }
}
