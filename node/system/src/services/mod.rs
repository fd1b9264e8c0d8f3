//! Examines the processes of a service, whichever manager runs it.
//!
//! - `members` finds the processes of a service. `activity`, `databases`, `listeners` and `serving` examine them.
//! - `work` samples a running service, with the `census` of its processes, its `backends`, and the `attempts` of
//!   its clients. It reads the journal and its `open_logs`, and finds the files of `rejections` there.
//! - `usage` turns those samples into the use of the processor and of memory.
//! - `target` has the facts that the gate asks for, and `healing` those about processes. `progress` looks for signs of work,
//!   and `calls` for the servers that a service connects to.
//! - `threads` reads the system calls in which a server waits.
//! - `held_sockets` keeps the sockets of processes from one look to the next.
//! - `loads` has the latest start and reload on the host.
//! - `configuration` finds edits that a service has not loaded yet. `data_space` looks at the disk of a database.

pub(crate) mod activity;
mod attempts;
mod backends;
mod calls;
mod census;
pub mod configuration;
pub(crate) mod data_space;
pub mod databases;
pub mod healing;
mod held_sockets;
pub mod listeners;
pub mod loads;
pub mod members;
pub mod open_logs;
pub mod progress;
mod rejections;
pub mod serving;
mod target;
mod threads;
pub mod usage;
pub mod work;

pub use crate::{
    facts::service_memory::uptime,
    managers::{
        engines::service::ContainerService,
        program_service::ProgramService,
        systemd::service::{Unfinished, UnitService},
    },
};
pub use listeners::BoundAddress;
pub use target::Target;
