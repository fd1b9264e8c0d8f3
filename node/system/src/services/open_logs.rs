//! Reads the newest lines of the logs that a service has open.
//!
//! An access log is known by its lines, and not by its name. It is opened through the descriptor of the server, so
//! this also works in a container and after a rotation. A fast log is sampled.

use protocol_watch::Logged;
use rustix::fs::{Mode, OFlags};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::{
        fd::AsRawFd,
        unix::fs::{FileExt, MetadataExt},
    },
    path::{Path, PathBuf},
};

/// One run reads at most so much, from the ends of all logs of a service.
const BYTES_MAX: u64 = 128 << 10;
const FILES_MAX: usize = 128;
const DESCRIPTORS_MAX: usize = 512;

#[derive(Debug, Default)]
pub(super) struct OpenLogs {
    /// By the device and the inode: a path, and how far the file is read.
    files: BTreeMap<(u64, u64), (PathBuf, u64)>,
    /// A descriptor leads to another file now.
    pub(super) is_outdated: bool,
}

impl OpenLogs {
    pub(super) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// Finds the files that these processes only write. This call blocks.
    pub(super) fn find(&mut self, proc: &Path, pids: &[i32], output: Option<PathBuf>) {
        let descriptors = |pid| {
            fs::read_dir(proc.join(format!("{pid}/fd")))
                .into_iter()
                .flatten()
                .flatten()
                .take(DESCRIPTORS_MAX)
        };
        let written = pids
            .iter()
            .flat_map(descriptors)
            .filter(|it| it.metadata().is_ok_and(|link| link.mode() & 0o600 == 0o200));
        let known = std::mem::take(self).files;
        for path in output.into_iter().chain(written.map(|entry| entry.path())) {
            let Some(file) =
                path.metadata().ok().filter(|it| it.is_file() && self.files.len() < FILES_MAX)
            else {
                continue;
            };
            let inode = (file.dev(), file.ino());
            // The earlier requests show which pages have worked.
            let start = if known.is_empty() { 0 } else { file.len() };
            self.files
                .entry(inode)
                .or_insert((path, known.get(&inode).map_or(start, |(_, read)| *read)));
        }
    }

    /// This call blocks.
    pub(super) fn read(&mut self) -> Logged {
        let (mut grown, mut output) = (Vec::new(), Logged::default());
        for (inode, (path, read)) in &mut self.files {
            match path.metadata().ok().filter(|file| (file.dev(), file.ino()) == *inode) {
                Some(file) if file.len() == *read => {}
                Some(file) => grown.push((&*path, std::mem::replace(read, file.len()), file.len())),
                None => self.is_outdated = true,
            }
        }
        let share = BYTES_MAX / u64::try_from(grown.len().max(1)).unwrap_or(1);
        for (path, from, to) in grown {
            let from = if from > to { 0 } else { from };
            match part(path, from.max(to.saturating_sub(share)), to) {
                // A database also has files that it only writes.
                Ok(bytes) if bytes.contains(&0) => output.add_write(),
                Ok(bytes) => {
                    let is_log = is_named_as_log(path);
                    for line in String::from_utf8_lossy(&bytes).lines() {
                        if is_log {
                            output.add(line, None);
                        } else if !output.add_request(line) {
                            output.add_write();
                        }
                    }
                }
                Err(error) => {
                    tracing::debug!(path = %path.display(), %error, "a log can't be read")
                }
            }
        }
        output
    }
}

/// The errors in any other file may be data.
fn is_named_as_log(path: &Path) -> bool {
    let real = path.read_link().unwrap_or_else(|_no_link| path.to_owned());
    let is_output = path.ends_with("fd/1") || path.ends_with("fd/2");
    is_output || is_log_path(&real.to_string_lossy())
}

pub fn is_log_path(path: &str) -> bool {
    path.split(['/', '.', '_', '-']).any(|word| ["log", "logs"].contains(&word))
}

fn part(path: &Path, from: u64, to: u64) -> io::Result<Vec<u8>> {
    // The server may have put a device or a pipe there meanwhile.
    let place = File::from(rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?);
    if !place.metadata()?.is_file() {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let mut bytes = vec![0; (to - from).try_into().unwrap_or(0)];
    File::open(format!("/proc/self/fd/{}", place.as_raw_fd()))?.read_exact_at(&mut bytes, from)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    const LINE: &str = "a - - [] \"GET /cart HTTP/1.1\" 502 9\n";

    #[test]
    fn only_the_end_of_a_fast_log_is_read_and_a_truncation_loses_nothing() {
        for (ending, errors) in [(".log", 1), (".aof", 0)] {
            let file = tempfile::NamedTempFile::with_suffix(ending).unwrap();
            let mut logs = OpenLogs::default();
            logs.find(Path::new("/proc"), &[], Some(file.path().to_owned()));
            write!(&file, "{LINE}{}", LINE.replace("502", "200").repeat(5_000)).unwrap();
            let read = format!("{:?}", logs.read());
            assert!(read.contains("status: 200") && !read.contains("status: 502"), "{read}");
            fs::write(&file, LINE.to_owned() + "ERROR a\n").unwrap();
            let found = [logs.read(), logs.read()].map(|it| (it.has_requests, it.lines));
            assert_eq!(found, [(true, errors), (false, 0)]);
        }
    }
}
