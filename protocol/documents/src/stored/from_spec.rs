//! Makes the stored form of a document from its spec.

use crate::{
    Document, LaterSettings, NotifierOptions, parse::reader::Reader, scope::TriggerScopeError,
    spec::Spec,
};
use protocol_types::{document_key::DocumentKey, operators::Scope};
use std::collections::BTreeMap;

/// Format 6 stores the larger twin if one of its keys is written, even with the default value.
pub(crate) fn written_document(spec: &Spec, table: &Reader<'_, '_>) -> Document {
    match spec.clone() {
        Spec::Check(it) => Document::Check(it.to_stored()),
        Spec::Runbook(it) => Document::Runbook(it.plan),
        Spec::Notifier(it) if table.has("quotes") => {
            Document::NotifierWith(it.notifier, NotifierOptions { quotes: it.quotes })
        }
        Spec::Notifier(it) => Document::Notifier(it.notifier),
        Spec::Mesh(it)
            if table.has("alerts_expire_after")
                || table.value("web_url").is_some_and(|value| value.is_array()) =>
        {
            let later = LaterSettings {
                alerts_expire_after: Some(it.alerts_expire_after),
                more_web_urls: it.web_urls.into_iter().skip(1).collect(),
            };
            Document::MeshWith(it.settings, later)
        }
        Spec::Mesh(it) => Document::Mesh(it.settings),
        Spec::Limits(it) => Document::Limits(it.limits),
        Spec::Remove(it) => Document::Remove(it),
        Spec::Ladder(it) => Document::Ladder(it.ladder),
        Spec::Maintenance(it) => Document::Maintenance(it.maintenance),
        Spec::Stream(it) => Document::Stream(it.stream),
        Spec::AgentlessHost(it) => Document::AgentlessHost(it.agentless_host),
        Spec::Host(it) => Document::Host(it.host),
        Spec::Secret(it) => Document::Secret(it.secret),
    }
}

impl Document {
    /// Whether both can come from the same text. Formats 4 and 5 store no marks.
    pub fn is_written_like(&self, other: &Self) -> bool {
        self == other || self.clone().without_marks() == other.clone().without_marks()
    }

    /// Refuses a runbook for a group or a job. A host in the scope may only stand in for them.
    pub fn check_trigger_scope(
        &self,
        scope: &Scope,
        all: &BTreeMap<DocumentKey, Self>,
    ) -> Result<(), TriggerScopeError> {
        self.to_spec().check_trigger_scope(scope, &Self::to_specs(all))
    }

    /// Whether it is a check, a runbook or maintenance that can apply to a host in the scope. All documents
    /// concern the whole mesh.
    pub fn concerns(&self, scope: &Scope) -> bool {
        *scope == Scope::MESH || self.to_spec().concerns(scope)
    }

    /// Checks that this document affects only hosts in the scope.
    ///
    /// # Errors
    /// Why it can affect other hosts.
    pub fn check_scope(&self, scope: &Scope) -> Result<(), &'static str> {
        self.to_spec().check_scope(scope)
    }
}
