//! Recognizes files of SQLite, and copies them before an earlier program gets them. All calls here block.

use crate::store::{Store, disk_of, remove_old};
use node_disk::{durable_file::create_private_dir, file_names::path_of};
use node_system::access;
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

const HEADER: &[u8; 16] = b"SQLite format 3\0";

/// The endings of the files that belong to one database. SQLite can compute the last one.
const PARTS: [&str; 4] = ["", "-wal", "-journal", "-shm"];

/// The copies of one undo take at most one part in so many of the free space.
const FREE_PARTS: u64 = 4;
const ATTEMPTS: usize = 10;

/// The times of inodes come from a coarse clock.
const CLOCK_TICK: Duration = Duration::from_millis(20);

/// The database that this file is, or belongs to.
pub(super) fn database_of(path: &str) -> Option<&str> {
    let has_header = |path: &&str| {
        let mut header = [0; HEADER.len()];
        let read = access::open(&path_of(path)).and_then(|mut it| it.read_exact(&mut header));
        read.is_ok() && header == *HEADER
    };
    PARTS.iter().filter_map(|end| path.strip_suffix(end)).find(has_header)
}

/// The present files of a database, each with its size and the time of its last change.
fn parts_of(database: &str) -> Vec<(PathBuf, u64, [i64; 2])> {
    let part = |end: &&str| {
        let path = path_of(&format!("{database}{end}")).to_path_buf();
        let file = path.symlink_metadata().ok()?;
        Some((path, file.len(), [file.mtime(), file.mtime_nsec()]))
    };
    PARTS[..3].iter().filter_map(part).collect()
}

pub(super) fn check_room(store: &Store, all: &BTreeSet<String>) -> io::Result<()> {
    let bytes: u64 = all.iter().flat_map(|it| parts_of(it)).map(|it| it.1).sum();
    let folder = store.folder_of_databases();
    match all.first() {
        Some(first)
            if bytes
                > disk_of(folder.parent().unwrap_or(&folder))?.available_bytes / FREE_PARTS =>
        {
            Err(io::Error::other(format!("there is no room for a copy of {first}")))
        }
        Some(_) | None => Ok(()),
    }
}

/// Returns the folder with the copies, if there are any. `undo` is the folder that has the other files of this undo.
pub(super) fn keep(
    store: &Store,
    all: &BTreeSet<String>,
    undo: &Path,
) -> io::Result<Option<PathBuf>> {
    if all.is_empty() {
        return Ok(None);
    }
    let top = store.folder_of_databases();
    create_private_dir(&top)?;
    remove_old(&top)?;
    check_room(store, all)?;
    let new = tempfile::tempdir_in(&top)?;
    all.iter().try_for_each(|it| copy(it, new.path()))?;
    let folder = top.join(undo.file_name().unwrap_or_default());
    fs::rename(new.path(), &folder)?;
    rustix::fs::syncfs(File::open(&folder)?)?;
    Ok(Some(folder))
}

/// A lock would make its service fail. So the copy counts if nothing was written meanwhile, and is then like the files after a crash.
fn copy(database: &str, folder: &Path) -> io::Result<()> {
    let target = |path: &Path| folder.join(path.strip_prefix("/").unwrap_or(path));
    for _ in 0..ATTEMPTS {
        let before = parts_of(database);
        std::thread::sleep(CLOCK_TICK);
        let copied = before.iter().try_for_each(|(path, ..)| {
            fs::create_dir_all(target(path).parent().unwrap_or(folder))?;
            io::copy(&mut access::open(path)?, &mut File::create(target(path))?).map(drop)
        });
        if parts_of(database) == before {
            return copied;
        }
        let written = before.iter().map(|it| target(&it.0));
        written.filter(|it| it.exists()).try_for_each(fs::remove_file)?;
    }
    Err(io::Error::other(format!("{database} is written all the time")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn database_is_known_by_its_content_and_is_copied_with_its_log() {
        let (data, volume) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let path = |name: &str| format!("{}/{name}", volume.path().display());
        for (name, content) in [("posts", &HEADER[..]), ("posts-wal", b"new"), ("a.db", b"text")] {
            fs::write(path(name), content).unwrap();
        }
        let found = ["posts", "posts-wal", "posts-shm", "a.db", "a.db-wal"]
            .map(|name| database_of(&path(name)) == Some(&path("posts")));
        assert_eq!(found, [true, true, true, false, false]);

        let kept = keep(&Store::of(data.path()), &[path("posts")].into(), "undone/INC-7".as_ref());
        assert_eq!(kept.unwrap(), Some(data.path().join("databases/INC-7")));
        let copy =
            |name| fs::read(format!("{}/databases/INC-7{}", data.path().display(), path(name)));
        assert_eq!([copy("posts").unwrap(), copy("posts-wal").unwrap()], [&HEADER[..], b"new"]);
        assert!(copy("a.db").is_err());
    }
}
