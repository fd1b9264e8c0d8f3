//! The folder `changes` of the data directory. Only the agent's user can read it.
//!
//! `history.json` has the versions of all files, and the watcher knows which service has them. `copies` has the contents,
//! named by their hashes. `undone` has both versions of each file that a step has replaced. `writing.json` names the
//! file that a step writes in place, and `replacing.json` the container that it swaps. `owners.json` has the owner of
//! each inode, and `trial.json` the state of `hearten try`. A damaged part counts as missing.

use data_encoding::HEXLOWER;
use node_disk::{
    durable_file::{PRIVATE, read_if_present, write_durably},
    file_names::path_of,
};
use node_system::facts::{filesystems, service_memory::ServiceMemory};
use parking_lot::Mutex;
use protocol_changes::{
    ContainerVersion, History, Kind, PackageDisk, Services, State, Undo, other_path,
};
use protocol_watch::{Input, Watch};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeSet,
    fs::{self, DirBuilder},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

pub(super) const HISTORY: &str = "history.json";
pub(super) const WRITING: &str = "writing.json";
pub(super) const REPLACING: &str = "replacing.json";
pub(super) const OWNERS: &str = "owners.json";

/// A sync of the whole file system also waits for the data of other programs.
const SYNCED_SINGLY_MAX: usize = 32;

const VERSION: u32 = 1;

/// The copy of a key has this ending, and is never read as a text.
const KEY: &str = ".key";

const FOUND_MAX: usize = 20;

/// The rest of 64 MiB is for the new history while it is written, and for the next undo.
const BYTES_MAX: u64 = 52 << 20;

/// Beyond this, the copies of earlier versions make room.
const EARLIER_UP_TO: u64 = 40 << 20;

/// The limit for all versions that one undo saves.
const UNDO_BYTES_MAX: u64 = 6 << 20;

/// The limit for all undos together. Only one that is older than this time makes room.
const UNDONE_BYTES_MAX: u64 = 3 * UNDO_BYTES_MAX;
const UNDONE_KEPT_FOR: Duration = Duration::from_secs(30 * 86_400);

#[derive(Debug, Clone)]
pub struct Store(PathBuf, Arc<ServiceMemory>, Arc<Mutex<FoundPasswords>>);

/// For the latest undos of packages and images, the files with another password. A new agent searches again.
type FoundPasswords = Vec<(Undo, BTreeSet<String>)>;

#[derive(Serialize, Deserialize)]
struct Stored<T> {
    version: u32,
    value: T,
}

pub(super) fn disk_of(path: &Path) -> io::Result<PackageDisk> {
    let space = filesystems::space(path).map_err(io::Error::other)?;
    Ok(PackageDisk { used_bytes: space.used_bytes, available_bytes: space.available_bytes })
}

pub(super) fn hash_of(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes))
}

/// The hash of the file or the definition that this version has.
fn copy_of(state: &State) -> Option<&str> {
    let container = ContainerVersion::of(state).filter(|_| state.kind == Kind::Image);
    let file = (state.kind == Kind::File).then_some(state.content.as_str());
    file.or_else(|| Some(container?.definition?.1))
}

fn create(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

/// Deletes what undos have kept in this folder for long enough.
pub(super) fn remove_old(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let (path, file) = entry.and_then(|it| Ok((it.path(), it.metadata()?)))?;
        if file.modified()?.elapsed().is_ok_and(|age| age > UNDONE_KEPT_FOR) {
            if file.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }?;
        }
    }
    Ok(())
}

fn bytes_below(path: &Path) -> u64 {
    let Ok(file) = path.symlink_metadata() else { return 0 };
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    file.blocks() * 512 + entries.map(|entry| bytes_below(&entry.path())).sum::<u64>()
}

impl Store {
    /// For a command, which reads what the agent has stored.
    pub fn of(data: &Path) -> Self {
        Self::with(data, ServiceMemory::read(data).into())
    }

    pub(super) fn with(data: &Path, memory: Arc<ServiceMemory>) -> Self {
        Self(data.join("changes"), memory, Arc::default())
    }

    pub(super) fn memory(&self) -> &ServiceMemory {
        &self.1
    }

    pub(super) fn services(&self) -> Services {
        self.1.ask(Watch::files)
    }

    pub(super) fn found_passwords(&self, undo: &Undo) -> BTreeSet<String> {
        self.2.lock().iter().find(|it| it.0 == *undo).map(|it| it.1.clone()).unwrap_or_default()
    }

    pub(super) fn note_passwords(&self, undo: Undo, files: BTreeSet<String>) {
        let mut all = self.2.lock();
        all.insert(0, (undo, files));
        all.truncate(FOUND_MAX);
    }

    /// Tells the watcher what differs from its own record.
    pub(super) fn tell_services(&self, all: &Services) {
        let known = self.1.ask(|it| it.names_with_files());
        for name in BTreeSet::from_iter(known.iter().chain(all.keys())) {
            if self.1.ask(|it| it.files_of(name) != all.get(name)) {
                let files = all.get(name).cloned().map(Box::new);
                self.1.tell(Input::Recorded { name: name.clone(), files });
            }
        }
    }

    /// It has a separate size limit, so it lies outside the record.
    pub(super) fn folder_of_packages(&self) -> PathBuf {
        self.0.with_file_name("packages")
    }

    /// For the temporary files of replaced containers. It has a separate size limit too.
    pub(super) fn folder_of_containers(&self) -> PathBuf {
        self.0.with_file_name("containers")
    }

    /// For the copies of SQLite files. It has a separate size limit too.
    pub(super) fn folder_of_databases(&self) -> PathBuf {
        self.0.with_file_name("databases")
    }

    pub(super) fn read<T: DeserializeOwned>(&self, name: &str) -> anyhow::Result<Option<T>> {
        let Some(bytes) = read_if_present(&self.0.join(name))? else { return Ok(None) };
        let Stored { version, value } = serde_json::from_slice(&bytes)?;
        anyhow::ensure!(version == VERSION, "it has the unknown version {version}");
        Ok(Some(value))
    }

    pub(super) fn load<T: DeserializeOwned + Default>(&self, name: &str) -> T {
        let read = self.read(name).inspect_err(|error| {
            tracing::warn!(file = %self.0.join(name).display(), %error, "the record of changes begins anew");
        });
        read.ok().flatten().unwrap_or_default()
    }

    pub(super) fn save(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        create(&self.0)?;
        let bytes = serde_json::to_vec(&Stored { version: VERSION, value })?;
        write_durably(&self.0.join(name), &bytes, PRIVATE)
    }

    /// When the history was last saved. Each load of a service does that too. `None` if it is missing.
    pub(super) fn saved_at(&self) -> Option<std::time::SystemTime> {
        self.0.join(HISTORY).metadata().and_then(|it| it.modified()).ok()
    }

    pub(super) fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.0.join(name))
    }

    /// The space that it takes on the disk.
    pub fn bytes(&self) -> u64 {
        bytes_below(&self.0)
    }

    pub(super) fn room(&self) -> u64 {
        BYTES_MAX.saturating_sub(self.bytes())
    }

    fn copy_path(&self, hash: &str) -> Option<PathBuf> {
        let is_hash = hash.len() == 64 && hash.chars().all(|c| c.is_ascii_hexdigit());
        let path = is_hash.then(|| self.0.join("copies").join(hash))?;
        Some(path.with_file_name(format!("{hash}{KEY}"))).filter(|it| it.exists()).or(Some(path))
    }

    pub(super) fn has_copy(&self, hash: &str) -> bool {
        self.copy_path(hash).is_some_and(|it| it.exists())
    }

    /// Like [`Self::copy`], but `None` for a key.
    pub(super) fn copy_unless_key(&self, hash: &str) -> Option<Vec<u8>> {
        self.copy(hash).filter(|_| self.copy_path(hash).is_some_and(|it| it.extension().is_none()))
    }

    /// `None` if it is missing or damaged.
    pub(super) fn copy(&self, hash: &str) -> Option<Vec<u8>> {
        fs::read(self.copy_path(hash)?).ok().filter(|bytes| hash_of(bytes) == hash)
    }

    /// As after a power failure. A file that needs no copy has none.
    pub(super) fn has_damaged_copy(&self, hash: &str) -> bool {
        self.has_copy(hash) && self.copy(hash).is_none()
    }

    /// Returns when these copies are on the disk.
    pub(super) fn sync_copies(&self, written: &[PathBuf]) -> io::Result<()> {
        let Some(folder) = written.first().and_then(|it| it.parent()) else { return Ok(()) };
        if written.len() > SYNCED_SINGLY_MAX {
            return Ok(rustix::fs::syncfs(fs::File::open(folder)?)?);
        }
        let mut all = written.iter().map(PathBuf::as_path).chain([folder]);
        all.try_for_each(|it| fs::File::open(it)?.sync_all())
    }

    /// Returns `false` if it doesn't fit into `room`. `written` gets the file of a new copy.
    pub(super) fn add_copy(
        &self,
        (bytes, is_key): (&[u8], bool),
        room: &mut u64,
        written: &mut Vec<PathBuf>,
    ) -> io::Result<bool> {
        let hash = hash_of(bytes);
        let Some(path) = self.copy_path(&hash).filter(|_| self.copy(&hash).is_none()) else {
            return Ok(true);
        };
        let path = if is_key { path.with_file_name(hash + KEY) } else { path };
        let size = u64::try_from(bytes.len()).unwrap_or(u64::MAX).next_multiple_of(4_096);
        let Some(left) = room.checked_sub(size) else { return Ok(false) };
        *room = left;
        create(&self.0.join("copies"))?;
        let mut file = fs::File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(PRIVATE)
            .open(&path)?;
        written.push(path);
        file.write_all(bytes).map(|()| true)
    }

    /// Removes the copies that the history doesn't need, and the oldest ones if space is short.
    pub(super) fn tidy(&self, history: &History) -> io::Result<()> {
        let (mut kept, earlier): (BTreeSet<&str>, _) = history.hashes();
        let size = |hash: &str| self.copy_path(hash).map_or(0, |path| bytes_below(&path));
        let mut total: u64 = kept.iter().map(|hash| size(hash)).sum();
        // The latest earlier versions are the way back, however large the current ones are.
        total = total.min(EARLIER_UP_TO - UNDO_BYTES_MAX);
        let spare = disk_of(&self.0)?.spare_bytes().max(UNDO_BYTES_MAX);
        let limit = EARLIER_UP_TO.min(total + spare);
        for hash in earlier {
            if !kept.contains(hash) && total + size(hash) <= limit {
                total += size(hash);
                kept.insert(hash);
            }
        }
        for entry in fs::read_dir(self.0.join("copies")).into_iter().flatten().flatten() {
            if !entry
                .file_name()
                .to_str()
                .is_some_and(|name| kept.contains(name.trim_end_matches(KEY)))
            {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    /// The content that this version needs. A version that is no file needs none.
    pub(super) fn content(&self, state: Option<&State>) -> Option<Vec<u8>> {
        state
            .filter(|it| it.kind == Kind::File)
            .map_or(Some(Vec::new()), |it| self.copy(&it.content))
    }

    /// The folders of earlier undos that must make room for this one. Fails if its versions can't be kept.
    pub(super) fn outdated_for(&self, all: &[Undo]) -> io::Result<Vec<PathBuf>> {
        let written = all.iter().filter(|undo| !undo.keeps_content());
        let states = written.flat_map(|undo| undo.good.iter().chain(&undo.replaced));
        let needed: u64 =
            states.filter_map(|it| Some(bytes_below(&self.copy_path(&it.content)?))).sum();
        if needed > UNDO_BYTES_MAX {
            return Err(io::Error::other("the files are too large"));
        }
        let (undone, mut outdated) = (self.0.join("undone"), Vec::new());
        let entries = fs::read_dir(&undone).into_iter().flatten().flatten();
        let mut by_age = BTreeSet::from_iter(entries.filter_map(|it| {
            Some((it.metadata().ok()?.modified().ok()?.elapsed().ok()?, it.path()))
        }));
        let mut total = needed + bytes_below(&undone);
        while total > UNDONE_BYTES_MAX {
            let full = || {
                io::Error::other(format!("{} is full, so move its folders away", undone.display()))
            };
            let (_, oldest) =
                by_age.pop_last().filter(|(age, _)| *age > UNDONE_KEPT_FOR).ok_or_else(full)?;
            total = total.saturating_sub(bytes_below(&oldest));
            outdated.push(oldest);
        }
        Ok(outdated)
    }

    /// Writes both versions of each path to the disk, for people. Returns their folder.
    pub(super) fn keep_versions(&self, name: &str, all: &[Undo]) -> io::Result<PathBuf> {
        self.outdated_for(all)?.iter().try_for_each(fs::remove_dir_all)?;
        let (mut folder, mut number) = (self.0.join("undone").join(name), 1);
        while folder.exists() {
            number += 1;
            folder.set_file_name(format!("{name}.{number}"));
        }
        for undo in all.iter().filter(|it| !it.keeps_content() && other_path(it).is_none()) {
            for (side, state) in [("good", &undo.good), ("replaced", &undo.replaced)] {
                let Some(hash) = state.as_ref().and_then(copy_of) else { continue };
                let missing = || io::Error::other(format!("the copy of {} is lost", undo.path));
                let bytes = self.copy(hash).ok_or_else(missing)?;
                let path = folder.join(side).join(path_of(undo.path.trim_start_matches('/')));
                create(path.parent().unwrap_or(&folder))?;
                write_durably(&path, &bytes, PRIVATE)?;
            }
        }
        create(&folder)?;
        write_durably(
            &folder.join("owners-and-modes.json"),
            &serde_json::to_vec_pretty(all)?,
            PRIVATE,
        )?;
        rustix::fs::syncfs(fs::File::open(&folder)?)?;
        Ok(folder)
    }
}
