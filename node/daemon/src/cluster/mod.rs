//! Communication between agents.
//!
//! - `messages`: the requests that agents send each other. `leader_client` sends them to the leader,
//!   and `rpc_server` answers them. `stream_handler` checks who may send them.
//! - `propose` appends what other hosts send to the log, and `log_quota` limits how much.
//! - `gossip` spreads health reports, and `gossip_filter` checks the messages of other hosts.
//!   [`protocol_gossip::pace`] slows it down while a large mesh is healthy.
//! - In a large mesh, `uplink` sends the reports to a voter instead, and `health_relay` passes them on.
//! - `address_search` finds the voters when their addresses have changed.
//! - `peer_watch` and `probe` check whether a host answers, and `path_survey` how it is reached.
//! - `log_follower` receives the committed log from the `log_server` of a voter, and `raft_status` the leader's name.
//!   `voter_search` finds a voter if this host knows none that answers.
//! - `admission` lets hosts join; `removal` handles leaving the mesh.
//! - `clock_sync` compares the clocks of this host with those of the voters.
//! - `confirmation` asks the voters whether a step may start.
//! - `evidence_replication` copies evidence to other hosts, and `evidence_reading` fetches it.
//! - `mesh_secrets` decrypts the secrets of the mesh, and finds the hosts that lack one.

pub(crate) mod address_search;
pub(crate) mod admission;
pub(crate) mod browser_evidence;
pub(crate) mod clock_comparison;
pub(crate) mod clock_sync;
pub(crate) mod confirmation;
pub(crate) mod evidence_reading;
pub(crate) mod evidence_replication;
pub(crate) mod fuzz_targets;
pub(crate) mod gossip;
pub(crate) mod gossip_filter;
pub(crate) mod gossip_queue;
mod gossip_transport;
pub(crate) mod leader_client;
pub(crate) mod log_follower;
pub(crate) mod log_quota;
mod log_server;
pub(crate) mod mesh_secrets;
pub(crate) mod path_survey;
pub(crate) mod peer_client;
pub(crate) mod peer_watch;
pub(crate) mod probe;
pub(crate) mod propose;
pub(crate) mod raft_status;
pub(crate) mod removal;
pub(crate) mod rpc_server;
pub(crate) mod stream_handler;
pub(crate) mod voter_search;

pub(crate) use node_uplinks::{backoff, health_relay, uplink};
