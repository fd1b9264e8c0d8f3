//! The source text of each document, with its own comments and order of keys.
//!
//! These texts are compared, shown and restored. Some documents are not a table of their own in the
//! file, but part of an inline list or written with dotted keys. Their text is generated from their
//! keys. In both cases, parsing the text returns exactly the same document.

use crate::{
    Document,
    bundle::Source,
    parse::{
        parse, parse_tests,
        part::{Parsed, Spelling},
    },
};
use protocol_types::document_key::{DocumentKey, DocumentKind};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Written {
    pub file: String,
    /// Contains exactly this document and ends with a newline.
    pub text: String,
    pub document: Document,
    pub spelling: Spelling,
}

/// Returns every document of a file with its text. Returns nothing if the file is invalid.
pub fn written(source: &Source) -> BTreeMap<DocumentKey, Written> {
    let Ok(parsed) = parse(source) else { return BTreeMap::new() };
    let lines: Vec<&str> = source.text.lines().collect();
    let mut starts: Vec<usize> = parsed.iter().map(|one| one.line.saturating_sub(1)).collect();
    // A test below a document is not part of it.
    let tests = parse_tests(source).unwrap_or_default();
    starts.extend(tests.iter().map(|test| test.place.line.saturating_sub(1)));
    starts.sort_unstable();
    let mut tree = None;
    let mut all = BTreeMap::new();
    for one in &parsed {
        let text = own_lines(&lines, &starts, one);
        // Without its own header, the text would belong to the table above it.
        let text = if text.trim_start().starts_with('[') && reads_as(&text, one) {
            text
        } else {
            let tree = tree.get_or_insert_with(|| toml::from_str(&source.text).unwrap_or_default());
            match anew(tree, &one.document.key()).filter(|text| reads_as(text, one)) {
                Some(text) => text,
                None => continue,
            }
        };
        let (file, document) = (source.file.clone(), one.document.clone());
        all.insert(
            one.document.key(),
            Written { file, text, document, spelling: one.spelling.clone() },
        );
    }
    all
}

/// The lines from the document's header to the next header.
fn own_lines(lines: &[&str], starts: &[usize], one: &Parsed) -> String {
    let first = one.line.saturating_sub(1);
    let next = starts.get(starts.partition_point(|start| *start <= first));
    let mut own = lines.get(first..next.copied().unwrap_or(lines.len())).unwrap_or_default();
    // Comments above the next header belong to the next document.
    while let Some((last, before)) = own.split_last()
        && (last.trim().is_empty() || last.starts_with('#'))
    {
        own = before;
    }
    own.join("\n") + "\n"
}

fn reads_as(text: &str, one: &Parsed) -> bool {
    let source = Source { file: String::new(), text: text.to_owned() };
    parse(&source).is_ok_and(|parsed| match parsed.as_slice() {
        [only] => only.document == one.document && only.spelling == one.spelling,
        _ => false,
    })
}

/// Generates a text from the document's keys.
fn anew(tree: &toml::Table, key: &DocumentKey) -> Option<String> {
    let kind = key.kind.as_str();
    let value = match (tree.get(kind)?, key.kind) {
        (single @ toml::Value::Table(_), DocumentKind::Limits | DocumentKind::Mesh) => {
            single.clone()
        }
        (toml::Value::Array(several), _) => {
            let named = |one: &&toml::Value| {
                one.get("name").and_then(toml::Value::as_str) == Some(key.name.as_str())
            };
            toml::Value::Array(vec![several.iter().find(named)?.clone()])
        }
        _ => return None,
    };
    toml::to_string(&toml::Table::from_iter([(kind.to_owned(), value)])).ok()
}

/// A `[[remove]]` table for this document.
pub fn removal(key: &DocumentKey) -> String {
    let kind = key.kind.as_str();
    let name =
        if key.kind.is_single() { String::new() } else { format!("name = \"{}\"\n", key.name) };
    format!("[[remove]]\nkind = \"{kind}\"\n{name}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(text: &str) -> BTreeMap<String, String> {
        let source = Source { file: "f.toml".to_owned(), text: text.to_owned() };
        written(&source).into_iter().map(|(key, one)| (key.to_string(), one.text)).collect()
    }

    #[test]
    fn each_document_keeps_its_own_source_lines() {
        let texts = texts(
            "# of the check\n[[check]]\nname = \"a\" # here\ncommand = \"\"\"\n[limits]\ntrue\"\"\"\n\n\
             # of the limits\n[limits]\nat_once = 2\n",
        );
        assert_eq!(
            texts["check/a"],
            "[[check]]\nname = \"a\" # here\ncommand = \"\"\"\n[limits]\ntrue\"\"\"\n"
        );
        assert_eq!(texts["limits/limits"], "[limits]\nat_once = 2\n");
    }

    #[test]
    fn inline_documents_are_rewritten_as_separate_tables() {
        let texts = texts(
            "limits.at_once = 2\n\
             check = [{ name = \"a\", command = \"true\" }, { name = \"b\", command = \"x\\ny\" }]\n",
        );
        assert_eq!(texts["limits/limits"], "[limits]\nat_once = 2\n");
        assert!(texts["check/a"].starts_with("[[check]]\n"), "{texts:?}");
        assert!(texts["check/b"].contains("name = \"b\""), "{texts:?}");
        assert_eq!(texts.len(), 3);
    }

    #[test]
    fn removal_text_parses_as_a_removal() {
        for (kind, name) in [(DocumentKind::Check, "web"), (DocumentKind::Limits, "limits")] {
            let name = protocol_types::id::Name::parse(name).unwrap();
            let key = DocumentKey { kind, name };
            let source = Source { file: String::new(), text: removal(&key) };
            assert_eq!(parse(&source).unwrap()[0].document, Document::Remove(key));
        }
    }
}
