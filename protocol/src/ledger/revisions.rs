//! Reads earlier revisions of the documents, and restores them.

use super::{Ledger, documents::DocumentStore};
use crate::{
    document::{
        bundle::{Bundle, SignedRevision, Source},
        diff::{Change, ChangeKind, difference},
        source_text::{Written, removal, written},
        valid_documents::{SignedList, ValidDocuments},
        validate::read_bundle,
    },
    types::document_key::DocumentKey,
};
use std::collections::{BTreeMap, BTreeSet};

impl Ledger {
    /// The revisions whose signatures hosts still verify: those of the current documents, and those of
    /// open incidents.
    pub fn revisions_in_use(&self) -> Vec<SignedRevision> {
        let library = &self.library;
        let mut numbers: BTreeSet<u64> =
            self.open_incidents().map(|incident| incident.revision).collect();
        numbers.extend([library.revision(), library.stable_revision()]);
        for number in numbers.clone() {
            numbers.extend(library.valid_at(number).by_revision().into_keys());
        }
        let in_use = library.revisions().iter().filter(|one| numbers.contains(&one.number));
        in_use.map(|one| one.bundle.without_texts()).collect()
    }
}

impl DocumentStore {
    /// The documents that are valid after this revision, according to the changes in the ledger.
    pub fn valid_at(&self, revision: u64) -> ValidDocuments {
        let mut valid = ValidDocuments::default();
        for earlier in self.revisions().iter().filter(|earlier| earlier.number <= revision) {
            valid.change(earlier.number, &earlier.changes, earlier.files);
        }
        valid
    }

    /// The current list of valid documents, with its signature.
    pub fn signed_list(&self) -> SignedList {
        let revision = self.revisions().last().map(|newest| newest.bundle.without_texts());
        SignedList { valid: self.valid_at(self.revision()), revision }
    }

    /// Creates the next revision from valid files, ready to be signed.
    pub fn next_bundle(&self, mesh: [u8; 32], sources: Vec<Source>) -> Bundle {
        let mut bundle = Bundle::new(mesh, self.revision() + 1, sources);
        if let Ok(after) = read_bundle(&bundle, self.documents()) {
            let (mut valid, changes) =
                (self.valid_at(self.revision()), difference(self.documents(), &after));
            valid.change(bundle.revision, &changes, bundle.files_hash());
            bundle.valid = valid.hash();
        }
        bundle
    }

    /// The text of every document at this revision. Revision 0 is the state before the first one.
    /// `None` if the revision does not exist.
    pub fn written_at(&self, revision: u64) -> Option<BTreeMap<DocumentKey, Written>> {
        if revision > self.revision() {
            return None;
        }
        // The revision that each document came from at that time.
        let mut origin: BTreeMap<&DocumentKey, u64> = BTreeMap::new();
        for earlier in self.revisions().iter().filter(|earlier| earlier.number <= revision) {
            for change in &earlier.changes {
                match change.kind {
                    ChangeKind::Added | ChangeKind::Changed => {
                        origin.insert(&change.key, earlier.number);
                    }
                    ChangeKind::Removed => {
                        origin.remove(&change.key);
                    }
                }
            }
        }
        let mut read: BTreeMap<u64, BTreeMap<DocumentKey, Written>> = BTreeMap::new();
        let mut texts = BTreeMap::new();
        for (key, number) in origin {
            let of_revision = read.entry(number).or_insert_with(|| {
                let sources = self.revision_numbered(number).map(|r| &r.bundle.bundle.sources);
                sources.into_iter().flatten().flat_map(written).collect()
            });
            if let Some(text) = of_revision.remove(key) {
                texts.insert(key.clone(), text);
            }
        }
        Some(texts)
    }

    /// Builds one file that restores the documents of this revision, and lists its changes. The
    /// file contains only documents that differ, and removes those that did not exist then. `None`
    /// if the revision does not exist.
    pub fn rollback(&self, revision: u64) -> Option<(Source, Vec<Change>)> {
        let wanted = self.written_at(revision)?;
        let after = wanted.iter().map(|(key, one)| (key.clone(), one.document.clone())).collect();
        let changes = difference(self.documents(), &after);
        let mut text = format!("# Restores the documents of revision {revision}.\n");
        for change in &changes {
            text.push('\n');
            match wanted.get(&change.key) {
                Some(one) => text.push_str(&one.text),
                None => text.push_str(&removal(&change.key)),
            }
        }
        Some((Source { file: format!("rollback-to-{revision}.toml"), text }, changes))
    }
}
