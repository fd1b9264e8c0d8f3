//! The signed set of documents: the exact source texts, for one mesh and one revision.
//!
//! The signature covers the text as the operator wrote it, not a re-encoding. It includes the mesh
//! and the revision. So a bundle cannot be replayed later or in another mesh.

use crate::types::peer_info::Trust;
use ed25519_dalek::{Signature, Signer, SigningKey, VerifyingKey};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// Maximum size of a bundle, in bytes of source text.
pub const BUNDLE_BYTES_MAX: usize = 4 << 20;

/// Maximum length of the message of a revision.
pub const MESSAGE_BYTES_MAX: usize = 1_000;

/// One file of documents as the operator wrote it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    pub file: String,
    pub text: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bundle {
    /// The ID of the mesh.
    pub mesh: [u8; 32],
    /// The revision that this bundle creates. The operator has seen the revision before it.
    pub revision: u64,
    pub sources: Vec<Source>,
    /// What the operator says about this change. It can be empty.
    pub message: String,
    /// The hash of the list of all documents that are valid after this revision:
    /// [`ValidDocuments::hash`](super::valid_documents::ValidDocuments::hash).
    pub valid: [u8; 32],
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedBundle {
    pub bundle: Bundle,
    pub signatures: Vec<OperatorSignature>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorSignature {
    /// The operator's Ed25519 public key.
    pub key: [u8; 32],
    /// 64 bytes.
    pub signature: Vec<u8>,
}

impl Bundle {
    /// Creates a bundle without a message, and without the hash of the valid documents. It can be
    /// validated, but not applied.
    pub const fn new(mesh: [u8; 32], revision: u64, sources: Vec<Source>) -> Self {
        Self { mesh, revision, sources, message: String::new(), valid: [0; 32] }
    }

    /// A hash of the message and all files with their lengths.
    pub fn files_hash(&self) -> [u8; 32] {
        let mut hash = Sha256::new();
        let files = self.sources.iter().flat_map(|source| [&source.file, &source.text]);
        for part in files.chain([&self.message]) {
            hash.update(part.len().to_string().as_bytes());
            hash.update(b":");
            hash.update(part.as_bytes());
        }
        hash.finalize().into()
    }

    pub fn signed_bytes(&self) -> Vec<u8> {
        signed_bytes(&self.mesh, self.revision, &self.files_hash(), &self.valid)
    }

    pub fn sign(self, key: &SigningKey) -> SignedBundle {
        let signature = sign_bytes(key, &self.signed_bytes());
        SignedBundle { bundle: self, signatures: vec![signature] }
    }
}

/// What operators sign: a context, the mesh, the revision, the hash of its files, and the hash of the
/// valid documents.
pub(super) fn signed_bytes(
    mesh: &[u8; 32],
    revision: u64,
    files: &[u8; 32],
    valid: &[u8; 32],
) -> Vec<u8> {
    [b"hearten documents 1\n".as_slice(), mesh, &revision.to_be_bytes(), files, valid].concat()
}

impl SignedBundle {
    /// The number of different operators in `trust` whose signatures are valid.
    pub fn valid_signatures(&self, trust: &Trust) -> u32 {
        count_signers(&self.signatures, trust, &self.bundle.signed_bytes())
    }

    /// Whether enough operators in `trust` signed the bundle.
    pub fn is_authorised(&self, trust: &Trust) -> bool {
        trust.threshold > 0 && self.valid_signatures(trust) >= trust.threshold
    }
}

/// What operators have signed for a revision, without its texts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedRevision {
    pub number: u64,
    pub files: [u8; 32],
    pub valid: [u8; 32],
    pub signatures: Vec<OperatorSignature>,
}

impl SignedRevision {
    pub fn is_authorised(&self, mesh: &[u8; 32], trust: &Trust) -> bool {
        let bytes = signed_bytes(mesh, self.number, &self.files, &self.valid);
        count_signers(&self.signatures, trust, &bytes) >= trust.threshold.max(1)
    }

    /// Signs the same revision with another key.
    pub fn countersign(&self, mesh: &[u8; 32], key: &SigningKey) -> OperatorSignature {
        sign_bytes(key, &signed_bytes(mesh, self.number, &self.files, &self.valid))
    }
}

/// The number of different operators in `trust` whose signatures are valid for these bytes.
pub(crate) fn count_signers(signatures: &[OperatorSignature], trust: &Trust, bytes: &[u8]) -> u32 {
    let signers: BTreeSet<[u8; 32]> = signatures
        .iter()
        .filter(|signature| trust.operators.contains(&signature.key))
        .filter(|signature| signature_holds(signature, bytes))
        .map(|signature| signature.key)
        .collect();
    u32::try_from(signers.len()).unwrap_or(u32::MAX)
}

pub(crate) fn sign_bytes(key: &SigningKey, bytes: &[u8]) -> OperatorSignature {
    OperatorSignature {
        key: key.verifying_key().to_bytes(),
        signature: key.sign(bytes).to_bytes().to_vec(),
    }
}

/// Whether the signature is valid for these bytes. The caller has to check whose key it is.
pub(crate) fn signature_holds(signature: &OperatorSignature, bytes: &[u8]) -> bool {
    let Ok(key) = VerifyingKey::from_bytes(&signature.key) else { return false };
    let Ok(signature) = Signature::from_slice(&signature.signature) else { return false };
    // Strict verification accepts a signature only in one form and for one key.
    key.verify_strict(bytes, &signature).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bundle() -> Bundle {
        let source =
            Source { file: "a.toml".to_owned(), text: "[limits]\nat_once = 2\n".to_owned() };
        Bundle::new([7; 32], 3, vec![source])
    }

    fn trust(key: &SigningKey) -> Trust {
        Trust { version: 1, threshold: 1, operators: vec![key.verifying_key().to_bytes()] }
    }

    #[test]
    fn signature_is_valid_only_for_the_same_text_mesh_and_revision() {
        let key = SigningKey::from_bytes(&[1; 32]);
        let signed = bundle().sign(&key);
        assert!(signed.is_authorised(&trust(&key)));
        let mut other = signed.clone();
        other.bundle.sources[0].text.push(' ');
        assert!(!other.is_authorised(&trust(&key)), "another text");
        let mut other = signed.clone();
        other.bundle.message.push('x');
        assert!(!other.is_authorised(&trust(&key)), "another message");
        let mut other = signed.clone();
        other.bundle.valid = [1; 32];
        assert!(!other.is_authorised(&trust(&key)), "other valid documents");
        let mut other = signed.clone();
        other.bundle.revision = 4;
        assert!(!other.is_authorised(&trust(&key)), "another revision");
        let mut other = signed;
        other.bundle.mesh = [8; 32];
        assert!(!other.is_authorised(&trust(&key)), "another mesh");
    }

    #[test]
    fn unknown_and_duplicate_signatures_do_not_count() {
        let (key, stranger) = (SigningKey::from_bytes(&[1; 32]), SigningKey::from_bytes(&[2; 32]));
        assert!(!bundle().sign(&stranger).is_authorised(&trust(&key)));
        let mut twice = bundle().sign(&key);
        twice.signatures.push(twice.signatures[0].clone());
        let mut two_needed = trust(&key);
        two_needed.threshold = 2;
        assert_eq!(twice.valid_signatures(&two_needed), 1);
        assert!(!twice.is_authorised(&two_needed));
    }
}
