//! Finds the documents that name a variable of the first release, such as `HEARTEN_PEER`.
//!
//! Stored ones keep working, so no rule of the ledger depends on this. Only `apply` and `doctor` ask.

use crate::{
    document::{bundle::Source, parse::parse, problem::Problem, source_text::written},
    ledger::Ledger,
    types::document_key::DocumentKey,
};
use protocol_compat::variables::{OldVariable, is_any_in, needed_by};
use std::collections::BTreeSet;

/// A document that needs an old variable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OldVariableUse {
    pub key: DocumentKey,
    pub variable: OldVariable,
    file: String,
    line: usize,
    column: usize,
}

impl OldVariableUse {
    pub fn in_source(source: &Source) -> Vec<Self> {
        if !is_any_in(&source.text) {
            return Vec::new();
        }
        let (texts, mut found) = (written(source), Vec::new());
        for one in parse(source).into_iter().flatten() {
            let key = one.document.key();
            let variables = texts.get(&key).map(|own| needed_by(&own.text)).unwrap_or_default();
            found.extend(variables.into_iter().map(|variable| Self {
                key: key.clone(),
                variable,
                file: source.file.clone(),
                line: one.line,
                column: one.column,
            }));
        }
        found
    }

    /// Looks at the current text of each stored document.
    pub fn in_ledger(ledger: &Ledger) -> Vec<Self> {
        let store = ledger.documents();
        let origins: BTreeSet<u64> =
            store.documents().keys().filter_map(|key| store.origin(key)).collect();
        let mut found = Vec::new();
        for revision in store.revisions().iter().filter(|it| origins.contains(&it.number)) {
            let uses = revision.bundle.bundle.sources.iter().flat_map(Self::in_source);
            found.extend(uses.filter(|it| store.origin(&it.key) == Some(revision.number)));
        }
        found
    }

    /// Why a new or changed document is refused.
    pub fn into_problem(self) -> Problem {
        let Self { key, variable, file, line, column } = self;
        let message = format!("{key}: {} is a variable of the first release", variable.old);
        Problem { file, line, column, key: None, message, hint: Some(variable.advice()) }
    }
}
