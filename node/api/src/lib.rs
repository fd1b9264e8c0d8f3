//! The local API of the agent. Commands use it over a Unix socket, with one request and one answer
//! per connection.
//!
//! - [`requests`]: the requests and their answers. [`peer_messages`] has those between agents.
//! - [`access`]: who may make which call.
//! - [`views`]: the ledger and the hosts as JSON.
//! - [`queries`]: answers requests that only read.
//! - [`server`]: the agent's side of the socket.
//! - [`client`]: the command's side. [`remote`] does the same on a machine outside the mesh.
//! - [`exit_code`]: the exit codes of commands. [`exact_times`] finds the times in a text.

pub mod access;
pub mod audit;
pub mod client;
pub mod concern;
pub mod exact_times;
pub mod exit_code;
mod failures;
pub mod forward_error;
pub mod host_requests;
pub mod job_socket;
pub mod peer_fields;
pub mod peer_messages;
pub mod queries;
pub mod remote;
pub mod requests;
pub mod server;
pub mod stream_problem;
pub mod upgrade;
pub mod views;

mod socket_path;

pub use client::call;
pub use exit_code::Exit;
pub use requests::{Answer, Failure, Query, Request};
pub use server::Service;
