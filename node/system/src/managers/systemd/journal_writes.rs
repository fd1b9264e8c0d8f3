//! Waits for the next write to the journal, without reading it.

use crate::descriptor;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use std::{fs, io, os::fd::OwnedFd, path::Path};

pub(super) const FOLDERS: [&str; 2] = ["/run/log/journal", "/var/log/journal"];

/// The writes since its creation. journald announces them through inotify, also to `journalctl`.
pub(super) struct JournalWrites(OwnedFd);

impl JournalWrites {
    /// Each of the folders has one for the machine, if it exists.
    pub(super) fn below(folders: &[impl AsRef<Path>]) -> io::Result<Self> {
        let all = Vec::from_iter(folders.iter().flat_map(fs::read_dir).flatten());
        if all.is_empty() {
            return Err(io::ErrorKind::NotFound.into());
        }
        let events = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        for folder in all {
            // A move to the other folder removes the files.
            let flags = WatchFlags::MODIFY
                | WatchFlags::CREATE
                | WatchFlags::DELETE
                | WatchFlags::MOVE_SELF;
            inotify::add_watch(&events, folder?.path(), flags)?;
        }
        Ok(Self(events))
    }

    pub(super) fn has_any(&self) -> bool {
        rustix::io::ioctl_fionread(&self.0) != Ok(0)
    }

    pub(super) async fn first(self) -> io::Result<()> {
        descriptor::readable(self.0)?.readable().await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_write_ends_the_wait_and_a_missing_journal_is_an_error() {
        let top = tempfile::tempdir().unwrap();
        assert!(JournalWrites::below(&[&top]).is_err());
        let file = top.path().join("machine/system.journal");
        fs::create_dir(file.parent().unwrap()).unwrap();
        fs::write(&file, "old").unwrap();
        let writes = JournalWrites::below(&[&top]).unwrap();
        fs::read(&file).unwrap();
        assert!(!writes.has_any());
        // journald writes through a mapping, and then sets the same length.
        fs::File::options().write(true).open(&file).unwrap().set_len(3).unwrap();
        assert!(writes.has_any());
        writes.first().await.unwrap();
    }
}
