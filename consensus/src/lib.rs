//! Stores and replicates the log: a Raft group (openraft) on sled.
//!
//! This is the only crate that uses either library. It keeps four promises:
//!
//! - *Acknowledged data is never lost.* An entry or a vote is answered only after it has been synced
//!   to disk outside sled: to the write-ahead log, or to the checkpoint file.
//! - *Unreadable data is never guessed.* Every record has a length and a checksum. The store is
//!   verified when it is opened, and quarantined if in doubt. The host then returns with a new
//!   [`RaftId`](protocol_types::id::RaftId), so Raft never sees a log that went backwards.
//! - *No member can speak for another.* A call names the store that it comes from. It is served only
//!   if the caller owns that store.
//! - *A slow reader blocks nobody.* Subscribers read committed entries from the log, or a snapshot if
//!   the log no longer reaches back far enough.
//!
//! [`Consensus`] is the handle. `network` and `rpc_server` carry the calls, `state_machine` applies
//! entries, and `store` is the durable log.

mod consensus;
mod delays;
mod disk_hook;
mod election;
mod fuzz_targets;
mod ledger_readers;
mod log_subscription;
mod majority;
mod membership_change;
mod network;
mod options;
mod raft_types;
mod read_index;
mod rpc;
mod rpc_server;
mod runtime;
mod state_machine;
mod status;
mod store;
mod transport;

pub use crate::consensus::{Consensus, FoundError, ProposeError};
pub use disk_hook::Disk;
pub use fuzz_targets::MESSAGES;
pub use ledger_readers::wait_for_readers;
pub use log_subscription::{Feed, FeedItem};
pub use membership_change::{ChangeError, MemberChange};
pub use node_disk::blocking::{run_blocking, run_blocking_inline};
pub use options::Options;
pub use rpc_server::ServeError;
pub use status::{GroupStatus, Lag};
pub use store::{
    OpenError, Opening, quarantine,
    salvage::{Salvaged, bootstrap, salvage},
};
pub use transport::{FRAME_BYTES_MAX, Wire, WireError};
