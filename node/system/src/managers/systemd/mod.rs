//! All that the agent knows about systemd.
//!
//! - `unit` has the properties of a unit, and `facts` translates them for the judge.
//! - `client` reads units and queues jobs. `connection` is its task, and `bus` carries the messages.
//! - `endings` learns from the signals who has ended a unit.
//! - `systemctl` stands in where systemd has no socket.
//! - `service` is a unit with its history, right before a step. `relations` finds the units around it.
//! - `left_down` finds the units that a boot or an update has left down.
//! - `users` reads the services of a lingering user as programs.
//! - `one_offs` finds the units that are no services.
//! - `activation` finds the sockets that start a service.
//! - `journal` reads what a unit has logged, and `journal_stream` follows the new lines.
//!   `journal_writes` wakes it.

pub mod activation;
mod bus;
mod client;
mod connection;
mod endings;
mod error;
mod facts;
pub mod journal;
pub mod journal_stream;
mod journal_writes;
pub mod left_down;
pub mod one_offs;
mod relations;
pub mod service;
pub mod settings_test;
pub mod stopping_job;
pub mod systemctl;
pub mod unit;
pub(super) mod users;

pub use client::{JobKind, Systemd};
pub use connection::Event;
pub(crate) use error::SystemdError;
pub use protocol_watch::looks::ActiveState;
pub use unit::UnitState;
