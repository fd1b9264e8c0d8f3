//! The log entries that the journal of the replica still lacks.

use parking_lot::{Mutex, MutexGuard};
use protocol::record::{Entry, Position};

/// If more entries wait, the whole ledger is written instead.
const ENTRIES_MAX: usize = 5_000;

pub(crate) type Entries = Vec<(Position, Option<Entry>)>;

/// The entries that the agent has applied since the last write. `None` if some are missing.
#[derive(Debug, Default)]
pub(crate) struct Unsaved(Mutex<Option<Entries>>);

impl Unsaved {
    pub(crate) fn entries(&self) -> MutexGuard<'_, Option<Entries>> {
        self.0.lock()
    }

    /// Notes a change of the ledger, with its entry if it has only one. The agent must be locked.
    pub(crate) fn note(&self, applied: Option<(Position, Option<Entry>)>) {
        let mut unsaved = self.entries();
        match (unsaved.as_mut(), applied) {
            (Some(entries), Some(applied)) if entries.len() < ENTRIES_MAX => entries.push(applied),
            _ => *unsaved = None,
        }
    }
}
