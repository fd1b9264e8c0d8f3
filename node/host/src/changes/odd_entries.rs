//! Finds the entries in the folders of users that differ from their folder, such as a file of root among the uploads.
//!
//! Uploads are too many to record. Without these exceptions, the undo of a `chown -R` would give all of them to one user.
//! All calls here block.

use super::scan::{self, Walk};
use crate::services::configuration::changed_at;
use protocol::types::time::Timestamp;
use protocol_changes::{History, Sighting, Subject};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, Metadata},
    hash::{Hash, Hasher},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Instant,
};

const SEARCHED_MAX: usize = 200_000;
const KEPT_MAX: usize = 500;

/// A search is followed by a pause that is so many times as long. So it takes 0.02 % of a core at most.
const PAUSE_TIMES: u32 = 5_000;

/// The modes that are usual in one folder.
pub(super) struct UsualModes {
    of_folder: u32,
    /// With the type of the file.
    counts: BTreeMap<u32, usize>,
}

impl UsualModes {
    pub(super) fn of<'a>(folder: &Metadata, entries: impl Iterator<Item = &'a Metadata>) -> Self {
        let mut counts = BTreeMap::new();
        entries.for_each(|it| *counts.entry(it.mode()).or_default() += 1);
        Self { of_folder: folder.mode(), counts }
    }

    /// Whether it keeps users out, unlike its folder and most of its neighbors. It may then be the secret of another user.
    pub(super) fn is_odd(&self, entry: &Metadata) -> bool {
        let of_its_type = self.counts.iter().filter(|(mode, _)| (**mode ^ entry.mode()) >> 12 == 0);
        let (all, alike) = (of_its_type.map(|it| it.1).sum(), self.counts.get(&entry.mode()));
        entry.mode() & 0o004 == 0
            && (entry.mode() ^ self.of_folder) & 0o044 != 0
            && alike.is_none_or(|count| *count < 2 || 2 * count <= all)
    }
}

#[derive(Debug, Default)]
pub(super) struct OddEntries {
    /// A path stays while it exists, because a `chown -R` makes it look usual.
    found: BTreeMap<String, Metadata>,
    rests_until: Option<Instant>,
}

impl OddEntries {
    pub(super) fn of(history: &History) -> Self {
        let paths = history.odd_entries.iter().flat_map(|it| it.subjects());
        let read = |path: &str| Some((path.to_owned(), fs::symlink_metadata(path).ok()?));
        Self {
            found: paths.filter_map(Subject::path).filter_map(read).collect(),
            rests_until: None,
        }
    }

    /// Looks at the known ones again, and searches for new ones if that is due.
    pub(super) fn update(&mut self, walk: &Walk, private: &[PathBuf], hasher: &mut impl Hasher) {
        self.found.retain(|path, file| fs::symlink_metadata(path).map(|now| *file = now).is_ok());
        let began = Instant::now();
        if self.rests_until.is_none_or(|at| at <= began) {
            self.search(walk, private);
            self.rests_until = Some(Instant::now() + began.elapsed() * PAUSE_TIMES);
        }
        for (path, file) in &self.found {
            (path, file.ino(), file.uid(), file.gid(), file.mode()).hash(hasher);
        }
    }

    fn search(&mut self, walk: &Walk, private: &[PathBuf]) {
        let of_users = walk.paths.iter().filter_map(|(path, found)| {
            let folder = found.file.as_ref().filter(|it| it.is_dir() && it.uid() != 0)?;
            Some((PathBuf::from(path), folder.clone()))
        });
        // The deepest come first, in case that a home around them is too large.
        let (mut open, mut seen) = (Vec::from_iter(of_users), BTreeSet::new());
        let mut left = SEARCHED_MAX;
        while let Some((path, folder)) = open.pop() {
            if !seen.insert((folder.dev(), folder.ino())) {
                continue;
            }
            let entries = fs::read_dir(&path).into_iter().flatten().flatten().take(left);
            let entries =
                Vec::from_iter(entries.filter_map(|it| Some((it.path(), it.metadata().ok()?))));
            left -= entries.len();
            let modes = UsualModes::of(&folder, entries.iter().map(|it| &it.1));
            for (path, entry) in entries {
                if !(entry.is_file() || entry.is_dir()) || private.contains(&path) {
                    continue;
                }
                let has_own_owner = (entry.uid(), entry.gid()) != (folder.uid(), folder.gid());
                let is_odd = (has_own_owner || modes.is_odd(&entry)) && self.found.len() < KEPT_MAX;
                let name = path.to_str().filter(|it| is_odd && !walk.paths.contains_key(*it));
                self.found.extend(name.map(|it| (it.to_owned(), entry.clone())));
                if entry.is_dir() && entry.dev() == folder.dev() {
                    open.push((path, entry));
                }
            }
        }
    }

    pub(super) fn record(&self, history: &mut History, now: Timestamp) {
        let mut record = history.odd_entries.take().unwrap_or_default();
        let is_gone = |it: &&Subject| it.path().is_none_or(|it| !self.found.contains_key(it));
        for subject in Vec::from_iter(record.subjects().filter(is_gone).cloned()) {
            record.forget(&subject);
        }
        for (path, file) in &self.found {
            let seen = Sighting {
                state: Some(scan::read(Path::new(path), file, false).0),
                changed_at: scan::time_of(changed_at(file)),
                ..Sighting::default()
            };
            record.record(&Subject::File(path.clone()), seen, now);
        }
        record.prune(&[], now);
        history.odd_entries = (!self.found.is_empty()).then_some(record);
    }
}
