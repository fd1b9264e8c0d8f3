//! The documents in a slice: the current ones, and the revisions that prove them.
//!
//! The recipients of a secret grow with the mesh. So they are left out, and each host gets only its own key.

use super::item::Item;
use crate::Ledger;
use protocol_documents::{Document, Secret, secret::Abridged};
use protocol_types::id::Name;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// `in_use` has the revisions that a member may have to verify.
pub(super) fn items(ledger: &Ledger, in_use: &BTreeSet<u64>) -> Vec<Item> {
    let (store, mut needed, mut items) = (&ledger.documents, in_use.clone(), Vec::new());
    for number in in_use {
        let valid = store.valid_at(*number);
        needed.extend(valid.by_revision().into_keys());
        items.push(Item::Valid(*number, valid.into()));
    }
    let mut abridged = BTreeSet::new();
    for mut revision in store.revisions.iter().filter(|one| needed.contains(&one.number)).cloned() {
        for source in &mut revision.bundle.bundle.sources {
            if let Some(Abridged { name, text }) = Abridged::of(&source.text) {
                source.text = text;
                abridged.insert((revision.number, name));
            }
        }
        items.push(Item::Revision(revision.into()));
    }
    // A document must equal its text, or the member doesn't trust it.
    let as_written = |document: &Document, origin: Option<u64>| match (document, origin) {
        (Document::Secret(Secret { name, .. }), Some(origin))
            if abridged.contains(&(origin, name.clone())) =>
        {
            Box::new(Document::Secret(Secret { name: name.clone(), recipients: BTreeMap::new() }))
        }
        _ => Box::new(document.clone()),
    };
    items.extend(store.documents.iter().map(|(key, one)| {
        let origin = store.origin(key);
        Item::Document { document: as_written(one, origin), origin }
    }));
    if let Some(stable) = &ledger.stable {
        for (origin, keys) in store.valid_at(store.stable_revision()).by_revision() {
            let documents = keys.into_iter().filter_map(|key| stable.documents.get(key));
            items.extend(documents.map(|one| Item::StableDocument(as_written(one, Some(origin)))));
        }
    }
    items
}

/// By the public key of each host. A canary can't change a secret.
pub(super) fn secret_keys(ledger: &Ledger) -> BTreeMap<[u8; 32], Arc<Item>> {
    let mut by_host: BTreeMap<[u8; 32], BTreeMap<Name, Vec<u8>>> = BTreeMap::new();
    for secret in ledger.documents.secret_specs().filter(|it| it.value.is_some()) {
        for sealed in secret.recipients.values() {
            by_host
                .entry(sealed.public_key)
                .or_default()
                .insert(secret.name.clone(), sealed.bytes.clone());
        }
    }
    by_host.into_iter().map(|(host, keys)| (host, Arc::new(Item::SecretKeys(keys)))).collect()
}
