//! Follows the files of a log through rotations, so that each new line is seen once.
//!
//! Open files keep their place when they are renamed. A copy, and a file that was written anew, are recognized by
//! their content. On a volume, files are closed after each run, so that it can be unmounted. They are found again by
//! their inodes.

use super::{
    file::matching,
    log_copies::{self, is_compressed, is_rotated_name},
    log_position::{Bookmark, Closed, MARK_BYTES, Position, Sink},
};
use node_system::safe_open::open_through_links;
use rustix::time::{ClockId, clock_gettime};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, VecDeque},
    io,
    os::unix::fs::{DirEntryExt, MetadataExt},
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

/// So many files of a wildcard are open. Older ones keep only their size.
const FILES_MAX: usize = 32;

/// A program writes to its old file until it opens the new one, so the latest ones stay open.
const RENAMED_MAX: usize = 4;

const PAST_MAX: usize = 8;

#[derive(Default)]
pub(super) struct LogFile {
    open: Vec<Position>,
    closed: Vec<Closed>,
    /// The latest files that are gone. They return if their volume is mounted again.
    gone: Vec<Closed>,
    /// The inode and the size of each file that is not open.
    sizes: BTreeMap<PathBuf, (u64, u64)>,
    /// The bookmarks of files that are gone. The latest comes first.
    past: VecDeque<Bookmark>,
    /// When the first and the latest run began.
    runs: Option<(SystemTime, SystemTime)>,
    has_existed: bool,
    /// When the file was found deleted, as long as there is no new one.
    deleted_at: Option<Instant>,
}

/// The findings of one run about the open files.
#[derive(Default)]
struct Changes {
    has_skipped: bool,
    /// The logs of which there may be a copy with unread lines.
    rotated: BTreeSet<PathBuf>,
    rewritten: Vec<Position>,
    deleted: Vec<Closed>,
}

impl LogFile {
    pub(super) fn deleted_for(&self) -> Option<Duration> {
        self.deleted_at.map(|at| at.elapsed())
    }

    /// Passes each line since the last call. Returns whether some were skipped.
    pub(super) fn read(&mut self, pattern: &str, sink: Sink<'_>) -> io::Result<bool> {
        let result = self.read_all(pattern, sink);
        self.closed
            .extend(self.open.extract_if(.., |it| !it.is_on_root_mount()).map(Position::close));
        result
    }

    fn read_all(&mut self, pattern: &str, sink: Sink<'_>) -> io::Result<bool> {
        let now = time_of_files();
        let mut changes = self.read_open_files(sink)?;
        let (paths, sizes) = newest(pattern);
        let (mut current, mut new, mut failure) = (Vec::new(), Vec::<Position>::new(), None);
        for path in &paths {
            match open(path) {
                Ok(found) => {
                    current.push(found.inode);
                    let mut known = self.open.iter().chain(&changes.rewritten).chain(&new);
                    if known.all(|one| one.inode != found.inode) {
                        changes.rotated.insert(found.path.clone());
                        new.push(found);
                    }
                }
                // In the middle of a rotation, there is no file.
                Err(error) if error.kind() == io::ErrorKind::NotFound && self.has_existed => {}
                Err(error) => failure = Some(error),
            }
        }
        // A copy may be read further than its original, so its bookmark must be the later one.
        changes.deleted.iter().for_each(|one| self.past.push_front(one.bookmark.clone()));
        self.read_copies(&mut changes, &current, sink);
        for mut position in new.into_iter().rev() {
            position.move_to(self.start_of(&position, &changes)?)?;
            changes.has_skipped |= position.read(sink)?;
            self.open.push(position);
        }
        for mut position in changes.rewritten {
            position.move_to(position.find(&position.bookmark)?.unwrap_or(0))?;
            changes.has_skipped |= position.read(sink)?;
            self.open.push(position);
        }
        let has_lost =
            current.is_empty() && (!changes.deleted.is_empty() || self.deleted_at.is_some());
        self.deleted_at = has_lost.then(|| self.deleted_at.unwrap_or_else(Instant::now));
        self.gone.splice(..0, changes.deleted);
        self.gone.truncate(FILES_MAX);
        self.past.truncate(PAST_MAX);
        self.open.sort_by_key(|one| (!current.contains(&one.inode), Reverse(one.modified())));
        self.open.truncate(current.len() + RENAMED_MAX);
        self.has_existed |= !current.is_empty();
        (self.sizes, self.runs) = (sizes, Some((self.runs.map_or(now, |(first, _)| first), now)));
        failure.map_or(Ok(changes.has_skipped), Err)
    }

    fn read_open_files(&mut self, sink: Sink<'_>) -> io::Result<Changes> {
        let mut changes = Changes::default();
        for closed in std::mem::take(&mut self.closed) {
            if let Some(found) = find_again(&closed) {
                self.open.push(closed.reopen(found));
            } else {
                changes.rotated.insert(closed.path.clone());
                changes.deleted.push(closed);
            }
        }
        // The oldest file has the oldest lines.
        for mut position in std::mem::take(&mut self.open).into_iter().rev() {
            let is_intact = position.is_intact()?;
            if !is_intact || position.may_have_been_emptied()? {
                changes.rotated.insert(position.path.clone());
            }
            if !is_intact {
                self.past.push_front(position.bookmark.clone());
                changes.rewritten.push(position);
                continue;
            }
            changes.has_skipped |= position.read(sink)?;
            if position.is_deleted()? {
                changes.deleted.push(position.close());
            } else {
                self.open.push(position);
            }
        }
        Ok(changes)
    }

    fn read_copies(&mut self, changes: &mut Changes, current: &[(u64, u64)], sink: Sink<'_>) {
        let Some((_, since)) = self.runs else { return };
        let except =
            Vec::from_iter(self.open.iter().map(|one| one.inode).chain(current.iter().copied()));
        let copies =
            changes.rotated.iter().flat_map(|log| log_copies::made_since(log, since, &except));
        for copy in copies {
            let open = self
                .open
                .iter()
                .map(|one| &one.bookmark)
                .chain(changes.deleted.iter().map(|one| &one.bookmark));
            match log_copies::read(&copy, open.chain(&self.past), sink) {
                Ok(bookmark) => self.past.push_front(bookmark),
                Err(error) => {
                    tracing::info!(copy = %copy.display(), %error, "a rotated log can't be read");
                    changes.has_skipped = true;
                }
            }
        }
    }

    /// Where the new lines begin in a file that was not open.
    fn start_of(&self, new: &Position, changes: &Changes) -> io::Result<u64> {
        if self.runs.is_none_or(|(first, _)| new.modified() < first) {
            return Ok(u64::MAX);
        } else if let Some(known) = self.gone.iter().find(|it| it.is_of(new)) {
            return Ok(known.bookmark.offset);
        } else if let Some((_, size)) =
            self.sizes.get(&new.path).filter(|(inode, _)| *inode == new.inode.1)
        {
            return Ok(*size);
        }
        let head = new.bytes(0, MARK_BYTES)?;
        let [rewritten, open] = [&changes.rewritten, &self.open]
            .map(|all| all.iter().map(|it| (&it.path, &it.bookmark)));
        let mut known =
            rewritten.chain(changes.deleted.iter().map(|it| (&it.path, &it.bookmark))).chain(open);
        if let Some((_, original)) =
            known.find(|(path, it)| is_rotated_name(&new.path, path) && it.begins_like(&head))
        {
            return Ok(original.offset);
        }
        let mut edited =
            changes.deleted.iter().filter_map(|deleted| new.find(&deleted.bookmark).transpose());
        Ok(edited.next().transpose()?.unwrap_or(0))
    }
}

fn open(path: &Path) -> io::Result<Position> {
    open_through_links(path).and_then(|(file, real)| Position::of(file, real))
}

fn find_again(closed: &Closed) -> Option<Position> {
    let at = |path: &Path| open(path).ok().filter(|it| closed.is_of(it));
    at(&closed.found_at).or_else(|| {
        let mut same =
            log_copies::entries_around(&closed.path).filter(|it| it.ino() == closed.inode.1);
        same.find_map(|it| at(&it.path()))
    })
}

/// The files to follow with the newest first, and the inodes and sizes of the others.
fn newest(pattern: &str) -> (Vec<PathBuf>, BTreeMap<PathBuf, (u64, u64)>) {
    // Opening the path itself says what is wrong.
    let mut found = matching(pattern).unwrap_or_default();
    found.retain(|(path, file)| {
        file.is_file() && (path == Path::new(pattern) || !is_compressed(path))
    });
    if found.is_empty() {
        return (vec![pattern.into()], BTreeMap::new());
    }
    found.sort_by_key(|(_, file)| Reverse(file.modified().ok()));
    let older = found.split_off(found.len().min(FILES_MAX));
    let sizes = older.into_iter().map(|(path, file)| (path, (file.ino(), file.len()))).collect();
    (found.into_iter().map(|(path, _)| path).collect(), sizes)
}

/// The clock that stamps files. It lags behind the exact one, on a busy host by more than a tick.
fn time_of_files() -> SystemTime {
    let now = Duration::try_from(clock_gettime(ClockId::RealtimeCoarse));
    SystemTime::UNIX_EPOCH + now.unwrap_or_default()
}
