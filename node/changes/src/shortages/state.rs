//! What the host remembers about its disks, its memory and its visitors. `shortages.json` has all but the visitors.

use super::disk_survey::Contents;
use crate::store::Store;
use node_disk::blocking::run_blocking;
use node_system::facts::service_memory::wall_clock;
use parking_lot::Mutex;
use protocol::{
    story::{Cause, HostFindings},
    types::time::Timestamp,
};
use protocol_changes::{Basis, Diagnosis};
use protocol_watch::{
    Explanation,
    shortage::{Gauge, Owner, ReliefPlan, Visitors},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

const FILE: &str = "shortages.json";
const SAVE_EVERY: Duration = Duration::from_secs(3_600);

/// When a survey is repeated: after so many percent of change, or at this age.
pub(super) type Freshness = (u64, Duration);
pub(super) const FRESH: Freshness = (1, Duration::from_secs(1_800));
pub(super) const ROUGH: Freshness = (5, FRESH.1);
pub(super) const NOW: Freshness = (0, Duration::ZERO);

#[derive(Debug)]
pub struct Shortages {
    pub(super) store: Store,
    pub(super) stored: Mutex<Stored>,
    /// The latest survey of each disk. One runs at a time.
    pub(super) contents: tokio::sync::Mutex<BTreeMap<String, Arc<Contents>>>,
    /// The disks whose runbook has a cleanup.
    pub(super) followed: Mutex<BTreeSet<String>>,
    pub(super) visitors: Mutex<Traffic>,
    /// Held during a cleanup.
    pub(super) freeing: tokio::sync::Mutex<()>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Stored {
    pub(super) disks: BTreeMap<String, Gauge>,
    pub(super) memory: Gauge,
    /// The logs whose approval still lasts, each with its disk and the end of that time.
    pub(super) cuts: Vec<(String, Owner, Timestamp)>,
    saved_at: Timestamp,
}

#[derive(Debug)]
pub(super) struct Traffic {
    pub(super) usual: Visitors,
    /// The addresses of all hosts.
    pub(super) mesh: BTreeSet<IpAddr>,
}

/// A check fails because of what is about to happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forecast {
    pub summary: String,
    /// It can wait for the morning.
    pub has_time: bool,
}

pub(super) fn explanation(cause: Option<String>, relief: Option<ReliefPlan>) -> Explanation {
    let basis = if cause.is_some() { Basis::Proof } else { Basis::Nothing };
    // Any other beginning is a name or a path.
    let cause = cause
        .map(|it| it.strip_prefix("the ").map_or_else(|| it.clone(), |rest| format!("The {rest}")));
    let findings = cause.map(|it| HostFindings::of(Cause::Shortage(it))).unwrap_or_default();
    let mut diagnosis = Diagnosis { findings, ..Diagnosis::default() };
    relief.iter().for_each(|it| it.add_to(&mut diagnosis));
    Explanation { diagnosis, relief, basis, is_careful: true, ..Explanation::default() }
}

impl Shortages {
    pub(crate) fn open(store: Store) -> Self {
        let (contents, followed, freeing) = Default::default();
        let visitors = Traffic { usual: Visitors::default(), mesh: BTreeSet::new() }.into();
        Self { stored: Mutex::new(store.load(FILE)), store, contents, followed, visitors, freeing }
    }

    /// A full disk can't take the file. A new agent then has less to compare with.
    pub(super) async fn save(&self, at_once: bool) {
        let now = wall_clock();
        let stored = {
            let mut stored = self.stored.lock();
            if !at_once && stored.saved_at <= now && now.since(stored.saved_at) < SAVE_EVERY {
                return;
            }
            stored.saved_at = now;
            stored.disks.retain(|_, it| !it.is_forgotten(now));
            stored.clone()
        };
        let store = self.store.clone();
        let saved = run_blocking(move || store.save(FILE, &stored)).await;
        if let Err(error) = saved.map_err(std::io::Error::other).flatten() {
            tracing::info!(%error, "the use of the disks and the memory can't be saved");
        }
    }
}
