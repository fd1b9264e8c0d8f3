//! Backups, and the ways back after a loss of data.
//!
//! - `backup`: what a backup contains, and how it is restored. `encryption` protects it, and
//!   `schedule` writes it regularly.
//! - `new_epoch`: `hearten recover` continues the mesh from the data of this host.
//! - `epoch_watch`: finds hosts of other epochs, and joins them or raises an alarm.
//! - `salvage`: the only voter continues with what is left of its damaged store.
//! - `import`: installs the data of `hearten migrate`.
//! - `switch`: replaces the log of this host, for the last four.
//! - `other_epochs`: what this host knows about hosts of other epochs.
//! - `old_copy`: notices that the data directory is an old copy.

pub mod backup;
pub mod encryption;
pub(crate) mod epoch_watch;
pub mod import;
pub mod new_epoch;
pub(crate) mod old_copy;
pub(crate) mod other_epochs;
pub(crate) mod salvage;
pub(crate) mod schedule;
pub(crate) mod switch;
