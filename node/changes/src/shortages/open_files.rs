//! The files that the processes of this host write.

use crate::holders::holder;
use node_system::{facts::processes, services::members};
use protocol_watch::shortage::FileUse;
use rustix::fs::OFlags;
use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// For each process. A log is opened early.
const DESCRIPTORS_MAX: usize = 1_024;

#[derive(Debug, Clone)]
pub(super) struct OpenFile {
    /// As its process has named it.
    pub(super) path: PathBuf,
    /// This leads to it even if it is deleted.
    pub(super) descriptor: PathBuf,
    pub(super) metadata: fs::Metadata,
    /// A unit, or else a process.
    pub(super) writer: String,
    pub(super) used: FileUse,
}

/// By their devices and inodes.
pub(super) type OpenFiles = BTreeMap<(u64, u64), OpenFile>;

fn only_appends(proc: &Path, pid: i32, descriptor: &fs::DirEntry) -> bool {
    let info = members::text(proc, pid, &format!("fdinfo/{}", descriptor.file_name().display()));
    let flags =
        info.lines().find_map(|it| u32::from_str_radix(it.strip_prefix("flags:")?.trim(), 8).ok());
    flags.is_some_and(|it| OFlags::from_bits_retain(it).contains(OFlags::APPEND | OFlags::WRONLY))
}

/// This call blocks.
pub(super) fn read(proc: &Path) -> OpenFiles {
    let mut all = OpenFiles::new();
    for process in processes::list(proc).unwrap_or_default() {
        let folder = fs::read_dir(proc.join(format!("{}/fd", process.pid)));
        for entry in folder.into_iter().flatten().flatten().take(DESCRIPTORS_MAX) {
            let descriptor = entry.path();
            let Some(path) = descriptor.read_link().ok().filter(|it| it.is_absolute()) else {
                continue;
            };
            let is_written = entry.metadata().is_ok_and(|link| link.mode() & 0o200 != 0);
            let file = is_written.then(|| descriptor.metadata().ok()).flatten();
            let Some(metadata) = file.filter(fs::Metadata::is_file) else { continue };
            let known = all.entry((metadata.dev(), metadata.ino())).or_insert_with(|| {
                let path = match path.to_str().and_then(|it| it.strip_suffix(" (deleted)")) {
                    Some(former) if metadata.nlink() == 0 => former.into(),
                    Some(_) | None => path.clone(),
                };
                let used = FileUse { is_open: true, is_only_appended: true };
                OpenFile { path, descriptor, metadata, writer: holder(proc, &process), used }
            });
            known.used.is_only_appended &= only_appends(proc, process.pid, &entry);
        }
    }
    all
}
