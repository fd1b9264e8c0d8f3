//! What a host reports about itself when it joins or starts.

use crate::id::{Labels, Name, PeerId, RaftId};
use ed25519_dalek::{Signature, VerifyingKey};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerInfo {
    pub id: PeerId,
    pub name: Name,
    pub labels: Labels,
    /// `IP:PORT` for UDP.
    pub address: std::net::SocketAddr,
    /// The Ed25519 key that verifies the host's reports.
    pub public_key: [u8; 32],
    /// The ID of the host's store in the Raft group.
    pub raft_id: RaftId,
    /// Increases with every start of the agent.
    pub generation: u64,
    pub run: Run,
    /// The version of Hearten on this host.
    pub version: String,
    pub cell: u32,
}

/// One start of an agent.
///
/// The generation alone does not identify it: if a data directory is restored from a copy, the host
/// counts the same starts again. So each start also has a random ID, and the host signs both.
/// Nobody else can claim that a host has started again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Random. 0 for a host that has never started.
    pub id: u64,
    /// Whether the data directory was an old copy. The host may then have forgotten steps that it
    /// has run.
    pub is_restored: bool,
    /// The newest format that the host supports.
    pub format: crate::format::Format,
    /// The signature of the host, 64 bytes.
    pub signature: Vec<u8>,
}

impl PeerInfo {
    /// Hosts gossip only within their shard. Only simulations have more than one. It has nothing to
    /// do with the cells of a large mesh.
    pub const fn gossip_shard(&self) -> u32 {
        self.cell
    }

    /// The bytes that a host signs when it starts.
    pub fn signed_start(&self) -> Vec<u8> {
        let mut bytes = b"hearten start 1\n".to_vec();
        for number in [self.id.bits(), self.generation, self.run.id, self.run.format.0.into()] {
            bytes.extend(number.to_be_bytes());
        }
        bytes
    }

    /// Whether this host has already started again, as its own signature in `other` proves. Then
    /// this start is from an old copy of the data directory, or the directory exists twice.
    pub fn is_outdated_by(&self, other: &Self) -> bool {
        let is_later = other.generation > self.generation
            || (other.generation == self.generation && other.run.id != self.run.id);
        is_later && self.has_signed(other)
    }

    /// Whether `other` is a start of this host, with its signature.
    pub fn has_signed(&self, other: &Self) -> bool {
        let is_signed = || {
            let key = VerifyingKey::from_bytes(&self.public_key).ok()?;
            let signature = Signature::from_slice(&other.run.signature).ok()?;
            key.verify_strict(&other.signed_start(), &signature).ok()
        };
        other.id == self.id && is_signed().is_some()
    }
}
