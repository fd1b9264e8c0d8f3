//! Lists the code and the settings of an application that is too large for the record. No file is read.

use crate::{
    file_kinds::{is_left_out, is_setting},
    identity,
};
use node_disk::file_names::{path_of, text_of};
use node_system::HostResult;
use protocol_changes::is_code;
use std::{
    collections::BTreeSet,
    fs::{self, Metadata},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// Only names are read, so uploads cost little.
const ENTRIES_MAX: usize = 2_000_000;
const DEPTH_MAX: usize = 32;

/// Migrations, and the code that has no other rule.
const ALSO_LOADED: [&str; 5] = [".sql", ".ts", ".cjs", ".jar", ".class"];

struct Search<'a> {
    is_skipped: &'a dyn Fn(&str) -> bool,
    device: u64,
    entries_left: usize,
    files: Vec<(String, Metadata)>,
}

/// Keeps out of the `written` and the `private` paths. This call blocks.
pub(super) fn below(
    top: &str,
    written: &BTreeSet<String>,
    private: &[PathBuf],
) -> HostResult<Vec<(String, Metadata)>> {
    let is_skipped = |path: &str| {
        is_left_out(path) || written.contains(path) || private.iter().any(|it| it == path)
    };
    let device = fs::metadata(path_of(top)).map_err(|error| format!("{top}: {error}"))?.dev();
    let mut search =
        Search { is_skipped: &is_skipped, device, entries_left: ENTRIES_MAX, files: Vec::new() };
    search.add(top, 0).ok_or_else(|| format!("{top} has too many files to look for a change"))?;
    Ok(search.files)
}

impl Search<'_> {
    /// Returns `None` beyond the limits.
    fn add(&mut self, folder: &str, depth: usize) -> Option<()> {
        for entry in fs::read_dir(path_of(folder)).into_iter().flatten().flatten() {
            self.entries_left = self.entries_left.checked_sub(1).filter(|_| depth < DEPTH_MAX)?;
            let path = text_of(entry.path());
            let is_folder = entry.file_type().is_ok_and(|it| it.is_dir());
            let is_wanted = match is_folder {
                true => identity::kind_of(Path::new(&path)).is_none(),
                false => {
                    is_code(&path)
                        || is_setting(&path)
                        || ALSO_LOADED.iter().any(|end| path.ends_with(end))
                }
            };
            if !is_wanted || (self.is_skipped)(&path) {
                continue;
            }
            match entry.metadata() {
                Ok(file) if !is_folder => self.files.push((path, file)),
                Ok(file) if file.dev() == self.device => self.add(&path, depth + 1)?,
                // It is another file system, or has just been removed.
                Ok(_) | Err(_) => {}
            }
        }
        Some(())
    }
}
