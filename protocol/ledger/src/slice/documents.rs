//! The documents in a slice: the current ones, and the revisions that prove them.
//!
//! The recipients of a secret grow with the mesh. So they are left out, and each host gets only its own key.
//! The same goes for `[[host]]` documents, if the newest revision has an index.

use super::item::Item;
use crate::{Ledger, documents::DocumentStore};
use protocol_documents::{
    bundle::{Bundle, Source},
    host_index::{self, Index},
    secret::Abridged,
};
use protocol_formats::documents::Fingerprint;
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// `in_use` has the revisions that a member may have to verify.
pub(super) fn items(ledger: &Ledger, in_use: &BTreeSet<u64>) -> Vec<Item> {
    let (store, mut needed, mut items) = (&ledger.documents, in_use.clone(), Vec::new());
    let omits_hosts = has_index(store, store.revision());
    let is_shared = |key: &DocumentKey| key.kind != DocumentKind::Host || !omits_hosts;
    for number in in_use {
        let mut valid = store.valid_at(*number);
        let origins = valid
            .by_revision()
            .into_iter()
            .filter(|(_, keys)| keys.iter().any(|key| is_shared(key)));
        needed.extend(origins.map(|(origin, _)| origin));
        if omits_hosts && has_index(store, *number) {
            valid = valid.without_hosts();
        }
        items.push(Item::Valid(*number, valid.into()));
    }
    let mut abridged = BTreeSet::new();
    for whole in store.revisions.iter().filter(|one| needed.contains(&one.number)) {
        let mut revision = whole.clone();
        revision.changes.retain(|change| is_shared(&change.key));
        if omits_hosts {
            revision.bundle.bundle.sources =
                host_index::abridge(&whole.bundle.bundle.sources).into_owned();
        }
        abridged.extend(
            abridge_secrets(&mut revision.bundle.bundle)
                .into_iter()
                .map(|name| (whole.number, name)),
        );
        items.push(Item::Revision(revision.into()));
    }
    if omits_hosts {
        items.extend(super::host_documents::uncut_origins(store));
    }
    // A document must equal its text, or the member doesn't trust it.
    let as_written = |stored: &Fingerprint, origin: Option<u64>| {
        let DocumentKey { kind, name } = stored.key();
        let is_abridged = kind == DocumentKind::Secret
            && origin.is_some_and(|it| abridged.contains(&(it, name.clone())));
        Box::new(if is_abridged { Fingerprint::of_abridged_secret(name) } else { stored.clone() })
    };
    items.extend(store.fingerprints.iter().filter(|(key, _)| is_shared(key)).map(|(key, one)| {
        let origin = store.origin(key);
        Item::Document { document: as_written(one, origin), origin }
    }));
    if let Some(stable) = &ledger.stable {
        for (origin, keys) in store.valid_at(store.stable_revision()).by_revision() {
            let documents = keys
                .into_iter()
                .filter(|key| is_shared(key))
                .filter_map(|key| stable.fingerprints.get(key));
            items.extend(documents.map(|one| Item::StableDocument(as_written(one, Some(origin)))));
        }
    }
    items
}

pub(super) fn has_index(store: &DocumentStore, revision: u64) -> bool {
    store
        .revision_numbered(revision)
        .is_some_and(|one| Index::in_bundle(&one.bundle.bundle).is_some())
}

/// Returns the names of the secrets that have lost their recipients.
pub(super) fn abridge_secrets(bundle: &mut Bundle) -> Vec<Name> {
    let abridge = |source: &mut Source| {
        let Abridged { name, text } = Abridged::of(&source.text)?;
        source.text = text;
        Some(name)
    };
    bundle.sources.iter_mut().filter_map(abridge).collect()
}

/// By the public key of each host. A canary can't change a secret.
pub(super) fn secret_keys(ledger: &Ledger) -> BTreeMap<[u8; 32], Arc<Item>> {
    let mut by_host: BTreeMap<[u8; 32], BTreeMap<Name, Vec<u8>>> = BTreeMap::new();
    for secret in ledger.documents.secrets().filter(|it| it.value.is_some()) {
        for sealed in secret.recipients.values() {
            by_host
                .entry(sealed.public_key)
                .or_default()
                .insert(secret.name.clone(), sealed.bytes.clone());
        }
    }
    by_host.into_iter().map(|(host, keys)| (host, Arc::new(Item::SecretKeys(keys)))).collect()
}
