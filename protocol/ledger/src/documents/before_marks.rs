//! Documents in a mesh of format 4 or 5, which lacks the keys and the marks of format 6.

use crate::{Ledger, documents::DocumentStore};
use protocol_documents::{
    Document, Runbook,
    parse::part::{Parsed, Spelling},
    problem::{Problem, Problems},
};
use protocol_formats::documents::{Fingerprint, key_unknown_in, take_marks, unmarked};
use protocol_types::feature::Feature;
use std::sync::Arc;

/// Makes documents what all hosts of the mesh read from their texts.
pub(crate) fn in_own_format(
    ledger: &Ledger,
    mut parsed: Vec<Parsed>,
) -> Result<Vec<Parsed>, Problems> {
    let too_new = parsed.iter().filter_map(|one| {
        let newer = one.newer_key().filter(|_| !ledger.has(Feature::MoreForms));
        let unknown = key_unknown_in(&one.document, ledger.format);
        let key = unknown.or(newer)?;
        let form = if unknown.is_none() { " in this form" } else { "" };
        let (document, format) = (one.document.key(), ledger.format);
        Some(Problem {
            file: one.file.to_string(),
            line: one.line,
            column: one.column,
            key: Some(key.to_owned()),
            message: format!(
                "{document}: \"{key}\"{form} does not exist in format {format}, which the mesh uses"
            ),
            hint: Some("upgrade all hosts first, or leave the key out".to_owned()),
        })
    });
    let misplaced = parsed.iter().filter_map(Parsed::secret_in_url);
    let misplaced = misplaced.filter(|_| ledger.has(Feature::MoreForms));
    if let Some(problems) = Problems::of(too_new.chain(misplaced).collect()) {
        return Err(problems);
    }
    if !ledger.has(Feature::TimeToStart) {
        for one in &mut parsed {
            one.document = unmarked(one.document.clone());
        }
    }
    Ok(parsed)
}

/// Reads the stored runbooks again from their texts, so that the new defaults only replace the
/// values that they don't set.
pub(crate) fn mark_written_values(ledger: &mut Ledger) {
    let written = |revision| -> Vec<Runbook> {
        let texts = ledger.documents.written_at(revision).into_iter().flatten();
        let runbook =
            |document| if let Document::Runbook(one) = document { Some(one) } else { None };
        texts.filter_map(|(_, text)| runbook(text.document)).collect()
    };
    let (newest, stable) =
        (written(ledger.documents.revision()), written(ledger.documents.stable_revision()));
    let mark = |store: &mut DocumentStore, written: &[Runbook]| {
        for (key, document) in Arc::make_mut(&mut store.documents) {
            if let Document::Runbook(stored) = document {
                written.iter().for_each(|one| take_marks(stored, one));
                store
                    .fingerprints
                    .insert(key.clone(), Fingerprint::of(document, &Spelling::default()));
            }
        }
    };
    mark(&mut ledger.documents, &newest);
    ledger.stable.iter_mut().for_each(|store| mark(store, &stable));
    let open = ledger.incidents.all.values_mut().filter(|incident| !incident.state.is_over());
    let reserved = ledger.budgets.values_mut().map(|budget| &mut budget.incident);
    for plan in open.chain(reserved).filter_map(|incident| incident.plan.as_mut()) {
        newest.iter().for_each(|one| take_marks(plan, one));
    }
}
