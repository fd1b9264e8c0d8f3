//! The data directory: all files of a host. Only one agent can use it at a time.
//!
//! It records the format of its mesh, so that an older release refuses its files. The lock belongs
//! to the kernel and ends with the process, so nothing needs to be cleaned up after a crash.

use crate::{SetupError, release::Release, spare_copy};
use node_disk::durable_file;
use node_net::identity::PeerKey;
use protocol::{record::trust_document::TrustChain, types::format::Format};
use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
    process::{Pid, test_kill_process},
};
use std::{
    fs::{File, OpenOptions},
    io::{Read, Seek, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

pub const DEFAULT: &str = "/var/lib/hearten";

/// If an agent is killed while it starts a program, that child holds the lock for a moment.
const CHILD_WAIT: Duration = Duration::from_secs(5);
const CHILD_PAUSE: Duration = Duration::from_millis(20);

/// The data directory, locked as long as this value exists.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    _lock: Lock,
}

#[derive(Debug)]
struct Lock(File);

/// Closing the file is not enough while a new child process still has a copy of it.
impl Drop for Lock {
    fn drop(&mut self) {
        if let Err(error) = flock(&self.0, FlockOperation::Unlock) {
            tracing::debug!(%error, "the lock of the data directory ends with its file");
        }
    }
}

impl DataDir {
    /// Creates the directory if it is missing, locks it and checks its format.
    ///
    /// # Errors
    /// [`SetupError::InUse`], [`SetupError::OtherFormat`] or a file error.
    pub fn create(path: &Path) -> Result<Self, SetupError> {
        durable_file::create_private_dir(path).map_err(SetupError::file(path))?;
        let lock = Lock(lock(path)?);
        if config_path(path).exists() {
            Self::repair(path)?;
        }
        if format_of(path)?.is_none() {
            raise_format(path, Format::OLDEST)?;
        }
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    /// Locks the directory of a host that has founded or joined a mesh.
    ///
    /// # Errors
    /// [`SetupError::NotAPeer`] if it has not; otherwise as [`Self::create`].
    pub fn open(path: &Path) -> Result<Self, SetupError> {
        let not_a_peer = || SetupError::NotAPeer { path: path.to_owned() };
        if !config_path(path).try_exists().map_err(SetupError::file(path))? {
            return Err(not_a_peer());
        }
        let lock = Lock(lock(path)?);
        Self::repair(path)?;
        format_of(path)?.ok_or_else(not_a_peer)?;
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    /// Restores damaged files from their copies. A directory of another format stays unchanged.
    pub(super) fn repair(path: &Path) -> Result<(), SetupError> {
        if let Err(other @ SetupError::OtherFormat { .. }) = format_of(path) {
            return Err(other);
        }
        spare_copy::repair(&path.join("FORMAT"), |bytes| parse_format(bytes).is_some())?;
        spare_copy::repair(&host_key_path(path), |bytes| {
            str::from_utf8(bytes).is_ok_and(|pem| PeerKey::from_pem(pem).is_ok())
        })?;
        spare_copy::repair(&trust_path(path), |bytes| {
            durable_file::unseal::<TrustChain>(bytes).is_some()
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn is_a_peer(&self) -> bool {
        // The configuration is written last, so its presence means that the setup is complete.
        config_path(&self.path).exists()
    }
}

pub fn config_path(data: &Path) -> PathBuf {
    data.join("hearten.toml")
}

/// The default path of the host's secrets.
pub fn secrets_path(data: &Path) -> PathBuf {
    data.join("secrets.toml")
}

/// The founding record, which the agent commits at its first start.
pub fn founding_path(data: &Path) -> PathBuf {
    data.join("founding")
}

/// The Raft store.
pub fn store_path(data: &Path) -> PathBuf {
    data.join("raft")
}

pub fn trust_path(data: &Path) -> PathBuf {
    data.join("trust")
}

/// The key of this host.
pub fn host_key_path(data: &Path) -> PathBuf {
    data.join("host.key")
}

/// An optional place for the operator's key. By default, it is in the home directory.
pub fn operator_key_path(data: &Path) -> PathBuf {
    data.join("operator.key")
}

/// The control socket of the agent.
pub fn control_path(data: &Path) -> PathBuf {
    data.join("control.sock")
}

/// Records that the mesh uses this format, unless a newer one is recorded.
pub fn raise_format(data: &Path, format: Format) -> Result<(), SetupError> {
    if format_of(data)? >= Some(format.0) {
        return Ok(());
    }
    spare_copy::write(&data.join("FORMAT"), format_text(format.0).as_bytes())
}

/// Whether only a later release can read this directory.
pub fn has_newer_format(data: &Path) -> bool {
    matches!(format_of(data), Err(SetupError::OtherFormat { found, known, .. }) if found > known)
}

fn format_of(data: &Path) -> Result<Option<u32>, SetupError> {
    let path = data.join("FORMAT");
    let Some(bytes) = durable_file::read_if_present(&path).map_err(SetupError::file(&path))? else {
        return Ok(None);
    };
    let reason = "copy this file from another host of the mesh".to_owned();
    let found = parse_format(&bytes).ok_or(SetupError::Damaged { path, reason })?;
    let release = Release::own();
    if !release.supports(Format(found)) {
        let known = release.newest_format.0;
        return Err(SetupError::OtherFormat { path: data.to_owned(), found, known });
    }
    Ok(Some(found))
}

/// The number has a checksum, so that a damaged digit is not mistaken for another format.
fn format_text(format: u32) -> String {
    format!("{format} crc={:08x}\n", crc32fast::hash(&format.to_be_bytes()))
}

fn parse_format(bytes: &[u8]) -> Option<u32> {
    let text = str::from_utf8(bytes).ok()?;
    let found = text.split_whitespace().next()?.parse().ok()?;
    // The first formats had no checksum.
    (text == format_text(found) || text == format!("{found}\n")).then_some(found)
}

fn lock(data: &Path) -> Result<File, SetupError> {
    let since = Instant::now();
    lock_after_children(data, || {
        std::thread::sleep(CHILD_PAUSE);
        since.elapsed() < CHILD_WAIT
    })
}

/// While the agent of the lock is gone, this tries again as long as `wait` returns true.
fn lock_after_children(data: &Path, mut wait: impl FnMut() -> bool) -> Result<File, SetupError> {
    loop {
        match try_lock(data) {
            Err(SetupError::InUse { pid, .. }) if is_gone(&pid) && wait() => {}
            result => return result,
        }
    }
}

fn is_gone(pid: &str) -> bool {
    let pid = pid.parse().ok().filter(|raw| *raw > 0).and_then(Pid::from_raw);
    pid.is_some_and(|pid| test_kill_process(pid) == Err(Errno::SRCH))
}

fn try_lock(data: &Path) -> Result<File, SetupError> {
    let path = data.join("lock");
    let mut file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(durable_file::PRIVATE)
        .open(&path)
        .map_err(SetupError::file(&path))?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => {}
        Err(Errno::WOULDBLOCK) => {
            let mut pid = String::new();
            let read = file.read_to_string(&mut pid);
            let known = read.is_ok() && !pid.trim().is_empty();
            let pid = if known { pid.trim().to_owned() } else { "unknown".to_owned() };
            return Err(SetupError::InUse { path: data.to_owned(), pid });
        }
        Err(error) => return Err(SetupError::File { path, source: error.into() }),
    }
    let written = file
        .set_len(0)
        .and_then(|()| file.rewind())
        .and_then(|()| writeln!(file, "{}", std::process::id()));
    match written {
        // The process ID only improves a message, so the lock works without it.
        Err(error) if durable_file::is_full(&error) => Ok(file),
        written => written.map(|()| file).map_err(SetupError::file(&path)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn data_directory_is_private_and_locked_by_one_agent() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("data");
        let first = DataDir::create(&path).unwrap();
        let mode = std::fs::metadata(&path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode, 0o700);
        let refusal = DataDir::create(&path).unwrap_err().to_string();
        let pid = std::process::id();
        assert!(refusal.contains(&format!("in use by another agent (pid {pid})")), "{refusal}");
        let _of_child = first._lock.0.try_clone().unwrap();
        drop(first);
        assert!(DataDir::create(&path).is_ok(), "the lock goes with its holder");
    }

    #[test]
    fn lock_waits_for_the_child_of_a_dead_agent_but_not_for_a_running_one() {
        let folder = tempfile::tempdir().unwrap();
        let mut holder = Some(try_lock(folder.path()).unwrap());
        let refused = lock_after_children(folder.path(), || panic!("its agent runs"));
        assert!(matches!(refused, Err(SetupError::InUse { .. })), "{refused:?}");

        // Linux gives no process this ID.
        std::fs::write(folder.path().join("lock"), format!("{}\n", i32::MAX)).unwrap();
        let refused = lock_after_children(folder.path(), || false);
        assert!(matches!(refused, Err(SetupError::InUse { .. })), "{refused:?}");
        let locked = lock_after_children(folder.path(), || {
            drop(holder.take());
            true
        });
        assert!(locked.is_ok(), "{locked:?}");
    }

    #[test]
    fn data_directory_with_another_format_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        drop(DataDir::create(folder.path()).unwrap());
        for other in [Format::OLDEST.0 - 1, Format::NEWEST.0 + 1] {
            std::fs::write(folder.path().join("FORMAT"), format!("{other}\n")).unwrap();
            let refusal = DataDir::create(folder.path()).unwrap_err();
            assert!(
                matches!(refusal, SetupError::OtherFormat { found, .. } if found == other),
                "{refusal}"
            );
        }
        std::fs::write(folder.path().join("FORMAT"), "new\n").unwrap();
        assert!(matches!(DataDir::create(folder.path()), Err(SetupError::Damaged { .. })));
    }

    #[test]
    fn data_directory_without_a_config_cannot_be_opened() {
        let folder = tempfile::tempdir().unwrap();
        assert!(matches!(DataDir::open(folder.path()), Err(SetupError::NotAPeer { .. })));
        drop(DataDir::create(folder.path()).unwrap());
        assert!(matches!(DataDir::open(folder.path()), Err(SetupError::NotAPeer { .. })));
        std::fs::write(config_path(folder.path()), "").unwrap();
        assert!(DataDir::open(folder.path()).is_ok());
    }
}
