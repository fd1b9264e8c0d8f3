//! The stored form of a document.

use crate::{
    AgentlessHost, Check, Host, Ladder, Limits, Maintenance, MeshSettings, Notifier, Runbook,
    Secret, Stream,
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Document {
    Check(Check),
    Runbook(Runbook),
    Notifier(Notifier),
    /// How much may be under repair at once. A mesh has one such document.
    Limits(Limits),
    /// Settings of the mesh itself. A mesh has one such document.
    Mesh(MeshSettings),
    Remove(DocumentKey),
    Ladder(Ladder),
    Maintenance(Maintenance),
    Stream(Stream),
    AgentlessHost(AgentlessHost),
    Host(Host),
    /// Like [`Self::Mesh`], with keys that formats 4 and 5 don't have.
    MeshWith(MeshSettings, LaterSettings),
    Secret(Secret),
    /// Like [`Self::Notifier`], with keys that formats 4 and 5 don't have.
    NotifierWith(Notifier, NotifierOptions),
}

impl Document {
    pub const fn as_notifier(&self) -> Option<&Notifier> {
        if let Self::Notifier(notifier) | Self::NotifierWith(notifier, _) = self {
            Some(notifier)
        } else {
            None
        }
    }
    /// The key of this document. For [`Document::Remove`], the key of the document to remove.
    pub fn key(&self) -> DocumentKey {
        let single = |kind: DocumentKind| DocumentKey {
            kind,
            name: Name::parse(kind.as_str()).unwrap_or_else(|_| unreachable!("kinds are names")),
        };
        let named = |kind: DocumentKind, name: &Name| DocumentKey { kind, name: name.clone() };
        match self {
            Self::Check(check) => named(DocumentKind::Check, &check.name),
            Self::Runbook(runbook) => named(DocumentKind::Runbook, &runbook.name),
            Self::Notifier(notifier) | Self::NotifierWith(notifier, _) => {
                named(DocumentKind::Notifier, &notifier.name)
            }
            Self::Ladder(ladder) => named(DocumentKind::Ladder, &ladder.name),
            Self::Maintenance(window) => named(DocumentKind::Maintenance, &window.name),
            Self::Stream(stream) => named(DocumentKind::Stream, &stream.name),
            Self::AgentlessHost(agentless_host) => {
                named(DocumentKind::AgentlessHost, &agentless_host.name)
            }
            Self::Host(host) => named(DocumentKind::Host, &host.name),
            Self::Secret(secret) => named(DocumentKind::Secret, &secret.name),
            Self::Limits(_) => single(DocumentKind::Limits),
            Self::Mesh(_) | Self::MeshWith(..) => single(DocumentKind::Mesh),
            Self::Remove(key) => key.clone(),
        }
    }
}

/// The keys of a notifier that format 6 adds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotifierOptions {
    /// Whether messages contain what checks, steps and services have printed.
    pub quotes: bool,
}

/// The settings of the mesh that format 6 adds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaterSettings {
    pub alerts_expire_after: Option<Duration>,
    /// The addresses after the first one in `web_url`.
    pub more_web_urls: Vec<String>,
}
