//! Reads the documents from their texts.
//!
//! A document comes from the text of the revision that last changed it. So a ledger that was loaded from a snapshot has
//! the same documents as one that has applied each record.

use super::DocumentStore;
use protocol_documents::{
    Document, Documents,
    diff::{self, Change},
    parse::{parse, part::Parsed},
    problem::Problems,
    validate::validate,
};
use protocol_formats::documents::{Fingerprint, Fingerprints};
use std::sync::Arc;

/// All documents after a revision that is not applied yet.
#[derive(Debug, Default)]
pub struct Draft {
    pub documents: Documents,
    pub(crate) fingerprints: Fingerprints,
    pub changes: Vec<Change>,
}

impl DocumentStore {
    /// Parses the texts of the documents of a revision. Without its text, a document has only the keys of format 6.
    pub(crate) fn read_texts(&self, fingerprints: &Fingerprints, revision: u64) -> Arc<Documents> {
        let mut documents = Documents::new();
        for (number, keys) in self.valid_at(revision).by_revision() {
            let sources = self
                .revision_numbered(number)
                .into_iter()
                .flat_map(|one| &one.bundle.bundle.sources);
            for one in sources.flat_map(parse).flatten() {
                let key = one.document.key();
                let stored = fingerprints.get(&key).filter(|_| keys.contains(&key));
                documents.extend(stored.and_then(|it| it.document_in(one)).map(|it| (key, it)));
            }
        }
        for (key, fingerprint) in fingerprints {
            documents.entry(key.clone()).or_insert_with(|| fingerprint.read());
        }
        Arc::new(documents)
    }

    pub fn draft(&self, parsed: &[Parsed]) -> Result<Draft, Problems> {
        let (mut documents, mut fingerprints) =
            (validate(&self.documents, parsed)?, self.fingerprints.clone());
        for Parsed { document, spelling, .. } in parsed {
            let key = document.key();
            if let Document::Remove(_) = document {
                fingerprints.remove(&key);
                continue;
            }
            let new = Fingerprint::of(document, spelling);
            if !self.compares_documents && fingerprints.get(&key) == Some(&new) {
                // Older releases see no change here, so the earlier text stays valid.
                documents.extend(self.documents.get(&key).map(|it| (key.clone(), it.clone())));
            }
            fingerprints.insert(key, new);
        }
        Ok(Draft {
            changes: self.changes(self, &documents, &fingerprints),
            documents,
            fingerprints,
        })
    }

    /// What differs from `before`, by the rule of this store's format.
    pub(crate) fn changes(
        &self,
        before: &Self,
        documents: &Documents,
        fingerprints: &Fingerprints,
    ) -> Vec<Change> {
        diff::changes(&before.fingerprints, fingerprints, |key| {
            self.compares_documents && before.documents.get(key) != documents.get(key)
        })
    }
}
