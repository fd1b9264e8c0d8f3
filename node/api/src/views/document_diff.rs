//! The differences between two revisions as JSON, line by line.

use crate::views::envelope::SCHEMA;
use protocol::{
    agent::Agent,
    codec,
    document::{
        bundle::Source,
        diff,
        secret::Abridged,
        source_text::{Written, written},
    },
    ledger::{documents::DocumentStore, rollback_proof::RollbackProof},
    types::document_key::DocumentKey,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use similar::TextDiff;
use std::collections::BTreeMap;

/// How many unchanged lines are shown around a change.
const CONTEXT: usize = 3;

/// The documents that restore an earlier revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollbackView {
    pub schema: u32,
    /// The latest revision, which the rollback follows.
    pub revision: u64,
    pub to: u64,
    /// The texts to sign. Documents that don't change are left out.
    pub sources: Vec<Source>,
    /// The differences, as for `hearten document diff`.
    pub documents: Vec<Value>,
    /// A `RollbackProof` in hexadecimal, for the command line.
    pub proof: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DifferenceView {
    pub schema: u32,
    pub from: u64,
    pub to: u64,
    pub documents: Vec<DiffRow>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DiffRow {
    /// `added`, `changed` or `removed`.
    pub change: String,
    /// `KIND/NAME`.
    pub document: String,
    /// In the unified format.
    pub diff: String,
}

type Texts = BTreeMap<DocumentKey, Written>;

/// The differences between two revisions. Returns `None` if one of them doesn't exist.
pub(crate) fn difference(agent: &Agent, from: u64, to: u64) -> Option<Value> {
    let documents = between(agent.ledger().documents(), from, to)?;
    Some(json!(DifferenceView { schema: SCHEMA, from, to, documents }))
}

impl RollbackView {
    pub fn differences(&self) -> Result<Vec<DiffRow>, crate::Failure> {
        self.documents.iter().map(super::envelope::read).collect()
    }

    /// Returns `None` if the revision doesn't exist.
    pub fn of(agent: &Agent, to: u64) -> Option<Self> {
        let store = agent.ledger().documents();
        let revision = store.revision();
        let (source, changes) = store.rollback(to)?;
        let sources = if changes.is_empty() { Vec::new() } else { with_secrets_apart(source) };
        let documents = between(store, revision, to)?.iter().map(|row| json!(row)).collect();
        let proof =
            data_encoding::HEXLOWER.encode(&codec::encode(&RollbackProof::of(store, to, &changes)));
        Some(Self { schema: SCHEMA, revision, to, sources, documents, proof })
    }
}

/// The recipients of a secret are left out of slices only if the secret is in a separate file.
fn with_secrets_apart(mut rest: Source) -> Vec<Source> {
    let secrets = written(&rest).into_values().filter(|one| Abridged::of(&one.text).is_some());
    let secrets =
        Vec::from_iter(secrets.map(|one| Source { file: rest.file.clone(), text: one.text }));
    secrets
        .iter()
        .for_each(|secret| rest.text = rest.text.replacen(&format!("\n{}", secret.text), "", 1));
    [rest].into_iter().chain(secrets).collect()
}

/// Sorted by kind and name.
fn between(store: &DocumentStore, from: u64, to: u64) -> Option<Vec<DiffRow>> {
    let (before, after) = (store.written_at(from)?, store.written_at(to)?);
    let documents = |texts: &Texts| {
        texts.iter().map(|(key, one)| (key.clone(), one.document.clone())).collect()
    };
    let changes = diff::difference(&documents(&before), &documents(&after));
    let shown = changes.iter().map(|change| {
        let text = |texts: &Texts| texts.get(&change.key).map_or("", |one| &one.text).to_owned();
        let (old, new, title) = (text(&before), text(&after), change.key.to_string());
        let diff = unified_diff(
            [&old, &new],
            [from, to].map(|revision| format!("{title} (revision {revision})")),
        );
        DiffRow { change: change.kind.as_str().to_owned(), document: title, diff }
    });
    Some(shown.collect())
}

/// The lines that differ between an old and a new text, below their titles.
pub fn unified_diff([old, new]: [&str; 2], [from, to]: [String; 2]) -> String {
    TextDiff::from_lines(old, new)
        .unified_diff()
        .context_radius(CONTEXT)
        .header(&from, &to)
        .to_string()
}

#[cfg(test)]
mod tests {
    use super::{super::test_fixtures::Sample, *};

    #[test]
    fn the_first_revision_adds_every_line_of_its_documents() {
        let sample = Sample::quiet();
        let view = difference(&sample.agent, 0, 1).unwrap();
        assert_eq!(view["documents"].as_array().unwrap().len(), 4);
        let check = &view["documents"][0];
        assert_eq!(
            (&check["change"], &check["document"]),
            (&json!("added"), &json!("check/web-alive"))
        );
        let diff = check["diff"].as_str().unwrap();
        assert!(diff.contains("+++ check/web-alive (revision 1)\n"), "{diff}");
        assert!(diff.contains("\n+[[check]]\n+name"), "{diff}");
        assert_eq!(difference(&sample.agent, 1, 1).unwrap()["documents"], json!([]));
        assert_eq!(difference(&sample.agent, 0, 2), None);
    }

    #[test]
    fn restored_secret_gets_a_file_of_its_own() {
        use protocol::document::{Secret, secret::SealedValue};
        let sealed = SealedValue { public_key: [1; 32], bytes: vec![2; 80] };
        let secret = Secret {
            name: protocol::types::id::Name::parse("key").unwrap(),
            value: Some(protocol::document::secret::SharedValue(vec![3; 100])),
            recipients: [("web-1".to_owned(), sealed)].into(),
        };
        let (secret, limits) = (secret.to_toml(), "[limits]\nat_once = 3\n");
        let files = with_secrets_apart(Source {
            file: "f".to_owned(),
            text: format!("{limits}\n{secret}"),
        });
        assert_eq!(Vec::from_iter(files.iter().map(|file| &*file.text)), [limits, &secret]);
    }

    #[test]
    fn rollback_to_revision_0_removes_every_document() {
        let sample = Sample::quiet();
        let view = RollbackView::of(&sample.agent, 0).unwrap();
        assert_eq!((view.revision, view.sources.len(), view.documents.len()), (1, 1, 4));
        assert_eq!(view.sources[0].text.matches("[[remove]]").count(), 4);
        assert!(view.documents.iter().all(|one| one["diff"].as_str().unwrap().contains("\n-")));
        assert!(RollbackView::of(&sample.agent, 1).unwrap().sources.is_empty());
    }
}
