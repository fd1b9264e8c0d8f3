//! Documents and revisions as JSON.

use super::{
    document_warnings::warnings,
    protection::{ProtectionChange, WatchedServices},
    service_warnings,
    time_zones::TimeZones,
};
use crate::views::envelope::{Row, SCHEMA, list};
use protocol::{
    agent::Agent,
    codec,
    document::{
        Document,
        bundle::{Bundle, Source},
        diff::Change,
        problem::Problem,
        source_text::written,
    },
    ledger::{
        Ledger,
        change_impact::{ChangeImpact, touched},
        documents::{Revision, texts::Draft},
    },
    types::{document_key::DocumentKey, time::Timestamp},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DocumentRow {
    pub kind: String,
    pub name: String,
    /// The revision that last changed it.
    pub revision: u64,
}

impl Row for DocumentRow {
    const LIST: &str = "documents";
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DocumentView {
    pub schema: u32,
    #[serde(flatten)]
    pub row: DocumentRow,
    /// The keys that were written, without defaults.
    pub document: Value,
    pub file: Option<String>,
    pub text: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RevisionRow {
    pub revision: u64,
    pub at: Timestamp,
    /// The host where the operator ran the command.
    pub by: String,
    /// The keys, in hexadecimal.
    pub signed_by: Vec<String>,
    pub operators: Vec<String>,
    /// What the operator says about the change. It can be empty.
    pub message: String,
    pub files: Vec<String>,
    pub changes: Vec<RevisionChange>,
}

impl Row for RevisionRow {
    const LIST: &str = "revisions";
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RevisionChange {
    pub change: String,
    pub document: String,
}

pub fn documents(agent: &Agent) -> Value {
    let documents = agent.ledger().documents();
    let mut view = list(documents.documents().keys().map(|key| row(agent, key)));
    view["revision"] = documents.revision().into();
    view
}

fn row(agent: &Agent, key: &DocumentKey) -> DocumentRow {
    let revision = agent.ledger().documents().origin(key).unwrap_or(0);
    DocumentRow { kind: key.kind.as_str().to_owned(), name: key.name.to_string(), revision }
}

/// One document, as its operator wrote it. Returns `None` if it isn't active.
pub fn document(agent: &Agent, key: &DocumentKey) -> Option<Value> {
    let documents = agent.ledger().documents();
    documents.documents().get(key)?;
    let revision = documents.revision_numbered(documents.origin(key).unwrap_or(0));
    let source = revision.and_then(|revision| {
        revision.bundle.bundle.sources.iter().find_map(|source| written(source).remove(key))
    });
    let (file, text) = source.map(|one| (one.file, one.text)).unzip();
    let document = text.as_deref().and_then(|text| fields(text, key)).unwrap_or_default();
    Some(json!(DocumentView { schema: SCHEMA, row: row(agent, key), document, file, text }))
}

fn fields(text: &str, key: &DocumentKey) -> Option<Value> {
    let table: toml::Table = toml::from_str(text).ok()?;
    let value = serde_json::to_value(table.get(key.kind.as_str())?).ok()?;
    // Most kinds are TOML lists, and this text contains one element.
    match value.as_array().map(Vec::as_slice) {
        Some([only]) => Some(only.clone()),
        Some(_) | None => Some(value),
    }
}

/// All revisions, newest first.
pub fn history(agent: &Agent) -> Value {
    let row = |revision: &Revision| {
        let bundle = &revision.bundle;
        let keys = bundle.signatures.iter().map(|one| data_encoding::HEXLOWER.encode(&one.key));
        let names = bundle
            .signatures
            .iter()
            .filter_map(|one| Some(agent.ledger().mesh()?.signer(one.key).name));
        let changes = revision.changes.iter().map(|change| RevisionChange {
            change: change.kind.as_str().to_owned(),
            document: change.key.to_string(),
        });
        RevisionRow {
            revision: revision.number,
            at: revision.at,
            by: agent.ledger().roster().name(revision.by),
            signed_by: keys.collect(),
            operators: names.collect(),
            message: bundle.bundle.message.clone(),
            files: protocol::document::host_index::file_names(&bundle.bundle)
                .map(str::to_owned)
                .collect(),
            changes: changes.collect(),
        }
    };
    list(agent.ledger().documents().revisions().iter().rev().map(row))
}

/// A change of a document, with the hosts and incidents that it affects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TouchView {
    /// `added`, `changed` or `removed`.
    pub change: String,
    /// `KIND/NAME`.
    pub document: String,
    /// The hosts that the document selects, before or after the change.
    pub hosts: Vec<String>,
    /// Open incidents about the document. A running repair continues with the old text.
    pub incidents: Vec<String>,
}

impl TouchView {
    fn of(ledger: &Ledger, change: &Change, after: &BTreeMap<DocumentKey, Document>) -> Self {
        let ChangeImpact { peers, incidents } = touched(ledger, &change.key, after);
        let mut hosts: Vec<_> = peers.into_iter().map(|peer| ledger.roster().name(peer)).collect();
        hosts.sort();
        let incidents = incidents.iter().map(ToString::to_string).collect();
        let change_kind = change.kind.as_str().to_owned();
        Self { change: change_kind, document: change.key.to_string(), hosts, incidents }
    }
}

/// What would change if these documents were applied now.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviewView {
    pub schema: u32,
    /// The revision that the documents were compared with.
    pub revision: u64,
    pub changes: Vec<TouchView>,
    /// If there are any, the documents cannot be applied.
    pub problems: Vec<Problem>,
    pub more_problems: usize,
    /// What is valid but probably wrong, such as a selector that matches no host.
    pub warnings: Vec<String>,
    /// The current list of valid documents with its signature, for the command line. A `SignedList`
    /// in hexadecimal.
    pub signed_list: String,
}

impl PreviewView {
    pub fn of(agent: &Agent, sources: &[Source]) -> Self {
        Self::of_ledger(agent.ledger(), &TimeZones::of(agent), sources)
    }

    /// Large documents take long, so this needs no access to the agent.
    pub fn of_ledger(ledger: &Ledger, zones: &TimeZones, sources: &[Source]) -> Self {
        Self::with_services(ledger, zones, sources, &WatchedServices::default()).0
    }

    /// Also says what these services gain or lose.
    pub fn with_services(
        ledger: &Ledger,
        zones: &TimeZones,
        sources: &[Source],
        services: &WatchedServices,
    ) -> (Self, Vec<ProtectionChange>) {
        let documents = ledger.documents();
        let revision = documents.revision();
        let bundle = Bundle::new([0; 32], revision + 1, sources.to_vec());
        let signed_list = data_encoding::HEXLOWER.encode(&codec::encode(&documents.signed_list()));
        let view = Self { schema: SCHEMA, revision, signed_list, ..Self::default() };
        let problems = ledger.inherited_meanings(&bundle);
        match ledger.draft(&bundle) {
            Ok(_) if !problems.is_empty() => (Self { problems, ..view }, Vec::new()),
            Ok(draft) => {
                let Draft { documents: after, changes, .. } = &draft;
                let changes = changes.iter().map(|change| TouchView::of(ledger, change, after));
                let mut warnings = warnings(ledger, zones, sources, after);
                warnings.extend(service_warnings::warnings(ledger, sources, &draft));
                (
                    Self { changes: changes.collect(), warnings, ..view },
                    services.changes(ledger, &draft),
                )
            }
            Err(found) => (
                Self { problems: found.list().to_vec(), more_problems: found.more(), ..view },
                Vec::new(),
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{status::NO_NOTIFIER, test_fixtures::Sample},
        *,
    };

    fn key(text: &str) -> DocumentKey {
        DocumentKey::from_text(text).unwrap()
    }

    #[test]
    fn a_document_is_shown_as_its_operator_wrote_it() {
        let sample = Sample::quiet();
        let view = |named: &str| document(&sample.agent, &key(named)).unwrap();
        let check = view("check/web-alive");
        assert_eq!((&check["revision"], &check["file"]), (&json!(1), &json!("web.toml")));
        let text = check["text"].as_str().unwrap();
        assert!(text.starts_with("[[check]]\n") && text.ends_with("role = \"web\" }\n"), "{text}");
        assert_eq!(check["document"]["every"], "1s");
        assert_eq!(view("runbook/restart-web")["document"]["step"][1]["notify"], "ops");
        assert_eq!(view("limits/limits")["document"]["at_once"], 2);
        assert!(document(&sample.agent, &key("check/none")).is_none());
    }

    #[test]
    fn test_below_a_document_is_not_part_of_its_text() {
        let check = "[[check]]\nname = \"web\"\ncommand = \"true\"\n";
        let test = "\n# What it shows.\n[[test]]\nname = \"t\"\nhosts = { a = {} }\nexpect_no = [{ step = \"*\" }]\n";
        let source = Source { file: "f.toml".to_owned(), text: format!("{check}{test}") };
        assert_eq!(written(&source)[&key("check/web")].text, check);
    }

    #[test]
    fn history_shows_the_signers_of_each_revision() {
        let sample = Sample::quiet();
        let history = history(&sample.agent);
        assert_eq!(history["revisions"].as_array().unwrap().len(), 1);
        let revision = &history["revisions"][0];
        assert_eq!((&revision["revision"], &revision["by"]), (&json!(1), &json!("db-1")));
        assert_eq!(revision["signed_by"][0].as_str().unwrap().len(), 64);
        assert_eq!(revision["changes"][0]["change"], "added");
        assert_eq!(documents(&sample.agent)["documents"].as_array().unwrap().len(), 4);
    }

    #[test]
    fn preview_shows_changes_warnings_and_problems() {
        let sample = Sample::quiet();
        let preview = |text: &str| {
            let source = Source { file: "f.toml".to_owned(), text: text.to_owned() };
            PreviewView::of(&sample.agent, &[source])
        };
        let good = preview("[limits]\nat_once = 3\n");
        assert_eq!(good.revision, 1);
        let [limits] = &good.changes[..] else { panic!("{good:?}") };
        assert_eq!((&*limits.document, &*limits.change), ("limits/limits", "changed"));
        assert!(limits.hosts.contains(&"web-1".to_owned()), "{limits:?}");
        assert!(preview("[limits]\nat_once = 2\n").changes.is_empty());
        assert!(good.warnings.is_empty(), "{:?}", good.warnings);
        let remove =
            |kind: &str, name: &str| format!("[[remove]]\nkind = \"{kind}\"\nname = \"{name}\"\n");
        let silent = preview(&(remove("runbook", "restart-web") + &remove("notifier", "ops")));
        assert_eq!(silent.warnings, [NO_NOTIFIER]);
        let bad = preview("[limits]\nat_onec = 3\n");
        assert!(bad.changes.is_empty());
        assert!(bad.problems[0].to_string().starts_with("f.toml:2: "), "{:?}", bad.problems);
    }
}
