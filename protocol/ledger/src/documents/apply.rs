//! Applies new revisions of the documents.

use crate::{
    Ledger,
    apply::reviews,
    canary,
    documents::{Revision, before_marks::in_own_format, texts::Draft},
    outcome::{Context, Effect, Outcome},
    replacements, revisions,
};
use protocol_documents::{
    Document, Jobs, Probe,
    bundle::{BUNDLE_BYTES_MAX, Bundle, SignedBundle},
    diff::Change,
    host_index::{self, Index},
    parse::part::Parsed,
    problem::{Problem, Problems, quoted},
    secret::Abridged,
    spec::JobSpec,
    validate::parse_bundle_in,
};
use protocol_formats::documents::{Fingerprint, check_size};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    refusal::Refusal,
};
use protocol_types::{
    feature::Feature,
    refusal::{DocumentFault, Prohibition},
};
use std::collections::BTreeMap;

impl Ledger {
    /// Reads a bundle, and returns all documents after it.
    ///
    /// # Errors
    /// All mistakes in the texts, all conflicts between documents, and unknown hosts.
    pub fn draft(&self, bundle: &Bundle) -> Result<Draft, Problems> {
        let parsed = parse_bundle_in(bundle, self.format)?;
        check_size(bundle, &parsed)?;
        let parsed = in_own_format(self, parsed)?;
        let draft = self.documents.draft(&parsed)?;
        let unknown = parsed.iter().filter_map(|one| host_problem(self, one, &draft.documents));
        Problems::of(unknown.collect()).map_or(Ok(draft), Err)
    }
}

/// Reports a new or changed job that names an unknown host. Otherwise, another host would be
/// repaired in its place.
fn host_problem(
    ledger: &Ledger,
    one: &Parsed,
    after: &BTreeMap<DocumentKey, Document>,
) -> Option<Problem> {
    let check = one.document.as_check()?;
    let Probe::Job(JobSpec { jobs: Jobs::Job(job), .. }) = &check.probe else { return None };
    let host = job.labels.get("host")?;
    let is_unchanged = ledger.documents.fingerprints.get(&one.document.key())
        == Some(&Fingerprint::of(&one.document, &one.spelling));
    if is_unchanged {
        return None;
    }
    let hint = ledger.unknown_host(after, host)?;
    let message = format!("check \"{}\": there is no host {}", check.name, quoted(host));
    Some(Problem {
        file: one.file.to_string(),
        line: one.line,
        column: one.column,
        key: Some("host".to_owned()),
        message,
        hint: Some(hint),
    })
}

/// Checks everything about the next revision but its signatures. Returns the documents after it.
pub(crate) fn check_revision(ledger: &Ledger, bundle: &Bundle) -> Result<Draft, Refusal> {
    let (current, number) = (ledger.documents.revision(), bundle.revision);
    if number != current + 1 {
        return Err(Refusal::RevisionConflict { base: number.saturating_sub(1), current });
    }
    if host_index::abridge(&bundle.sources).iter().any(|source| Abridged::is_one(&source.text)) {
        let problem = DocumentFault::AbridgedSecret;
        return Err(Refusal::InvalidDocuments { problem });
    }
    let draft = ledger
        .draft(bundle)
        .map_err(|problems| Refusal::InvalidDocuments { problem: DocumentFault::of(problems) })?;
    let Draft { documents, fingerprints, changes } = &draft;
    ledger.roster.agentless_hosts_are_free(documents)?;
    canary::check_canary(ledger, bundle, &draft)?;
    let scope = &bundle.terms.scope;
    let stable = canary::stable_documents(ledger);
    for Change { key, .. } in
        changes.iter().chain(&ledger.documents.changes(stable, documents, fingerprints))
    {
        for document in [stable.documents(), ledger.documents.documents(), documents]
            .iter()
            .filter_map(|all| all.get(key))
        {
            let forbidden = |why: &dyn std::fmt::Display| Refusal::Forbidden {
                why: Prohibition::WideDocument {
                    key: key.clone(),
                    scope: scope.clone(),
                    because: why.to_string(),
                },
            };
            document.check_scope(scope).map_err(|why| forbidden(&why))?;
            document.check_trigger_scope(scope, documents).map_err(|why| forbidden(&why))?;
        }
    }
    let mut valid = ledger.documents.valid_at(current);
    let has_right_index = Index::is_right(&valid, changes, bundle);
    valid.change(number, changes, bundle.files_hash());
    if valid.hash() != bundle.valid || !has_right_index {
        let problem = DocumentFault::OtherList;
        return Err(Refusal::InvalidDocuments { problem });
    }
    Ok(draft)
}

pub(crate) fn apply_documents(
    ledger: &mut Ledger,
    context: &Context,
    bundle: &SignedBundle,
) -> Outcome {
    let mesh = ledger.mesh.as_ref().ok_or(Refusal::NotFounded)?;
    let size: usize = bundle.bundle.sources.iter().map(|source| source.text.len()).sum();
    if size > BUNDLE_BYTES_MAX {
        return Err(Refusal::too_large("the documents' text", BUNDLE_BYTES_MAX));
    }
    mesh.check_documents(bundle)?;
    reviews::check_not_closed(ledger, &bundle.bundle.signed_bytes(), context.at)?;
    if let Some(alone) = bundle
        .signatures
        .first()
        .filter(|first| bundle.signatures.iter().all(|one| one.key == first.key))
    {
        reviews::check_not_suspended(ledger, &alone.key, context.at)?;
    }
    let Draft { documents, fingerprints, changes } = check_revision(ledger, &bundle.bundle)?;
    replacements::rules::check_replacing_documents(ledger, bundle, &documents, &changes)?;
    let (number, files) = (bundle.bundle.revision, bundle.bundle.files_hash());
    reviews::complete_proposal(ledger, &bundle.bundle.signed_bytes());
    canary::follow_canary(ledger, &bundle.bundle);
    let store = &mut ledger.documents;
    for change in &changes {
        if change.key.kind == DocumentKind::Runbook {
            ledger.repair_results.forget_useless(&change.key.name);
        }
        if documents.contains_key(&change.key) {
            store.origin.insert(change.key.clone(), number);
        } else {
            store.origin.remove(&change.key);
        }
    }
    store.set(documents.into(), fingerprints);
    ledger.job_store.declare(store, context.at);
    ledger.roster.receive(store, number, context.at);
    let (at, by) = (context.at, context.by);
    let bundle = bundle.clone();
    store.revisions.push(Revision { number, at, by, bundle, files, changes });
    crate::name_labels::update(ledger);
    if ledger.format.has(Feature::BoundedHistory) {
        revisions::drop_old_revisions(ledger);
    }
    Ok(Effect::Revision(number))
}
