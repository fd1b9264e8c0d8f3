//! Lists the owners of all entries in the folders of services, also of those that the history leaves out.
//!
//! All calls here block.

use crate::{
    owners::lists::{OwnedInode, OwnerLists, OwnerNews},
    scan::{Walk, time_of},
    store::{OWNERS, Store},
};
use node_disk::file_names::path_of;
use node_system::facts::service_memory::wall_clock;
use protocol_changes::{Root, Scope};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, Metadata},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

const SEARCHED_MAX: usize = 200_000;

/// The pauses are so many times as long as the searches. So those take 0.02 % of a core at most.
const PAUSE_TIMES: f64 = 5_000.0;

/// The other folders then wait for the next scan.
const SEARCHES_WITHIN: Duration = Duration::from_secs(1);

/// Uploads come all the time.
const ENTRIES_SAVED_EVERY: Duration = Duration::from_secs(300);

const OVERLAYFS_SUPER_MAGIC: u32 = 0x794c_7630;

/// Tells the entries below one folder apart.
#[derive(Debug, Clone, Copy)]
pub(super) struct FileSystem {
    pub(super) device: u64,
    is_overlay: bool,
}

impl FileSystem {
    pub(super) fn of(path: &Path, folder: &Metadata) -> Self {
        let kind = rustix::fs::statfs(path).ok().and_then(|it| u32::try_from(it.f_type).ok());
        Self { device: folder.dev(), is_overlay: kind == Some(OVERLAYFS_SUPER_MAGIC) }
    }

    pub(super) fn inode(self, file: &Metadata) -> OwnedInode {
        let written = file.modified().unwrap_or_else(|_| std::time::SystemTime::now());
        // An overlay creates a file anew for its first change, and may number files and folders separately.
        let created = file.created().map(|at| if self.is_overlay { at.min(written) } else { at });
        OwnedInode {
            inode: file.ino() ^ (u64::from(file.dev() != self.device) << 63),
            created_at: time_of(created.unwrap_or(written)),
            owner: (file.uid(), file.gid()),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct OwnerSearch {
    lists: OwnerLists,
    /// By their highest folder.
    trees: BTreeMap<String, Tree>,
    unsaved: OwnerNews,
    saved_at: Option<Instant>,
}

#[derive(Debug)]
struct Tree {
    system: FileSystem,
    /// The walk has found them. The deepest are searched first, in case that a home around them is too large.
    folders: Vec<PathBuf>,
    /// The end and the length of its latest search.
    latest: Option<(Instant, Duration)>,
    /// One of its folders has got another owner. An undo that doesn't help needs the new owners too.
    is_outdated: bool,
}

impl OwnerSearch {
    pub(super) fn open(store: &Store) -> Self {
        Self { lists: store.load(OWNERS), ..Self::default() }
    }

    /// From now on, it searches these roots, and the folders of users that this walk has found.
    pub(super) fn follow(&mut self, walk: &Walk, roots: &BTreeSet<Root>) {
        let earlier = std::mem::take(&mut self.trees);
        let entered = roots.iter().filter(|it| it.scope != Scope::Access);
        let entered = BTreeSet::from_iter(entered.map(|it| it.path.as_str()));
        for (path, found) in &walk.paths {
            let Some(folder) = found.file.as_ref().filter(|it| it.is_dir()) else { continue };
            let is_top =
                |it: &&str| self.trees.get(*it).is_some_and(|it| it.system.device == folder.dev());
            let above = Path::new(path).ancestors().filter_map(Path::to_str).find(is_top);
            let is_wanted =
                folder.uid() != 0 || entered.contains(path.as_str()) || self.lists.has(path);
            let Some(top) = above.or(is_wanted.then_some(path.as_str())) else { continue };
            let tree = self.trees.entry(top.to_owned()).or_insert_with(|| Tree {
                system: FileSystem::of(&path_of(top), folder),
                folders: Vec::new(),
                latest: earlier.get(top).and_then(|it| it.latest),
                is_outdated: false,
            });
            tree.folders.push(path_of(path));
            tree.is_outdated |= self.lists.is_outdated(top, &tree.system.inode(folder));
        }
    }

    /// Searches the folders that are due.
    pub(super) fn update(&mut self, store: &Store, private: &[PathBuf]) -> io::Result<()> {
        // With pauses that follow the square root, a large folder doesn't slow the small ones much.
        let weight = |took: Duration| took.as_secs_f64().sqrt();
        let total: f64 = self.trees.values().filter_map(|it| Some(weight(it.latest?.1))).sum();
        let first = Instant::now();
        for (top, tree) in &mut self.trees {
            let has_rested = tree.latest.is_none_or(|(at, took)| {
                at.elapsed().as_secs_f64() >= PAUSE_TIMES * weight(took) * total
            });
            if tree.is_outdated || (has_rested && first.elapsed() < SEARCHES_WITHIN) {
                let (began, at) = (Instant::now(), wall_clock());
                self.unsaved = self.unsaved.max(self.lists.record(top, tree.search(private), at));
                (tree.latest, tree.is_outdated) = (Some((Instant::now(), began.elapsed())), false);
            }
        }
        let is_late = self.saved_at.is_none_or(|at| at.elapsed() >= ENTRIES_SAVED_EVERY);
        if self.unsaved == OwnerNews::Version || (self.unsaved == OwnerNews::Entries && is_late) {
            store.save(OWNERS, &self.lists)?;
            (self.unsaved, self.saved_at) = (OwnerNews::None, Some(Instant::now()));
        }
        Ok(())
    }
}

impl Tree {
    fn search(&self, private: &[PathBuf]) -> Vec<OwnedInode> {
        let with_inode = |path: &PathBuf| Some((path.clone(), path.symlink_metadata().ok()?));
        let mut open = Vec::from_iter(self.folders.iter().filter_map(with_inode));
        let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
        while let Some((path, folder)) = open.pop() {
            let is_own = folder.is_dir() && folder.dev() == self.system.device;
            if !is_own || private.contains(&path) || !seen.insert(folder.ino()) {
                continue;
            }
            found.push(self.system.inode(&folder));
            let entries = fs::read_dir(&path).into_iter().flatten().flatten();
            for entry in entries.take(SEARCHED_MAX.saturating_sub(found.len() + open.len())) {
                match entry.metadata() {
                    Ok(file) if file.is_dir() => open.push((entry.path(), file)),
                    Ok(file) => found.push(self.system.inode(&file)),
                    Err(error) => tracing::trace!(%error, "the owner of an entry is not known"),
                }
            }
        }
        found
    }
}
