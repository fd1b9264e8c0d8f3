//! Compares two sets of documents. Operators see the result before they apply a change.

use crate::Document;
use protocol_types::{document_key::DocumentKey, word_enum};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub key: DocumentKey,
    pub kind: ChangeKind,
}

word_enum! {
    /// Documents that stay the same are not listed.
    pub enum ChangeKind {
        Added = "added",
        Changed = "changed",
        Removed = "removed",
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = match self.kind {
            ChangeKind::Added => '+',
            ChangeKind::Changed => '~',
            ChangeKind::Removed => '-',
        };
        f.pad(&format!("{sign} {}", self.key))
    }
}

pub fn difference(
    before: &BTreeMap<DocumentKey, Document>,
    after: &BTreeMap<DocumentKey, Document>,
) -> Vec<Change> {
    changes(before, after, |_| false)
}

/// Like [`difference`], for any form of documents. One that `differs` has changed, even if its form is the same.
pub fn changes<T: PartialEq>(
    before: &BTreeMap<DocumentKey, T>,
    after: &BTreeMap<DocumentKey, T>,
    differs: impl Fn(&DocumentKey) -> bool,
) -> Vec<Change> {
    let gone = before.keys().filter(|key| !after.contains_key(*key));
    let gone = gone.map(|key| Change { key: key.clone(), kind: ChangeKind::Removed });
    let here = after.iter().filter_map(|(key, document)| {
        let kind = match before.get(key) {
            None => ChangeKind::Added,
            Some(old) if old != document || differs(key) => ChangeKind::Changed,
            Some(_) => return None,
        };
        Some(Change { key: key.clone(), kind })
    });
    let mut changes: Vec<Change> = gone.chain(here).collect();
    changes.sort_by(|left, right| left.key.cmp(&right.key));
    changes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Limits, MeshSettings};

    fn set(documents: &[Document]) -> BTreeMap<DocumentKey, Document> {
        documents.iter().map(|document| (document.key(), document.clone())).collect()
    }

    #[test]
    fn difference_lists_only_added_changed_and_removed_documents() {
        let mesh =
            |voters_max| Document::Mesh(MeshSettings { voters_max, ..MeshSettings::default() });
        let limits = Document::Limits(Limits::default());
        let show = |before: &[Document], after: &[Document]| -> Vec<String> {
            difference(&set(before), &set(after)).iter().map(Change::to_string).collect()
        };
        assert_eq!(show(&[], &[mesh(3)]), ["+ mesh/mesh"]);
        assert_eq!(show(&[mesh(3), limits.clone()], &[mesh(3)]), ["- limits/limits"]);
        assert_eq!(show(&[mesh(3)], &[mesh(5), limits]), ["+ limits/limits", "~ mesh/mesh"]);
        assert!(show(&[mesh(3)], &[mesh(3)]).is_empty());
    }
}
