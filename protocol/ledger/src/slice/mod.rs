//! Slices: the parts of the ledger that one member of a large mesh needs.
//!
//! A voter cuts them with a [`Slicer`], and sends what has changed. The member turns its [`Slice`] into a small
//! [`Ledger`], so its agent decides as on any other host. A false slice can do no more than a false snapshot: the
//! member verifies the signatures, and a majority of the voters confirms each step.

mod documents;
mod host_documents;
mod host_items;
mod item;
mod slicer;

use crate::{Ledger, Outline, apply::formats};
use item::{Item, Key, Part};
use protocol_documents::Documents;
use protocol_formats::documents::Fingerprint;
use protocol_records::Position;
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, OnceLock};

pub use slicer::{Affected, Slicer};

/// The mesh, the documents, the cell, and the host itself. Slices share the first three.
const PARTS: usize = 4;
const DOCUMENTS: usize = 1;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Slice {
    position: Position,
    last_at: Timestamp,
    parts: [Arc<Part>; PARTS],
    /// Those of the newest and of the stable documents. Most updates don't change them.
    #[serde(skip)]
    documents: OnceLock<[Arc<Documents>; 2]>,
}

/// Tells another voter which parts a member has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digests([[u8; 32]; PARTS]);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SliceUpdate {
    position: Position,
    last_at: Timestamp,
    parts: [PartUpdate; PARTS],
}

#[derive(Debug, Clone, Serialize, Deserialize)]
enum PartUpdate {
    /// `None` removes an item.
    Changes(Vec<(Key, Option<Arc<Item>>)>),
    Whole(Arc<Part>),
}

impl SliceUpdate {
    /// Whether it only says how far the log has come.
    pub fn is_empty(&self) -> bool {
        self.parts
            .iter()
            .all(|part| matches!(part, PartUpdate::Changes(changes) if changes.is_empty()))
    }
}

impl Slice {
    pub fn digests(&self) -> Digests {
        Digests(self.parts.each_ref().map(|part| part.digest()))
    }

    /// The first update for a member that has these parts.
    pub fn update_for(&self, known: &Digests) -> SliceUpdate {
        self.update(|number, part| {
            if part.digest() == known.0[number] {
                PartUpdate::Changes(Vec::new())
            } else {
                PartUpdate::Whole(Arc::clone(part))
            }
        })
    }

    pub fn update_since(&self, sent: &Self) -> SliceUpdate {
        self.update(|number, part| PartUpdate::Changes(part.changes_since(&sent.parts[number])))
    }

    fn update(&self, of_part: impl Fn(usize, &Arc<Part>) -> PartUpdate) -> SliceUpdate {
        let parts = std::array::from_fn(|number| of_part(number, &self.parts[number]));
        SliceUpdate { position: self.position, last_at: self.last_at, parts }
    }

    pub fn apply(&mut self, update: SliceUpdate) {
        (self.position, self.last_at) = (update.position, update.last_at);
        if !matches!(&update.parts[DOCUMENTS], PartUpdate::Changes(changes) if changes.is_empty()) {
            self.documents.take();
        }
        for (part, update) in self.parts.iter_mut().zip(update.parts) {
            match update {
                PartUpdate::Whole(whole) => *part = whole,
                PartUpdate::Changes(changes) => {
                    changes.into_iter().for_each(|(key, item)| Arc::make_mut(part).set(key, item))
                }
            }
        }
    }

    pub fn to_ledger(&self) -> Ledger {
        let (mut ledger, mut outline) = (Ledger::default(), Outline::default());
        self.parts
            .iter()
            .flat_map(|part| part.items())
            .for_each(|item| item.add_to(&mut ledger, &mut outline));
        let documents = self.documents.get_or_init(|| {
            let all = &ledger.documents;
            let stable = ledger
                .stable
                .as_ref()
                .map(|it| all.read_texts(&it.fingerprints, all.stable_revision()));
            [all.read_texts(&all.fingerprints, all.revision()), stable.unwrap_or_default()]
        });
        for (store, documents) in
            [&mut ledger.documents].into_iter().chain(&mut ledger.stable).zip(documents)
        {
            let fingerprints = std::mem::take(&mut store.fingerprints);
            // The documents of other hosts come and go with the member's own part.
            let mut documents = Arc::clone(documents);
            if !documents.keys().eq(fingerprints.keys()) {
                let of = |key, stored: &Fingerprint| {
                    documents.get(key).cloned().unwrap_or_else(|| stored.read())
                };
                documents = Arc::new(
                    fingerprints.iter().map(|(key, it)| (key.clone(), of(key, it))).collect(),
                );
            }
            store.set(documents, fingerprints);
        }
        ledger.outline = Some(Box::new(outline));
        self.advance(&mut ledger);
        formats::follow_settings(&mut ledger);
        ledger
    }

    /// Updates the ledger of this slice after an [empty](SliceUpdate::is_empty) update.
    pub fn advance(&self, ledger: &mut Ledger) {
        if ledger.is_slice() && self.position.index > ledger.position.index {
            (ledger.position, ledger.last_at) = (self.position, self.last_at);
        }
    }
}
