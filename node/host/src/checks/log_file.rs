//! Follows a log file through rotations, as `tail -F` does.

use crate::evidence::safe_open;
use std::{
    fs::File,
    io,
    os::unix::fs::{FileExt, MetadataExt},
    path::Path,
    time::{Duration, Instant},
};

/// If more was written between two runs, only the newest part is read.
const BYTES_MAX: u64 = 16 << 20;

/// So many bytes before the offset tell whether a file was emptied and filled again.
const MARK_BYTES: u64 = 64;

#[derive(Default)]
pub(super) struct LogFile {
    current: Option<Position>,
    /// A program writes to its old file until it opens the new one.
    rotated: Option<Position>,
    has_started: bool,
    /// When the file was found deleted, as long as there is no new one.
    deleted_at: Option<Instant>,
}

struct Position {
    file: File,
    offset: u64,
    mark: Vec<u8>,
}

impl LogFile {
    pub(super) fn deleted_for(&self) -> Option<Duration> {
        self.deleted_at.map(|at| at.elapsed())
    }

    /// Passes each complete line since the last call. Returns whether some were skipped.
    pub(super) fn read(&mut self, path: &Path, line: &mut dyn FnMut(&str)) -> io::Result<bool> {
        let is_first = !std::mem::replace(&mut self.has_started, true);
        let mut has_skipped = false;
        if let Some(mut rotated) = self.rotated.take() {
            let before = rotated.offset;
            has_skipped |= rotated.read(line)?;
            self.rotated = (rotated.offset > before && !rotated.is_deleted()?).then_some(rotated);
        }
        if let Some(current) = &mut self.current {
            if !current.is_intact()? {
                // logrotate's `copytruncate` has moved the unread lines to this copy.
                if let Ok(file) = open(&path.with_added_extension("1")) {
                    let mut copy =
                        Position { file, offset: current.offset, mark: current.mark.clone() };
                    has_skipped |= copy.is_intact()? && copy.read(line)?;
                }
                current.move_to(0)?;
            }
            has_skipped |= current.read(line)?;
            if current.is_deleted()? {
                // An open file keeps its space on the disk.
                self.current = None;
                self.deleted_at = Some(Instant::now());
            }
        }
        let has_existed = self.current.is_some() || self.deleted_at.is_some();
        let file = match open(path) {
            // In the middle of a rotation, there is no file.
            Err(error) if error.kind() == io::ErrorKind::NotFound && has_existed => {
                return Ok(has_skipped);
            }
            opened => opened?,
        };
        let (found, known) = (
            file.metadata()?,
            self.current.as_ref().map(|current| current.file.metadata()).transpose()?,
        );
        if known.is_none_or(|known| (known.dev(), known.ino()) != (found.dev(), found.ino())) {
            let mut new = Position { file, offset: 0, mark: Vec::new() };
            new.move_to(if is_first { found.len() } else { 0 })?;
            has_skipped |= new.read(line)?;
            self.rotated = self.current.replace(new);
            self.deleted_at = None;
        }
        Ok(has_skipped)
    }
}

/// The user of a service must not be able to make the check quote another file.
fn open(path: &Path) -> io::Result<File> {
    safe_open::open(path, &[])
}

impl Position {
    fn bytes(&self, from: u64, to: u64) -> io::Result<Vec<u8>> {
        let mut bytes =
            vec![0; usize::try_from(to.saturating_sub(from)).map_err(io::Error::other)?];
        let length = self.file.read_at(&mut bytes, from)?;
        bytes.truncate(length);
        Ok(bytes)
    }

    fn move_to(&mut self, offset: u64) -> io::Result<()> {
        (self.offset, self.mark) = (offset, self.bytes(offset.saturating_sub(MARK_BYTES), offset)?);
        Ok(())
    }

    fn is_deleted(&self) -> io::Result<bool> {
        Ok(self.file.metadata()?.nlink() == 0)
    }

    fn is_intact(&self) -> io::Result<bool> {
        Ok(self.bytes(self.offset.saturating_sub(MARK_BYTES), self.offset)? == self.mark)
    }

    fn read(&mut self, line: &mut dyn FnMut(&str)) -> io::Result<bool> {
        let end = self.file.metadata()?.len();
        let from = self.offset.max(end.saturating_sub(BYTES_MAX));
        let (has_skipped, bytes) = (from > self.offset, self.bytes(from, end)?);
        let whole = memchr::memrchr(b'\n', &bytes).map_or(0, |last| last + 1);
        String::from_utf8_lossy(&bytes[..whole]).lines().for_each(line);
        self.move_to(from + u64::try_from(whole).map_err(io::Error::other)?)?;
        Ok(has_skipped)
    }
}
