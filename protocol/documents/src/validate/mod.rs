//! Validates documents against each other.
//!
//! A document can be valid and still be useless. For example, a runbook refers to a missing check,
//! or two runbooks handle the same trigger. Such problems are found before an operator signs, and
//! again by every peer when the bundle is committed.
//!
//! Only documents that a bundle adds, changes or removes can cause problems. Everything that was
//! committed earlier stays valid, even if a later version is stricter.

pub mod change;
mod checks;
mod cycles;
mod impossible_steps;
mod notifiers;
mod single_results;

pub use impossible_steps::impossible_steps;

use crate::{
    Document, Documents, Runbook,
    bundle::{BUNDLE_BYTES_MAX, Bundle},
    parse::{self, part::Parsed},
    problem::{Problem, Problems, shown},
    validate::change::{Change, Signal, near, problem, title},
};
use protocol_types::{document_key::DocumentKey, format::Format};
use std::collections::BTreeMap;

pub const DOCUMENTS_MAX: usize = 10_000;

/// Parses all files of a bundle and returns the complete set of documents after the change.
///
/// # Errors
/// All mistakes in the texts. If there are none, all conflicts between documents.
pub fn read_bundle(
    bundle: &Bundle,
    current: &BTreeMap<DocumentKey, Document>,
) -> Result<BTreeMap<DocumentKey, Document>, Problems> {
    let parsed = parse_bundle(bundle)?;
    if let Some(misplaced) = Problems::of(parsed.iter().filter_map(Parsed::secret_in_url).collect())
    {
        return Err(misplaced);
    }
    validate(current, &parsed)
}

/// Parses all files of a bundle.
///
/// # Errors
/// All mistakes in the texts.
pub fn parse_bundle(bundle: &Bundle) -> Result<Vec<Parsed>, Problems> {
    parse_bundle_in(bundle, Format::NEWEST)
}

/// Like [`parse_bundle`], and refuses the keys that a mesh of this format doesn't have yet.
pub fn parse_bundle_in(bundle: &Bundle, format: Format) -> Result<Vec<Parsed>, Problems> {
    let mut bytes = 0_usize;
    let mut parsed = Vec::new();
    let mut problems: Option<Problems> = None;
    for source in &bundle.sources {
        bytes = bytes.saturating_add(source.file.len()).saturating_add(source.text.len());
        let read = if bytes > BUNDLE_BYTES_MAX && source.text.len() <= BUNDLE_BYTES_MAX {
            Err(Problems::one(Problem {
                file: shown(&source.file),
                line: 1,
                column: 1,
                key: None,
                message: format!(
                    "with this file the documents exceed {BUNDLE_BYTES_MAX} bytes together"
                ),
                hint: Some("apply them in several steps".to_owned()),
            }))
        } else {
            parse::read(source, Some(format)).map(|(documents, _tests)| documents)
        };
        match (read, &mut problems) {
            (Ok(documents), _) => parsed.extend(documents),
            (Err(found), Some(problems)) => problems.append(found),
            (Err(found), none @ None) => *none = Some(found),
        }
    }
    problems.map_or(Ok(parsed), Err)
}

/// Validates changed documents against each other and against the existing ones. Returns the
/// complete set after the change.
pub fn validate(current: &Documents, parsed: &[Parsed]) -> Result<Documents, Problems> {
    let mut after = current.clone();
    let mut bundle: BTreeMap<DocumentKey, usize> = BTreeMap::new();
    let mut problems = Vec::new();
    for (place, one) in parsed.iter().enumerate() {
        let key = one.document.key();
        if let Some(first) = bundle.get(&key).and_then(|first| parsed.get(*first)) {
            let message =
                format!("{} is given twice; first at {}:{}", title(&key), first.file, first.line);
            problems.push(problem(one, None, Some("name"), message, None));
            continue;
        }
        if let Document::Remove(key) = &one.document {
            if after.remove(key).is_none() {
                let message = format!("there is no {} to remove", title(key));
                let hint = near(&problems, key.name.as_str(), current, key.kind)
                    .unwrap_or_else(|| "see `hearten document list`".to_owned());
                problems.push(problem(one, None, Some("name"), message, Some(hint)));
            }
        } else {
            after.insert(key.clone(), one.document.clone());
        }
        bundle.insert(key, place);
        if after.len() > DOCUMENTS_MAX {
            let message = format!("the mesh would have more than {DOCUMENTS_MAX} documents");
            problems.push(problem(one, None, None, message, None));
            break;
        }
    }
    if problems.is_empty() {
        let mut answering: BTreeMap<Signal<'_>, Vec<&Runbook>> = BTreeMap::new();
        for document in after.values() {
            if let Document::Runbook(runbook) = document {
                answering.entry(runbook.on.check()).or_default().push(runbook);
            }
        }
        let secrets = checks::secrets(&after);
        let change = Change {
            parsed,
            bundle: &bundle,
            after: &after,
            answering: &answering,
            secrets: &secrets,
            cycles: cycles::cycles(&after),
            unchanged: after.iter().filter(|(key, _)| !bundle.contains_key(key)).collect(),
        };
        for (place, one) in parsed.iter().enumerate() {
            change.single_results(one, &mut problems);
            match &one.document {
                Document::Runbook(runbook) => change.runbook(place, one, runbook, &mut problems),
                Document::Remove(key) => change.removal(one, key, &mut problems),
                Document::Ladder(ladder) => change.ladder(one, ladder, &mut problems),
                Document::Check(check) => change.check(place, one, check, &mut problems),
                Document::Notifier(notifier) => change.notifier(one, notifier, &mut problems),
                Document::Host(host) => change.host(one, host, &mut problems),
                Document::Limits(_)
                | Document::Mesh(_)
                | Document::Maintenance(_)
                | Document::Stream(_)
                | Document::Secret(_)
                | Document::AgentlessHost(_) => {}
            }
        }
    }
    match Problems::of(problems) {
        Some(problems) => Err(problems),
        None => Ok(after),
    }
}
