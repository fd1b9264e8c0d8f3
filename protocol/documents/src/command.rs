//! A command in a document: a shell script, or a program with arguments.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A script for `/bin/sh -c`.
    Script(String),
    /// A program and its arguments. An argument that is exactly `$HEARTEN_…` is replaced by its
    /// value.
    Argv(Vec<String>),
}

impl Command {
    /// The script, or the arguments with spaces between them.
    pub fn words(&self) -> String {
        match self {
            Self::Script(script) => script.clone(),
            Self::Argv(elements) => elements.join(" "),
        }
    }
}

/// Quotes a text as a single shell word.
pub fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// The `HEARTEN_…` variables in a text, such as `$HEARTEN_HOST` and `${HEARTEN_HOST}`. Variables with a
/// default, such as `${HEARTEN_LABEL_RACK:-none}`, are not needed.
pub(crate) fn needed_variables(text: &str) -> impl Iterator<Item = &str> {
    text.split('$').skip(1).filter_map(|rest| {
        let has_braces = rest.starts_with('{');
        let rest = rest.strip_prefix('{').unwrap_or(rest);
        let is_part = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let name = &rest[..rest.find(|c| !is_part(c)).unwrap_or(rest.len())];
        let has_default = has_braces && rest[name.len()..].starts_with([':', '-', '+', '=']);
        (name.starts_with("HEARTEN_") && !has_default).then_some(name)
    })
}
