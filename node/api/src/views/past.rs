//! The documents and incidents that drills and rehearsals read.

use protocol::document::{
    Document,
    parse::{parse, parse_tests},
};
use protocol::{
    document::bundle::Source,
    ledger::{Ledger, past::PastIncident},
    types::{id::IncidentId, time::Timestamp},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The answer has to fit into one message.
const INCIDENTS_MAX: usize = 5_000;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SourcesView {
    pub revision: u64,
    /// One for each document.
    pub sources: Vec<Source>,
    /// Whether an operator has frozen all repairs.
    pub is_frozen: bool,
    pub now: Timestamp,
    /// The whole files that have tests, if all their documents are still in effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tested: Vec<Source>,
    /// The file from which each of `sources` was applied, in their order.
    #[serde(default)]
    pub files: Vec<String>,
}

fn tested_files(ledger: &Ledger) -> Vec<Source> {
    let store = ledger.documents();
    let origins: BTreeSet<u64> =
        store.documents().keys().filter_map(|key| store.origin(key)).collect();
    let revisions = origins.into_iter().filter_map(|number| store.revision_numbered(number));
    let files = revisions.flat_map(|revision| {
        revision.bundle.bundle.sources.iter().filter(|source| {
            let is_current = |document: &Document| {
                let key = document.key();
                store.origin(&key) == Some(revision.number)
                    && store.documents().get(&key) == Some(document)
            };
            source.text.contains("test]]")
                && parse_tests(source).is_ok_and(|tests| !tests.is_empty())
                && parse(source).is_ok_and(|all| all.iter().all(|one| is_current(&one.document)))
        })
    });
    files.cloned().collect()
}

impl SourcesView {
    pub fn of(ledger: &Ledger, now: Timestamp) -> Self {
        let revision = ledger.documents().revision();
        let all = ledger.documents().written_at(revision).unwrap_or_default().into_iter();
        let (sources, files) = all
            .map(|(key, one)| (Source { file: key.to_string(), text: one.text }, one.file))
            .unzip();
        Self {
            revision,
            sources,
            files,
            is_frozen: ledger.frozen().is_some(),
            now,
            tested: tested_files(ledger),
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PastView {
    /// Newest first.
    pub incidents: Vec<PastIncident>,
    /// How many more there are in this time.
    pub left_out: usize,
}

impl PastView {
    pub fn of(ledger: &Ledger, since: Timestamp, id: Option<IncidentId>) -> Self {
        let wanted = ledger.incidents().values().rev().take_while(|one| one.opened_at >= since);
        let wanted = wanted.filter(|one| id.is_none_or(|id| id == one.id));
        let incidents: Vec<_> = wanted
            .clone()
            .filter_map(|one| PastIncident::of(ledger, one))
            .take(INCIDENTS_MAX)
            .collect();
        Self { left_out: wanted.count() - incidents.len(), incidents }
    }
}
