//! Replaces the program on this host, for `hearten upgrade`.
//!
//! A new binary first runs on trial, as a child of the old one. So the code that rolls back is code
//! that has worked. Nothing on disk refers to the new binary until an admin keeps it, and until then
//! the host announces the format of the old one.
//!
//! - `binaries`: the binaries in the data directory.
//! - `download` gets a binary from another host.
//! - `launcher` chooses the binary when the agent starts, and supervises a trial.
//! - `service` carries out the requests in the agent.

mod architecture;
pub mod binaries;
pub(crate) mod download;
pub(crate) mod launcher;
pub(crate) mod service;
