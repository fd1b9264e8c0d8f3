//! Collects the facts about units and containers that `protocol::service` judges.
//!
//! - `unit` and `container` translate the reports of systemd and of the engines.
//! - `members` finds the processes of a service. `activity`, `databases` and `listeners` examine them.
//! - `configuration` finds edits that a service has not loaded yet. `data_space` looks at the disk of a database.
//! - `journal` reads what a unit has logged. `late_stops` hears a stop that follows a crash.

mod activity;
pub(crate) mod configuration;
pub(crate) mod container;
mod data_space;
mod databases;
pub(crate) mod journal;
mod late_stops;
pub(crate) mod listeners;
pub(crate) mod members;
pub(crate) mod serving;
pub(crate) mod unit;

pub use crate::system::service_memory::uptime;
pub use container::ContainerService;
pub use listeners::BoundAddress;
pub use unit::UnitService;
