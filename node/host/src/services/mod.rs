//! Examines the processes of a service, whichever manager runs it.
//!
//! - `members` finds the processes of a service. `activity`, `databases`, `listeners` and `serving` examine them.
//! - `configuration` finds edits that a service has not loaded yet. `data_space` looks at the disk of a database.

pub(crate) mod activity;
pub(crate) mod configuration;
pub(crate) mod data_space;
pub(crate) mod databases;
pub(crate) mod listeners;
pub(crate) mod members;
pub(crate) mod serving;

pub use crate::{
    managers::{
        engines::service::ContainerService,
        systemd::service::{Unfinished, UnitService},
    },
    system::service_memory::uptime,
};
pub use listeners::BoundAddress;
