//! Replaces files with other versions. Each path changes in one step, and only if it is still as expected.

use super::{
    access::{self, Writer},
    scan,
    store::Store,
};
use protocol_changes::{Kind, State, Undo};
use rustix::fs::{XattrFlags, fgetxattr, flistxattr, fsetxattr};
use std::{
    fs::{self, File, Permissions},
    io::{self, Write},
    os::unix::fs::{PermissionsExt, fchown, lchown, symlink},
    path::Path,
};

const SETUID_AND_SETGID: u32 = 0o6000;

fn without_setuid(state: &State) -> State {
    let dropped = if state.kind == Kind::File { SETUID_AND_SETGID } else { 0 };
    State { mode: state.mode & !dropped, ..state.clone() }
}

/// Whether the path has the version that the undo replaces. This call blocks.
pub(super) fn is_unchanged(undo: &Undo) -> bool {
    let (path, expected) = (Path::new(&undo.path), undo.replaced.as_ref().map(without_setuid));
    let has_content = expected.as_ref().is_some_and(|state| !state.content.is_empty());
    let found = path
        .symlink_metadata()
        .ok()
        .map(|file| without_setuid(&scan::read(path, &file, has_content).0));
    // A file that can't be read may have any content.
    State::is_same(found.as_ref(), expected.as_ref())
        && found.is_none_or(|it| !has_content || !it.content.is_empty())
}

/// Returns how many paths it has replaced, and the error that has stopped it. This call blocks.
pub(super) fn all(store: &Store, all: &[Undo]) -> (usize, Option<String>) {
    let failure = all.iter().enumerate().find_map(|(done, undo)| {
        one(store, undo).err().map(|error| (done, Some(format!("{}: {error}", undo.path))))
    });
    failure.unwrap_or((all.len(), None))
}

fn one(store: &Store, undo: &Undo) -> io::Result<()> {
    let path = Path::new(&undo.path);
    let (folder, writer) = (path.parent().unwrap_or(path), Writer::above(path));
    let content =
        if undo.keeps_content() { Some(Vec::new()) } else { store.content(undo.good.as_ref()) };
    let content = content.ok_or_else(|| io::Error::other("its copy is lost"))?;
    if writer == Writer::Unclear {
        return Err(io::Error::other("several users can change a folder above it"));
    }
    let check =
        || if is_unchanged(undo) { Ok(()) } else { Err(io::Error::other("it has changed again")) };
    writer.run(|| {
        // Servers include no hidden file.
        let mut temporary = tempfile::Builder::new();
        let temporary = temporary.prefix(".hearten").suffix("~");
        match &undo.good {
            None => check().and_then(|()| fs::remove_file(path))?,
            Some(link) if link.kind == Kind::Link => {
                let new = temporary.make_in(folder, |path| symlink(&link.content, path))?;
                lchown(new.path(), Some(link.uid), Some(link.gid))?;
                check()?;
                new.persist(path)?;
            }
            Some(state) if undo.keeps_content() => {
                check().and_then(|()| set_access(&access::open(path)?, state))?
            }
            Some(state) => {
                let mut new = temporary.tempfile_in(folder)?;
                new.write_all(&content)?;
                if let Ok(old) = access::open(path) {
                    copy_attributes(&old, new.as_file())?;
                }
                set_access(new.as_file(), state)?;
                new.as_file().sync_all()?;
                check()?;
                new.persist(path)?;
            }
        }
        File::open(folder)?.sync_all()
    })
}

fn set_access(file: &File, state: &State) -> io::Result<()> {
    fchown(file, Some(state.uid), Some(state.gid))?;
    file.set_permissions(Permissions::from_mode(without_setuid(state).mode))
}

/// Keeps the ACL and the SELinux label. Capabilities are like setuid bits.
fn copy_attributes(from: &File, to: &File) -> io::Result<()> {
    let (mut names, mut value) = (vec![0_u8; 4_096], vec![0_u8; 65_536]);
    let length = flistxattr(from, &mut names[..]).unwrap_or(0);
    let is_kept =
        |name: &&[u8]| [&b"system.posix_acl_access"[..], b"security.selinux"].contains(name);
    for name in names[..length].split(|byte| *byte == 0).filter(is_kept) {
        let length = fgetxattr(from, name, &mut value[..])?;
        fsetxattr(to, name, &value[..length], XattrFlags::empty())?;
    }
    Ok(())
}
