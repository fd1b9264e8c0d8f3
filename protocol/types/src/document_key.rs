//! The kind and the name of a document.

use crate::{id::Name, word_enum};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Why a text names no document.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DocumentKeyError {
    #[error("{0}")]
    Name(String),
    #[error("write KIND/NAME, with a KIND of {}", DocumentKind::LISTED.iter().map(|kind| kind.as_str()).collect::<Vec<_>>().join(", "))]
    Kind,
}

word_enum! {
    pub enum DocumentKind {
        Check = "check",
        Runbook = "runbook",
        Notifier = "notifier",
        Limits = "limits",
        Mesh = "mesh",
        Ladder = "ladder",
        Maintenance = "maintenance",
        Stream = "stream",
        /// `[[agentless]]`
        AgentlessHost = "agentless",
        Host = "host",
        Secret = "secret",
    }
}

impl DocumentKind {
    /// All kinds, in the order of listings.
    pub const LISTED: &[Self] = &[
        Self::Check,
        Self::Runbook,
        Self::Ladder,
        Self::Notifier,
        Self::Maintenance,
        Self::Stream,
        Self::Host,
        Self::AgentlessHost,
        Self::Secret,
        Self::Limits,
        Self::Mesh,
    ];

    /// Whether a mesh has only one such document, which has no name.
    pub const fn is_single(self) -> bool {
        matches!(self, Self::Limits | Self::Mesh)
    }
}

/// Identifies a document by its kind and name, such as `check/web-alive`.
///
/// For `limits` and `mesh`, the name is the same as the kind.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DocumentKey {
    pub kind: DocumentKind,
    pub name: Name,
}

impl DocumentKey {
    /// Parses `KIND/NAME`. For `limits` and `mesh`, the kind is enough.
    ///
    /// # Errors
    /// What to write instead.
    pub fn from_text(text: &str) -> Result<Self, DocumentKeyError> {
        let (kind, name) = text.split_once('/').unwrap_or((text, text));
        let kind = DocumentKind::LISTED.iter().copied().find(|known| known.as_str() == kind);
        let name = Name::parse(name).map_err(|error| DocumentKeyError::Name(error.to_string()))?;
        match kind.filter(|kind| kind.is_single() || text.contains('/')) {
            Some(kind) => Ok(Self { kind, name }),
            None => Err(DocumentKeyError::Kind),
        }
    }
}

impl fmt::Display for DocumentKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{}/{}", self.kind.as_str(), self.name))
    }
}
