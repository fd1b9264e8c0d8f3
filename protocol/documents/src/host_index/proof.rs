//! Proves that one `[[host]]` document is signed, and still valid. Or that a host has none.

use super::{
    Index, OWN_FILES, as_indexed, entry, gap,
    pieces::{self, Pieces},
    tree::{Path, Tree},
    tree_of_hosts,
};
use crate::{
    bundle::{Bundle, Source},
    parse::{parse, part::Parsed},
    valid_documents::ValidDocuments,
};
use protocol_types::{document_key::DocumentKey, id::Name};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostProof {
    pub key: DocumentKey,
    /// The revision that has the text.
    pub origin: u64,
    /// Leads to the valid hosts of the newest revision.
    valid: Path,
    /// `None` if the text was not cut out of its revision.
    text: Option<(Source, Path)>,
}

/// Two valid hosts that have no other one between them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    after: Option<DocumentKey>,
    before: Option<DocumentKey>,
    path: Path,
}

impl Gap {
    /// Whether this host has no document. The caller must have verified the signature of the revision.
    pub fn has(&self, host: &Name, newest: &Index) -> bool {
        let (after, before) = (self.after.as_ref(), self.before.as_ref());
        after.is_none_or(|key| key.name < *host)
            && before.is_none_or(|key| *host < key.name)
            && self.path.root_from(gap(after, before)) == newest.valid_hosts
    }
}

/// The tree over the hosts that are valid after a revision.
#[derive(Debug)]
pub struct ValidHosts {
    tree: Tree,
    /// The place and the origin of each.
    hosts: BTreeMap<DocumentKey, (usize, u64)>,
}

/// The tree over the texts of the hosts in a revision.
#[derive(Debug)]
pub struct HostTexts {
    tree: Tree,
    hosts: BTreeMap<DocumentKey, (usize, Source)>,
}

impl HostTexts {
    /// It parses each host, so keep the result.
    pub fn of(bundle: &Bundle) -> Self {
        let pieces = Pieces::of(Index::in_bundle(bundle).map_or(&[], |_| &bundle.sources));
        let tree = pieces.tree();
        let hosts = pieces.hosts.into_iter().enumerate().filter_map(|(place, piece)| {
            Some((parse(&piece).ok()?.first()?.document.key(), (place, piece)))
        });
        Self { tree, hosts: hosts.collect() }
    }
}

impl ValidHosts {
    pub fn of(revision: u64, valid: &ValidDocuments) -> Self {
        let valid = as_indexed(revision, valid);
        let hosts = valid
            .hosts()
            .enumerate()
            .map(|(place, (key, origin, _))| (key.clone(), (place, origin)));
        Self { tree: tree_of_hosts(&valid), hosts: hosts.collect() }
    }

    /// `None` if this host has a document.
    pub fn gap_of(&self, key: &DocumentKey) -> Option<Gap> {
        let next = self.hosts.range(key..).next();
        let (count, before) = (self.hosts.len(), next.map(|(key, _)| key.clone()));
        let path = self.tree.path(count + next.map_or(count, |(_, (place, _))| *place));
        let after = self.hosts.range(..key).next_back().map(|(key, _)| key.clone());
        (before.as_ref() != Some(key)).then_some(Gap { after, before, path })
    }

    /// `texts` has those of each origin.
    pub fn prove(&self, key: &DocumentKey, texts: &BTreeMap<u64, HostTexts>) -> Option<HostProof> {
        let (place, origin) = *self.hosts.get(key)?;
        let HostTexts { tree, hosts } = texts.get(&origin)?;
        let text = hosts.get(key).map(|(place, piece)| (piece.clone(), tree.path(*place)));
        Some(HostProof { key: key.clone(), origin, valid: self.tree.path(place), text })
    }
}

impl HostProof {
    /// The caller must have verified the signatures of both revisions.
    pub fn verify(&self, newest: &Bundle, origin: &Bundle) -> Option<Parsed> {
        let files = if origin == newest { OWN_FILES } else { origin.files_hash() };
        let root = self.valid.root_from(entry((&self.key, origin.revision, files)));
        if root != Index::in_bundle(newest)?.valid_hosts {
            return None;
        }
        // Only this form is signed. With hosts in it, the written root would not be.
        let signed =
            Bundle::new(origin.mesh, origin.revision, super::abridge(&origin.sources).into_owned());
        let sources = match &self.text {
            Some((piece, path))
                if path.root_from(pieces::leaf(piece)) == Index::in_bundle(&signed)?.texts =>
            {
                std::slice::from_ref(piece)
            }
            Some(_) => return None,
            None => &signed.sources,
        };
        let found =
            sources.iter().flat_map(parse).flatten().find(|one| one.document.key() == self.key);
        found.filter(|one| one.document.check_scope(&origin.terms.scope).is_ok())
    }
}
