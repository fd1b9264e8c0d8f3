//! Reads earlier revisions of the documents, restores them, and drops the oldest ones.

use crate::{Ledger, documents::DocumentStore};
use protocol_documents::{
    bundle::{Bundle, Source},
    diff::Change,
    host_index::Index,
    signatures::SignedRevision,
    source_text::{Written, removal, written},
    valid_documents::{SignedList, ValidDocuments},
    validate::parse_bundle,
};
use protocol_formats::documents::Fingerprint;
use protocol_types::document_key::DocumentKey;
use std::collections::{BTreeMap, BTreeSet};

/// How many revisions can be compared and restored. Memory would otherwise grow with each one.
pub const REVISIONS_KEPT: u64 = 100;

impl Ledger {
    /// The revisions whose signatures hosts still verify: those of the current documents, and those of
    /// open incidents.
    pub fn revisions_in_use(&self) -> Vec<SignedRevision> {
        let documents = &self.documents;
        let mut numbers: BTreeSet<u64> =
            self.open_incidents().map(|incident| incident.revision).collect();
        numbers.extend([documents.revision(), documents.stable_revision()]);
        for number in numbers.clone() {
            numbers.extend(documents.valid_at(number).by_revision().into_keys());
        }
        let in_use = documents.revisions().iter().filter(|one| numbers.contains(&one.number));
        in_use.map(|one| one.bundle.without_texts()).collect()
    }
}

/// Drops old revisions, unless a recent revision, a canary or an open incident needs their texts.
pub(crate) fn drop_old_revisions(ledger: &mut Ledger) {
    let oldest = (ledger.documents.revision() + 1).saturating_sub(REVISIONS_KEPT);
    if oldest <= 1 {
        return;
    }
    let in_use = ledger.open_incidents().map(|incident| incident.revision);
    let in_use = in_use.chain([ledger.documents.stable_revision()]);
    let mut needed: BTreeSet<u64> = in_use.filter(|number| *number < oldest).collect();
    needed.insert(oldest);
    let documents = &mut ledger.documents;
    documents.checkpoints = needed.iter().map(|at| (*at, documents.valid_at(*at))).collect();
    for valid in documents.checkpoints.values() {
        needed.extend(valid.by_revision().into_keys());
    }
    documents.revisions.retain(|one| one.number > oldest || needed.contains(&one.number));
}

impl DocumentStore {
    /// The documents that are valid after this revision, according to the changes in the ledger.
    pub fn valid_at(&self, revision: u64) -> ValidDocuments {
        let checkpoint = self.checkpoints.range(..=revision).next_back();
        let (from, mut valid) =
            checkpoint.map(|(at, valid)| (*at, valid.clone())).unwrap_or_default();
        let since = self.revisions().iter().filter(|earlier| earlier.number > from);
        for earlier in since.filter(|earlier| earlier.number <= revision) {
            valid.change(earlier.number, &earlier.changes, earlier.files);
        }
        valid
    }

    /// The oldest revision that can be compared and restored, apart from the empty revision 0.
    pub fn oldest_revision(&self) -> u64 {
        self.checkpoints.last_key_value().map_or(1, |(number, _)| *number)
    }

    /// The current list of valid documents, with its signature.
    pub fn signed_list(&self) -> SignedList {
        let revision = self.revisions().last().map(|newest| newest.bundle.without_texts());
        SignedList { valid: self.valid_at(self.revision()), revision }
    }

    /// Creates the next revision from valid files, ready to be signed.
    pub fn next_bundle(&self, mesh: [u8; 32], sources: Vec<Source>) -> Bundle {
        let mut bundle = Bundle::new(mesh, self.revision() + 1, sources);
        if let Ok(draft) = parse_bundle(&bundle).and_then(|parsed| self.draft(&parsed)) {
            let mut valid = self.valid_at(self.revision());
            // Both came with the same format.
            let index =
                self.compares_documents.then(|| Index::for_bundle(&valid, &draft.changes, &bundle));
            bundle.sources.extend(index.flatten().map(Index::to_source));
            valid.change(bundle.revision, &draft.changes, bundle.files_hash());
            bundle.valid = valid.hash();
        }
        bundle
    }

    /// The text of every document at this revision. Revision 0 is the state before the first one.
    /// `None` if the revision does not exist, or not any more.
    pub fn written_at(&self, revision: u64) -> Option<BTreeMap<DocumentKey, Written>> {
        let is_dropped = (1..self.oldest_revision()).contains(&revision)
            && !self.checkpoints.contains_key(&revision);
        if revision > self.revision() || is_dropped {
            return None;
        }
        let mut texts = BTreeMap::new();
        for (number, keys) in self.valid_at(revision).by_revision() {
            let sources = &self.revision_numbered(number)?.bundle.bundle.sources;
            texts.extend(sources.iter().flat_map(written).filter(|(key, _)| keys.contains(key)));
        }
        Some(texts)
    }

    /// Builds one file that restores the documents of this revision, and lists its changes. The
    /// file contains only documents that differ, and removes those that did not exist then. `None`
    /// if the revision does not exist.
    pub fn rollback(&self, revision: u64) -> Option<(Source, Vec<Change>)> {
        let wanted = self.written_at(revision)?;
        let stored = |one: &Written| Fingerprint::of(&one.document, &one.spelling);
        let after = wanted.iter().map(|(key, one)| (key.clone(), stored(one))).collect();
        let changes = self.changes(self, &self.read_texts(&after, revision), &after);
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
