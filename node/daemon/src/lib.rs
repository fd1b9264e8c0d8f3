//! The daemon: connects the [`protocol::agent::Agent`] with the host and the network.
//!
//! The daemon makes no decisions. It passes inputs to the agent and carries out the outputs.
//!
//! - `assembly` reads the data directory and `startup` starts all parts; `tasks` gives each background
//!   task its share of `context`, such as the `shared_agent` and the `problem_board`.
//! - `event_loop` passes one input at a time to the agent, and `effects` carries out its outputs.
//! - `old_copy` notices that the data directory is an old copy, and `start_counter` counts the starts.
//! - `run_step` and `run_plugin` execute the steps of runbooks. `supervised_steps` outlive the agent.
//! - `replica_cache` and `mesh_memory` store what a restarted agent has to know about its mesh, with
//!   `saved_state`.
//! - `full_disk` keeps the agent up without disk space, and `store_upkeep` takes snapshots.
//! - `self_checks` measures the agent itself: clock, disk, elections. `own_problems` reports
//!   exhausted resources and clones.
//! - `control_service` answers the commands of operators, and `local_alerts` those of programs.
//! - `remote_access` answers operators outside the mesh. `manual_checks`, `step_output` and `renaming`
//!   serve single commands, and `history` keeps the results of checks.
//! - `lookups` answers what a host with a slice can't know itself.
//! - `causes` and `web_addresses` complete a notification.
//! - `local_pause` keeps the pauses of this host, and `replacement_token` lets a new machine join.
//! - `service_manager` reports to systemd.
//! - `cluster` talks to other agents, `http_backend` serves the HTTP server, and `kafka` reads topics.
//! - `audit`, `recovery`, `upgrade` and `diagnosis` are the agent's side of their commands.
//! - `test_hooks` lets a simulated host take the place of the real one.

pub(crate) mod anomaly_store;
mod assembly;
pub mod audit;
mod causes;
mod check_runner;

pub(crate) mod cluster;
pub(crate) mod commit;
pub(crate) mod context;
pub(crate) mod control_service;
pub(crate) mod diagnosis;
pub(crate) mod discovery;
pub(crate) mod effects;
pub(crate) mod event_loop;
pub(crate) mod event_programs;
pub(crate) mod full_disk;
mod history;
pub(crate) mod host_facts;
mod http_backend;
pub(crate) mod invitations;
pub(crate) mod job_reports;
#[doc(hidden)]
pub mod job_spool;
pub(crate) mod kafka;
mod latest_drill;
pub(crate) mod local_alerts;
pub mod local_pause;
pub mod logging;
mod lookups;
mod manual_checks;
pub(crate) mod mesh_memory;
pub(crate) mod mesh_secrets;
pub(crate) mod old_copy;
pub(crate) mod other_epochs;
pub(crate) mod own_problems;
mod problem_board;
pub(crate) mod recent_elections;
pub mod recovery;
mod remote_access;
mod renaming;
mod replacement_token;
pub(crate) mod replica_cache;
pub(crate) mod run_plugin;
pub(crate) mod run_step;
pub(crate) mod saved_state;
pub(crate) mod self_checks;
pub(crate) mod service_manager;
pub(crate) mod service_socket;
mod service_steps;

pub(crate) mod start_counter;
pub(crate) mod startup;
mod state_saver;
mod step_output;
pub(crate) mod store_upkeep;
pub(crate) mod supervised_steps;
mod tasks;
pub(crate) mod test_hooks;
pub(crate) mod unsaved_entries;
pub mod upgrade;
pub mod web_addresses;

#[doc(hidden)]
pub use crate::cluster::fuzz_targets::{MESSAGES, filter_gossip};
#[doc(hidden)]
pub use node_api::peer_messages::{PeerRequest, PeerResponse};

pub use node_agent::clock;
pub use startup::{Running, run};
pub use test_hooks::{EffectRunner, StepObserver, TestHooks};
