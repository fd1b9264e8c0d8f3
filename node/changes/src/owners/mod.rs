//! Gives a file or a folder its earlier owner and mode, also where only root can. All calls here block.
//!
//! A user may control the folders above it. So it only acts on the very inode that was recorded, and follows no link.

pub(super) mod lists;

use crate::{
    owner_search::FileSystem,
    store::{HISTORY, OWNERS, Store, hash_of},
};
use lists::{Owner, OwnerList, OwnerLists};
use node_disk::file_names::{path_of, text_of};
use node_system::{access, services::configuration::changed_at};
use protocol_changes::{History, RECURSION_TAKES, State, Undo, is_of_same_file, is_recursive};
use rustix::{
    fs::{AtFlags, Mode, OFlags, chownat, openat},
    io::Errno,
    process::{Gid, Uid, geteuid},
};
use std::{
    collections::BTreeSet,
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
    let file = match access::open_inode(&path_of(&undo.path), good.inode) {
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
    let path = &*path_of(&undo.path);
    path.symlink_metadata().ok().zip(undo.good.as_ref()).is_some_and(|(folder, good)| {
        any_entry(path, &folder, |entry| {
            (entry.uid() == folder.uid() && folder.uid() != good.uid)
                || (entry.gid() == folder.gid() && folder.gid() != good.gid)
        })
    })
}

/// Gives each entry of this folder its own earlier owner. The paths that have their own undo in `all` are left out.
/// Call it before the folder itself changes, so that it can be repeated.
pub(super) fn give_entries_back(store: &Store, undo: &Undo, all: &[Undo]) -> io::Result<()> {
    each_entry(store, undo, all, &mut |entry| {
        let Some((uid, gid)) = entry.earlier else { return Ok(()) };
        let (uid, gid) = (Some(Uid::from_raw(uid)), Some(Gid::from_raw(gid)));
        Ok(chownat(entry.opened, "", uid, gid, AtFlags::EMPTY_PATH)?)
    })
}

/// Fails if the earlier owner of an entry is not known.
pub(super) fn refuse_guess(store: &Store, undo: &Undo, all: &[Undo]) -> io::Result<()> {
    each_entry(store, undo, all, &mut |entry| {
        // The name of an upload may be private.
        let why = || format!("the earlier owners of some files in {} are not known", undo.path);
        entry.earlier.map(drop).ok_or_else(|| io::Error::other(why()))
    })
}

/// One undo for each pair of owners, and each mode.
pub(super) fn kinds_of_entries(store: &Store, undo: &Undo) -> Vec<Undo> {
    let mut kinds = BTreeSet::new();
    let listed = each_entry(store, undo, &[], &mut |Entry { file, earlier, .. }| {
        kinds.extend(earlier.map(|it| (it, (file.uid(), file.gid()), file.mode() & 0o777)));
        Ok(())
    });
    if let Err(error) = listed {
        tracing::debug!(%error, "the undo of these owners is going to be declined");
    }
    let state = |(uid, gid): Owner, mode| Some(State { uid, gid, mode, ..State::default() });
    let undo_of = |(earlier, present, mode)| Undo {
        path: undo.path.clone(),
        good: state(earlier, mode),
        replaced: state(present, mode),
    };
    kinds.into_iter().map(undo_of).collect()
}

/// An entry that has got another owner together with its folder.
struct Entry<'a> {
    opened: &'a File,
    file: &'a Metadata,
    /// `None` if it is not known.
    earlier: Option<Owner>,
}

type Visit<'a> = &'a mut dyn FnMut(Entry<'_>) -> io::Result<()>;

fn each_entry(store: &Store, undo: &Undo, all: &[Undo], visit: Visit<'_>) -> io::Result<()> {
    let changes_owner = |it: &Undo| {
        let owner = |side: &Option<State>| side.as_ref().map(|it| (it.uid, it.gid));
        is_recursive(it) && owner(&it.good) != owner(&it.replaced)
    };
    let is_around = |it: &Undo| it.path != undo.path && Path::new(&undo.path).starts_with(&it.path);
    if !changes_owner(undo) || all.iter().any(|it| changes_owner(it) && is_around(it)) {
        return Ok(());
    }
    let (Some(folder), Some(good), Some(replaced)) = (open_same(undo)?, &undo.good, &undo.replaced)
    else {
        return Err(io::Error::other(format!(
            "the agent may not change the owners in {}",
            undo.path
        )));
    };
    let lists: OwnerLists = store.load(OWNERS);
    let recursion = Recursion {
        system: FileSystem::of(&path_of(&undo.path), &folder.metadata()?),
        folder: [good, replaced],
        lists: [good, replaced].map(|it| lists.while_owned(&undo.path, it)),
        left_out: all.iter().map(|it| it.path.as_str()).collect(),
        history: &store.load(HISTORY),
    };
    recursion.enter(&folder, &undo.path, 0, visit)
}

struct Recursion<'a> {
    system: FileSystem,
    /// Each before and after the change.
    folder: [&'a State; 2],
    lists: [Option<&'a OwnerList>; 2],
    left_out: BTreeSet<&'a str>,
    history: &'a History,
}

impl Recursion<'_> {
    fn enter(&self, folder: &File, path: &str, depth: usize, visit: Visit<'_>) -> io::Result<()> {
        if depth > DEPTH_MAX {
            return Err(io::Error::other("its folders are nested too deeply"));
        }
        for entry in fs::read_dir(access::path_of(folder))? {
            let (name, flags) =
                (entry?.file_name(), OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC);
            let opened = match openat(folder, name.as_os_str(), flags, Mode::empty()) {
                Err(Errno::NOENT) => continue,
                other => File::from(other?),
            };
            let (file, path) = (opened.metadata()?, format!("{path}/{}", text_of(&name)));
            // A second name may lie outside of the folder.
            let is_own =
                if file.is_dir() { file.dev() == self.system.device } else { file.nlink() == 1 };
            if is_own && file.is_dir() {
                self.enter(&opened, &path, depth + 1, visit)?;
            }
            if is_own && !self.left_out.contains(path.as_str()) {
                let earlier = self.earlier_owner(&path, &file);
                if earlier != Some((file.uid(), file.gid())) {
                    visit(Entry { opened: &opened, file: &file, earlier })?;
                }
            }
        }
        Ok(())
    }

    /// For an entry that stays as it is, that is its present one.
    fn earlier_owner(&self, path: &str, file: &Metadata) -> Option<Owner> {
        let (entry, [good, replaced]) = (self.system.inode(file), self.folder);
        let [before, after] = self.lists.map(|it| it?.owner_of(&entry));
        if after.is_some_and(|it| it != entry.owner) {
            return Some(entry.owner);
        }
        before.or_else(|| {
            // The history may know a file that is newer than the list.
            let recorded = self.history.owners_of(path, file.ino());
            let is_new = self.lists[0].is_some_and(|it| it.is_older_than(&entry));
            let is_like_folder = (good.uid == replaced.uid || file.uid() == replaced.uid)
                && (good.gid == replaced.gid || file.gid() == replaced.gid);
            let stays = is_new || !recorded.is_empty() || !is_like_folder || file.is_symlink();
            recorded.into_iter().rfind(|it| *it != entry.owner).or(stays.then_some(entry.owner))
        })
    }
}
