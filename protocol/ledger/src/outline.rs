//! Facts that a slice can't derive from its few hosts.

use protocol_documents::{
    AlertProbe,
    bundle::SignedBundle,
    host_index::{Gap, HostProof},
};
use protocol_types::{
    alert::AlertId,
    id::{Name, PeerId},
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outline {
    /// The number of members, rounded up to a power of two. Each change is sent to all hosts.
    pub members: usize,
    /// The running hosts in the cell of the slice's host.
    pub cell: Vec<PeerId>,
    pub(crate) gossip_core: BTreeSet<PeerId>,
    pub(crate) viewpoints: BTreeMap<Name, Vec<PeerId>>,
    /// The probes for which each alert is about the slice's host.
    pub(crate) alerts: BTreeMap<AlertId, Vec<AlertProbe>>,
    pub(crate) secret_keys: BTreeMap<Name, Vec<u8>>,
    pub(crate) host_proofs: Vec<HostProof>,
    pub(crate) host_origins: BTreeMap<u64, SignedBundle>,
    pub(crate) host_gap: Option<Gap>,
}

impl Outline {
    /// For each `[[host]]` that only this slice has: its proof, and the revision with its text.
    pub fn host_proofs(&self) -> impl Iterator<Item = (&HostProof, &SignedBundle)> {
        self.host_proofs
            .iter()
            .filter_map(|proof| Some((proof, self.host_origins.get(&proof.origin)?)))
    }

    /// The proof that the slice's host has no `[[host]]`.
    pub const fn host_gap(&self) -> Option<&Gap> {
        self.host_gap.as_ref()
    }

    /// The key to a secret, encrypted for the slice's host.
    pub fn key_to(&self, secret: &Name) -> Option<&Vec<u8>> {
        self.secret_keys.get(secret)
    }
}
