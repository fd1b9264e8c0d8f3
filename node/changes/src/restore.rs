//! Replaces files with other versions, but only if they are still as expected.
//!
//! It takes an edit back in the way that it was made. A file that was replaced is replaced again, in one step. One that
//! was written in place is written in place, because a mount in a container shows that very inode.

use crate::{
    attributes, checkout, contract,
    exact_files::{is_edit_of_root, without_setuid},
    images, owners, packages, renames, replacement, scan,
    store::{Store, WRITING},
};
use node_disk::file_names::path_of;
use node_system::access::{self, Writer};
use protocol_changes::{Kind, State, Undo, other_path};
use rustix::fs::OFlags;
use std::{
    collections::BTreeSet,
    fs::{self, File, Permissions},
    io::{self, Read},
    os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, PermissionsExt, fchown, lchown, symlink},
};

/// The owner of a link gives no rights, and a user can't create one for root.
fn comparable(state: &State) -> State {
    if state.kind == Kind::Link {
        State { uid: 0, gid: 0, ..state.clone() }
    } else {
        without_setuid(state)
    }
}

/// Opens a file to write it in place, and returns who may do that. A user could swap the path, but not the inode.
fn open_in_place(undo: &Undo) -> io::Result<(File, Writer)> {
    let path = &*path_of(&undo.path);
    let writer = Writer::above(path);
    if !is_edit_of_root(undo, writer) {
        return Ok((writer.run(|| access::open_with(path, OFlags::RDWR))?, writer));
    }
    let seen = writer.run(|| access::open(path))?;
    let (file, link) = (seen.metadata()?, access::path_of(&seen));
    let is_known = undo.good.iter().chain(&undo.replaced).any(|it| it.inode == file.ino());
    if !is_known || file.nlink() != 1 || fs::read_link(&link)? != path {
        return Err(io::Error::other("it has changed again"));
    }
    Ok((File::options().read(true).write(true).open(link)?, Writer::Agent))
}

/// Whether the path has the version that the undo replaces. This call blocks.
pub(super) fn is_unchanged(store: &Store, undo: &Undo) -> bool {
    if other_path(undo).is_some() {
        return renames::is_due(undo);
    } else if undo.kind() == Some(Kind::Package) {
        return packages::is_unchanged(undo);
    } else if undo.kind() == Some(Kind::Image) {
        return images::is_unchanged(store, undo);
    }
    let (path, expected) = (&*path_of(&undo.path), undo.replaced.as_ref().map(comparable));
    let has_content = expected.as_ref().is_some_and(|state| !state.content.is_empty());
    let found = path
        .symlink_metadata()
        .ok()
        .map(|file| comparable(&scan::read(path, &file, has_content).0));
    // A file that can't be read may have any content.
    State::is_same(found.as_ref(), expected.as_ref())
        && found.is_none_or(|it| !has_content || !it.content.is_empty())
}

/// This call blocks.
pub(super) fn compare_passwords(store: &Store, undo: &Undo) -> io::Result<BTreeSet<String>> {
    match undo.kind() {
        Some(Kind::Package) => packages::compare_passwords(store, undo),
        Some(Kind::Image) => images::compare_passwords(undo),
        _ => Ok(BTreeSet::new()),
    }
}

/// Returns how many paths it has replaced, and the error that has stopped it. This call blocks.
pub(super) fn all(store: &Store, all: &[Undo]) -> (usize, Option<String>) {
    let failure = all.iter().enumerate().find_map(|(done, undo)| {
        let was_due =
            matches!(undo.kind(), Some(Kind::Package | Kind::Image)) && is_unchanged(store, undo);
        let error = one(store, undo, all).err()?;
        // A package whose script has failed is unpacked anyway, and a container that can't start is created.
        let is_half_done = was_due && is_unchanged(store, &undo.reversed());
        let is_sibling =
            |it: &&Undo| undo.kind() == Some(Kind::Package) && it.kind() == undo.kind();
        let siblings = all[done + 1..].iter().take_while(is_sibling).count();
        let begun = if is_half_done { 1 + siblings } else { 0 };
        Some((done + begun, Some(format!("{}: {error}", undo.path))))
    });
    failure.unwrap_or((all.len(), None))
}

/// The first one takes its siblings along. After a failure, only some of them may have to be put back.
fn package(store: &Store, undo: &Undo, all: &[Undo]) -> io::Result<()> {
    let mut all = all.iter().filter(|it| it.kind() == Some(Kind::Package));
    let (due, others): (Vec<Undo>, Vec<Undo>) =
        all.clone().cloned().partition(|it| is_unchanged(store, it));
    if !others.iter().all(|it| is_unchanged(store, &it.reversed()))
        || (due.is_empty() && all.next() == Some(undo))
    {
        return Err(io::Error::other("it has changed again"));
    } else if due.is_empty() {
        return Ok(());
    }
    contract::plan_packages(store, &due).map_err(|why| io::Error::other(why.to_string()))?;
    packages::install(store, &due)
}

fn one(store: &Store, undo: &Undo, all: &[Undo]) -> io::Result<()> {
    if other_path(undo).is_some() {
        return renames::swap(undo);
    }
    let path = &*path_of(&undo.path);
    let (folder, writer) = (path.parent().unwrap_or(path), Writer::above(path));
    let content =
        if undo.keeps_content() { Some(Vec::new()) } else { store.content(undo.good.as_ref()) };
    let content = content.ok_or_else(|| io::Error::other("its copy is lost"))?;
    let check = || {
        if is_unchanged(store, undo) {
            Ok(())
        } else {
            Err(io::Error::other("it has changed again"))
        }
    };
    // Data can come at any moment, also before a useless undo is put back.
    let is_release_link = undo.kind() == Some(Kind::Link) && path.is_dir();
    if is_release_link || matches!(undo.kind(), Some(Kind::Image | Kind::Commit)) {
        check()?;
        contract::plan(store, undo).map_err(|why| io::Error::other(why.to_string()))?;
    }
    if undo.kind() == Some(Kind::Package) {
        return package(store, undo, all);
    } else if undo.kind() == Some(Kind::Image) {
        return check().and_then(|()| images::replace(store, undo));
    } else if undo.good == undo.replaced {
        return Ok(());
    } else if let Some((file, good)) = owners::open_same(undo)?.zip(undo.good.as_ref()) {
        owners::give_entries_back(store, undo, all)?;
        set_access(Writer::Agent, &file, good)?;
        return file.sync_all();
    } else if writer == Writer::Unclear {
        return Err(io::Error::other("several users can change a folder above it"));
    } else if undo.kind() == Some(Kind::Commit) {
        return check().and_then(|()| checkout::move_back(undo));
    }
    if let Some(state) =
        undo.good.as_ref().filter(|_| is_in_place(undo) || is_edit_of_root(undo, writer))
    {
        store.save(WRITING, &Some(undo))?;
        let (file, writer) = check().and_then(|()| open_in_place(undo))?;
        let written = write_in_place(writer, &file, &content, state);
        if let (Err(_), Some(replaced)) = (&written, &undo.replaced) {
            let content = store.content(Some(replaced)).ok_or(io::ErrorKind::NotFound)?;
            write_in_place(writer, &file, &content, replaced)?;
        }
        return written.and(store.remove(WRITING));
    }
    // Servers include no hidden file.
    let mut temporary = tempfile::Builder::new();
    let temporary = &*temporary.prefix(".hearten").suffix("~");
    match &undo.good {
        None if undo.reversed().kind() == Some(Kind::Folder) => {
            writer.run(|| check().and_then(|()| fs::remove_dir(path)))?
        }
        Some(state) if state.kind == Kind::Folder && undo.replaced.is_none() => {
            writer.run(|| fs::DirBuilder::new().mode(0o700).create(path))?;
            set_access(writer, &writer.run(|| access::open(path))?, state)?;
        }
        None => writer.run(|| check().and_then(|()| fs::remove_file(path)))?,
        Some(link) if link.kind == Kind::Link => writer.run(|| {
            let new = temporary.make_in(folder, |path| symlink(path_of(&link.content), path))?;
            if writer == Writer::Agent {
                lchown(new.path(), Some(link.uid), Some(link.gid))?;
            }
            check()?;
            Ok(new.persist(path)?)
        })?,
        Some(state) if undo.keeps_content() => {
            let file = writer.run(|| check().and_then(|()| access::open(path)))?;
            set_access(writer, &file, state)?
        }
        Some(state) => {
            let new = writer.run(|| temporary.tempfile_in(folder))?;
            // An earlier release has recorded none, and the file must inherit none.
            let attributes = state.attributes.clone().or_else(|| Some(Default::default()));
            let state = State { attributes, ..state.clone() };
            let written = write_in_place(writer, new.as_file(), &content, &state);
            // After an error, the same user removes it.
            writer.run(move || {
                written.and_then(|()| check())?;
                Ok(new.persist(path).map(drop)?)
            })?
        }
    }
    writer.run(|| File::open(folder)?.sync_all())
}

fn is_in_place(undo: &Undo) -> bool {
    let is_same_file = |(good, replaced): (&State, &State)| {
        [good.kind, replaced.kind] == [Kind::File; 2]
            && (good.inode == replaced.inode || good.inode.min(replaced.inode) == 0)
    };
    !undo.keeps_content()
        && undo.good.as_ref().zip(undo.replaced.as_ref()).is_some_and(is_same_file)
}

fn write_in_place(writer: Writer, file: &File, content: &[u8], state: &State) -> io::Result<()> {
    writer.run(|| {
        file.write_all_at(content, 0)?;
        file.set_len(u64::try_from(content.len()).map_err(io::Error::other)?)
    })?;
    set_access(writer, file, state)?;
    file.sync_all()
}

/// Completes the file that an earlier agent was writing in place, and the swap of a container.
/// This call blocks.
pub(super) fn finish(store: &Store) -> io::Result<()> {
    replacement::finish(store)?;
    let Some(undo) = store.load::<Option<Undo>>(WRITING) else { return Ok(()) };
    let contents = store.content(undo.good.as_ref()).zip(store.content(undo.replaced.as_ref()));
    if let Some((state, (good, replaced))) = undo.good.as_ref().zip(contents) {
        let (mut file, writer) = open_in_place(&undo)?;
        let mut found = Vec::new();
        file.read_to_end(&mut found)?;
        // Any other content is that of a later edit.
        let written = found.iter().zip(&good).take_while(|(a, b)| a == b).count();
        let is_half_written = found != replaced
            && (found[written..] == *replaced.get(written..).unwrap_or_default() || found == good);
        if is_half_written {
            write_in_place(writer, &file, &good, state)?;
        }
    }
    store.remove(WRITING)
}

fn set_access(writer: Writer, file: &File, state: &State) -> io::Result<()> {
    // Only root can give a file a group that its owner is not in. The file is open, so no link leads elsewhere.
    if writer == Writer::User(file.metadata()?.uid()) {
        fchown(file, None, Some(state.gid))?;
    }
    writer.run(|| {
        fchown(file, Some(state.uid), Some(state.gid))?;
        if let Some(wanted) = &state.attributes {
            attributes::set(file, wanted)?;
        }
        file.set_permissions(Permissions::from_mode(without_setuid(state).mode))
    })
}
