//! The current documents, and the recent revisions that led to them.

pub(crate) mod apply;
pub(crate) mod before_marks;
pub mod specs;

use protocol_documents::{
    AgentlessHost, Bounds, Check, Document, Host, Ladder, Limits, Maintenance, MeshSettings,
    Notifier, Runbook, Secret, Stream,
    bundle::SignedBundle,
    diff::Change,
    spec::{OnSpec, Spec, Specs},
    valid_documents::ValidDocuments,
};
use protocol_records::Trigger;
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::{Labels, Name, PeerId},
    peer_info::PeerInfo,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc};

/// A revision: the changes that an operator applied at once.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Revision {
    /// Starts at 1.
    pub number: u64,
    pub at: Timestamp,
    /// The peer that received the operator's command.
    pub by: PeerId,
    pub bundle: SignedBundle,
    /// SHA-256 of its message and files.
    pub files: [u8; 32],
    pub changes: Vec<Change>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Written")]
pub struct DocumentStore {
    pub documents: BTreeMap<DocumentKey, Document>,
    /// The revision that last changed each current document.
    pub origin: BTreeMap<DocumentKey, u64>,
    pub revisions: Vec<Revision>,
    /// The valid documents at revisions whose predecessors were dropped. `revisions` has no gaps
    /// after the last of them.
    pub(crate) checkpoints: BTreeMap<u64, ValidDocuments>,
    /// An index of the runbooks by the check that triggers them. `None` holds those for silent
    /// peers. It is derived from the documents and not stored.
    #[serde(skip)]
    answers: BTreeMap<Option<Name>, Vec<Name>>,
    /// What the documents mean. It is read from their texts, and not stored.
    #[serde(skip)]
    pub(crate) specs: Arc<Specs>,
    /// Whether another spec is a change. It follows from the format.
    #[serde(skip)]
    pub(crate) compares_specs: bool,
    /// Whether a `where` has the key `host`.
    #[serde(skip)]
    pub(crate) selects_by_name: bool,
}

/// The stored form of a [`DocumentStore`].
#[derive(Deserialize)]
struct Written {
    documents: BTreeMap<DocumentKey, Document>,
    origin: BTreeMap<DocumentKey, u64>,
    revisions: Vec<Revision>,
    checkpoints: BTreeMap<u64, ValidDocuments>,
}

impl From<Written> for DocumentStore {
    fn from(written: Written) -> Self {
        let Written { documents, origin, revisions, checkpoints } = written;
        let mut store = Self { origin, revisions, checkpoints, ..Self::default() };
        store.set(documents);
        store
    }
}

/// Defines how to get the documents of a kind: all of them, and one by its name.
macro_rules! accessors {
    ($($kind:ident: $all:ident $($one:ident)?;)+) => {
        impl DocumentStore {$(
            pub fn $all(&self) -> impl Iterator<Item = &$kind> {
                self.of_kind(DocumentKind::$kind).filter_map(|document| {
                    if let Document::$kind(found) = document { Some(found) } else { None }
                })
            }

            $(pub fn $one(&self, name: &Name) -> Option<&$kind> {
                let key = DocumentKey { kind: DocumentKind::$kind, name: name.clone() };
                let document = self.documents.get(&key)?;
                if let Document::$kind(found) = document { Some(found) } else { None }
            })?
        )+}
    };
}

accessors! {
    Check: checks;
    Runbook: runbooks runbook;

    Ladder: ladders ladder;
    Stream: streams stream;
    Maintenance: maintenances;
    AgentlessHost: agentless_hosts;
    Host: hosts host;
    Secret: secrets;
}

impl DocumentStore {
    pub fn notifiers(&self) -> impl Iterator<Item = &Notifier> {
        self.of_kind(DocumentKind::Notifier).filter_map(Document::as_notifier)
    }

    pub fn notifier(&self, name: &Name) -> Option<&Notifier> {
        self.notifier_document(name)?.as_notifier()
    }

    pub fn notifier_document(&self, name: &Name) -> Option<&Document> {
        self.documents.get(&DocumentKey { kind: DocumentKind::Notifier, name: name.clone() })
    }

    /// Whether the messages of this notifier may contain what programs have printed.
    pub fn quotes(&self, notifier: &Name) -> bool {
        self.notifier_spec(notifier).is_none_or(|spec| spec.quotes)
    }

    /// All addresses of the web interface, in the order in which they are preferred.
    pub fn web_urls(&self) -> Vec<String> {
        self.mesh_spec().web_urls.clone()
    }

    /// For the name of an item, this is the check that covers it.
    pub fn check(&self, name: &Name) -> Option<&Check> {
        let key =
            DocumentKey { kind: DocumentKind::Check, name: self.check_spec(name)?.name.clone() };
        if let Document::Check(check) = self.documents.get(&key)? { Some(check) } else { None }
    }

    pub fn set(&mut self, documents: BTreeMap<DocumentKey, Document>) {
        let specs = self.read_specs(&documents, self.revision());
        self.set_with(documents, specs);
    }

    pub fn set_with(&mut self, documents: BTreeMap<DocumentKey, Document>, specs: Arc<Specs>) {
        (self.documents, self.specs) = (documents, specs);
        let mut answers: BTreeMap<Option<Name>, Vec<Name>> = BTreeMap::new();
        for runbook in self.runbooks() {
            let signal = match runbook.on.spec() {
                OnSpec::Check(check) => Some(check.clone()),
                OnSpec::Peer(_) => None,
                // Ladders and operators refer to a runbook by its name.
                OnSpec::Ladder(_) | OnSpec::Operator => continue,
            };
            answers.entry(signal).or_default().push(runbook.name.clone());
        }
        self.answers = answers;
        self.selects_by_name = self.specs.values().any(Spec::selects_by_name);
    }

    /// The number of the latest revision, or 0 if there is none.
    pub fn revision(&self) -> u64 {
        self.revisions.last().map_or(0, |revision| revision.number)
    }

    /// Oldest first.
    pub fn revisions(&self) -> &[Revision] {
        &self.revisions
    }

    pub fn revision_numbered(&self, number: u64) -> Option<&Revision> {
        self.revisions.iter().find(|revision| revision.number == number)
    }

    pub const fn documents(&self) -> &BTreeMap<DocumentKey, Document> {
        &self.documents
    }

    /// The revision that last changed this document.
    pub fn origin(&self, key: &DocumentKey) -> Option<u64> {
        self.origin.get(key).copied()
    }

    /// Whether people can be notified.
    pub fn has_notifiers(&self) -> bool {
        self.notifiers().next().is_some()
    }

    /// The labels that a host reports. Those in its `[[host]]` document win.
    pub fn labels_of(&self, info: &PeerInfo) -> Labels {
        let mut labels =
            if self.settings().signed_labels { Labels::new() } else { info.labels.clone() };
        labels.extend(self.host(&info.name).into_iter().flat_map(|host| host.labels.clone()));
        labels
    }

    /// The agentless host whose surgeon has this application id.
    pub fn agentless_host_of(&self, application_id: &str) -> Option<&AgentlessHost> {
        self.agentless_hosts().find(|host| host.is_served_by(application_id))
    }

    /// The documents of one kind, by name. The keys are sorted by kind, so no other documents are
    /// visited.
    fn of_kind(&self, kind: DocumentKind) -> impl Iterator<Item = &Document> {
        let from = DocumentKey { kind, name: Name::LEAST };
        let of_kind = self.documents.range(from..).take_while(move |(key, _)| key.kind == kind);
        of_kind.map(|(_, document)| document)
    }

    /// The current limits. Without a document, [`Bounds::DEFAULT`] applies.
    pub fn limits(&self) -> &Limits {
        static DEFAULT: Limits = Limits { mesh: Bounds::DEFAULT, per_label: BTreeMap::new() };
        let limits = self.of_kind(DocumentKind::Limits).find_map(|document| {
            if let Document::Limits(limits) = document { Some(limits) } else { None }
        });
        limits.unwrap_or(&DEFAULT)
    }

    /// Whether operators have written a `[limits]` document.
    pub fn has_limits(&self) -> bool {
        self.of_kind(DocumentKind::Limits).next().is_some()
    }

    pub fn settings(&self) -> MeshSettings {
        self.mesh_spec().settings.clone()
    }

    /// How long an alert without an end stays active if it isn't repeated.
    pub fn alert_lifetime(&self) -> std::time::Duration {
        self.mesh_spec().alerts_expire_after
    }

    /// The runbook for a trigger on a peer with these labels, if there is one.
    ///
    /// A runbook for the exact kind of silence wins over a general one. Then the higher priority
    /// wins. Documents that would lead to a tie are refused when they are applied.
    pub fn runbook_for(&self, trigger: &Trigger, labels: &Labels) -> Option<&Runbook> {
        // The checks of a ladder are not repaired individually.
        if let Trigger::Check { check, .. } = trigger
            && self.ladder_for(check, labels).is_some()
        {
            return None;
        }
        let names = self.answers.get(&trigger.check().map(Name::base)).into_iter().flatten();
        names
            .filter_map(|name| self.runbook(name))
            .filter(|runbook| runbook.selector.fits(labels))
            .filter_map(|runbook| Some((trigger.match_runbook(runbook)?, runbook)))
            .max_by_key(|(specificity, runbook)| (*specificity, runbook.priority))
            .map(|(_, runbook)| runbook)
    }
}

#[cfg(feature = "mistakes")]
impl DocumentStore {
    /// Simulates a snapshot that lost the limits.
    pub fn forget_limits(&mut self) {
        let mut documents = std::mem::take(&mut self.documents);
        let none = Document::Limits(Limits::default());
        documents.insert(none.key(), none);
        self.set(documents);
    }
}
