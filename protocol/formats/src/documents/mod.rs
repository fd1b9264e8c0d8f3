//! The form in which a ledger stores a document.
//!
//! A revision signs the list of the documents that it changes, and each release has compared this form for that. So the
//! ledger keeps it as a [`Fingerprint`]. It gets no new field: a document has its meaning from its text.

mod check;
mod notifier;
mod probe;
mod read_check;
pub(crate) mod runbook;
mod settings;
#[cfg(test)]
mod tests;
mod write_check;

pub use runbook::{Action, On, marked_repeat, plan, take_marks, without_marks};

use protocol_documents::{
    AgentlessHost, Bounds, Check, Document, Host, Ladder, Limits, Maintenance, Secret, Stream,
    bundle::{BUNDLE_BYTES_MAX, Bundle},
    parse::part::{Parsed, Spelling},
    problem::Problems,
    secret::SealedValue,
    validate::change::problem,
};
use protocol_types::{
    codec,
    document_key::{DocumentKey, DocumentKind},
    feature::Feature,
    format::Format,
    id::{Labels, Name},
};
use serde::{Deserialize, Serialize, Serializer};
use settings::{LaterSettings, Settings};
use std::{collections::BTreeMap, net::IpAddr};

pub type Fingerprints = BTreeMap<DocumentKey, Fingerprint>;

/// The keys of a document up to format 6.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint(Stored);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Stored {
    Check(check::Check),
    Runbook(runbook::Runbook),
    Notifier(notifier::Notifier),
    Limits { mesh: Bounds, per_label: BTreeMap<String, Bounds> },
    Mesh(Settings),
    Remove(DocumentKey),
    Ladder(Ladder),
    Maintenance(Maintenance),
    Stream(Stream),
    AgentlessHost(AgentlessHost),
    Host { name: Name, labels: Labels, address: Option<IpAddr>, description: Option<String> },
    MeshWith(Settings, LaterSettings),
    Secret { name: Name, recipients: BTreeMap<String, SealedValue> },
    NotifierWith { notifier: notifier::Notifier, quotes: bool },
}

impl Fingerprint {
    pub fn of(document: &Document, spelling: &Spelling) -> Self {
        Self(match document.clone() {
            Document::Check(it) => Stored::Check(write_check::stored_check(it, spelling)),
            Document::Runbook(it) => Stored::Runbook(it.into()),
            Document::Notifier(it) => {
                let (quotes, notifier) =
                    (it.quotes, notifier::Notifier::of(it, spelling.has_options));
                if spelling.has_later_settings {
                    Stored::NotifierWith { notifier, quotes }
                } else {
                    Stored::Notifier(notifier)
                }
            }
            Document::Mesh(it) => {
                let (settings, later) = Settings::of(it);
                if spelling.has_later_settings {
                    Stored::MeshWith(settings, later)
                } else {
                    Stored::Mesh(settings)
                }
            }
            Document::Limits(Limits { mesh, per_label, .. }) => Stored::Limits { mesh, per_label },
            Document::Host(Host { name, labels, address, description, .. }) => {
                Stored::Host { name, labels, address, description }
            }
            Document::Secret(Secret { name, recipients, .. }) => {
                Stored::Secret { name, recipients }
            }
            Document::Remove(it) => Stored::Remove(it),
            Document::Ladder(it) => Stored::Ladder(it),
            Document::Maintenance(it) => Stored::Maintenance(it),
            Document::Stream(it) => Stored::Stream(it),
            Document::AgentlessHost(it) => Stored::AgentlessHost(it),
        })
    }

    pub fn key(&self) -> DocumentKey {
        let (kind, name) = match &self.0 {
            Stored::Check(it) => (DocumentKind::Check, &it.name),
            Stored::Runbook(it) => (DocumentKind::Runbook, &it.name),
            Stored::Notifier(notifier) | Stored::NotifierWith { notifier, .. } => {
                (DocumentKind::Notifier, &notifier.name)
            }
            Stored::Ladder(it) => (DocumentKind::Ladder, &it.name),
            Stored::Maintenance(it) => (DocumentKind::Maintenance, &it.name),
            Stored::Stream(it) => (DocumentKind::Stream, &it.name),
            Stored::AgentlessHost(it) => (DocumentKind::AgentlessHost, &it.name),
            Stored::Host { name, .. } => (DocumentKind::Host, name),
            Stored::Secret { name, .. } => (DocumentKind::Secret, name),
            Stored::Limits { .. } => return Document::only_one(DocumentKind::Limits),
            Stored::Mesh(_) | Stored::MeshWith(..) => {
                return Document::only_one(DocumentKind::Mesh);
            }
            Stored::Remove(key) => return key.clone(),
        };
        DocumentKey { kind, name: name.clone() }
    }

    /// The document of this text, if the fingerprint was made from it.
    pub fn document_in(&self, Parsed { document, spelling, .. }: Parsed) -> Option<Document> {
        let is_it = |document: &Document| Self::of(document, &spelling) == *self;
        if is_it(&document) { Some(document) } else { Some(unmarked(document)).filter(is_it) }
    }

    /// The document without its text. Later keys get their defaults.
    pub fn read(&self) -> Document {
        match self.0.clone() {
            Stored::Check(it) => Document::Check(it.read()),
            Stored::Runbook(it) => Document::Runbook(it.into()),
            Stored::Notifier(it) => Document::Notifier(it.read(true)),
            Stored::NotifierWith { notifier, quotes } => Document::Notifier(notifier.read(quotes)),
            Stored::Mesh(it) => Document::Mesh(it.read(LaterSettings::default())),
            Stored::MeshWith(it, later) => Document::Mesh(it.read(later)),
            Stored::Limits { mesh, per_label } => {
                Document::Limits(Limits { mesh, per_label, ..Limits::default() })
            }
            Stored::Host { name, labels, address, description } => Document::Host(Host {
                name,
                labels,
                address,
                description,
                ignore: Vec::new(),
                standing_approvals: Vec::new(),
            }),
            Stored::Secret { name, recipients } => {
                Document::Secret(Secret { name, value: None, recipients })
            }
            Stored::Remove(it) => Document::Remove(it),
            Stored::Ladder(it) => Document::Ladder(it),
            Stored::Maintenance(it) => Document::Maintenance(it),
            Stored::Stream(it) => Document::Stream(it),
            Stored::AgentlessHost(it) => Document::AgentlessHost(it),
        }
    }

    /// A slice has the text of a secret without its recipients.
    pub fn of_abridged_secret(name: Name) -> Self {
        Self(Stored::Secret { name, recipients: BTreeMap::new() })
    }
}

/// Voters of two releases compare the hash of a work order, which can contain a check.
pub fn serialize_check<S: Serializer>(check: &Check, to: S) -> Result<S::Ok, S::Error> {
    write_check::stored_check(check.clone(), &Spelling::default()).serialize(to)
}

/// The document as formats 4 and 5 read it.
pub fn unmarked(document: Document) -> Document {
    if let Document::Runbook(it) = document {
        Document::Runbook(without_marks(it))
    } else {
        document
    }
}

/// A key of a runbook that the releases of an older format can't read.
pub fn key_unknown_in(document: &Document, format: Format) -> Option<&'static str> {
    let runbook = document.as_runbook()?;
    let keys = [
        ("start_delay", runbook.start_delay.is_some(), Feature::TimeToStart),
        ("umask", runbook.steps.iter().any(|it| it.umask.is_some()), Feature::StepOptions),
        ("replaces_host", runbook.steps.iter().any(|it| it.replaces_host), Feature::StepOptions),
    ];
    keys.into_iter()
        .find(|(_, is_used, feature)| *is_used && !format.has(*feature))
        .map(|(key, ..)| key)
}

/// A short override is stored as a complete check, so it counts with that size.
pub fn check_size(bundle: &Bundle, parsed: &[Parsed]) -> Result<(), Problems> {
    let mut bytes: usize = bundle.sources.iter().map(|it| it.file.len() + it.text.len()).sum();
    for one in parsed {
        let Some(check) = one.document.as_check().filter(|it| !it.overrides.is_empty()) else {
            continue;
        };
        let copies = write_check::stored_check(check.clone(), &one.spelling).overrides;
        bytes += copies.iter().map(|copy| codec::encode(copy).len()).sum::<usize>();
        if bytes > BUNDLE_BYTES_MAX {
            let message =
                format!("with their overrides the documents exceed {BUNDLE_BYTES_MAX} bytes");
            let hint = Some("each override counts as a copy of its check".to_owned());
            return Err(Problems::one(problem(one, None, Some("override"), message, hint)));
        }
    }
    Ok(())
}
