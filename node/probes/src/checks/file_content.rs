//! Searches the content of files of any size.
//!
//! A search that doesn't end in one run continues in the next. Its result holds until the file changes.

use super::{file::Fault, http::describe, log_position::text};
use flate2::bufread::MultiGzDecoder;
use protocol::{document::spec::FileSpec, text::has_utf16_mark, types::verdict::Verdict};
use std::{
    collections::BTreeMap,
    fs::{File, Metadata},
    io::{self, BufRead, BufReader, Read, Seek, SeekFrom},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    time::Instant,
};

/// So much is searched at once. A smaller file is read in each run, because files of the kernel have no true size or time.
const PART_BYTES: u64 = 1 << 20;

/// A longer line is searched in parts.
const LINE_BYTES_MAX: u64 = 16 << 20;

const GZIP: &[u8] = &[0x1f, 0x8b];

/// The inode, the size, and the time of the last change.
type Version = (u64, u64, i64, i64);

#[derive(Default)]
pub(super) struct Searches(BTreeMap<PathBuf, (Version, Search)>);

enum Search {
    Running(Progress),
    Done(Option<Fault>),
}

struct Progress {
    reader: Box<dyn BufRead + Send>,
    /// The first bytes, which say how the text is encoded.
    head: Vec<u8>,
    lines: usize,
    has_wanted: bool,
}

impl Searches {
    pub(super) fn keep_only(&mut self, files: &[(PathBuf, Metadata)]) {
        self.0.retain(|path, _| files.iter().any(|(other, _)| other == path));
    }

    pub(super) fn fault(
        &mut self,
        probe: &FileSpec,
        path: &Path,
        found: &Metadata,
        until: Instant,
    ) -> Option<Fault> {
        if probe.contains.is_none() && probe.not_contains.is_none() && probe.sha256.is_none() {
            return None;
        } else if !found.is_file() {
            return Some((Verdict::Unknown, "is not a regular file".to_owned()));
        }
        let version = (found.ino(), found.len(), found.ctime(), found.ctime_nsec());
        let known = self.0.remove(path).filter(|(known, _)| *known == version);
        let search = known.map_or_else(|| begin(probe, path), |(_, search)| Ok(search));
        let search = search.and_then(|search| match search {
            Search::Running(progress) => progress.go_on(probe, until),
            Search::Done(_) => Ok(search),
        });
        let (fault, search) = match search {
            Ok(Search::Done(fault)) if found.len() <= PART_BYTES => return fault,
            Ok(Search::Done(fault)) => (fault.clone(), Search::Done(fault)),
            Ok(running) => {
                let why =
                    "is large, so the next run searches on; if it keeps growing, use a `log` check";
                (Some((Verdict::Unknown, why.to_owned())), running)
            }
            Err(error) => return Some((Verdict::Unknown, format!("cannot be read: {error}"))),
        };
        self.0.insert(path.to_owned(), (version, search));
        fault
    }
}

fn fails(what: String) -> Search {
    Search::Done(Some((Verdict::Fail, what)))
}

fn begin(probe: &FileSpec, path: &Path) -> io::Result<Search> {
    let flags = rustix::fs::OFlags::NONBLOCK.bits().cast_signed();
    let open = || File::options().read(true).custom_flags(flags).open(path);
    if let Some(wanted) = probe.sha256
        && wanted != node_system::checksum::sha256(open()?)?.0
    {
        return Ok(fails("has changed: its SHA-256 differs".to_owned()));
    }
    let mut file = BufReader::new(open()?);
    let is_packed = file.fill_buf()?.starts_with(GZIP);
    let mut reader: Box<dyn BufRead + Send> = if is_packed {
        Box::new(BufReader::new(MultiGzDecoder::new(file)))
    } else {
        Box::new(file)
    };
    let head = Vec::from_iter(reader.fill_buf()?.iter().take(2).copied());
    let (mut last, mut has_wanted) = (open()?, probe.contains.is_none());
    // A dump says in its last line that it is complete.
    if let Some(wanted) = probe.contains.as_ref().filter(|_| !is_packed)
        && let Some(from) = last.metadata()?.len().checked_sub(PART_BYTES)
    {
        let mut bytes = Vec::new();
        last.seek(SeekFrom::Start(from & !1))?;
        last.take(2 * PART_BYTES).read_to_end(&mut bytes)?;
        has_wanted = text(&head, &bytes).lines().skip(1).any(|line| wanted.fits(line));
    }
    Ok(Search::Running(Progress { reader, head, lines: 0, has_wanted }))
}

impl Progress {
    fn go_on(mut self, probe: &FileSpec, until: Instant) -> io::Result<Search> {
        while !self.has_wanted || probe.not_contains.is_some() {
            let bytes = match self.next_part() {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                    return Ok(fails("is compressed, and breaks off".to_owned()));
                }
                bytes => bytes?,
            };
            for line in text(&self.head, &bytes).lines() {
                self.lines += 1;
                if let Some(unwanted) =
                    probe.not_contains.as_ref().filter(|unwanted| unwanted.fits(line))
                {
                    return Ok(fails(format!(
                        "must not {}, but line {} does",
                        describe(unwanted),
                        self.lines
                    )));
                }
                self.has_wanted = self.has_wanted
                    || probe.contains.as_ref().is_some_and(|wanted| wanted.fits(line));
            }
            if u64::try_from(bytes.len()).is_ok_and(|length| length < PART_BYTES) {
                break;
            } else if Instant::now() > until {
                return Ok(Search::Running(self));
            }
        }
        let missing = probe.contains.as_ref().filter(|_| !self.has_wanted);
        Ok(missing
            .map_or(Search::Done(None), |wanted| fails(format!("does not {}", describe(wanted)))))
    }

    /// Whole lines.
    fn next_part(&mut self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.reader.by_ref().take(PART_BYTES).read_to_end(&mut bytes)?;
        self.reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes)?;
        if has_utf16_mark(&self.head) && bytes.len() % 2 == 1 {
            self.reader.by_ref().take(1).read_to_end(&mut bytes)?;
        }
        Ok(bytes)
    }
}
