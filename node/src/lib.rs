//! The agent and the command line. This crate performs the actions that `protocol` decides.
//!
//! - [`daemon`]: startup, the event loop, and the effects that it carries out.
//! - `cluster`: communication between agents: gossip, the committed log, requests to the leader.
//! - `http` and [`integrations`]: the HTTP server, and one folder for each external system.
//! - [`web`]: the web interface, the JSON API, metrics and traces.
//! - [`exec`]: processes, checks, steps, notifications and evidence.
//! - [`host`]: information about this host from `/proc` and systemd.
//! - [`net`], [`identity`], [`setup`]: QUIC, keys, creating and joining a mesh.
//! - [`control`], [`cli`]: the local API on a Unix socket, and the commands that use it.
//! - [`access`]: the table of all calls, and who may make them.
//! - [`audit`]: the files with all signed actions and rejected connections.
//! - `doctor`: finds problems with the installation.
//! - `recovery`: backups, and the ways back after a loss of data.
//! - [`upgrade`]: replaces this program with a signed binary, and rolls back.
//! - [`demo`]: a mesh on one machine that repairs itself while you watch.

pub mod access;
pub mod audit;
pub mod cli;
pub(crate) mod cluster;
pub mod control;
pub mod daemon;
pub mod demo;
pub(crate) mod doctor;
pub mod durable_file;
pub mod exec;
pub mod host;
pub(crate) mod http;
pub mod identity;
pub mod integrations;
pub mod net;
pub(crate) mod recovery;
pub mod setup;
pub mod upgrade;
pub mod web;
