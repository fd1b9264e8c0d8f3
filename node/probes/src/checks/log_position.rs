//! Reads the new lines of one open log file, and recognizes what it has read.

use protocol::text::{decode_output, has_utf16_mark};
use std::{
    fs::File,
    io,
    os::fd::AsRawFd,
    os::unix::fs::{FileExt, MetadataExt},
    path::PathBuf,
    sync::LazyLock,
    time::{Duration, SystemTime},
};

/// If more was written between two runs, only the newest part is read.
pub(super) const BYTES_MAX: u64 = 16 << 20;

/// So many bytes at the beginning, and before the offset, identify the content of a log.
pub(super) const MARK_BYTES: u64 = 1 << 10;

/// A shorter text can be in two different logs.
const UNIQUE_BYTES: usize = 128;

/// A program that dies may never end its last line.
const LINE_ENDS_WITHIN: Duration = Duration::from_secs(5);

/// A longer text without a line end counts as a line. Otherwise, each run would read it again.
const PART_BYTES_MAX: usize = 64 << 10;

/// Takes a line, and says whether it counts.
pub(super) type Sink<'a> = &'a mut dyn FnMut(&str) -> bool;

/// How far a log was read.
#[derive(Clone, Default)]
pub(super) struct Bookmark {
    pub(super) offset: u64,
    pub(super) head: Vec<u8>,
    pub(super) before_offset: Vec<u8>,
}

impl Bookmark {
    /// Whether a file with this beginning is an earlier or later copy.
    pub(super) fn begins_like(&self, head: &[u8]) -> bool {
        !self.head.is_empty() && (head.starts_with(&self.head) || self.head.starts_with(head))
    }
}

/// A position whose file is not open.
pub(super) type Closed = Position<()>;

pub(super) struct Position<F = File> {
    file: F,
    /// With the number of the inode, it identifies the file. That number is soon used again.
    born: Option<SystemTime>,
    /// Where the file was last found. `path` stays the name of the log.
    pub(super) found_at: PathBuf,
    pub(super) path: PathBuf,
    pub(super) inode: (u64, u64),
    pub(super) bookmark: Bookmark,
    modified: SystemTime,
    /// A line without its end that has counted already.
    counted_part: Option<String>,
}

impl<F> Position<F> {
    fn with<G>(self, file: G) -> Position<G> {
        let Self { born, found_at, path, inode, bookmark, modified, counted_part, file: _ } = self;
        Position { file, born, found_at, path, inode, bookmark, modified, counted_part }
    }

    /// The number of a device can change with each mount.
    pub(super) fn is_of(&self, other: &Position) -> bool {
        (self.inode.1, self.born) == (other.inode.1, other.born)
            && (self.born.is_some()
                || other
                    .bookmark_at(self.bookmark.offset)
                    .is_ok_and(|it| it.head == self.bookmark.head))
    }
}

impl Closed {
    pub(super) fn reopen(self, Position { file, inode, found_at, .. }: Position) -> Position {
        Position { inode, found_at, ..self.with(file) }
    }
}

fn mount_of(file: &File) -> Option<String> {
    let facts = std::fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd())).ok()?;
    facts.lines().find(|it| it.starts_with("mnt_id:")).map(str::to_owned)
}

impl Position {
    pub(super) fn close(self) -> Closed {
        self.with(())
    }

    /// An open file would keep any other mount busy.
    pub(super) fn is_on_root_mount(&self) -> bool {
        static ROOT: LazyLock<Option<String>> = LazyLock::new(|| mount_of(&File::open("/").ok()?));
        ROOT.is_some() && mount_of(&self.file) == *ROOT
    }

    pub(super) fn of(file: File, path: PathBuf) -> io::Result<Self> {
        let found = file.metadata()?;
        let (inode, modified) = ((found.dev(), found.ino()), found.modified()?);
        Ok(Self {
            file,
            born: found.created().ok(),
            found_at: path.clone(),
            path,
            inode,
            bookmark: Bookmark::default(),
            modified,
            counted_part: None,
        })
    }

    pub(super) fn bytes(&self, from: u64, to: u64) -> io::Result<Vec<u8>> {
        let mut bytes =
            vec![0; usize::try_from(to.saturating_sub(from)).map_err(io::Error::other)?];
        let length = self.file.read_at(&mut bytes, from)?;
        bytes.truncate(length);
        Ok(bytes)
    }

    fn bookmark_at(&self, offset: u64) -> io::Result<Bookmark> {
        let head = self.bytes(0, offset.min(MARK_BYTES))?;
        Ok(Bookmark {
            offset,
            head,
            before_offset: self.bytes(offset.saturating_sub(MARK_BYTES), offset)?,
        })
    }

    /// It stops at the end of the file.
    pub(super) fn move_to(&mut self, offset: u64) -> io::Result<()> {
        self.bookmark = self.bookmark_at(offset.min(self.file.metadata()?.len()))?;
        Ok(())
    }

    pub(super) const fn modified(&self) -> SystemTime {
        self.modified
    }

    pub(super) fn is_deleted(&self) -> io::Result<bool> {
        Ok(self.file.metadata()?.nlink() == 0)
    }

    pub(super) fn is_intact(&self) -> io::Result<bool> {
        let (now, known) = (self.bookmark_at(self.bookmark.offset)?, &self.bookmark);
        Ok(now.head == known.head && now.before_offset == known.before_offset)
    }

    /// An empty file looks intact even if it was filled and emptied again.
    pub(super) fn may_have_been_emptied(&self) -> io::Result<bool> {
        Ok(self.bookmark.offset == 0 && self.file.metadata()?.modified()? != self.modified)
    }

    /// Where the new lines begin if this file is an edited or shortened version of another one.
    pub(super) fn find(&self, other: &Bookmark) -> io::Result<Option<u64>> {
        let mark = &other.before_offset;
        if mark.len() < UNIQUE_BYTES {
            return Ok(None);
        }
        // An edit may have removed lines, so only the last bytes are searched.
        let mark = &mark[mark.len() - UNIQUE_BYTES..];
        let to = self.file.metadata()?.len().min(other.offset + MARK_BYTES);
        let from = to.saturating_sub(BYTES_MAX);
        let bytes = self.bytes(from, to)?;
        let ends = memchr::memmem::find_iter(&bytes, mark)
            .filter_map(|at| u64::try_from(at + mark.len()).ok());
        Ok(ends.map(|end| from + end).min_by_key(|end| end.abs_diff(other.offset)))
    }

    /// Passes the new lines. Returns whether some were skipped.
    pub(super) fn read(&mut self, sink: Sink<'_>) -> io::Result<bool> {
        let found = self.file.metadata()?;
        let from = self.bookmark.offset.max(found.len().saturating_sub(BYTES_MAX) & !1);
        let (has_skipped, head, bytes) =
            (from > self.bookmark.offset, self.bytes(0, 2)?, self.bytes(from, found.len())?);
        let ended =
            Some(length_of_lines(&head, &bytes)).filter(|it| bytes.len() - it <= PART_BYTES_MAX);
        let (whole, part) = bytes.split_at(ended.unwrap_or(bytes.len() & !1));
        for line in lines(&text(&head, whole)) {
            if !self.counted_part.take().is_some_and(|part| line.starts_with(&part)) {
                sink(line);
            }
        }
        self.modified = found.modified()?;
        let has_ended =
            found.nlink() == 0 || self.modified.elapsed().is_ok_and(|age| age > LINE_ENDS_WITHIN);
        if let Some(line) = lines(&text(&head, part)).next().filter(|_| has_ended)
            && !self.counted_part.as_ref().is_some_and(|part| line.starts_with(part))
        {
            self.counted_part = sink(line).then(|| line.to_owned());
        }
        if !whole.is_empty() || has_skipped {
            self.bookmark =
                self.bookmark_at(from + u64::try_from(whole.len()).map_err(io::Error::other)?)?;
        }
        Ok(has_skipped)
    }
}

/// `head` is the beginning of the file, which says whether it is UTF-16.
fn length_of_lines(head: &[u8], bytes: &[u8]) -> usize {
    if !has_utf16_mark(head) {
        return memchr::memrchr(b'\n', bytes).map_or(0, |last| last + 1);
    }
    let line_end = if head[0] == 0xff { [b'\n', 0] } else { [0, b'\n'] };
    bytes.chunks(2).rposition(|unit| unit == line_end).map_or(0, |last| 2 * last + 2)
}

pub(super) fn text(head: &[u8], bytes: &[u8]) -> String {
    if has_utf16_mark(head) && !has_utf16_mark(bytes) {
        decode_output(&[&head[..2], bytes].concat())
    } else {
        decode_output(bytes)
    }
}

/// A program that keeps its offset in an emptied file leaves zeros before its next line.
pub(super) fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.trim_start_matches('\0').lines()
}
