//! The signed set of documents: the exact source texts, for one mesh and one revision.
//!
//! The signature covers the text as the operator wrote it, not a re-encoding. It includes the mesh
//! and the revision. So a bundle cannot be replayed later or in another mesh.

use crate::{
    host_index::file::abridge,
    secret::Abridged,
    signatures::{Endorsed, OperatorSignature, SignedRevision, Terms, sign_bytes},
};
use ed25519_dalek::SigningKey;
use protocol_types::{codec, id::Name, operators::Trust};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::{collections::BTreeSet, fmt};

pub use crate::source::Source;

/// Maximum size of a bundle, in bytes of source text.
pub const BUNDLE_BYTES_MAX: usize = 4 << 20;

/// Maximum length of the message of a revision.
pub const MESSAGE_BYTES_MAX: usize = 1_000;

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
    /// [`ValidDocuments::hash`](crate::valid_documents::ValidDocuments::hash).
    pub valid: [u8; 32],
    pub terms: Terms,
    /// Only set if the revision starts on a few hosts.
    pub canary: Option<Canary>,
}

/// The hosts that try a revision first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Canary {
    pub hosts: BTreeSet<Name>,
    /// The revision that all other hosts keep.
    pub stable: u64,
}

impl fmt::Display for Canary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts: Vec<&str> = self.hosts.iter().map(Name::as_str).collect();
        write!(f, "only on {}; the other hosts keep revision {}", hosts.join(", "), self.stable)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedBundle {
    pub bundle: Bundle,
    pub signatures: Vec<OperatorSignature>,
}

impl Bundle {
    /// Creates a bundle without a message, and without the hash of the valid documents. It can be
    /// validated, but not applied.
    pub fn new(mesh: [u8; 32], revision: u64, sources: Vec<Source>) -> Self {
        Self {
            mesh,
            revision,
            sources,
            message: String::new(),
            valid: [0; 32],
            terms: Terms::default(),
            canary: None,
        }
    }

    /// A hash of the canary, the message and all files with their lengths.
    pub fn files_hash(&self) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(codec::encode(&self.canary));
        let mut add = |part: &str| {
            hash.update(part.len().to_string().as_bytes());
            hash.update(b":");
            hash.update(part.as_bytes());
        };
        for Source { file, text } in abridge(&self.sources).iter() {
            add(file);
            add(Abridged::of(text).as_ref().map_or(text, |short| &short.text));
        }
        add(&self.message);
        hash.finalize().into()
    }

    pub fn signed_bytes(&self) -> Vec<u8> {
        self.without_texts(Vec::new()).signed_bytes(&self.mesh)
    }

    fn without_texts(&self, signatures: Vec<OperatorSignature>) -> SignedRevision {
        let (number, files, terms) = (self.revision, self.files_hash(), self.terms.clone());
        SignedRevision { number, files, valid: self.valid, terms, signatures }
    }

    pub fn sign(self, key: &SigningKey) -> SignedBundle {
        let signature = sign_bytes(key, &self.signed_bytes());
        SignedBundle { bundle: self, signatures: vec![signature] }
    }
}

impl SignedBundle {
    pub fn without_texts(&self) -> SignedRevision {
        self.bundle.without_texts(self.signatures.clone())
    }

    /// The number of different authors in `trust` whose signatures are valid.
    pub fn valid_signatures(&self, trust: &Trust) -> u32 {
        self.without_texts().valid_signatures(&self.bundle.mesh, trust)
    }

    /// Whether enough authors in `trust` signed the bundle.
    pub fn is_authorised(&self, trust: &Trust) -> bool {
        self.without_texts().is_authorised(&self.bundle.mesh, trust, &Endorsed::default())
    }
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
        Trust::of_admin(key)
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
        two_needed.thresholds.documents = 2;
        assert_eq!(twice.valid_signatures(&two_needed), 1);
        assert!(!twice.is_authorised(&two_needed));
    }
}
