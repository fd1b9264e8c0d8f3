//! Reads the record for `hearten undo`.

use super::{Changes, contract, lookup::Lookup};
use crate::system::Facts;
use node_disk::blocking::run_blocking;
use protocol_changes::{
    Undo,
    internal::{LocalUndo, NoWayBack, Record, UndoRequest},
};
use std::path::PathBuf;

/// It scans first, so an edit of a second ago counts. The outer error is that of the scan.
pub async fn plan_local_undo(
    changes: &Changes,
    facts: &Facts,
    request: UndoRequest,
) -> Result<Result<LocalUndo, NoWayBack>, String> {
    let history = changes.scan(facts, true).await?.unwrap_or_default();
    let (services, store) = (changes.services().await, changes.store.clone());
    let planning = run_blocking(move || {
        let planner = &|all: &[Undo]| contract::plan_all(&store, all);
        let host = &Lookup(&store, &services);
        Record { history: &history, services: &services, host, relations: host, planner }
            .local_undo(&request)
    });
    planning.await.map_err(|error| error.to_string())
}

/// Puts the present files into the record.
pub async fn record_now(changes: &Changes, facts: &Facts) -> Result<(), String> {
    changes.scan(facts, true).await.map(drop)
}

/// Saves both versions of each path in a folder with this name, and returns that.
pub async fn keep_versions_as(
    changes: &Changes,
    name: String,
    all: &[Undo],
) -> Result<PathBuf, String> {
    changes.keep_versions_as(name, all).await
}
