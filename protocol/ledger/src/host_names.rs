//! Finds typing errors in the names of hosts.

use crate::Ledger;
use protocol_documents::{Document, problem::did_you_mean};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
    job::is_host,
};
use std::collections::{BTreeMap, BTreeSet};

impl Ledger {
    /// Returns what to do if no host has this name, and if no document or open token contains it.
    pub fn unknown_host(
        &self,
        documents: &BTreeMap<DocumentKey, Document>,
        host: &str,
    ) -> Option<String> {
        if self.roster().hosts().any(|(_, member)| is_host(host, member)) {
            return None;
        }
        let described = documents
            .keys()
            .filter(|key| matches!(key.kind, DocumentKind::Host | DocumentKind::AgentlessHost));
        let invited = self
            .tokens
            .values()
            .filter(|token| token.used < token.grant.uses && self.last_at() <= token.grant.expires);
        let mut names: BTreeSet<&str> = described.map(|key| key.name.as_str()).collect();
        names.extend(invited.filter_map(|token| token.grant.name.as_ref()).map(Name::as_str));
        if names.contains(host) {
            return None;
        }
        names.extend(self.roster().hosts().map(|(_, member)| member.info().name.as_str()));
        let add = || format!("if it joins later, add a [[host]] document with name = {host:?}");
        Some(did_you_mean(host, names).unwrap_or_else(add))
    }
}
