//! The command line and the demo. The crates in this folder perform the actions that `protocol` decides.
//!
//! Each imports only those above it:
//!
//! - [`node_disk`]: files that survive a crash.
//! - `node_events`: alert events in JSON.
//! - [`node_net`]: QUIC and keys.
//! - [`node_system`] reads the host. [`node_probes`], [`node_changes`] and [`node_actions`] check it, record its changes,
//!   and act on it.
//! - [`node_setup`]: the configuration, the data directory, creating and joining a mesh.
//! - `node_recipes`: the shipped checks and repairs, and the rules that recognize their services.
//! - `node_import`: translates the configuration of Monit, cron and NRPE.
//! - `node_agent`: the clock and the decisions that all tasks share.
//! - [`node_api`]: requests, their answers, and who may make them.
//! - `node_uplinks`: connects the members of a large mesh with its voters.
//! - [`node_http`]: the HTTP server, integrations and web pages.
//! - [`node_daemon`]: the event loop, the cluster, the audit log, recovery, upgrades and Kafka.
//! - [`node_migration`]: converts data directories of format 1.
//!
//! This crate adds [`cli`], the commands, and `demo`, a mesh that repairs itself while you watch.

pub mod cli;

mod demo;
mod doctor;
