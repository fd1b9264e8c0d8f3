//! The journal of started attempts. It is written ahead of each action, so that the worker never
//! starts the same attempt twice.
//!
//! [`Journal::record`] returns [`Recorded::Started`] only after the attempt is on disk, and only
//! then may the worker act. Each write replaces the whole file, which has a checksum. A damaged file
//! may hide a started attempt, so the journal is then not opened.
//!
//! Within an incident, attempt numbers only rise. A number below the last started one belongs to an
//! outdated order.

use node_disk::durable_file::{read_for_verification, seal, unseal, write_essential};
use protocol::types::id::IncidentId;
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
};

#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    #[error("the journal of started attempts {path} cannot be used: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error(
        "the journal of started attempts {path} is damaged: start the agent again, and it replaces the file"
    )]
    Damaged { path: PathBuf },
}

/// Whether the worker may start an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "only `Started` allows the worker to act"]
pub enum Recorded {
    /// The attempt is on disk: start it now.
    Started,
    /// The attempt was already started, perhaps before a restart of the agent.
    Already,
    /// A later attempt of the incident was already started.
    Superseded { by: u32 },
}

/// The attempts that this host has started, stored on disk.
#[derive(Debug)]
pub struct Journal {
    path: PathBuf,
    started: BTreeMap<IncidentId, BTreeSet<u32>>,
}

impl Journal {
    /// Opens the journal. Forgets the incidents for which `retain` returns `false`. This is safe
    /// only after this host has applied the log record that closes them: no order for them is valid
    /// after that.
    pub fn open(path: &Path, retain: impl Fn(IncidentId) -> bool) -> Result<Self, JournalError> {
        let path = path.to_owned();
        let mut started: BTreeMap<IncidentId, BTreeSet<u32>> = match read_for_verification(&path) {
            Ok(None) => BTreeMap::new(),
            Ok(Some(bytes)) => match unseal(&bytes) {
                Some(started) => started,
                None => return Err(JournalError::Damaged { path }),
            },
            Err(source) => return Err(JournalError::Io { path, source }),
        };
        started.retain(|incident, _| retain(*incident));
        Ok(Self { path, started })
    }

    /// Writes an empty journal. A missing file then means that the journal is lost.
    pub fn create(path: &Path) -> io::Result<()> {
        write_essential(path, &seal(&BTreeMap::<IncidentId, BTreeSet<u32>>::new()))
    }

    pub fn entries(&self) -> impl Iterator<Item = (IncidentId, u32)> {
        let entries = |(incident, attempts): (&IncidentId, &BTreeSet<u32>)| {
            let incident = *incident;
            attempts.clone().into_iter().map(move |attempt| (incident, attempt))
        };
        self.started.iter().flat_map(entries)
    }

    /// Records that this attempt is about to start. Blocks until the record is on disk. After an
    /// error, the attempt must not be started.
    pub fn record(&mut self, incident: IncidentId, attempt: u32) -> io::Result<Recorded> {
        let attempts = self.started.entry(incident).or_default();
        if attempts.contains(&attempt) {
            return Ok(Recorded::Already);
        }
        if let Some(&last) = attempts.last().filter(|last| **last > attempt) {
            return Ok(Recorded::Superseded { by: last });
        }
        attempts.insert(attempt);
        // This step may be the one that cleans a full disk.
        let written = write_essential(&self.path, &seal(&self.started));
        if written.is_err() {
            self.started.entry(incident).or_default().remove(&attempt);
        }
        written.map(|()| Recorded::Started)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates a journal with three attempts.
    fn filled() -> (tempfile::TempDir, PathBuf, Vec<(IncidentId, u32)>) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("started");
        let entries: Vec<_> = [(7, 1), (7, 2), (42, 9)].map(|(i, a)| (IncidentId(i), a)).into();
        let mut journal = Journal::open(&path, |_| true).unwrap();
        for (incident, attempt) in &entries {
            assert_eq!(journal.record(*incident, *attempt).unwrap(), Recorded::Started);
        }
        (folder, path, entries)
    }

    #[test]
    fn attempt_is_not_started_again_after_a_restart() {
        let (_folder, path, entries) = filled();
        let mut journal = Journal::open(&path, |_| true).unwrap();
        assert_eq!(journal.entries().collect::<Vec<_>>(), entries);
        for (incident, attempt) in entries {
            assert_eq!(journal.record(incident, attempt).unwrap(), Recorded::Already);
        }
        let old = journal.record(IncidentId(42), 8).unwrap();
        assert_eq!(old, Recorded::Superseded { by: 9 }, "an old order");
        assert_eq!(journal.record(IncidentId(42), 10).unwrap(), Recorded::Started);
        let journal = Journal::open(&path, |incident| incident != IncidentId(7)).unwrap();
        assert_eq!(journal.entries().count(), 2, "closed incidents are forgotten");
    }

    #[test]
    fn damaged_journal_is_not_opened() {
        let (_folder, path, _) = filled();
        let bytes = std::fs::read(&path).unwrap();
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            for damaged in [&damaged[..], &bytes[..at]] {
                std::fs::write(&path, damaged).unwrap();
                let error = Journal::open(&path, |_| true).unwrap_err();
                assert!(matches!(error, JournalError::Damaged { .. }), "{at}: {error}");
            }
        }
    }

    #[test]
    fn attempt_does_not_count_as_started_after_a_failed_write() {
        let (folder, path, entries) = filled();
        let mut journal = Journal::open(&path, |_| true).unwrap();
        drop(folder);
        assert!(journal.record(IncidentId(42), 10).is_err());
        assert_eq!(journal.entries().collect::<Vec<_>>(), entries);
    }
}
