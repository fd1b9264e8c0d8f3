//! The network between agents: one QUIC endpoint on one UDP port, as client and as server.
//!
//! Every connection uses TLS 1.3 with a public key on both sides. The ALPN protocol of the handshake
//! names the mesh, and what a connection is for:
//!
//! | protocol | who | may open |
//! | --- | --- | --- |
//! | `hearten/1` | members: their keys are in the address book | any stream but `Join` |
//! | `hearten-probe/1` | members; a separate connection that tests whether connecting works | `Probe` |
//! | `hearten-join/1` | an applicant with any key | one `Join` |
//! | `hearten-remote/1` | an operator outside the mesh, who first signs the connection | commands |
//!
//! **Invariant:** nothing from a connection reaches the agent before `authorization` admitted the
//! caller, and a host that leaves the [`Book`] loses its connections at once (`tests::membership`).
//!
//! - [`endpoint`]: [`Net`], the endpoint; `connection_pool` and `dialer` reuse and open connections.
//! - [`address_book`]: the members, their addresses and keys. `routes` tries their other addresses.
//! - [`stream_kind`], `framing`, [`frame_stream`]: the kinds of streams and their frames.
//! - [`handler`]: what the agent implements to receive requests.
//! - [`probe`], [`peer_monitor`]: whether a host is alive, once or continuously.
//! - [`join_client`], `join_server`: joining a mesh.
//! - [`remote_client`], `remote_server`: commands from a machine outside the mesh.
//! - `names`, [`accounts`]: hosts, users and groups, without the C library.

pub mod accounts;
pub mod address_book;
pub mod echo;
pub mod endpoint;
pub mod epoch_tag;
pub mod error;
pub mod frame_stream;
pub mod handler;
pub mod identity;
pub mod join_client;
pub mod peer_monitor;
pub mod probe;
pub mod remote_client;
pub(crate) mod shared;
pub mod stream_kind;

mod authorization;
mod beacon;
mod connection_pool;
pub mod counters;
mod dialer;
mod framing;
mod icmp_probe;
mod join_server;
mod kernel_probe;
mod names;
mod own_addresses;
mod ping_stats;
mod remote_server;
mod routes;
mod runtime;
mod stateless_reset;
mod stream_server;
mod time_limit;
mod timing;
mod tls;
mod transport_config;
pub mod twin;
mod upkeep;

#[cfg(test)]
mod tests;

pub use address_book::{Book, Contact, Contacts, Route, Routes};
pub use endpoint::{Net, NetConfig};
pub use error::NetError;
pub use frame_stream::{FrameSink, FrameSource};
pub use handler::{Handler, JoinBinding};
pub use join_client::{JoinError, ask, ask_anywhere};
pub use names::{lookup, resolve};
pub use own_addresses::own_addresses;
pub use probe::Probed;
pub use stream_kind::StreamKind;
pub use time_limit::run_within;
pub use tls::crypto_provider;
