//! Finds out which services have a way back, also before the host watches them.

use crate::{Changes, fanotify::FileEvents, loads, scan::Walk, store::HISTORY};
use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    facts::{Facts, installed::PACKAGES},
};
use protocol_changes::{Coverage, History, Services, coverage_of};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::SystemTime,
};

/// A survey must fit into one answer.
const SERVICES_MAX: usize = 200;

#[derive(Debug, Default)]
pub(super) struct KnownCoverage {
    /// For each service whose packages are not kept, the reason.
    unkept: BTreeMap<String, String>,
    /// With the time of the stored history that it shows.
    latest: Option<(Option<SystemTime>, Vec<Coverage>)>,
}

impl KnownCoverage {
    pub(super) fn with_unkept(unkept: BTreeMap<String, String>) -> Self {
        Self { unkept, latest: None }
    }
}

fn of_all(history: &History, all: &Services, unkept: &BTreeMap<String, String>) -> Vec<Coverage> {
    let lacks_dpkg = (!Path::new(PACKAGES).exists()).then_some("the host has no dpkg");
    let one = |(name, service): (&String, _)| {
        coverage_of(history, (name, service), unkept.get(name).map(String::as_str).or(lacks_dpkg))
    };
    all.iter().take(SERVICES_MAX).map(one).collect()
}

/// Covers the services in the record. It doesn't wait for a scan.
pub async fn recorded_coverage(changes: &Changes) -> HostResult<Vec<Coverage>> {
    let (store, (unkept, latest)) = (changes.store.clone(), {
        let known = changes.coverage.lock();
        (known.unkept.clone(), known.latest.clone())
    });
    let read = run_blocking(move || {
        let saved_at = store.saved_at();
        latest
            .filter(|(made_from, _)| *made_from == saved_at)
            .unwrap_or_else(|| (saved_at, of_all(&store.load(HISTORY), &store.services(), &unkept)))
    });
    let latest = read.await?;
    Ok(changes.coverage.lock().latest.insert(latest).1.clone())
}

/// Also covers the running services that are not in the record yet. It stores nothing.
pub async fn expected_coverage(changes: &Changes, facts: &Facts) -> HostResult<Vec<Coverage>> {
    let mut all = recorded_coverage(changes).await?;
    let known = BTreeSet::from_iter(all.iter().map(|it| it.service.clone()));
    let private = changes.private.clone();
    let others = loads::examine_others(facts, &known, &private).await?;
    let walking = run_blocking(move || {
        let roots = others.values().flat_map(|it| it.roots.iter().cloned()).collect();
        let mut history = Walk::of(&roots, &private).outline();
        history.lacks_fanotify = FileEvents::open().is_err();
        of_all(&history, &others, &BTreeMap::new())
    });
    all.extend(walking.await?);
    all.truncate(SERVICES_MAX);
    Ok(all)
}
