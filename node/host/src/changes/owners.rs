//! Gives a file or a folder its earlier owner and mode, also where only root can. All calls here block.
//!
//! A user may control the folders above it. So it only acts on the very inode that was recorded, and follows no link.

use super::{access, odd_entries::UsualModes, store::hash_of};
use crate::services::configuration::changed_at;
use protocol_changes::{
    History, State, Subject, Undo,
    internal::{RECURSION_TAKES, is_of_same_file},
};
use rustix::{
    fs::{AtFlags, Mode, OFlags, chownat, openat},
    io::Errno,
    process::{Gid, Uid, geteuid},
};
use std::{
    fs::{self, File, Metadata},
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::Path,
};

const ENTRIES_MAX: usize = 1_000;
const DEPTH_MAX: usize = 64;

/// The content of a larger file is not compared.
const COMPARED_BYTES_MAX: u64 = 16 << 20;

/// Opens the file whose access the undo changes, if it is still as expected.
/// `None` if root has to leave that to the user of its folder.
pub(super) fn open_same(undo: &Undo) -> io::Result<Option<File>> {
    let is_due = |it: &&State| it.inode != 0 && is_of_same_file(undo) && geteuid().is_root();
    let Some(good) = undo.good.as_ref().filter(is_due) else { return Ok(None) };
    let file = match access::open_inode(Path::new(&undo.path), good.inode) {
        // On NFS, root has no rights.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Ok(None),
        other => other?,
    };
    let found = file.metadata()?;
    let is_expected = |it: &State| {
        (it.uid, it.gid, it.mode & 0o1777) == (found.uid(), found.gid(), found.mode() & 0o1777)
    };
    if !undo.replaced.as_ref().is_some_and(is_expected) {
        return Err(io::Error::other("it has changed again"));
    }
    // The scan can't read a file that was closed to its user. It may have got a secret since.
    let was_closed = undo.replaced.as_ref().is_some_and(|it| it.content.is_empty());
    if !good.content.is_empty() && (was_closed || found.len() <= COMPARED_BYTES_MAX) {
        let mut bytes = Vec::new();
        (&file).take(COMPARED_BYTES_MAX).read_to_end(&mut bytes)?;
        if hash_of(&bytes) != good.content {
            return Err(io::Error::other("its content has changed too"));
        }
    }
    Ok(Some(file))
}

/// Whether an entry has changed together with its folder, and fits `is_alike`. They are not all recorded.
pub(super) fn any_entry(
    path: &Path,
    folder: &Metadata,
    is_alike: impl Fn(&Metadata) -> bool,
) -> bool {
    let has_changed_with_it = |entry: Metadata| {
        // A write changes both times of an inode, and a new owner only one.
        let is_touched = entry.modified().is_ok_and(|written| written < changed_at(&entry));
        is_alike(&entry) && is_touched && changed_at(&entry) + RECURSION_TAKES > changed_at(folder)
    };
    let entries = fs::read_dir(path).into_iter().flatten().flatten().take(ENTRIES_MAX);
    entries.filter_map(|entry| entry.metadata().ok()).any(has_changed_with_it)
}

/// Whether the entries of a folder have got its new owner too.
pub(super) fn has_given_entries_away(undo: &Undo) -> bool {
    let path = Path::new(&undo.path);
    path.symlink_metadata().ok().zip(undo.good.as_ref()).is_some_and(|(folder, good)| {
        any_entry(path, &folder, |entry| {
            (entry.uid() == folder.uid() && folder.uid() != good.uid)
                || (entry.gid() == folder.gid() && folder.gid() != good.gid)
        })
    })
}

/// Gives the owner in `good` to all that has got its present one together with this folder. The paths that have their
/// own undo in `all` are left out. Call it before the folder itself changes, so that it can be repeated.
pub(super) fn give_entries_back(
    folder: &File,
    path: &str,
    good: &State,
    (all, history): (&[Undo], &History),
) -> io::Result<()> {
    let top = folder.metadata()?;
    let uid = (good.uid != top.uid()).then(|| Uid::from_raw(good.uid));
    let gid = (good.gid != top.gid()).then(|| Gid::from_raw(good.gid));
    if uid.is_none() && gid.is_none() {
        return Ok(());
    }
    Recursion { top, uid, gid, all, history }.enter(folder, path, 0)
}

struct Recursion<'a> {
    top: Metadata,
    /// Each is `None` if it stays.
    uid: Option<Uid>,
    gid: Option<Gid>,
    all: &'a [Undo],
    history: &'a History,
}

impl Recursion<'_> {
    fn enter(&self, folder: &File, path: &str, depth: usize) -> io::Result<()> {
        let entries: Vec<_> = fs::read_dir(access::path_of(folder))?.collect::<io::Result<_>>()?;
        let files = Vec::from_iter(entries.iter().filter_map(|it| it.metadata().ok()));
        let modes = UsualModes::of(&folder.metadata()?, files.iter());
        for entry in entries {
            let (name, flags) =
                (entry.file_name(), OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC);
            let opened = match openat(folder, name.as_os_str(), flags, Mode::empty()) {
                Err(Errno::NOENT) => continue,
                other => File::from(other?),
            };
            let (file, path) = (opened.metadata()?, format!("{path}/{}", name.display()));
            let is_mounted = file.is_dir() && file.dev() != self.top.dev();
            // The latest search may have come before this entry.
            let may_be_secret = modes.is_odd(&file) && !self.is_recorded(&path);
            if is_mounted || may_be_secret || self.all.iter().any(|it| it.path == path) {
                continue;
            }
            if file.is_dir() && depth < DEPTH_MAX {
                self.enter(&opened, &path, depth + 1)?;
            }
            if self.was_given_away(&file) {
                chownat(&opened, "", self.uid, self.gid, AtFlags::EMPTY_PATH)?;
            }
        }
        Ok(())
    }

    fn is_recorded(&self, path: &str) -> bool {
        let mut records = self.history.odd_entries.as_deref().into_iter().chain([self.history]);
        records.any(|it| it.current(&Subject::File(path.to_owned())).is_some())
    }

    /// A file that has come later was not, and a second name may lie outside of the folder.
    fn was_given_away(&self, file: &Metadata) -> bool {
        let (given_at, at) = (changed_at(&self.top), changed_at(file));
        // A service can go on writing a file that it has open.
        let was_written = file.modified().is_ok_and(|written| written == at);
        let was_there = file.created().map_or(!was_written, |created| created <= given_at);
        (self.uid.is_none() || file.uid() == self.top.uid())
            && (self.gid.is_none() || file.gid() == self.top.gid())
            && (file.is_dir() || file.nlink() == 1)
            && was_there
            && at + RECURSION_TAKES > given_at
            && (was_written || at < given_at + RECURSION_TAKES)
    }
}
