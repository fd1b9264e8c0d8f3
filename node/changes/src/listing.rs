//! Lists the changes on this host from its store. It needs no running agent.

use crate::{
    lookup::Lookup,
    store::{HISTORY, Store},
};
use protocol::types::time::Timestamp;
use protocol_changes::{Change, Event, EventKind, History, Services};
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Serialize)]
pub struct Listing {
    /// Newest first.
    pub changes: Vec<ChangeRow>,
    /// The files that have no copy for lack of space, and the folders that have too many files.
    pub not_kept: Vec<String>,
    /// The space that the store takes.
    pub bytes: u64,
    /// The same changes, grouped by author and time. They also have the paths whose versions are not kept.
    pub events: Vec<EventRow>,
}

#[derive(Debug, Clone, Serialize)]
pub struct EventRow {
    pub at: Timestamp,
    pub kind: EventKind,
    pub author: Option<String>,
    pub title: String,
    pub changes: Vec<ChangeRow>,
    /// Each service that has one of its files, and when it has loaded them.
    pub loads: BTreeMap<String, Option<Timestamp>>,
}

#[derive(Debug, Clone, Serialize)]
pub struct ChangeRow {
    pub at: Timestamp,
    pub subject: String,
    /// `created`, `removed` or `changed`.
    pub kind: String,
    pub summary: String,
    pub lines: Vec<String>,
    pub services: Vec<String>,
    /// The services that have not started or reloaded since.
    pub not_loaded_by: Vec<String>,
}

/// `None` if the agent has recorded nothing yet.
pub fn list(store: &Store, since: Timestamp) -> anyhow::Result<Option<Listing>> {
    let Some(history) = store.read::<History>(HISTORY)? else { return Ok(None) };
    let services: Services = store.services();
    let row = |change: Change| {
        let path = change.subject.path().unwrap_or_default();
        let owners = || services.iter().filter(|(_, it)| it.role_of(path).is_some());
        let is_loaded = |it: &protocol_changes::Service| {
            it.only_accesses(path) || it.loads().last() >= Some(&change.at)
        };
        ChangeRow {
            at: change.at,
            subject: change.subject.to_string(),
            kind: change.verb().trim_start_matches("was ").to_owned(),
            summary: change.summary(None),
            lines: change.lines(),
            services: owners().map(|(name, _)| name.clone()).collect(),
            not_loaded_by: owners()
                .filter(|(_, it)| !is_loaded(it))
                .map(|(name, _)| name.clone())
                .collect(),
        }
    };
    let changes =
        history.changes_since(since, &Lookup(store, &services)).into_iter().map(row).collect();
    let event = |Event { at, kind, author, title, changes, loads }| EventRow {
        at,
        kind,
        author,
        title,
        loads,
        changes: changes.into_iter().map(row).collect(),
    };
    let events = history.events_since(since, &services, &Lookup(store, &services));
    let events = events.into_iter().map(event).collect();
    let not_kept =
        history.without_space().map(ToString::to_string).chain(history.incomplete.iter().cloned());
    Ok(Some(Listing { changes, not_kept: not_kept.collect(), bytes: store.bytes(), events }))
}
