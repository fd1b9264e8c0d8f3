//! Gives all revisions today's words, and signs them for the new mesh.

use crate::{MigrationError, old_ledger::OldLedger};
use node_setup::operator_key::OperatorKey;
use protocol::{
    document::{
        bundle::{Bundle, SignedBundle, Source},
        problem::Problems,
        valid_documents::ValidDocuments,
        validate::parse_bundle,
    },
    formats::{documents::unmarked, format_1},
    ledger::documents::{DocumentStore, Revision, texts::Draft},
    types::document_key::DocumentKey,
};
use protocol_compat::files::{FileKind, upgrade};
use std::collections::{BTreeMap, BTreeSet};

/// Progress is shown after this many revisions.
const SHOWN_EVERY: u64 = 100;

/// Calls `on_revision` with the documents of each revision.
///
/// Today's rules may refuse an old revision. It is then kept as comments, unless one of its documents
/// is still in use.
pub(crate) fn convert(
    old: &OldLedger,
    mesh: [u8; 32],
    key: &OperatorKey,
    progress: &dyn Fn(&str),
    mut on_revision: impl FnMut(&DocumentStore),
) -> Result<DocumentStore, MigrationError> {
    let (mut store, mut valid) = (DocumentStore::default(), ValidDocuments::default());
    let (mut refused, mut read_at) = (Vec::new(), BTreeMap::new());
    for &format_1::Revision { number, at, by, ref sources, .. } in &old.revisions {
        let sources = sources.iter().map(|Source { file, text }| Source {
            file: file.clone(),
            text: upgrade(FileKind::Documents, text).0,
        });
        let mut bundle = Bundle::new(mesh, number, sources.collect());
        let draft = match read(&store, &bundle) {
            Ok((draft, written)) => {
                read_at.extend(written.into_iter().map(|key| (key, number)));
                draft
            }
            Err(problems) => {
                progress(&format!("warning: revision {number} is kept as comments: {problems}"));
                refused.push(format!("revision {number}: {problems}"));
                for source in &mut bundle.sources {
                    source.text = source.text.lines().map(|line| format!("# {line}\n")).collect();
                }
                store.draft(&[]).unwrap_or_else(|_| unreachable!("nothing changes"))
            }
        };
        let (files, changes) = (bundle.files_hash(), draft.changes.clone());
        valid.change(number, &changes, files);
        bundle.valid = valid.hash();
        let bundle = SignedBundle { signatures: vec![key.sign(&bundle.signed_bytes())?], bundle };
        store.origin.extend(changes.iter().map(|change| (change.key.clone(), number)));
        store.origin.retain(|key, _| draft.documents.contains_key(key));
        store.take(draft);
        store.revisions.push(Revision { number, at, by, bundle, files, changes });
        on_revision(&store);
        if number.is_multiple_of(SHOWN_EVERY) {
            progress(&format!("      revision {number} of {}", old.revisions.len()));
        }
    }
    let is_lost = |key: &&DocumentKey| {
        let (before, after) = (old.origin.get(key), store.origin.get(key));
        before.is_some() != after.is_some() || read_at.get(*key) < before
    };
    match old.origin.keys().chain(store.origin.keys()).find(is_lost).map(ToString::to_string) {
        Some(document) => Err(MigrationError::Document { document, problems: refused.join("\n") }),
        None => Ok(store),
    }
}

/// Returns all documents after the bundle, as format 4 reads them, and the keys of those in it.
fn read(
    store: &DocumentStore,
    bundle: &Bundle,
) -> Result<(Draft, BTreeSet<DocumentKey>), Problems> {
    let mut parsed = parse_bundle(bundle)?;
    for one in &mut parsed {
        one.document = unmarked(one.document.clone());
    }
    let written = parsed.iter().map(|one| one.document.key()).collect();
    Ok((store.draft(&parsed)?, written))
}
