//! The documents in a slice: the current ones, and the revisions that prove them.

use super::item::Item;
use crate::Ledger;
use std::collections::BTreeSet;

/// `in_use` has the revisions that a member may have to verify.
pub(super) fn items(ledger: &Ledger, in_use: &BTreeSet<u64>) -> Vec<Item> {
    let (store, mut needed, mut items) = (&ledger.documents, in_use.clone(), Vec::new());
    for number in in_use {
        let valid = store.valid_at(*number);
        needed.extend(valid.by_revision().into_keys());
        items.push(Item::Valid(*number, valid.into()));
    }
    let revisions = store.revisions.iter().filter(|one| needed.contains(&one.number));
    items.extend(revisions.map(|one| Item::Revision(one.clone().into())));
    items.extend(store.documents.iter().map(|(key, one)| Item::Document {
        document: one.clone().into(),
        origin: store.origin(key),
    }));
    let stable = ledger.stable.iter().flat_map(|stable| stable.documents.values());
    items.extend(stable.map(|one| Item::StableDocument(one.clone().into())));
    items
}
