//! Holds new entries of the audit log in memory, so that no caller has to wait for the disk.

use super::archive::{Archive, FOLDER};
use node_api::{Exit, Failure};
use node_disk::durable_file;
use parking_lot::{Mutex, MutexGuard};
use protocol::{
    audit::rejections::Rejections,
    ledger::changes::{Change, Changes},
    types::{
        hash_chain::{Head, Link},
        time::Timestamp,
    },
};
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::sync::Notify;

/// How much can wait for a slow disk. Further actions are later copied from another host.
const QUEUE_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Default)]
pub(super) struct Pending {
    seen: Head,
    actions: Vec<Arc<Link<Change>>>,
    bytes: usize,
    pub(super) rejections: Rejections,
    pub(super) conflict: Option<String>,
    pub(super) write_error: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Recorder {
    pub(super) folder: PathBuf,
    pub(super) has_actions: Notify,
    pub(super) has_rejections: Notify,
    /// Held while actions are appended, or their file is replaced.
    pub(super) writing: tokio::sync::Mutex<()>,
    /// Only one request of another host reads the files at a time.
    pub(super) serving: tokio::sync::Mutex<()>,
    pending: Mutex<Pending>,
    /// Opened at its first use, so that the agent also starts with a full disk.
    archive: Mutex<Option<Archive>>,
}

impl Recorder {
    pub(crate) fn new(data: &Path) -> Arc<Self> {
        Arc::new(Self {
            folder: data.join(FOLDER),
            has_actions: Notify::new(),
            has_rejections: Notify::new(),
            writing: tokio::sync::Mutex::default(),
            serving: tokio::sync::Mutex::default(),
            pending: Mutex::default(),
            archive: Mutex::default(),
        })
    }

    /// Queues the new actions. A burst can push them out of the ledger before the next write.
    pub(crate) fn observe(&self, changes: &Changes) {
        let mut pending = self.pending();
        if pending.seen == changes.head() {
            return;
        }
        for link in changes.after(pending.seen.number) {
            if pending.bytes < QUEUE_BYTES_MAX {
                pending.bytes += link.entry.size_bytes();
                pending.actions.push(Arc::clone(link));
            }
        }
        pending.seen = changes.head();
        self.has_actions.notify_one();
    }

    pub(crate) fn reject(&self, at: Timestamp, kind: &'static str, caller: &str, reason: &str) {
        self.pending().rejections.add(at, kind, caller, reason);
        self.has_rejections.notify_one();
    }

    /// A conflict, or why the files cannot be written.
    pub(crate) fn problem(&self) -> Option<String> {
        let pending = self.pending();
        pending.conflict.clone().or_else(|| pending.write_error.clone())
    }

    pub(super) fn take_actions(&self) -> Vec<Arc<Link<Change>>> {
        let mut pending = self.pending();
        pending.bytes = 0;
        std::mem::take(&mut pending.actions)
    }

    pub(super) fn pending(&self) -> MutexGuard<'_, Pending> {
        self.pending.lock()
    }

    /// Locks the archive, and works with it in another thread.
    pub(super) async fn with_archive<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&mut Archive) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Failure> {
        let recorder = Arc::clone(self);
        self.blocking(move || {
            let mut slot = recorder.archive.lock();
            let archive = slot.take().map_or_else(|| Archive::open(&recorder.folder), Ok)?;
            let archive = slot.insert(archive);
            let result = work(archive);
            recorder.pending().conflict.clone_from(&archive.state.conflict);
            result
        })
        .await
    }

    /// Works with the files in another thread.
    pub(super) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> Result<T, Failure> {
        let result =
            node_disk::blocking::run_blocking(work).await.map_err(io::Error::other).flatten();
        result.map_err(|error| {
            let (folder, advice) = (self.folder.display(), durable_file::advice(&error));
            Failure::new(
                Exit::Failed,
                format!("cannot use the audit log in {folder}: {error}{advice}"),
            )
        })
    }
}
