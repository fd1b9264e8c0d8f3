//! Opens files whose directories other users may control.
//!
//! The agent runs as root. A user who replaces a log file, or one of its directories, with a link must
//! not make it read another file. So each part of the path is opened relative to the one before it,
//! and the checks use the open descriptor. Nothing can be swapped between a check and the read.

use crate::secrets::Mask;
use rustix::{
    fs::{Mode, OFlags, openat, readlinkat},
    io::Errno,
};
use std::{
    ffi::OsStr,
    fs::{self, File, Metadata},
    io,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::{Path, PathBuf},
};

/// Opens a regular file for reading. Refuses links, and everything in or below the `private` paths.
pub fn open(path: &Path, private: &[PathBuf]) -> io::Result<File> {
    match walk(path, private)? {
        Found::File(file) => Ok(file),
        Found::Link { link, .. } => Err(io::Error::other(format!(
            "{} is a symbolic link: write the real path instead",
            link.display()
        ))),
    }
}

/// Like [`open`], but follows the links of root, of the agent's user, and of the owner of the file. Also returns
/// where they lead.
pub fn open_through_links(path: &Path) -> io::Result<(File, PathBuf)> {
    let (mut path, mut links) = (path.to_owned(), Vec::new());
    while links.len() < LINKS_MAX {
        match walk(&path, &[])? {
            Found::Link { link, owner, next } => {
                links.push((link, owner));
                path = next;
            }
            Found::File(file) => {
                let trusted = [0, rustix::process::geteuid().as_raw(), file.metadata()?.uid()];
                let Some((link, _)) = links.iter().find(|(_, owner)| !trusted.contains(owner))
                else {
                    return Ok((file, path));
                };
                let why =
                    "is a symbolic link to a file of another user: write the real path instead";
                return Err(io::Error::other(format!("{} {why}", link.display())));
            }
        }
    }
    Err(Errno::LOOP.into())
}

const LINKS_MAX: usize = 16;

enum Found {
    File(File),
    /// The first link in a path, and the path with its target.
    Link {
        link: PathBuf,
        owner: u32,
        next: PathBuf,
    },
}

fn walk(path: &Path, private: &[PathBuf]) -> io::Result<Found> {
    // Comparing inodes also recognizes a directory that is mounted a second time.
    let inode = |metadata: &Metadata| (metadata.dev(), metadata.ino());
    let private: Vec<_> = private.iter().flat_map(fs::metadata).map(|it| inode(&it)).collect();
    let (mut current, mut walked) = (File::open("/")?, PathBuf::new());
    let mut parts = path.iter().peekable();
    while let Some(part) = parts.next() {
        walked.push(part);
        // Without `O_NONBLOCK`, opening a pipe that has no writer would block.
        let access =
            if parts.peek().is_some() { OFlags::PATH } else { OFlags::NONBLOCK | OFlags::NOCTTY };
        let open = |access: OFlags| {
            openat(&current, part, access | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())
        };
        current = File::from(match open(access) {
            Err(Errno::LOOP) => open(OFlags::PATH)?,
            opened => opened?,
        });
        let metadata = current.metadata()?;
        if metadata.is_symlink() {
            let target = readlinkat(&current, "", Vec::new())?;
            let mut next = walked.with_file_name(OsStr::from_bytes(target.as_bytes()));
            next.extend(parts);
            return Ok(Found::Link { link: walked, owner: metadata.uid(), next });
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
        Ok(Found::File(current))
    }
}

/// What must never be in evidence.
#[derive(Debug, Clone, Default)]
pub struct Private {
    /// These files and directories are not read.
    pub paths: Vec<PathBuf>,
    pub secrets: Mask,
}
