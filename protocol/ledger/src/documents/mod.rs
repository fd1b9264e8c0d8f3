//! The current documents, and the recent revisions that led to them.

pub(crate) mod apply;
pub(crate) mod before_marks;
pub mod texts;

use protocol_documents::{
    AgentlessHost, Bounds, Check, Document, Documents, Host, Ladder, Limits, Maintenance,
    MeshSettings, Notifier, On, Runbook, Secret, Step, Stream, bundle::SignedBundle, diff::Change,
    valid_documents::ValidDocuments,
};
use protocol_formats::documents::Fingerprints;
use protocol_records::Trigger;
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::{Labels, Name, PeerId},
    peer_info::PeerInfo,
    time::Timestamp,
    verdict::Verdict,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock},
};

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
    pub(crate) fingerprints: Fingerprints,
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
    /// They are read from their texts.
    #[serde(skip)]
    pub(crate) documents: Arc<Documents>,
    /// Whether a document can change although its fingerprint stays. It follows from the format.
    #[serde(skip)]
    pub(crate) compares_documents: bool,
    /// Whether a `where` has the key `host`.
    #[serde(skip)]
    pub(crate) selects_by_name: bool,
}

/// The stored form of a [`DocumentStore`].
#[derive(Deserialize)]
struct Written {
    fingerprints: Fingerprints,
    origin: BTreeMap<DocumentKey, u64>,
    revisions: Vec<Revision>,
    checkpoints: BTreeMap<u64, ValidDocuments>,
}

impl From<Written> for DocumentStore {
    fn from(written: Written) -> Self {
        let Written { fingerprints, origin, revisions, checkpoints } = written;
        let mut store = Self { origin, revisions, checkpoints, ..Self::default() };
        store.load(fingerprints);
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
    Notifier: notifiers notifier;
    Ladder: ladders ladder;
    Stream: streams stream;
    Maintenance: maintenances;
    AgentlessHost: agentless_hosts;
    Host: hosts host;
    Secret: secrets;
}

impl DocumentStore {
    /// Whether the messages of this notifier may contain what programs have printed.
    pub fn quotes(&self, notifier: &Name) -> bool {
        self.notifier(notifier).is_none_or(|it| it.quotes)
    }

    /// For the name of an item, this is the check that covers it.
    pub fn check(&self, name: &Name) -> Option<&Check> {
        let check = self
            .documents
            .get(&DocumentKey { kind: DocumentKind::Check, name: name.base() })?
            .as_check()?;
        let is_known = match name.item() {
            Some(item) => check.variants().filter_map(Check::items).any(|items| items.covers(item)),
            None => !name.is_remote(),
        };
        is_known.then_some(check)
    }

    /// Whether a runbook or a ladder acts if this check fails on a host with these labels. An undo, or the restart of a
    /// backend, is no repair of its own service.
    pub fn has_repair(&self, check: &Name, labels: &Labels) -> bool {
        !self.steps_for_failure(check, labels).iter().all(protocol_documents::repair::needs_finding)
            || self.ladder_for(check, labels).is_some()
    }

    /// Whether its runbook can offer to undo a change.
    pub fn has_undo(&self, check: &Name, labels: &Labels) -> bool {
        self.steps_for_failure(check, labels).iter().any(Step::is_undo)
    }

    fn steps_for_failure(&self, check: &Name, labels: &Labels) -> &[Step] {
        let failure = Trigger::Check {
            check: check.clone(),
            verdict: Verdict::Fail,
            since: Default::default(),
            summary: String::new(),
        };
        self.runbook_for(&failure, labels).filter(|it| it.acts()).map_or(&[], |it| &it.steps)
    }

    /// Whether `[limits]` keeps a host without a quorum from starting its crashed services.
    pub fn limits_hold_starts(&self) -> bool {
        self.has_limits() && !self.limits().starts_without_quorum
    }

    /// A store without revisions, for questions about these documents. It can't be stored.
    pub fn of(documents: Documents) -> Self {
        let mut store = Self::default();
        store.set(documents.into(), Fingerprints::new());
        store
    }

    /// Takes the documents of a draft. The caller adds its revision.
    pub fn take(&mut self, draft: texts::Draft) {
        self.set(draft.documents.into(), draft.fingerprints);
    }

    /// Reads the documents of these fingerprints from the texts of the revisions.
    pub(crate) fn load(&mut self, fingerprints: Fingerprints) {
        self.set(self.read_texts(&fingerprints, self.revision()), fingerprints);
    }

    pub(crate) fn set(&mut self, documents: Arc<Documents>, fingerprints: Fingerprints) {
        (self.documents, self.fingerprints) = (documents, fingerprints);
        let mut answers: BTreeMap<Option<Name>, Vec<Name>> = BTreeMap::new();
        for runbook in self.runbooks() {
            let signal = match &runbook.on {
                On::Check(check) => Some(check.clone()),
                On::Peer(_) => None,
                // Ladders and operators refer to a runbook by its name.
                On::Ladder(_) | On::Operator => continue,
            };
            answers.entry(signal).or_default().push(runbook.name.clone());
        }
        self.answers = answers;
        self.selects_by_name = self.documents.values().any(Document::selects_by_name);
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

    pub fn documents(&self) -> &Documents {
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
        static DEFAULT: Limits = Limits {
            mesh: Bounds::DEFAULT,
            per_label: BTreeMap::new(),
            starts_without_quorum: false,
        };
        let limits = self.of_kind(DocumentKind::Limits).find_map(|document| {
            if let Document::Limits(limits) = document { Some(limits) } else { None }
        });
        limits.unwrap_or(&DEFAULT)
    }

    /// Whether operators have written a `[limits]` document.
    pub fn has_limits(&self) -> bool {
        self.of_kind(DocumentKind::Limits).next().is_some()
    }

    /// Without a `[mesh]` document, it has the defaults.
    pub fn settings(&self) -> &MeshSettings {
        static DEFAULTS: LazyLock<MeshSettings> = LazyLock::new(MeshSettings::default);
        self.of_kind(DocumentKind::Mesh).find_map(Document::as_mesh).unwrap_or(&DEFAULTS)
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
        let none = Document::Limits(Limits::default());
        let fingerprint = protocol_formats::documents::Fingerprint::of(&none, &Default::default());
        self.fingerprints.insert(none.key(), fingerprint);
        Arc::make_mut(&mut self.documents).insert(none.key(), none);
    }
}
