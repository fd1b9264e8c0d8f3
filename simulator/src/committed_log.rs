//! Returns the committed log of a simulation. Tests use it to compare the simulated Raft group with
//! a real one.

use crate::{
    scenario::parse::read,
    world::{raft::ReservedEntries, state::World},
};
use protocol::record::{Entry, Position};
use std::path::Path;

/// Runs a scenario with one seed and returns its committed log. `None` stands for an entry of Raft itself.
///
/// A real group also writes entries of its own: `first` entries at the start and up to `election`
/// entries per election. The simulation reserves as many log positions, because the
/// ledger remembers some of them.
///
/// # Errors
/// Returns why the scenario cannot be read, or which invariant failed.
pub fn play(
    scenario: &Path,
    seed: u64,
    first: u64,
    election: u64,
) -> Result<Vec<(Position, Option<Entry>)>, String> {
    let scenario = read(scenario)?;
    let mut world = World::with_blanks(&scenario, seed, false, ReservedEntries { first, election });
    world.run();
    if let Some(broken) = world.violation {
        return Err(format!("{}: {}", broken.invariant, broken.what));
    }
    let raft = &world.raft;
    Ok(raft.log.iter().map(|logged| (logged.position, logged.entry.clone())).collect())
}
