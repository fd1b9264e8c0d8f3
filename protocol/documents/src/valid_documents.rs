//! The list of the documents that are valid after a revision.
//!
//! Operators sign its hash with each revision, and hosts run nothing that is not in the list. So a
//! compromised voter cannot bring back a document that was removed or replaced, although its old
//! signature is still valid. The list itself is not sent, because every host can compute it.

use crate::{
    bundle::Bundle,
    diff::{Change, ChangeKind},
    signatures::{Endorsed, SignedRevision},
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    operators::Trust,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValidDocuments {
    /// The revision that contains the text of each document.
    documents: BTreeMap<DocumentKey, u64>,
    /// SHA-256 of the files of these revisions.
    files: BTreeMap<u64, [u8; 32]>,
}

impl ValidDocuments {
    /// Adds a revision with these changes. `files` is the hash of its files.
    pub fn change(&mut self, revision: u64, changes: &[Change], files: [u8; 32]) {
        for Change { key, kind } in changes {
            match kind {
                ChangeKind::Added | ChangeKind::Changed => {
                    self.documents.insert(key.clone(), revision);
                }
                ChangeKind::Removed => {
                    self.documents.remove(key);
                }
            }
        }
        self.files.insert(revision, files);
        self.forget_unused_files();
    }

    fn forget_unused_files(&mut self) {
        let used: BTreeSet<u64> = self.documents.values().copied().collect();
        self.files.retain(|revision, _| used.contains(revision));
    }

    /// Each `[[host]]`, with the number and the hash of the revision that has its text.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = (&DocumentKey, u64, [u8; 32])> {
        let hosts = self.documents.iter().filter(|(key, _)| key.kind == DocumentKind::Host);
        hosts.filter_map(|(key, origin)| Some((key, *origin, *self.files.get(origin)?)))
    }

    pub fn without_hosts(mut self) -> Self {
        self.documents.retain(|key, _| key.kind != DocumentKind::Host);
        self.forget_unused_files();
        self
    }

    /// The revisions whose texts are still valid, and the documents of each.
    pub fn by_revision(&self) -> BTreeMap<u64, BTreeSet<&DocumentKey>> {
        let mut revisions: BTreeMap<u64, BTreeSet<&DocumentKey>> = BTreeMap::new();
        for (key, revision) in &self.documents {
            revisions.entry(*revision).or_default().insert(key);
        }
        revisions
    }

    /// Whether this list refers to exactly these files.
    pub fn names(&self, bundle: &Bundle) -> bool {
        self.files.get(&bundle.revision) == Some(&bundle.files_hash())
    }

    /// The hash that operators sign. It does not depend on how this version encodes a document.
    pub fn hash(&self) -> [u8; 32] {
        let mut hash = Sha256::new();
        for (key, revision) in &self.documents {
            hash.update(format!("{key} {revision}\n"));
        }
        for (revision, files) in &self.files {
            hash.update(format!("{revision} "));
            hash.update(files);
        }
        hash.finalize().into()
    }
}

/// The list with its signature. The command line needs it to sign the next revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedList {
    pub valid: ValidDocuments,
    /// The newest revision. `None` if there is none yet.
    pub revision: Option<SignedRevision>,
}

impl SignedList {
    /// Whether enough operators signed exactly this list.
    pub fn is_authorised(&self, mesh: &[u8; 32], trust: &Trust, endorsed: &Endorsed) -> bool {
        self.revision.as_ref().map_or(self.valid == ValidDocuments::default(), |revision| {
            revision.valid == self.valid.hash() && revision.is_authorised(mesh, trust, endorsed)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(name: &str, kind: ChangeKind) -> Change {
        Change { key: DocumentKey::from_text(&format!("check/{name}")).unwrap(), kind }
    }

    #[test]
    fn list_names_only_current_texts() {
        let mut valid = ValidDocuments::default();
        valid.change(1, &[change("a", ChangeKind::Added), change("b", ChangeKind::Added)], [1; 32]);
        valid.change(2, &[change("a", ChangeKind::Changed)], [2; 32]);
        assert_eq!(valid.by_revision().keys().copied().collect::<Vec<_>>(), [1, 2]);
        let with_b = valid.hash();
        valid.change(3, &[change("b", ChangeKind::Removed)], [3; 32]);
        assert_eq!(valid.by_revision().keys().copied().collect::<Vec<_>>(), [2]);
        assert_ne!(valid.hash(), with_b);
        // The same documents with another text.
        let mut other = ValidDocuments::default();
        other.change(2, &[change("a", ChangeKind::Added)], [9; 32]);
        assert_ne!(other.hash(), valid.hash());
    }
}
