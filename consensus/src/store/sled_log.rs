//! The sled tree with the log, the vote and the commit index. This is the only module that calls
//! sled.

use crate::{
    raft_types::LogEntry,
    store::{
        encoding::{self, Assembly, Key, Meta},
        error::Fault,
    },
};
use protocol_types::{
    codec,
    id::{PeerId, RaftId},
};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    fs::{File, OpenOptions, TryLockError},
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

/// sled's page cache. It can be small, because mostly the end of the log is read.
const CACHE_BYTES: u64 = 1 << 20;
/// About how many keys are removed in one batch.
const REMOVED_TOGETHER: usize = 512;

#[derive(Debug)]
pub(crate) struct SledLog {
    /// Empty until the first write to a new store. Most hosts never join the group. They don't need
    /// sled's seven threads, which wake up every second.
    tree: OnceLock<Tree>,
    dir: PathBuf,
    /// The owner of a new store.
    identity: Option<(RaftId, PeerId)>,
    strict: bool,
    /// Dropped last, so that the store cannot be opened again while sled is still working.
    _lock: Arc<File>,
}

/// On a full disk, the log must still take the incident about that, its approval and its cleanup.
const SPARE_BYTES: u64 = 4 << 20;

/// The sled tree and a file descriptor for syncing its file.
#[derive(Debug)]
struct Tree {
    db: sled::Db,
    durable: File,
}

#[derive(Debug, Default)]
pub(crate) struct Changes(sled::Batch);

impl Changes {
    pub(crate) fn set<T: Serialize>(&mut self, meta: Meta, value: &T) -> Result<(), Fault> {
        let key = meta.key();
        self.0.insert(&key, encoding::seal(&key, &codec::encode(value))?);
        Ok(())
    }

    pub(crate) fn entry(&mut self, index: u64, bytes: &[u8]) -> Result<(), Fault> {
        for (key, sealed) in encoding::parts(index, bytes)? {
            self.0.insert(&key, sealed);
        }
        Ok(())
    }
}

impl Tree {
    fn open(dir: &Path) -> Result<Self, Fault> {
        check_unlocked(dir)?;
        let db = sled::Config::new()
            .path(dir)
            .cache_capacity(CACHE_BYTES)
            // Only `barrier` makes data durable, never a timer.
            .flush_every_ms(None)
            .open()
            .map_err(|error| {
                check_unlocked(dir).err().unwrap_or_else(|| Fault::sled("opening sled", error))
            })?;
        let durable = OpenOptions::new()
            .read(true)
            .write(true)
            .open(dir.join("db"))
            .map_err(|error| Fault::io("opening sled's file", &error))?;
        // sled creates its files only once, but a crash may have followed before their names were
        // durable.
        sync_dir(dir)?;
        Ok(Self { db, durable })
    }
}

/// sled reports a locked file like a damaged one, so this tries its lock first. A free lock stays free,
/// because only the holder of the store's own lock opens sled.
fn check_unlocked(dir: &Path) -> Result<(), Fault> {
    let failed = |error| Fault::io("testing the lock of sled's file", &error);
    let file = match File::open(dir.join("db")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        opened => opened.map_err(failed)?,
    };
    match file.try_lock() {
        // A child process can share the descriptor for a moment, so closing it is not enough.
        Ok(()) => file.unlock().map_err(failed),
        Err(TryLockError::WouldBlock) => Err(Fault::Busy("sled's file is locked".to_owned())),
        Err(TryLockError::Error(error)) => Err(failed(error)),
    }
}

impl SledLog {
    /// Opens or creates the tree in `dir`. If `strict`, a log with gaps is an error.
    pub(crate) fn open(dir: &Path, strict: bool, lock: Arc<File>) -> Result<Self, Fault> {
        let tree = OnceLock::from(Tree::open(dir)?);
        Ok(Self { tree, dir: dir.to_owned(), identity: None, strict, _lock: lock })
    }

    /// Like [`open`](Self::open), for an empty directory. The first write creates the tree.
    pub(crate) fn unused(
        dir: &Path,
        identity: (RaftId, PeerId),
        strict: bool,
        lock: Arc<File>,
    ) -> Self {
        let (dir, identity) = (dir.to_owned(), Some(identity));
        Self { tree: OnceLock::new(), dir, identity, strict, _lock: lock }
    }

    pub(crate) fn is_unused(&self) -> bool {
        self.tree.get().is_none()
    }

    /// Creates the tree if necessary. Only the writer of the store may call this.
    fn writable(&self) -> Result<&Tree, Fault> {
        if let Some(tree) = self.tree.get() {
            return Ok(tree);
        }
        let created = Tree::open(&self.dir)?;
        let tree = self.tree.get_or_init(|| created);
        self.identity.map_or(Ok(()), |identity| self.claim(identity))?;
        Ok(tree)
    }

    /// Records durably to which store an empty tree belongs.
    pub(crate) fn claim(&self, identity: (RaftId, PeerId)) -> Result<(), Fault> {
        let mut changes = Changes::default();
        changes.set(Meta::Identity, &identity)?;
        self.apply(changes)?;
        self.barrier()
    }

    /// Makes all changes durable. sled's flush only starts the writing (`sync_file_range`). Our own
    /// `fdatasync` makes the data and the file's length safe.
    pub(crate) fn barrier(&self) -> Result<(), Fault> {
        let Tree { db, durable } = self.writable()?;
        db.flush().map_err(|error| Fault::sled("flushing sled", error))?;
        durable.sync_data().map_err(|error| Fault::io("syncing sled's file", &error))?;
        if let Err(error) = node_disk::durable_file::set_space_aside(durable, SPARE_BYTES) {
            tracing::trace!(%error, "no further space is set aside for the log");
        }
        Ok(())
    }

    /// Applies changes atomically. They are readable when this returns, but not yet durable.
    pub(crate) fn apply(&self, changes: Changes) -> Result<(), Fault> {
        let db = &self.writable()?.db;
        db.apply_batch(changes.0).map_err(|error| Fault::sled("writing to sled", error))
    }

    pub(crate) fn meta<T: DeserializeOwned>(&self, meta: Meta) -> Result<Option<T>, Fault> {
        let Some(Tree { db, .. }) = self.tree.get() else { return Ok(None) };
        let sealed = db.get(meta.key()).map_err(|error| Fault::sled("reading from sled", error))?;
        sealed.map(|sealed| decode_meta(meta, &sealed)).transpose()
    }

    /// Reads the entries in `range`, in order, and stops after about `bytes_max` bytes. Returns at
    /// least one entry if there is any. A gap is an error.
    pub(crate) fn entries(
        &self,
        range: Range<u64>,
        bytes_max: usize,
    ) -> Result<Vec<LogEntry>, Fault> {
        let mut found = Vec::new();
        let mut bytes_read = 0;
        let keys = encoding::entry_key(range.start, 0)..encoding::entry_key(range.end, 0);
        let mut assembly = Assembly::default();
        for pair in self.tree.get().map(|tree| tree.db.range(keys)).into_iter().flatten() {
            let (key, sealed) = pair.map_err(|error| Fault::sled("reading from sled", error))?;
            let Key::Entry { index, part } = Key::parse(&key)? else { continue };
            let Some((index, bytes)) = assembly.add(&key, index, part, &sealed)? else { continue };
            let entry = decode_entry(index, &bytes)?;
            let before = found.last().map(|last: &LogEntry| last.log_id.index);
            if self.strict && before.is_some_and(|before| before + 1 != index) {
                return Err(Fault::damage(format!("the log has a gap before entry {index}")));
            }
            found.push(entry);
            bytes_read += bytes.len();
            if bytes_read >= bytes_max {
                return Ok(found);
            }
        }
        assembly.finish()?;
        Ok(found)
    }

    /// Removes entries, either from the highest or from the lowest, so that a crash leaves no gap.
    /// `changes` are applied together with the first removals.
    pub(crate) fn remove(
        &self,
        range: Range<u64>,
        highest_first: bool,
        changes: Changes,
    ) -> Result<(), Fault> {
        let keys = encoding::entry_key(range.start, 0)..encoding::entry_key(range.end, 0);
        let mut doomed = self
            .writable()?
            .db
            .range(keys)
            .keys()
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| Fault::sled("reading from sled", error))?;
        if highest_first {
            doomed.reverse();
        }
        // A sled batch is one atomic change, and its size would grow with the log. So the keys are
        // removed in groups. The parts of one entry stay in the same group.
        let mut batch = changes.0;
        let mut grouped = 0;
        for entry in doomed.chunk_by(|one, other| one.get(..9) == other.get(..9)) {
            for key in entry {
                batch.remove(key);
            }
            grouped += entry.len();
            if grouped >= REMOVED_TOGETHER {
                grouped = 0;
                self.apply(Changes(std::mem::take(&mut batch)))?;
            }
        }
        self.apply(Changes(batch))
    }

    /// Reads and verifies every record.
    pub(crate) fn read_through(
        &self,
        mut entry: impl FnMut(LogEntry) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let mut assembly = Assembly::default();
        for pair in self.tree.get().into_iter().flat_map(|tree| tree.db.iter()) {
            let (key, sealed) = pair.map_err(|error| Fault::sled("reading from sled", error))?;
            match Key::parse(&key)? {
                Key::Meta(_) => drop(encoding::unseal(&key, &sealed)?),
                Key::Entry { index, part } => {
                    if let Some((index, bytes)) = assembly.add(&key, index, part, &sealed)? {
                        entry(decode_entry(index, &bytes)?)?;
                    }
                }
            }
        }
        assembly.finish()
    }

    /// Whether a log with gaps is an error. Only openraft's test suite writes such logs.
    pub(crate) const fn is_strict(&self) -> bool {
        self.strict
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tree.get().is_none_or(|tree| tree.db.is_empty())
    }
}

fn decode_meta<T: DeserializeOwned>(meta: Meta, sealed: &[u8]) -> Result<T, Fault> {
    let body = encoding::unseal(&meta.key(), sealed)?;
    codec::decode(body).map_err(|error| Fault::damage(format!("reading {meta:?}: {error}")))
}

pub(crate) fn decode_entry(index: u64, bytes: &[u8]) -> Result<LogEntry, Fault> {
    let entry: LogEntry = codec::decode(bytes)
        .map_err(|error| Fault::damage(format!("reading entry {index}: {error}")))?;
    if entry.log_id.index == index {
        Ok(entry)
    } else {
        Err(Fault::damage(format!("entry {} is stored under index {index}", entry.log_id.index)))
    }
}

pub(crate) fn sync_dir(dir: &Path) -> Result<(), Fault> {
    File::open(dir)
        .and_then(|dir| dir.sync_all())
        .map_err(|error| Fault::io(format!("syncing {}", dir.display()), &error))
}
