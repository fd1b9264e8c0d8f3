//! A checkpoint: a voter signs the chain of signed actions as it knows it.
//!
//! Hosts get checkpoints directly from the voters. In the Raft log, a compromised leader could
//! withhold the ones that expose it.

use crate::{
    document::signatures::{OperatorSignature, signature_holds},
    types::hash_chain::{Head, Hex},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    pub head: Head,
    /// The voter's signature of [`Checkpoint::signed_bytes`].
    pub signature: Hex<[u8; 64]>,
}

impl Checkpoint {
    pub fn signed_bytes(mesh: &[u8; 32], head: Head) -> Vec<u8> {
        let (number, index) = (head.number.to_be_bytes(), head.index.to_be_bytes());
        [b"hearten checkpoint 1\n".as_slice(), mesh, &number, &index, &head.hash.0].concat()
    }

    pub fn is_signed_by(&self, mesh: &[u8; 32], key: [u8; 32]) -> bool {
        let signature = OperatorSignature { key, signature: self.signature.0.to_vec() };
        signature_holds(&signature, &Self::signed_bytes(mesh, self.head))
    }
}
