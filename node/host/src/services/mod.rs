//! Examines the processes of a service, whichever manager runs it.
//!
//! - `members` finds the processes of a service. `activity`, `databases`, `listeners` and `serving` examine them.
//! - `work` follows a running service, with the `census` of its processes, its `access_logs` and its `backends`.
//! - `loads` says whether a start or a reload can explain errors.
//! - `configuration` finds edits that a service has not loaded yet. `data_space` looks at the disk of a database.

mod access_logs;
pub(crate) mod activity;
mod backends;
mod census;
pub(crate) mod configuration;
pub(crate) mod data_space;
pub(crate) mod databases;
pub(crate) mod listeners;
pub(crate) mod loads;
pub(crate) mod members;
pub(crate) mod serving;
pub(crate) mod work;

pub use crate::{
    managers::{
        engines::service::ContainerService,
        program_service::ProgramService,
        systemd::service::{Unfinished, UnitService},
    },
    system::service_memory::uptime,
};
pub use listeners::BoundAddress;
