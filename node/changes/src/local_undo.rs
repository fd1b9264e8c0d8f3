//! Reads the record for `hearten undo`.

use crate::{Changes, contract, investigation::Investigation, lookup::Lookup};
use node_disk::blocking::run_blocking;
use node_system::{
    HostError, HostResult,
    facts::{Facts, service_memory::wall_clock},
};
use protocol_changes::{LocalUndo, NoWayBack, ServiceNow, Undo, UndoRequest};
use protocol_watch::Times;
use std::{path::PathBuf, sync::Arc};

/// It scans first, so an edit of a second ago counts. The outer error is that of the scan.
pub async fn plan_local_undo(
    changes: &Changes,
    facts: &Facts,
    request: UndoRequest,
) -> HostResult<Result<LocalUndo, NoWayBack>> {
    let times = Times { passed_at: wall_clock(), failed_at: wall_clock(), ..Times::default() };
    let investigation = Arc::new(changes.investigation(facts, times).await?);
    let plan = |states: Vec<ServiceNow>| {
        let (investigation, request) = (investigation.clone(), request.clone());
        let planning = run_blocking(move || {
            let Investigation { store, services, .. } = &*investigation;
            let on_host = &|all: &[Undo]| contract::plan_all(store, all);
            investigation.record(&Lookup(store, services), &states).local_undo(&request, on_host)
        });
        async { planning.await.map_err(HostError::from) }
    };
    // The record may not have their latest loads yet.
    let (planned, mut states) = (plan(Vec::new()).await?, Vec::new());
    for name in planned.as_ref().map_or(&[][..], |it| &it.preview.loads) {
        states.extend(investigation.look_at(facts, name).await);
    }
    if states.is_empty() { Ok(planned) } else { plan(states).await }
}

/// Puts the present files into the record.
pub async fn record_now(changes: &Changes, facts: &Facts) -> HostResult<()> {
    changes.scan(facts, true).await.map(drop)
}

/// Saves both versions of each path in a folder with this name, and returns that.
pub async fn keep_versions_as(
    changes: &Changes,
    name: String,
    all: &[Undo],
) -> HostResult<PathBuf> {
    changes.keep_versions_as(name, all).await
}
