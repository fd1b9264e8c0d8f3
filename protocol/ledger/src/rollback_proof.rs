//! Proves that a rollback restores what operators once signed.
//!
//! The agent writes the file of a rollback, and the operator signs it. Without a proof, a compromised
//! agent could put any command into this file.

use crate::documents::DocumentStore;
use protocol_documents::{
    Document,
    bundle::{Bundle, Source},
    diff::Change,
    parse::{parse, part::Parsed},
    signatures::Endorsed,
    valid_documents::SignedList,
    validate::parse_bundle,
};
use protocol_records::trust_document::TrustChain;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollbackProof {
    /// The documents that were valid at that time.
    list: SignedList,
    /// The revisions that contain the restored texts.
    bundles: Vec<Bundle>,
}

impl RollbackProof {
    pub fn of(documents: &DocumentStore, to: u64, changes: &[Change]) -> Self {
        let signed = |number| documents.revision_numbered(number).map(|one| &one.bundle);
        let valid = documents.valid_at(to);
        let bundles = valid
            .by_revision()
            .into_iter()
            .filter(|(_, keys)| changes.iter().any(|change| keys.contains(&change.key)))
            .filter_map(|(number, _)| Some(signed(number)?.bundle.clone()))
            .collect();
        Self {
            list: SignedList { valid, revision: signed(to).map(|one| one.without_texts()) },
            bundles,
        }
    }

    /// Whether these files only restore documents of revision `to`, and remove those that it lacked.
    pub fn proves(&self, chain: &TrustChain, to: u64, sources: &[Source]) -> bool {
        let Self { list, bundles } = self;
        let (mesh, origins) = (chain.mesh_id(), list.valid.by_revision());
        let mut then = BTreeMap::new();
        for bundle in bundles.iter().filter(|bundle| list.valid.names(bundle)) {
            let all =
                parse_bundle(bundle).into_iter().flatten().map(|one| (one.document.key(), one));
            then.extend(all.filter(|(key, _)| {
                origins.get(&bundle.revision).is_some_and(|keys| keys.contains(key))
            }));
        }
        let is_restored = |one: &Parsed| {
            if let Document::Remove(key) = &one.document {
                origins.values().all(|keys| !keys.contains(key))
            } else {
                then.get(&one.document.key()).is_some_and(|old| old.document == one.document)
            }
        };
        list.revision.as_ref().map_or(0, |one| one.number) == to
            && chain
                .newest_first()
                .any(|one| list.is_authorised(&mesh, &one.trust, &Endorsed::default()))
            && sources
                .iter()
                .all(|source| parse(source).is_ok_and(|all| all.iter().all(is_restored)))
    }
}
