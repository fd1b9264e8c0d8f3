//! Lets a member verify a few `[[host]]` documents without having the others.
//!
//! If a mesh has many, each revision ends with one more file: the [`Index`]. It has the roots of two Merkle trees, one over
//! the hosts that are valid now, and one over the texts of the hosts in this revision. The signature covers these texts only
//! through their root, so a voter can [leave them out](abridge), and send a [`HostProof`] for each host that a member needs.

pub(crate) mod file;
mod pieces;
mod proof;
mod tree;

use crate::{bundle::Bundle, diff::Change, valid_documents::ValidDocuments};
use pieces::Pieces;
use protocol_types::document_key::DocumentKey;
use tree::{Hash, Tree};

pub use file::{FILE, Index, abridge};
pub use proof::{Gap, HostProof, HostTexts, ValidHosts};

/// With more `[[host]]` documents, a revision gets an index. Smaller meshes have no slices.
const UNINDEXED_MAX: usize = 128;

/// Stands for the hash of the files of the revision itself, which includes its index.
const OWN_FILES: Hash = [0; 32];

impl Index {
    /// `before` is the list of the previous revision. `None` if the mesh has too few hosts.
    pub fn for_bundle(
        before: &ValidDocuments,
        changes: &[Change],
        bundle: &Bundle,
    ) -> Option<Self> {
        let mut valid = before.clone();
        valid.change(bundle.revision, changes, OWN_FILES);
        valid.hosts().nth(UNINDEXED_MAX)?;
        Some(Self {
            valid_hosts: tree_of_hosts(&valid).root(),
            others: valid.without_hosts().hash(),
            texts: Pieces::of(&bundle.sources).tree().root(),
        })
    }

    pub fn in_bundle(bundle: &Bundle) -> Option<Self> {
        Self::in_source(bundle.sources.last()?)
    }

    /// Whether a bundle has the right index, or none.
    pub fn is_right(before: &ValidDocuments, changes: &[Change], bundle: &Bundle) -> bool {
        Self::in_bundle(bundle)
            .is_none_or(|index| Some(index) == Self::for_bundle(before, changes, bundle))
    }

    /// Whether this is the list of its revision, apart from the hosts.
    pub fn lists(&self, revision: u64, others: &ValidDocuments) -> bool {
        as_indexed(revision, others).hash() == self.others
    }
}

fn as_indexed(revision: u64, valid: &ValidDocuments) -> ValidDocuments {
    let mut valid = valid.clone();
    valid.change(revision, &[], OWN_FILES);
    valid
}

/// A valid host, with the number and the hash of the revision that has its text.
fn entry((key, origin, files): (&DocumentKey, u64, Hash)) -> Hash {
    tree::leaf(&[format!("{key} {origin}\n").as_bytes(), &files].concat())
}

/// Says that no valid host has a name between these two.
fn gap(after: Option<&DocumentKey>, before: Option<&DocumentKey>) -> Hash {
    let [after, before] = [after, before].map(|key| key.map_or("", |key| key.name.as_str()));
    tree::leaf(format!("gap {after} {before}\n").as_bytes())
}

/// The hosts come first, and then the gaps around them.
fn tree_of_hosts(valid: &ValidDocuments) -> Tree {
    let keys = || valid.hosts().map(|(key, ..)| Some(key));
    let gaps = [None].into_iter().chain(keys()).zip(keys().chain([None]));
    Tree::of(valid.hosts().map(entry).chain(gaps.map(|(after, before)| gap(after, before))))
}

/// The files that operators have written.
pub fn file_names(bundle: &Bundle) -> impl Iterator<Item = &str> {
    bundle.sources.iter().map(|source| source.file.as_str()).filter(|file| *file != FILE)
}
