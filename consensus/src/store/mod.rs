//! The durable store of a Raft member, and its recovery after a crash.
//!
//! ```text
//! <dir>.lock                  held while the store is open
//! <dir>/FORMAT                the format version; a newer store is refused, never changed
//! <dir>/witness               the checkpoint: what this member has acknowledged
//! <dir>/wal                   the write-ahead log: entries since the checkpoint
//! <dir>/log/                  sled: the log, the vote and the commit index
//! <dir>/snapshots/            the last snapshot
//! <dir>.quarantine-<n>        stores that could not be trusted
//! ```
//!
//! Opening the store reads all of it and compares it with the checkpoint. If anything is wrong, the
//! whole directory is quarantined, and a new store with a new id is created. The group then treats
//! this peer as a new member.
//!
//! Errors of the operating system, such as a full disk or a missing permission, do not lead to
//! quarantine. The store may be intact, so it stays in place until it can be read. A bad sector counts
//! as damage, but only after a test write has shown that the rest of the disk works.

pub(crate) mod durable_checkpoint;
pub(crate) mod encoding;
pub(crate) mod error;
pub(crate) mod extent;
pub(crate) mod files;
pub(crate) mod format;
mod group_commit;
pub(crate) mod log;
pub(crate) mod salvage;
pub(crate) mod sled_log;
pub(crate) mod snapshot;
pub(crate) mod verify;
pub(crate) mod write_ahead;
pub(crate) mod writer;

#[cfg(test)]
mod crash_tests;
#[cfg(test)]
mod tests;

use crate::{disk_hook::Disk, options::Options, state_machine::Machine};
use durable_checkpoint::{Checkpoint, DurableState};
use error::{Fault, guarded};
use extent::SharedExtent;
use files::LogFiles;
use log::Log;
use protocol_types::id::{PeerId, RaftId};
use std::{
    fs::{self, File, TryLockError},
    io::{self, Write},
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};
use write_ahead::WriteAhead;
use writer::Writer;

/// How long to wait for another handle or process to release the store.
const LOCK_WAIT: Duration = Duration::from_secs(5);
const LOCK_PAUSE: Duration = Duration::from_millis(20);
/// How much disk space must be free to open the store. On opening, sled extends its file in
/// segments of 512 KiB, and panics if it cannot.
const ROOM_BYTES: usize = 1 << 20;

/// The data for one write of the free-space check.
const ROOM_PIECE: [u8; 16 << 10] = [0xa5; 16 << 10];

/// The state of the store when it was opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Opening {
    /// There was no store. A new one was created.
    Fresh,
    /// The store existed, and all of it could be read.
    Resumed,
    /// The store could not be trusted and was moved to `moved_to`. A new store with a new id
    /// replaces it. The peer must be added to the group again, first as a learner.
    Quarantined { why: String, moved_to: PathBuf },
}

/// Why a store could not be opened. The store was not changed.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// A newer version of Hearten wrote the store.
    #[error(
        "the store in {} has format {found}, but this build reads only up to {supported}: run the version that wrote it, or a newer one",
        dir.display()
    )]
    NewerFormat {
        dir: PathBuf,
        found: u32,
        /// The newest format that this build can read.
        supported: u32,
    },
    #[error("the store in {} belongs to host {found}, not to {me}", dir.display())]
    OtherPeer { dir: PathBuf, found: PeerId, me: PeerId },
    #[error("the store in {} is in use: {why}", dir.display())]
    Busy { dir: PathBuf, why: String },
    /// The operating system returned an error. After [`io::ErrorKind::StorageFull`], the caller can
    /// try again later.
    #[error("the store in {} cannot be used: {doing}: {error}", dir.display())]
    Refused { dir: PathBuf, doing: String, error: String, kind: io::ErrorKind },
    /// Only with [`Options::keeps_damaged_store`].
    #[error("the store in {} is damaged: {why}", dir.display())]
    Damaged { dir: PathBuf, why: String },
    #[error("invalid settings of the Raft group: {0}")]
    Options(String),
    /// Raft could not read the store or did not accept its content.
    #[error("the group could not be started: {0}")]
    Raft(String),
}

#[derive(Debug)]
pub(crate) struct Store {
    pub(crate) raft_id: RaftId,
    pub(crate) log: Log,
    pub(crate) machine: Machine,
    pub(crate) opening: Opening,
}

/// Opens the store in `dir`. This call blocks.
pub(crate) fn open(dir: &Path, me: PeerId, options: &Options) -> Result<Store, OpenError> {
    open_with(dir, me, true, options)
}

fn open_with(dir: &Path, me: PeerId, strict: bool, options: &Options) -> Result<Store, OpenError> {
    let reported = |fault: Fault| open_error(dir, fault);
    if let Some(parent) = dir.parent() {
        fs::create_dir_all(parent)
            .map_err(|error| reported(Fault::io("creating the directory", &error)))?;
    }
    let lock = Arc::new(lock(dir)?);
    room(dir).map_err(reported)?;
    let mut opening = Opening::Resumed;
    if is_absent(dir).map_err(reported)? {
        create(dir, me).map_err(reported)?;
        opening = Opening::Fresh;
    }
    let first = match format::read(dir) {
        Ok(found) if found > format::VERSION => {
            let dir = dir.to_owned();
            return Err(OpenError::NewerFormat { dir, found, supported: format::VERSION });
        }
        Ok(_) => when_released(|| load(dir, strict, &lock, options.disk.as_ref())),
        Err(fault) => Err(fault),
    };
    let (promises, log, machine) = match first {
        Ok(loaded) => loaded,
        Err(Fault::Damage(why)) if options.keeps_damaged_store => {
            return Err(OpenError::Damaged { dir: dir.to_owned(), why });
        }
        Err(Fault::Damage(why)) => {
            let moved_to = set_aside(dir).map_err(reported)?;
            tracing::error!(
                %why,
                moved_to = %moved_to.display(),
                "the store cannot be trusted and was set aside; this host starts with a new store, as a learner"
            );
            create(dir, me).map_err(reported)?;
            opening = Opening::Quarantined { why, moved_to };
            load(dir, strict, &lock, options.disk.as_ref()).map_err(reported)?
        }
        Err(fault @ (Fault::Refused { .. } | Fault::Busy(_) | Fault::GivenUp(_))) => {
            return Err(reported(fault));
        }
    };
    if promises.peer == me {
        Ok(Store { raft_id: promises.raft_id, log, machine, opening })
    } else {
        Err(OpenError::OtherPeer { dir: dir.to_owned(), found: promises.peer, me })
    }
}

fn open_error(dir: &Path, fault: Fault) -> OpenError {
    let dir = dir.to_owned();
    match fault {
        Fault::Busy(why) => OpenError::Busy { dir, why },
        Fault::Refused { doing, error, kind } => OpenError::Refused { dir, doing, error, kind },
        Fault::Damage(error) | Fault::GivenUp(error) => OpenError::Refused {
            dir,
            doing: "preparing it".to_owned(),
            error,
            kind: io::ErrorKind::Other,
        },
    }
}

/// Retries while sled holds its own lock. sled's threads can hold it a little longer than we hold
/// ours.
fn when_released<T>(mut open: impl FnMut() -> Result<T, Fault>) -> Result<T, Fault> {
    let since = Instant::now();
    loop {
        match open() {
            Err(Fault::Busy(_)) if since.elapsed() < LOCK_WAIT => thread::sleep(LOCK_PAUSE),
            loaded => return loaded,
        }
    }
}

fn load(
    dir: &Path,
    strict: bool,
    lock: &Arc<File>,
    disk: Option<&Arc<dyn Disk>>,
) -> Result<(DurableState, Log, Machine), Fault> {
    let (files, machine) = guarded("opening the store", || load_files(dir, strict, lock))?;
    let promises = files.witness.promises().clone();
    let (sled_log, extent) = (Arc::clone(&files.sled_log), files.extent.clone());
    let orders = Writer::start(files, disk.cloned(), machine.full_disk())?;
    Ok((promises, Log::new(sled_log, extent, orders), machine))
}

fn load_files(dir: &Path, strict: bool, lock: &Arc<File>) -> Result<(LogFiles, Machine), Fault> {
    let witness = Checkpoint::open(dir)?;
    let promises = witness.promises();
    let (wal, records) = WriteAhead::open(dir, promises.raft_id, promises.wal_since)?;
    let (snapshots, stored) = snapshot::Snapshots::open(&dir.join("snapshots"))?;
    let (log, lock) = (dir.join("log"), Arc::clone(lock));
    let sled_log = if log.is_dir() && is_absent(&log)? {
        sled_log::SledLog::unused(&log, (promises.raft_id, promises.peer), strict, lock)
    } else {
        sled_log::SledLog::open(&log, strict, lock)?
    };
    sled_log::sync_dir(dir)?;
    let snapshot_end = stored.as_ref().and_then(|stored| stored.meta.last_log_id);
    let extent = SharedExtent::default();
    *extent.lock() = verify::examine(&sled_log, promises, snapshot_end)?;
    let machine = Machine::new(Arc::new(snapshots), stored.as_ref())?;
    let mut files = LogFiles { sled_log: Arc::new(sled_log), witness, wal, extent };
    files.replay(records)?;
    Ok((files, machine))
}

fn is_absent(dir: &Path) -> Result<bool, Fault> {
    match fs::read_dir(dir) {
        Ok(mut names) => Ok(names.next().is_none()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(Fault::io("reading the directory", &error)),
    }
}

/// Creates an empty store under a temporary name and then renames it. After a crash, there is
/// either a complete store or none.
fn create(dir: &Path, me: PeerId) -> Result<(), Fault> {
    let aside = beside(dir, "new");
    let doing = || format!("creating {}", aside.display());
    if aside.exists() {
        fs::remove_dir_all(&aside).map_err(|error| Fault::io(doing(), &error))?;
    }
    fs::create_dir_all(aside.join("snapshots")).map_err(|error| Fault::io(doing(), &error))?;
    fs::create_dir_all(aside.join("log")).map_err(|error| Fault::io(doing(), &error))?;
    format::write(&aside, format::VERSION)?;
    let raft_id = RaftId(rand::random());
    let empty = DurableState { raft_id, peer: me, vote: None, last: None, wal_since: 0 };
    Checkpoint::create(&aside, empty)?;
    WriteAhead::create(&aside, raft_id)?;
    // The write-ahead log may have taken the space that sled needs.
    room(dir)?;
    sled_log::sync_dir(&aside)?;
    fs::rename(&aside, dir).map_err(|error| Fault::io(doing(), &error))?;
    sync_parent(dir)
}

/// Sets a closed store aside, because it is an old copy. The next start creates a new one with a new
/// id. Returns its new path, or `None` if there is no store.
///
/// # Errors
/// [`OpenError`] if the store is in use or cannot be renamed.
pub fn quarantine(dir: &Path) -> Result<Option<PathBuf>, OpenError> {
    let reported = |fault: Fault| open_error(dir, fault);
    if is_absent(dir).map_err(reported)? {
        return Ok(None);
    }
    let _lock = lock(dir)?;
    set_aside(dir).map(Some).map_err(reported)
}

/// Renames the store to the first free quarantine name.
fn set_aside(dir: &Path) -> Result<PathBuf, Fault> {
    let mut number = 1;
    let moved_to = loop {
        let name = beside(dir, &format!("quarantine-{number}"));
        if !name.exists() {
            break name;
        }
        number += 1;
    };
    fs::rename(dir, &moved_to)
        .map_err(|error| Fault::io(format!("setting aside {}", dir.display()), &error))?;
    sync_parent(dir)?;
    Ok(moved_to)
}

fn beside(dir: &Path, ending: &str) -> PathBuf {
    let mut name = dir.as_os_str().to_owned();
    name.push(".");
    name.push(ending);
    PathBuf::from(name)
}

fn sync_parent(dir: &Path) -> Result<(), Fault> {
    match dir.parent() {
        Some(parent) if parent.as_os_str().is_empty() => sled_log::sync_dir(Path::new(".")),
        Some(parent) => sled_log::sync_dir(parent),
        None => Ok(()),
    }
}

fn lock(dir: &Path) -> Result<File, OpenError> {
    let path = beside(dir, "lock");
    let reported = |error: io::Error| open_error(dir, Fault::io("locking the store", &error));
    let file =
        File::options().write(true).create(true).truncate(false).open(path).map_err(reported)?;
    let since = Instant::now();
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::Error(error)) => return Err(reported(error)),
            Err(TryLockError::WouldBlock) if since.elapsed() < LOCK_WAIT => {
                thread::sleep(LOCK_PAUSE);
            }
            Err(TryLockError::WouldBlock) => {
                let why = "another process holds its lock".to_owned();
                return Err(OpenError::Busy { dir: dir.to_owned(), why });
            }
        }
    }
}

/// Writes in small pieces. After a large buffer is freed, the allocator may place later
/// allocations, such as sled's buffers, where their memory cannot be returned to the system.
fn fill(path: &Path) -> io::Result<()> {
    let mut file = File::create(path)?;
    for _ in 0..ROOM_BYTES / ROOM_PIECE.len() {
        file.write_all(&ROOM_PIECE)?;
    }
    file.sync_all()
}

/// Checks that the disk has enough free space. sled panics on a full disk just as on a damaged
/// store, so the two must be told apart first.
fn room(dir: &Path) -> Result<(), Fault> {
    let path = beside(dir, "room");
    let tried = fill(&path);
    let removed = fs::remove_file(&path);
    tried.and(removed).map_err(|error| Fault::io("checking for free disk space", &error))
}
