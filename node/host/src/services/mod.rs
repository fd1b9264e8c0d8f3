//! Examines the processes of a service, whichever manager runs it.
//!
//! - `members` finds the processes of a service. `activity`, `databases`, `listeners` and `serving` examine them.
//! - `work` samples a running service, with the `census` of its processes, its `backends`, and the `attempts` of
//!   its clients. It reads the journal and its `open_logs`, and finds the files of `rejections` there.
//! - `usage` turns those samples into the use of the processor and of memory.
//! - `target` has the facts that the gate asks for, and `healing` those about processes. `progress` looks for signs of work,
//!   and `calls` for the servers that a service connects to.
//! - `threads` reads the system calls in which a server waits.
//! - `largest` finds the service that has taken most of the memory.
//! - `held_sockets` keeps the sockets of processes from one look to the next.
//! - `loads` has the latest start and reload on the host.
//! - `configuration` finds edits that a service has not loaded yet. `data_space` looks at the disk of a database.

pub(crate) mod activity;
mod attempts;
mod backends;
mod calls;
mod census;
pub(crate) mod configuration;
pub(crate) mod data_space;
pub(crate) mod databases;
pub mod healing;
mod held_sockets;
pub mod largest;
pub(crate) mod listeners;
pub(crate) mod loads;
pub(crate) mod members;
pub(crate) mod open_logs;
pub(crate) mod progress;
mod rejections;
pub(crate) mod serving;
mod target;
mod threads;
pub(crate) mod usage;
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
pub use target::Target;
