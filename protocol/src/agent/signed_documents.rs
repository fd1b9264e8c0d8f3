//! Compares what the ledger stores with what operators have signed.

use crate::{
    document::{Document, Documents, Runbook, ladder::is_made_of, parse::part::Parsed},
    formats::documents::without_marks,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
    },
};

/// The documents of one revision, as this host has read them from the signed texts.
#[derive(Debug, Clone)]
pub(crate) struct SignedDocuments(pub(crate) Documents);

impl SignedDocuments {
    pub(crate) fn of(parsed: Vec<Parsed>) -> Self {
        Self(parsed.into_iter().map(|one| (one.document.key(), one.document)).collect())
    }

    pub(crate) fn get(&self, kind: DocumentKind, name: &Name) -> Option<&Document> {
        self.0.get(&DocumentKey { kind, name: name.clone() })
    }

    /// Whether a plan is one of these runbooks, or consists of those of its ladder. Whether it has marks depends on
    /// when the mesh got its format.
    pub(crate) fn have_plan(&self, plan: &Runbook, ladder: Option<&Name>) -> bool {
        let plan = without_marks(plan.clone());
        let written = |name: &Name| {
            Some(without_marks(self.get(DocumentKind::Runbook, name)?.as_runbook()?.to_plan()))
        };
        let Some(ladder) = ladder else { return written(&plan.name) == Some(plan) };
        let ladder = self.get(DocumentKind::Ladder, ladder).and_then(Document::as_ladder);
        ladder.is_some_and(|ladder| is_made_of(&plan, ladder, written))
    }
}
