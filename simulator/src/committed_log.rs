//! Returns the committed log of a simulation. Tests use it to compare the simulated Raft group with
//! a real one.

use crate::{
    scenario::parse::read,
    world::{raft::ReservedEntries, state::World},
};
use protocol::{
    internal::{AnyEntry, Envelope},
    record::{Entry, Position},
};
use std::path::Path;

#[derive(Debug, Clone)]
pub struct Committed {
    pub position: Position,
    /// The entry, or `None` for an entry of Raft itself.
    pub entry: Option<Entry>,
}

/// Runs a scenario with one seed and returns its committed log.
///
/// A real group also writes entries of its own: `first` entries at the start and up to `election`
/// entries per election. The simulation reserves as many log positions, because incidents are
/// identified by their positions.
///
/// # Errors
/// Returns why the scenario cannot be read, or which invariant failed.
pub fn play(
    scenario: &Path,
    seed: u64,
    first: u64,
    election: u64,
) -> Result<Vec<Committed>, String> {
    let narrow = |(position, entry): (Position, Option<AnyEntry>)| match entry.map(AnyEntry::narrow)
    {
        None => Ok(Committed { position, entry: None }),
        Some(Envelope::Released(entry)) => Ok(Committed { position, entry: Some(entry) }),
        Some(Envelope::New(_)) => {
            Err(format!("entry {} has a record that `Entry` cannot hold", position.index))
        }
    };
    play_any(scenario, seed, first, election)?.into_iter().map(narrow).collect()
}

/// Like [`play`], with the entries of all formats.
#[doc(hidden)]
pub fn play_any(
    scenario: &Path,
    seed: u64,
    first: u64,
    election: u64,
) -> Result<Vec<(Position, Option<AnyEntry>)>, String> {
    let scenario = read(scenario)?;
    let mut world = World::with_blanks(&scenario, seed, false, ReservedEntries { first, election });
    world.run();
    if let Some(broken) = world.violation {
        return Err(format!("{}: {}", broken.invariant, broken.what));
    }
    let raft = &world.raft;
    Ok(raft.log.iter().map(|logged| (logged.position, raft.whole_entry(logged))).collect())
}
