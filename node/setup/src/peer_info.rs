//! How a host describes itself to the others, based on its identity and its configuration.

use crate::{address, config::Config, release::Release};
use node_net::identity::peer_id;
use protocol::types::{
    id::RaftId,
    peer_info::{PeerInfo, Run},
};
use std::net::SocketAddr;

pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Describes this host. `raft_id` identifies its Raft store, `generation` counts the agent's
/// starts, and `bound` is the address that it really listens on, if that is known. The start is not
/// signed yet.
pub fn info(
    config: &Config,
    public_key: [u8; 32],
    raft_id: RaftId,
    generation: u64,
    bound: Option<SocketAddr>,
) -> PeerInfo {
    let advertise = config.advertise;
    let release = Release::own();
    PeerInfo {
        id: peer_id(&public_key),
        name: config.name.clone(),
        labels: config.labels.clone(),
        address: bound.map_or(advertise, |bound| address::bound(advertise, bound)),
        public_key,
        raft_id,
        generation,
        run: Run { format: release.newest_format, ..Run::default() },
        version: release.version,
        cell: 0,
    }
}

/// Describes a host that has never run, and so has no Raft store yet.
pub fn first_info(config: &Config, public_key: [u8; 32]) -> PeerInfo {
    info(config, public_key, RaftId::default(), 0, None)
}
