//! The spec of any kind of document.

use crate::{
    AgentlessHost, Host, Ladder, Limits, Maintenance, Secret, Stream,
    spec::{CheckSpec, NotifierSpec, RunbookSpec, SettingsSpec},
};
use protocol_types::document_key::DocumentKey;
use std::collections::BTreeMap;

pub type Specs = BTreeMap<DocumentKey, Spec>;

#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "most documents are checks and runbooks")]
pub enum Spec {
    Check(CheckSpec),
    Runbook(RunbookSpec),
    Notifier(NotifierSpec),
    Mesh(SettingsSpec),
    Limits(Limits),
    Remove(DocumentKey),
    Ladder(Ladder),
    Maintenance(Maintenance),
    Stream(Stream),
    AgentlessHost(AgentlessHost),
    Host(Host),
    Secret(Secret),
}

impl Spec {
    pub const fn as_check(&self) -> Option<&CheckSpec> {
        if let Self::Check(spec) = self { Some(spec) } else { None }
    }

    pub const fn as_runbook(&self) -> Option<&RunbookSpec> {
        if let Self::Runbook(spec) = self { Some(spec) } else { None }
    }

    pub const fn as_notifier(&self) -> Option<&NotifierSpec> {
        if let Self::Notifier(spec) = self { Some(spec) } else { None }
    }

    pub const fn as_mesh(&self) -> Option<&SettingsSpec> {
        if let Self::Mesh(spec) = self { Some(spec) } else { None }
    }
}
