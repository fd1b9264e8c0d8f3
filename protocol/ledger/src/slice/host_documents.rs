//! The `[[host]]` documents of a large mesh. A member gets its own, and those of the hosts that it works on.

use super::{
    documents::{abridge_secrets, has_index},
    item::Item,
};
use crate::documents::{DocumentStore, Revision};
use protocol_documents::host_index::{self, HostTexts, Index, ValidHosts};
use protocol_formats::documents::Fingerprints;
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Empty while the newest revision has no index. Each slice then has all hosts.
#[derive(Debug, Default)]
pub(super) struct HostDocuments {
    revision: u64,
    valid: Option<ValidHosts>,
    documents: Fingerprints,
    /// These two are by the revisions that have the texts.
    texts: BTreeMap<u64, HostTexts>,
    origins: BTreeMap<u64, Arc<Item>>,
}

impl HostDocuments {
    pub(super) fn follow(&mut self, store: &DocumentStore) {
        if self.revision == store.revision() {
            return;
        }
        let mut old =
            std::mem::replace(self, Self { revision: store.revision(), ..Self::default() });
        if !has_index(store, self.revision) {
            return;
        }
        self.valid = Some(ValidHosts::of(self.revision, &store.valid_at(self.revision)));
        let hosts = store.fingerprints.iter().filter(|(key, _)| key.kind == DocumentKind::Host);
        self.documents = hosts.map(|(key, one)| (key.clone(), one.clone())).collect();
        for revision in origins(store) {
            let (number, whole) = (revision.number, &revision.bundle.bundle);
            if Index::in_bundle(whole).is_some() {
                let item = old.origins.remove(&number);
                self.origins.insert(number, item.unwrap_or_else(|| origin(revision).into()));
            }
            self.texts
                .insert(number, old.texts.remove(&number).unwrap_or_else(|| HostTexts::of(whole)));
        }
    }

    pub(super) fn of(&self, name: &Name) -> Option<impl Iterator<Item = Arc<Item>>> {
        let proof = self.valid.as_ref()?.prove(&key(name), &self.texts)?;
        let origin = self.origins.get(&proof.origin).cloned();
        let document = self.documents.get(&proof.key)?.clone().into();
        Some(
            origin.into_iter().chain([Item::HostDocument { document, proof: proof.into() }.into()]),
        )
    }

    pub(super) fn gap_of(&self, name: &Name) -> Option<Arc<Item>> {
        Some(Item::HostGap(self.valid.as_ref()?.gap_of(&key(name))?.into()).into())
    }
}

fn key(name: &Name) -> DocumentKey {
    DocumentKey { kind: DocumentKind::Host, name: name.clone() }
}

fn origin(revision: &Revision) -> Item {
    let mut signed = revision.bundle.clone();
    signed.bundle.sources = host_index::abridge(&revision.bundle.bundle.sources).into_owned();
    abridge_secrets(&mut signed.bundle);
    Item::HostOrigin(signed.into())
}

fn origins(store: &DocumentStore) -> impl Iterator<Item = &Revision> {
    let hosts = store.origin.iter().filter(|(key, _)| key.kind == DocumentKind::Host);
    let numbers = BTreeSet::from_iter(hosts.map(|(_, number)| *number));
    store.revisions.iter().filter(move |one| numbers.contains(&one.number))
}

/// A revision without an index can't be cut. All slices share it, so that a voter needn't hash it for each member.
pub(super) fn uncut_origins(store: &DocumentStore) -> impl Iterator<Item = Item> {
    origins(store).filter(|one| Index::in_bundle(&one.bundle.bundle).is_none()).map(origin)
}
