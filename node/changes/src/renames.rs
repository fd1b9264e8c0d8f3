//! Finds the new name of a file or a folder, and gives it the earlier one. All calls here block.
//!
//! A user may control the folders above it. So it only acts on the very inode that the question has named.

use crate::scan;
use node_disk::file_names::{path_of, text_of};
use node_system::{access, services::configuration::changed_at};
use protocol::types::time::Timestamp;
use protocol_changes::{Kind, State, Undo, other_path};
use rustix::fs::{RenameFlags, renameat_with};
use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

const ENTRIES_MAX: usize = 10_000;

/// The time of a rename and that of its inode differ by less than this.
const SAME_MOMENT: Duration = Duration::from_secs(2);

/// Without a recorded inode, it is the one older entry whose inode has changed at that time.
pub(super) fn find(path: &str, before: &State, at: Timestamp) -> Option<State> {
    let path = &*path_of(path);
    let is_it = |file: &Metadata| {
        // A new file can get the inode of a removed one.
        let is_older = file.created().is_ok_and(|born| scan::time_of(born).plus(SAME_MOMENT) < at);
        let moved_at = scan::time_of(changed_at(file));
        let is_moved = moved_at.since(at).max(at.since(moved_at)) < SAME_MOMENT
            && file.modified().is_ok_and(|written| written < changed_at(file));
        is_older && if before.inode == 0 { is_moved } else { file.ino() == before.inode }
    };
    // Mounts, subvolumes and the layers of an overlay count their inodes apart, so a number can occur twice.
    let device = path.parent()?.metadata().ok()?.dev();
    let entries = fs::read_dir(path.parent()?).ok()?.flatten().take(ENTRIES_MAX);
    let all = entries.filter_map(|entry| {
        let file =
            entry.metadata().ok().filter(|it| is_it(it) && (!it.is_dir() || it.dev() == device))?;
        let state = scan::read(&entry.path(), &file, !before.content.is_empty()).0;
        let is_same = before.inode == 0 || State::is_same(Some(before), Some(&state));
        is_same.then(|| (entry.path(), file, state))
    });
    let [(other, file, state)] = <[_; 1]>::try_from(Vec::from_iter(all)).ok()?;
    let other_name = text_of(other.file_name()?);
    // No content is written, so none needs a copy.
    let kind = if file.is_dir() { Kind::Folder } else { state.kind };
    let state = State { kind, content: String::new(), attributes: None, other_name, ..state };
    (other != path && kind != Kind::Link).then_some(state)
}

/// The open folder and both names, if each name has the inode that the undo expects.
fn open(undo: &Undo) -> io::Result<(File, [PathBuf; 2])> {
    let changed = || io::Error::other("it has changed again");
    let other = other_path(undo).ok_or_else(changed)?;
    let name = |path: &str| path_of(path.rsplit('/').next().unwrap_or_default());
    let path = path_of(&undo.path);
    let parent = path.parent().ok_or_else(changed)?;
    let (folder, names) = (access::open(parent)?, [name(&undo.path), name(&other)]);
    for (name, expected) in names.iter().zip([&undo.replaced, &undo.good]) {
        let found = match Path::new(&access::path_of(&folder)).join(name).symlink_metadata() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            other => Some(other?.ino()),
        };
        if found != expected.as_ref().map(|it| it.inode) {
            return Err(changed());
        }
    }
    Ok((folder, names))
}

pub(super) fn is_due(undo: &Undo) -> bool {
    open(undo).is_ok()
}

/// It takes one step, and never replaces a file.
pub(super) fn swap(undo: &Undo) -> io::Result<()> {
    let (folder, [own, other]) = open(undo)?;
    let (from, to, flags) = match (&undo.good, &undo.replaced) {
        (Some(_), Some(_)) => (other, own, RenameFlags::EXCHANGE),
        (Some(_), None) => (other, own, RenameFlags::NOREPLACE),
        (None, _) => (own, other, RenameFlags::NOREPLACE),
    };
    renameat_with(&folder, from, &folder, to, flags)?;
    folder.sync_all()
}
