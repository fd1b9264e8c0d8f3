//! Atomic file writes that survive a power failure.
//!
//! The new content is written to a temporary file, synced, and renamed over the old file. Then the
//! directory is synced too. So a reader sees either the old content or the new one. The mode is set
//! before the first byte is written, so other users can never read a secret.

use protocol_types::codec;
use rustix::{
    fs::{CWD, RenameFlags},
    io::Errno,
};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    fs::{DirBuilder, File, Permissions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::Path,
    sync::{Mutex, PoisonError},
};

/// The mode of a file that only its owner may read.
pub const PRIVATE: u32 = 0o600;

/// Replaces the content of a file. After a crash, the file has either its old content or `bytes`.
/// Returns when the data is on the disk.
///
/// # Errors
/// The file system's error.
pub fn write_durably(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let folder = match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        Some(_) | None => Path::new("."),
    };
    let mut file = tempfile::Builder::new()
        .prefix(".")
        .suffix(".tmp")
        .permissions(Permissions::from_mode(PRIVATE))
        .tempfile_in(folder)
        .map_err(plain)?;
    // The umask may have changed the mode when the file was created.
    file.as_file().set_permissions(Permissions::from_mode(mode))?;
    file.write_all(bytes)?;
    file.as_file().sync_all()?;
    drop(file.persist(path).map_err(|error| error.error)?);
    File::open(folder)?.sync_all()
}

/// A file that only occupies space, for [`write_essential`].
const RESERVE: &str = "reserve";

/// Enough for about a hundred small writes, even if another program takes all space that is left.
const RESERVE_BYTES: u64 = 2 << 20;

/// Space for the metadata of a new file.
const OVERHEAD_BYTES: u64 = 16 << 10;

/// Empty files that hold inodes for [`write_essential`]. Only a file that doesn't exist yet uses one up.
const SPARES: [&str; 3] = ["reserve.1", "reserve.2", "reserve.3"];

/// Held while a spare is written.
static SPARE_TURN: Mutex<()> = Mutex::new(());

/// Occupies so much space behind the end of a file, so that it can still grow on a full disk.
///
/// # Errors
/// The file system's error. What was set aside before stays.
pub fn set_space_aside(file: &File, bytes: u64) -> io::Result<()> {
    Ok(rustix::fs::fallocate(
        file,
        rustix::fs::FallocateFlags::KEEP_SIZE,
        file.metadata()?.len(),
        bytes,
    )?)
}

/// Like [`write_durably`], but with a spare in place of a new file. The old file becomes that spare.
fn write_through_spare(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let _turn = SPARE_TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let spare = SPARES.iter().map(|it| path.with_file_name(it)).find(|it| it.exists());
    let spare = spare.ok_or(io::ErrorKind::StorageFull)?;
    let mut file = File::options().write(true).truncate(true).open(&spare)?;
    file.set_permissions(Permissions::from_mode(PRIVATE))?;
    file.write_all(bytes)?;
    file.sync_all()?;
    match rustix::fs::renameat_with(CWD, &spare, CWD, path, RenameFlags::EXCHANGE) {
        Err(Errno::NOENT | Errno::INVAL) => std::fs::rename(&spare, path)?,
        exchanged => exchanged?,
    }
    File::open(path.with_file_name("."))?.sync_all()
}

/// Occupies disk space and inodes in `folder` for [`write_essential`].
///
/// # Errors
/// The file system's error.
pub fn fill_reserve(folder: &Path) -> io::Result<()> {
    {
        let _turn = SPARE_TURN.lock().unwrap_or_else(PoisonError::into_inner);
        SPARES.iter().try_for_each(|it| File::create(folder.join(it)).map(drop))?;
    }
    let file = File::options().create(true).append(true).open(folder.join(RESERVE))?;
    let filled = rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, RESERVE_BYTES);
    if filled == Err(Errno::OPNOTSUPP) {
        // An empty file would look like a reserve that is used up.
        std::fs::remove_file(folder.join(RESERVE))?;
    }
    Ok(filled?)
}

/// Whether [`write_essential`] has used a part of the reserve.
pub fn reserve_is_used(folder: &Path) -> bool {
    std::fs::metadata(folder.join(RESERVE)).is_ok_and(|file| file.len() < RESERVE_BYTES)
}

/// Writes a private file like [`write_durably`]. On a full disk, it takes the space and the inode from the reserve
/// in the same directory.
///
/// # Errors
/// The file system's error.
pub fn write_essential(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let needed = u64::try_from(bytes.len()).unwrap_or(u64::MAX).saturating_add(OVERHEAD_BYTES);
    loop {
        let written = write_durably(path, bytes, PRIVATE).or_else(|error| {
            if is_full(&error) { write_through_spare(path, bytes) } else { Err(error) }
        });
        let full = match written {
            Err(error) if is_full(&error) => error,
            written => return written,
        };
        let Ok(reserve) = File::options().write(true).open(path.with_file_name(RESERVE)) else {
            return Err(full);
        };
        reserve.set_len(reserve.metadata()?.len().checked_sub(needed).ok_or(full)?)?;
        reserve.sync_all()?;
    }
}

/// Whether the disk is full, or the user's quota is used up.
pub fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Removes the name of the temporary file from an error.
fn plain(error: io::Error) -> io::Error {
    // `tempfile` appends the path to the message and doesn't expose the original error.
    match error.to_string().split_once(" at path ") {
        Some((text, _)) => io::Error::new(error.kind(), text.to_owned()),
        None => error,
    }
}

/// Advice for a file that cannot be written or read, as the end of an error message. Empty if there
/// is none.
pub fn advice(error: &io::Error) -> &'static str {
    let kind = error.kind();
    if is_full(error) {
        ": make room on that disk, then try again"
    } else if kind == io::ErrorKind::ReadOnlyFilesystem {
        ": mount it as writable, or name another --data-dir"
    } else if kind == io::ErrorKind::PermissionDenied {
        ": it belongs to another user; run this as that user, or name another --data-dir"
    } else {
        ""
    }
}

/// Creates a directory, with all missing parents, that only its owner can enter. An existing
/// directory gets the same mode.
///
/// # Errors
/// The file system's error.
pub fn create_private_dir(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    std::fs::set_permissions(path, Permissions::from_mode(0o700))?;
    if let Some(parent) = path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
        // The new entry in the parent directory has to survive a crash too.
        File::open(parent)?.sync_all()?;
    }
    Ok(())
}

/// Reads a file. Returns `None` if it doesn't exist.
///
/// # Errors
/// Any other error of the file system.
pub fn read_if_present(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Like [`read_if_present`], for a file whose content the caller verifies. A file with a bad sector
/// reads as empty, so it counts as damaged. btrfs and ZFS report a flipped bit in the same way.
///
/// # Errors
/// Any other error of the file system.
pub fn read_for_verification(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match read_if_present(path) {
        Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => {
            tracing::error!(path = %path.display(), %error, "a file cannot be read: check the disk");
            Ok(Some(Vec::new()))
        }
        read => read,
    }
}

/// Encodes a value, with a checksum first.
pub fn seal<T: Serialize>(value: &T) -> Vec<u8> {
    let body = codec::encode(value);
    [&crc32fast::hash(&body).to_be_bytes()[..], &body].concat()
}

/// Decodes a value. Returns `None` if it is damaged.
pub fn unseal<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let (sum, body) = bytes.split_at_checked(4)?;
    (sum == crc32fast::hash(body).to_be_bytes()).then(|| codec::decode(body).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode_of(path: &Path) -> u32 {
        std::fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn file_and_mode_are_replaced_without_leaving_a_temporary_file() {
        let folder = tempfile::tempdir().unwrap();
        let private = folder.path().join("a/b");
        create_private_dir(&private).unwrap();
        assert_eq!(mode_of(&private), 0o700);
        let path = private.join("key");
        assert_eq!(read_if_present(&path).unwrap(), None);
        write_durably(&path, b"old", 0o644).unwrap();
        assert_eq!(mode_of(&path), 0o644);
        write_durably(&path, b"new", PRIVATE).unwrap();
        assert_eq!(mode_of(&path), 0o600);
        assert_eq!(read_if_present(&path).unwrap().unwrap(), b"new");
        assert_eq!(std::fs::read_dir(&private).unwrap().count(), 1, "no temporary file remains");
    }

    #[test]
    fn write_error_omits_the_temporary_name_and_known_errors_have_advice() {
        let folder = tempfile::tempdir().unwrap();
        let nowhere = folder.path().join("gone/key");
        let error = write_durably(&nowhere, b"", PRIVATE).unwrap_err();
        assert_eq!(error.to_string(), "No such file or directory (os error 2)");
        assert_eq!(advice(&error), "");
        for (errno, words) in [
            (Errno::NOSPC, "make room"),
            (Errno::ROFS, "mount it"),
            (Errno::ACCESS, "another user"),
        ] {
            let advice = advice(&io::Error::from(errno));
            assert!(advice.contains(words), "{errno}: {advice}");
        }
    }

    #[test]
    #[ignore = "needs root"]
    fn essential_file_is_written_again_and_again_without_a_byte_or_an_inode() {
        let folder = tempfile::tempdir().unwrap();
        let run = |script: &str| {
            let ran =
                std::process::Command::new("sh").args(["-c", script]).arg(folder.path()).output();
            ran.unwrap().status.success()
        };
        assert!(run("mount -t tmpfs -o size=4m,nr_inodes=20 none $0"));
        fill_reserve(folder.path()).unwrap();
        let path = folder.path().join("started");
        let written = Vec::from_iter((0..20).map(|count| {
            assert!(!run("cd $0; cat /dev/zero >>filler; touch $(seq 30)"));
            write_essential(&path, &[count]).and_then(|()| std::fs::read(&path)).ok()
        }));
        assert!(run("umount $0"));
        assert_eq!(written, Vec::from_iter((0..20).map(|it| Some(vec![it]))));
    }

    #[test]
    fn existing_directory_becomes_private() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("open");
        std::fs::create_dir(&path).unwrap();
        std::fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
        create_private_dir(&path).unwrap();
        assert_eq!(mode_of(&path), 0o700);
    }
}
