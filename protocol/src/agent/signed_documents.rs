//! Compares what the ledger stores with what operators have signed.

use crate::{
    document::{Document, Runbook, ladder::is_made_of, parse::part::Parsed, spec::Specs},
    types::id::Name,
};

/// The documents of one revision, as this host has read them from the signed texts.
#[derive(Debug, Clone)]
pub(crate) struct SignedDocuments {
    pub(crate) specs: Specs,
    /// Without marks. Whether the ledger has those depends on when the mesh got its format.
    pub(crate) documents: Vec<Document>,
}

impl SignedDocuments {
    pub(crate) fn of(parsed: Vec<Parsed>) -> Self {
        Self {
            specs: parsed.iter().map(|one| (one.document.key(), one.spec().clone())).collect(),
            documents: parsed.into_iter().map(|one| one.document.without_marks()).collect(),
        }
    }

    /// Whether a plan is one of these runbooks, or consists of those of its ladder.
    pub(crate) fn have_plan(&self, plan: &Runbook, ladder: Option<&Name>) -> bool {
        let plan = plan.clone().without_marks();
        let Some(ladder) = ladder else { return self.documents.contains(&Document::Runbook(plan)) };
        self.documents.iter().any(|document| {
            matches!(document, Document::Ladder(known)
                if known.name == *ladder && is_made_of(&plan, known, &self.documents))
        })
    }
}
