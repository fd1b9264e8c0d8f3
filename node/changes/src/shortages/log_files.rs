//! Shortens and removes the files of logs, and removes cached packages. All that needs no free space.
//!
//! Other users can change the folders of their logs. So each call verifies that it has the file that was surveyed.

use super::open_files::OpenFile;
use node_system::access;
use protocol_watch::shortage::{Amount, is_text, size};
use rustix::fs::{Mode, OFlags};
use std::{
    fs::{self, File},
    io,
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
    time::SystemTime,
};

/// The beginning shows how it has started, and the end what happens now.
const HEAD_BYTES: u64 = 64 << 10;
const TAIL_BYTES: u64 = 1 << 20;
const SNIFFED_BYTES: u64 = 16 << 10;
const COMPRESSED: [&str; 4] = ["gz", "xz", "zst", "bz2"];

#[derive(Debug, Default)]
pub(super) struct Logs {
    pub(super) current: Option<LogFile>,
    pub(super) rotated: Vec<LogFile>,
}

#[derive(Debug, Clone)]
pub(super) struct LogFile {
    /// For a deleted file, the descriptor of its writer.
    path: PathBuf,
    metadata: fs::Metadata,
}

fn part(file: &File, from: u64, length: u64) -> io::Result<Vec<u8>> {
    let length = length.min(file.metadata()?.len().saturating_sub(from));
    let mut bytes = vec![0; length.try_into().map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, from)?;
    Ok(bytes)
}

fn changed() -> io::Error {
    io::Error::other("it has changed since the survey")
}

/// All calls block.
impl LogFile {
    pub(super) fn unread(path: &Path, metadata: &fs::Metadata) -> Self {
        Self { path: path.to_owned(), metadata: metadata.clone() }
    }

    /// `None` unless it is a text. A rotated one may be compressed.
    pub(super) fn named(path: &Path, metadata: &fs::Metadata, is_rotated: bool) -> Option<Self> {
        let file = Self::unread(path, metadata);
        let is_compressed = is_rotated
            && path.extension().is_some_and(|it| COMPRESSED.iter().any(|own| it == *own));
        (metadata.is_file() && metadata.nlink() == 1 && (is_compressed || file.is_text()))
            .then_some(file)
    }

    pub(super) fn deleted(open: &OpenFile) -> Option<Self> {
        Some(Self { path: open.descriptor.clone(), metadata: open.metadata.clone() })
            .filter(Self::is_text)
    }

    fn is_text(&self) -> bool {
        self.open().and_then(|it| part(&it, 0, SNIFFED_BYTES)).is_ok_and(|it| is_text(&it))
    }

    fn open(&self) -> io::Result<File> {
        if self.metadata.nlink() > 0 {
            return access::open_inode(&self.path, self.metadata.ino());
        }
        let place = File::from(rustix::fs::open(
            &self.path,
            OFlags::PATH | OFlags::CLOEXEC,
            Mode::empty(),
        )?);
        let identity = |it: &fs::Metadata| (it.dev(), it.ino(), it.nlink(), it.is_file());
        if identity(&place.metadata()?) != identity(&self.metadata) {
            return Err(changed());
        }
        File::open(access::path_of(&place))
    }

    pub(super) fn amount(&self) -> Amount {
        Amount { bytes: self.metadata.blocks() * 512, files: 1 }
    }

    pub(super) fn modified(&self) -> Option<SystemTime> {
        self.metadata.modified().ok()
    }

    /// What a cut would free.
    pub(super) fn middle(&self) -> Amount {
        Amount::of_bytes(self.amount().bytes.min(self.metadata.len()))
            - Amount::of_bytes(2 * (HEAD_BYTES + TAIL_BYTES))
    }

    /// Keeps whole lines of its beginning and its end, in the same file. So its program goes on writing to it.
    pub(super) fn cut(&self) -> io::Result<()> {
        let found = self.open()?;
        let file = File::options().read(true).write(true).open(access::path_of(&found))?;
        let length = file.metadata()?.len();
        let Some(from) = length.checked_sub(TAIL_BYTES).filter(|it| *it > 2 * HEAD_BYTES) else {
            return Ok(());
        };
        let (head, tail) = (part(&file, 0, HEAD_BYTES)?, part(&file, from, 2 * TAIL_BYTES)?);
        let after_line = |at: Option<usize>| at.map_or(0, |it| it + 1);
        let head = &head[..after_line(memchr::memrchr(b'\n', &head))];
        let tail = &tail[after_line(memchr::memchr(b'\n', &tail))..];
        // Docker can't read its log with a line that is no JSON.
        let note = match head.first() {
            Some(b'{') => String::new(),
            Some(_) | None => format!(
                "[hearten has removed {} here, because the disk was short]\n",
                size(from - HEAD_BYTES)
            ),
        };
        let kept = [head, note.as_bytes(), tail].concat();
        // A file system that copies on write needs the space first.
        let end = u64::try_from(kept.len()).map_err(io::Error::other)?;
        file.set_len(end)?;
        file.write_all_at(&kept, 0)
    }

    pub(super) fn remove(&self) -> io::Result<()> {
        let (folder, name) = self.path.parent().zip(self.path.file_name()).ok_or_else(changed)?;
        let folder = access::open_inode(folder, folder.symlink_metadata()?.ino())?;
        let path = Path::new(&access::path_of(&folder)).join(name);
        let now = path.symlink_metadata()?;
        if (now.ino(), now.modified().ok()) != (self.metadata.ino(), self.modified()) {
            return Err(changed());
        }
        fs::remove_file(path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{io::Write, os::unix::fs::symlink};

    fn surveyed(path: &Path) -> LogFile {
        LogFile::named(path, &path.metadata().unwrap(), false).unwrap()
    }

    #[test]
    fn cut_keeps_whole_lines_of_both_ends_and_the_program_writes_on() {
        for (prefix, notes) in [("line", 1), ("{", 0)] {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("debug.log");
            let mut writer = File::options().create(true).append(true).open(&path).unwrap();
            let text = String::from_iter((0..300_000).map(|it| format!("{prefix} {it:06} end\n")));
            writer.write_all(text.as_bytes()).unwrap();
            surveyed(&path).cut().unwrap();
            writeln!(writer, "{prefix} latest end").unwrap();
            let left = fs::read_to_string(&path).unwrap();
            assert!(left.len() < 1_200_000 && left.starts_with(&format!("{prefix} 000000")));
            assert!(left.ends_with(&format!("299999 end\n{prefix} latest end\n")));
            let is_whole = |it: &&str| it.starts_with(prefix) && it.len() == prefix.len() + 11;
            assert_eq!(left.lines().filter(|it| !is_whole(it)).count(), notes);
        }
    }

    #[test]
    fn file_or_folder_that_was_replaced_since_the_survey_stays() {
        let top = tempfile::tempdir().unwrap();
        let [logs, data] = ["logs", "data"].map(|it| top.path().join(it));
        let text = "line\n".repeat(600_000);
        fs::create_dir(&logs).unwrap();
        fs::write(logs.join("a.log"), &text).unwrap();
        let log = surveyed(&logs.join("a.log"));
        fs::rename(&logs, &data).unwrap();
        symlink(&data, &logs).unwrap();
        assert!(log.cut().is_err() && log.remove().is_err());
        fs::remove_file(&logs).unwrap();
        fs::create_dir(&logs).unwrap();
        fs::write(logs.join("a.log"), &text).unwrap();
        assert!(log.cut().is_err() && log.remove().is_err());
        assert!(
            [logs, data].iter().all(|it| fs::read_to_string(it.join("a.log")).unwrap() == text)
        );
    }
}
