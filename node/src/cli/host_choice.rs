//! Finds the hosts that `--where` or `--all` means.

use super::{arguments::common::ManyHosts, session::Session};
use node_api::{
    Exit, Failure, Query,
    views::{PeerRow, documents::DocumentView},
};
use protocol::{
    document::{
        Selector,
        bundle::Source,
        source_text::{Written, written},
    },
    types::{document_key::DocumentKey, operators::Scope},
};

/// A document of the mesh, with its text.
pub(super) fn document(session: &Session, key: DocumentKey) -> Result<Written, Failure> {
    let view: DocumentView = session.ask_for(Query::Document { key: key.clone() })?;
    let own = view.text.and_then(|text| {
        written(&Source { file: view.file.unwrap_or_else(|| key.to_string()), text }).remove(&key)
    });
    let unreadable =
        || Failure::new(Exit::Failed, format!("the text of {key} can't be read: apply it again"));
    own.ok_or_else(unreadable)
}

/// The chosen hosts to which a document applies, by name. It is an error if there is none.
pub(super) fn choose(
    session: &Session,
    chosen: &ManyHosts,
    key: &DocumentKey,
    selectors: &[&Selector],
) -> Result<Vec<PeerRow>, Failure> {
    let mut hosts: Vec<PeerRow> = session.rows(Query::Peers)?;
    hosts.retain(|host| {
        chosen.labels.iter().all(|(key, value)| host.labels.get(key) == Some(value))
    });
    let wanted: Vec<String> =
        chosen.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    if hosts.is_empty() {
        return Err(Failure::not_found(format!(
            "no host has {}: `hearten host list` shows the labels",
            wanted.join(" and ")
        )));
    }
    let count = hosts.len();
    for applies in selectors {
        hosts.retain(|host| applies.fits(&host.labels));
        if hosts.is_empty() {
            return Err(Failure::not_found(format!(
                "{key} applies to none of these hosts: it is for hosts with {applies}"
            )));
        }
    }
    if hosts.len() < count && !chosen.all {
        super::format::message(&format!("{key} applies to {} of these {count} hosts", hosts.len()));
    }
    Ok(hosts)
}

pub(super) fn scope_of(host: &PeerRow) -> Scope {
    Scope(host.labels.clone())
}
