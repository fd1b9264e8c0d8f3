//! Opens files whose directories other users may control.
//!
//! The agent runs as root. A user who replaces a log file, or one of its directories, with a link must
//! not make it read another file. So each part of the path is opened relative to the one before it,
//! and the checks use the open descriptor. Nothing can be swapped between a check and the read.

use crate::secrets::Mask;
use rustix::{
    fs::{Mode, OFlags, openat},
    io::Errno,
};
use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// Opens a regular file for reading. Refuses links, and everything in or below the `private` paths.
pub(crate) fn open(path: &Path, private: &[PathBuf]) -> io::Result<File> {
    // Comparing inodes also recognizes a directory that is mounted a second time.
    let inode = |metadata: &Metadata| (metadata.dev(), metadata.ino());
    let private: Vec<_> = private.iter().flat_map(fs::metadata).map(|it| inode(&it)).collect();
    let (mut current, mut walked) = (File::open("/")?, PathBuf::new());
    let mut parts = path.iter().peekable();
    while let Some(part) = parts.next() {
        walked.push(part);
        let link = || {
            let link = walked.display();
            io::Error::other(format!("{link} is a symbolic link: write the real path instead"))
        };
        // Without `O_NONBLOCK`, opening a pipe that has no writer would block.
        let access =
            if parts.peek().is_some() { OFlags::PATH } else { OFlags::NONBLOCK | OFlags::NOCTTY };
        let flags = access | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        current = match openat(&current, part, flags, Mode::empty()) {
            Err(Errno::LOOP) => return Err(link()),
            opened => File::from(opened?),
        };
        let metadata = current.metadata()?;
        if metadata.is_symlink() {
            return Err(link());
        }
        if private.contains(&inode(&metadata)) {
            return Err(io::Error::other(
                "the data and the secrets of Hearten are never collected",
            ));
        }
    }
    let metadata = current.metadata()?;
    if metadata.is_dir() {
        Err(io::Error::other("it is a directory"))
    } else if !metadata.is_file() {
        Err(io::Error::other("it is no regular file"))
    } else if metadata.nlink() > 1 {
        Err(io::Error::other("it has several hard links, so it may be a private file"))
    } else {
        Ok(current)
    }
}

/// What must never be in evidence.
#[derive(Debug, Clone, Default)]
pub struct Private {
    /// These files and directories are not read.
    pub paths: Vec<PathBuf>,
    pub secrets: Mask,
}
