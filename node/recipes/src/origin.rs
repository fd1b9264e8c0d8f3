//! Tells the documents of recipes from those that a user has written.

use crate::finding::label_key;
use protocol::document::{Check, source_text::Written};

/// Whether `discover` has written it, also after an export. A recipe for single hosts has no comment, but its own label.
pub fn is_of_recipe(document: &Written) -> bool {
    let is_mark = |comment: &str| comment.split(' ').nth(1) == Some("version");
    let has_own_label = |check: &Check| {
        let own = label_key(check.name.as_str());
        check.selector.0.keys().any(|key| format!("{own}_").starts_with(&format!("{key}_")))
    };
    document.file.starts_with("discovered/")
        || document.text.split("# recipe ").skip(1).any(is_mark)
        || document.document.as_check().is_some_and(has_own_label)
}
