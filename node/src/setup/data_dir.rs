//! The data directory: all files of a host. Only one agent can use it at a time.
//!
//! It records its format, so that an agent refuses the files of another version. The lock belongs
//! to the kernel and ends with the process, so nothing needs to be cleaned up after a crash.

use super::SetupError;
use crate::durable_file;
use rustix::fs::{FlockOperation, flock};
use std::{
    fs::{File, OpenOptions},
    io::{Read, Seek, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

/// The format that this version reads and writes. Increase it whenever the encoding of a stored type
/// changes, for example of a document.
pub const FORMAT: u32 = 3;

pub const DEFAULT: &str = "/var/lib/hearten";

/// The data directory, locked as long as this value exists.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    /// Closing this file releases the lock.
    _lock: File,
}

impl DataDir {
    /// Creates the directory if it is missing, locks it and checks its format.
    ///
    /// # Errors
    /// [`SetupError::InUse`], [`SetupError::OtherFormat`] or a file error.
    pub fn create(path: &Path) -> Result<Self, SetupError> {
        durable_file::create_private_dir(path).map_err(SetupError::file(path))?;
        let lock = lock(path)?;
        if format_of(path)?.is_none() {
            let format = path.join("FORMAT");
            durable_file::write_durably(&format, format!("{FORMAT}\n").as_bytes(), 0o644)
                .map_err(SetupError::file(&format))?;
        }
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    /// Locks the directory of a host that has founded or joined a mesh.
    ///
    /// # Errors
    /// [`SetupError::NotAPeer`] if it has not; otherwise as [`Self::create`].
    pub fn open(path: &Path) -> Result<Self, SetupError> {
        if format_of(path)?.is_none() || !config_path(path).exists() {
            return Err(SetupError::NotAPeer { path: path.to_owned() });
        }
        Ok(Self { path: path.to_owned(), _lock: lock(path)? })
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

/// The operator's key. Only the first host of a mesh has it.
pub fn operator_key_path(data: &Path) -> PathBuf {
    data.join("operator.key")
}

/// The control socket of the agent.
pub fn control_path(data: &Path) -> PathBuf {
    data.join("control.sock")
}

fn format_of(data: &Path) -> Result<Option<u32>, SetupError> {
    let path = data.join("FORMAT");
    let Some(bytes) = durable_file::read_if_present(&path).map_err(SetupError::file(&path))? else {
        return Ok(None);
    };
    let text = String::from_utf8_lossy(&bytes);
    match text.trim().parse::<u32>() {
        Ok(found) if found != FORMAT => {
            Err(SetupError::OtherFormat { path: data.to_owned(), found, known: FORMAT })
        }
        Ok(found) => Ok(Some(found)),
        Err(error) => Err(SetupError::Damaged { path, reason: error.to_string() }),
    }
}

fn lock(data: &Path) -> Result<File, SetupError> {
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
        Err(rustix::io::Errno::WOULDBLOCK) => {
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
        Err(error) if error.kind() == std::io::ErrorKind::StorageFull => Ok(file),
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
        drop(first);
        assert!(DataDir::create(&path).is_ok(), "the lock goes with its holder");
    }

    #[test]
    fn data_directory_with_another_format_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        drop(DataDir::create(folder.path()).unwrap());
        for other in [FORMAT - 1, FORMAT + 1] {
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
