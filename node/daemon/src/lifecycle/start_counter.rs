//! Counts the starts of the agent. Together with a random ID, the number identifies each start.
//!
//! If the data directory was restored from an old copy, the count continues after the newest start
//! that other hosts know. The file then also contains the first start after that. Until the log has
//! it, this host tells the mesh that it may have forgotten steps that it has run.

use node_actions::attempt_journal::{Journal, JournalError};
use node_disk::durable_file;
use node_setup::SetupError;
use protocol::{ledger::Ledger, types::id::PeerId};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, path::Path};

const FILE: &str = "generation";

/// How many starts are remembered that the log does not have yet.
const IDS_MAX: usize = 1_000;

/// How many numbers are skipped after damage. The log can contain starts that are not applied yet, and
/// a repeated number would look like an old copy.
const UNKNOWN_STARTS: u64 = 1_000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Starts {
    pub(crate) count: u64,
    /// The first start after the data was restored.
    pub(crate) restored_at: Option<u64>,
    /// The random IDs of recent starts, by number.
    ids: BTreeMap<u64, u64>,
}

impl Starts {
    /// Whether this data directory has used the same number for another start. An old copy does
    /// this if it starts several times before it reaches the mesh.
    pub(crate) fn contradicts(&self, number: u64, id: u64) -> bool {
        self.ids.get(&number).is_some_and(|own| *own != id)
    }

    fn load(data: &Path) -> Result<Self, SetupError> {
        let path = data.join(FILE);
        let bytes = durable_file::read_for_verification(&path).map_err(SetupError::file(&path))?;
        let reason = "start the agent again".to_owned();
        bytes.map_or(Ok(Self::default()), |bytes| {
            durable_file::unseal(&bytes).ok_or(SetupError::Damaged { path, reason })
        })
    }

    fn store(&self, data: &Path) -> Result<(), SetupError> {
        let path = data.join(FILE);
        durable_file::write_durably(&path, &durable_file::seal(self), durable_file::PRIVATE)
            .map_err(SetupError::file(&path))
    }
}

/// Counts the start with this ID. The new number is on disk before it is used. `in_log` is the newest
/// start of this host in its log.
pub(crate) fn next(data: &Path, id: u64, in_log: u64) -> Result<Starts, SetupError> {
    let mut starts = Starts::load(data)?;
    // Never below the log. The only voter would otherwise discard its store if this file is lost.
    starts.count = starts.count.max(in_log) + 1;
    starts.restored_at = starts.restored_at.filter(|at| in_log < *at);
    starts.ids.retain(|number, _| *number > in_log);
    if starts.ids.len() < IDS_MAX {
        starts.ids.insert(starts.count, id);
    }
    starts.store(data)?;
    Ok(starts)
}

/// Records that the data was restored from an old copy. `newest` is the newest start that the mesh
/// knows.
pub(crate) fn restored(data: &Path, newest: u64) -> Result<(), SetupError> {
    let count = match Starts::load(data) {
        Err(SetupError::Damaged { .. }) => newest + UNKNOWN_STARTS,
        starts => starts?.count.max(newest),
    };
    Starts { count, restored_at: Some(count + 1), ids: BTreeMap::new() }.store(data)
}

/// Whether this ledger is from before the data directory was restored.
pub(crate) fn is_restored(data: &Path, ledger: &Ledger, me: PeerId) -> bool {
    let in_log = ledger.roster().member(me).map_or(0, |own| own.info().generation);
    Starts::load(data).is_ok_and(|starts| starts.restored_at.is_some_and(|at| in_log < at))
}

/// Replaces the counter or the journal of started attempts if it is lost. The host then starts like a
/// restored one: the log gives up the attempts that it may have started.
pub(crate) fn repair(data: &Path, journal: &Path, in_log: u64) -> anyhow::Result<()> {
    let needs_journal = !journal.try_exists()?
        || matches!(Journal::open(journal, |_| true), Err(JournalError::Damaged { .. }));
    let is_lost = match Starts::load(data) {
        Err(SetupError::Damaged { .. }) => true,
        // A backup contains no journal.
        Ok(starts) if starts.restored_at > Some(starts.count.max(in_log)) => false,
        starts => starts?.count.max(in_log) > 0 && needs_journal,
    };
    if is_lost {
        let path = if needs_journal { journal } else { &data.join(FILE) };
        tracing::error!(path = %path.display(), "a damaged file is replaced, so this host runs no step that was assigned before: check the disk");
        restored(data, in_log)?;
    }
    if needs_journal {
        Journal::create(journal).map_err(SetupError::file(journal))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starts_are_counted_and_continue_after_an_old_copy() {
        let folder = tempfile::tempdir().unwrap();
        let next =
            |in_log| next(folder.path(), 7, in_log).map(|s| (s.count, s.restored_at)).unwrap();
        assert_eq!(next(0), (1, None));
        assert_eq!(next(1), (2, None));
        restored(folder.path(), 9).unwrap();
        assert_eq!(next(0), (10, Some(10)));
        assert_eq!(next(0), (11, Some(10)), "the log does not know it yet");
        assert_eq!(next(11), (12, None));
        std::fs::write(folder.path().join(FILE), "x").unwrap();
        assert!(super::next(folder.path(), 7, 0).is_err());
    }

    #[test]
    fn earlier_start_with_another_id_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        next(folder.path(), 10, 0).unwrap();
        let starts = next(folder.path(), 20, 0).unwrap();
        assert!(starts.contradicts(1, 11) && !starts.contradicts(1, 10));
    }
}
