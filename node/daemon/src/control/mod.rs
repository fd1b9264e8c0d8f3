//! Answers operators.
//!
//! - `control_service` answers the control socket, and `remote_access` callers outside the mesh.
//! - `http_backend` serves the HTTP server, and `phone_address` opens a second one.
//! - `commit` writes the records of commands. `lookups` answers what a host with a slice can't know.
//! - `invitations`, `renaming` and `latest_drill` serve single commands.

pub(crate) mod commit;
pub(crate) mod control_service;
pub(crate) mod http_backend;
pub(crate) mod invitations;
pub(crate) mod latest_drill;
pub(crate) mod lookups;
pub(crate) mod phone_address;
pub(crate) mod remote_access;
pub(crate) mod renaming;
