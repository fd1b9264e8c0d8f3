//! Shows what documents would change: one line for each, and then their differences.

use super::{
    arguments::common::Shown,
    format::{self, table},
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    views::{PreviewView, TouchView, documents::DocumentView, unified_diff},
};
use protocol::{
    document::{bundle::Source, source_text::written},
    types::document_key::DocumentKey,
};
use serde_json::Value;
use std::collections::BTreeMap;

const HOSTS_NAMED_MAX: usize = 8;

/// Describes a change in one line: the document, the affected hosts, and the open incidents about
/// it.
pub(super) fn touch(touch: &TouchView) -> String {
    let sign = match touch.change.as_str() {
        "added" => '+',
        "removed" => '-',
        _ => '~',
    };
    let mut line = format!("{sign} {}", touch.document);
    let named = touch.hosts.iter().take(HOSTS_NAMED_MAX).map(String::as_str);
    let named = named.collect::<Vec<&str>>().join(", ");
    match touch.hosts.len() {
        0 => {}
        1..=HOSTS_NAMED_MAX => line.push_str(&format!("  on {named}")),
        count => line.push_str(&format!("  on {count} hosts: {named}, …")),
    }
    if !touch.incidents.is_empty() {
        let are = if touch.incidents.len() == 1 { "is" } else { "are" };
        line.push_str(&format!("  while {} {are} open", touch.incidents.join(", ")));
    }
    line + "\n"
}

/// The new texts come from the files, so an agent can't hide a line of them.
pub(super) fn show(
    session: &Session,
    mut answer: Value,
    preview: &PreviewView,
    sources: &[Source],
    shown: Shown,
) -> Result<(), Failure> {
    if preview.changes.is_empty() {
        return format::show(shown, &answer, || "nothing would change\n".to_owned());
    }
    let texts: BTreeMap<_, _> = sources.iter().flat_map(written).collect();
    let mut text: String = preview.changes.iter().map(touch).collect();
    for (place, TouchView { change, document, .. }) in preview.changes.iter().enumerate() {
        let key = DocumentKey::from_text(document)
            .map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
        let new = texts.get(&key).filter(|_| change != "removed").map_or("", |new| &new.text);
        let old = if change == "added" {
            None
        } else {
            session.ask_for::<DocumentView>(Query::Document { key })?.text
        };
        let titles =
            [format!("{document} (revision {})", preview.revision), format!("{document} (new)")];
        let diff = unified_diff([&old.unwrap_or_default(), new], titles);
        text += &format!("\n{}", table::indented(&diff, ""));
        answer["changes"][place]["diff"] = diff.into();
    }
    format::show(shown, &answer, || text)
}
