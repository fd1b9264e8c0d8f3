//! Follows the disks, the memory and the traffic of this host. `protocol_watch::shortage` has the rules.
//!
//! - `state` has what the host remembers, and `report` shows that.
//! - `disks` follows each file system. `disk_survey` adds up its files with a `walk`, its `open_files` and those of `logrotate`.
//! - `freeing` carries out a cleanup, and `log_files` has its work on files.
//! - `memory` does the same for the memory, and `floods` for the connections.

mod disk_survey;
mod disks;
mod floods;
mod freeing;
mod log_files;
mod logrotate;
mod memory;
mod open_files;
mod report;
mod state;
mod walk;

pub use state::{Forecast, Shortages};
