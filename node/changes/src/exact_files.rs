//! Says whether a file, a link or a folder can be put back exactly, with its owner, its attributes and its other names.

use crate::{
    attributes::{self, CAPABILITIES},
    owners,
    store::Store,
};
use node_disk::file_names::path_of;
use node_system::access::{Writer, has_acl};
use protocol_changes::{Kind, State, Undo, is_recursive};
use std::{fs::Metadata, os::unix::fs::MetadataExt, path::Path};

const SETUID_AND_SETGID: u32 = 0o6000;

pub(super) fn without_setuid(state: &State) -> State {
    let dropped = if state.kind == Kind::File { SETUID_AND_SETGID } else { 0 };
    State { mode: state.mode & !dropped, ..state.clone() }
}

/// Whether root has edited its own file in the folder of a user, who couldn't put it back.
pub(super) fn is_edit_of_root(undo: &Undo, writer: Writer) -> bool {
    let is_of_root = |state: &Option<State>| {
        state.as_ref().is_some_and(|it| (it.kind, it.uid) == (Kind::File, 0) && it.inode != 0)
    };
    matches!(writer, Writer::User(_))
        && is_of_root(&undo.good)
        && is_of_root(&undo.replaced)
        && !undo.keeps_content()
}

/// Whether both versions can be written exactly as they were, and no other path would change. This call blocks.
pub(super) fn is_possible(store: &Store, undo: &Undo) -> bool {
    let (path, both) = (&*path_of(&undo.path), || undo.good.iter().chain(&undo.replaced));
    if undo.good == undo.replaced {
        return true;
    }
    let Ok(same) = owners::open_same(undo) else { return false };
    let is_writable = match Writer::above(path) {
        _ if same.is_some() || is_recursive(undo) => same.is_some(),
        Writer::Agent => true,
        writer @ Writer::User(uid) => {
            let owns_folder =
                path.parent().and_then(|it| it.metadata().ok()).is_some_and(|it| it.uid() == uid);
            is_edit_of_root(undo, writer)
                || both().all(|it| it.uid == uid || (it.kind == Kind::Link && owns_folder))
        }
        Writer::Unclear => false,
    };
    let has_copy = |state: &State| match state.kind {
        Kind::File | Kind::Link => store.content(Some(state)).is_some(),
        Kind::Folder => undo.replaced.is_none(),
        Kind::Commit | Kind::Dependencies | Kind::Package | Kind::Image => false,
    };
    let is_privileged = |state: &State| {
        without_setuid(state) != *state
            || state.attributes.as_ref().is_some_and(|all| all.contains_key(CAPABILITIES))
    };
    // A removed folder returns before its files.
    is_writable
        && (undo.replaced.is_none() || path.parent().is_some_and(Path::is_dir))
        && (undo.keeps_content() || both().all(has_copy))
        && !both().any(is_privileged)
        && path.symlink_metadata().ok().is_none_or(|file| keeps_all_of(path, &file, undo))
}

fn keeps_all_of(path: &Path, file: &Metadata, undo: &Undo) -> bool {
    let Some(good) = undo.good.as_ref().filter(|good| good.kind != Kind::Link) else {
        return file.nlink() == 1;
    };
    let knows_attributes = match &good.attributes {
        Some(_) => true,
        // A mode is also a part of the ACL.
        None if undo.keeps_content() => !has_acl(path),
        None => attributes::of_path(path).is_ok_and(|present| present.is_empty()),
    };
    // The modes of the entries of a folder are not all recorded.
    let has_mode_of_folder = |entry: &Metadata| {
        (entry.mode() ^ file.mode()) & 0o666 == 0 && file.mode() & 0o7777 != good.mode
    };
    let is_whole = || {
        is_recursive(undo)
            || !(owners::has_given_entries_away(undo)
                || owners::any_entry(path, file, has_mode_of_folder))
    };
    // The question can't list the other names of a file.
    knows_attributes && if file.is_dir() { is_whole() } else { file.nlink() == 1 }
}
