//! Stores what a restarted agent has to know.
//!
//! - `saved_state` reads and writes a value, and `state_saver` saves it whenever it changes.
//! - `replica_cache` keeps the ledger, and `unsaved_entries` wait for it.
//! - `mesh_memory` keeps the voters and the newest revision, and `pings` the hosts that answer one.
//! - `store_upkeep` takes snapshots, and `full_disk` keeps the agent up without disk space.

pub(crate) mod full_disk;
pub(crate) mod mesh_memory;
pub(crate) mod pings;
pub(crate) mod replica_cache;
pub(crate) mod saved_state;
pub(crate) mod state_saver;
pub(crate) mod store_upkeep;
pub(crate) mod unsaved_entries;
