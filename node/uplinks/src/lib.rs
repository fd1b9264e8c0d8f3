//! Connects the members of a mesh with its voters.
//!
//! - [`frames`]: the stream on which a voter sends the log or a slice. A [`receiver`] passes it to the [`node_agent::shared_agent`].
//! - [`uplink`]: in a large mesh, a member talks to one voter. [`demand`] says when a slice is not enough.
//! - [`health_relay`] and [`slice_server`] are the voter's side.

pub mod backoff;
pub mod demand;
pub mod frames;
pub mod health_relay;
pub mod receiver;
pub mod slice_server;
pub mod uplink;
