//! The searches for causes and the trial that are under way. The watcher has the results of the searches.

use node_changes::{
    Explanation,
    trial::{Trial, Trials},
};
use protocol::types::{id::Name, service_status::ServiceStatus};
use std::{collections::BTreeMap, time::Instant};
use tokio::sync::Notify;

#[derive(Debug, Default)]
pub(crate) struct Investigated {
    /// The search for each check that has outlasted a run.
    pub(super) searches: parking_lot::Mutex<BTreeMap<Name, SlowSearch>>,
    /// Held during the investigation of an incident.
    pub(super) incident_turn: tokio::sync::Mutex<()>,
    /// Held while a client on another host gets its answer.
    pub(super) client_turn: tokio::sync::Mutex<()>,
    /// Since when each check of the memory is above its threshold.
    pub(super) peaks: parking_lot::Mutex<BTreeMap<Name, std::time::Duration>>,
    /// When each site with a flood has last failed.
    pub(super) flooded: parking_lot::Mutex<BTreeMap<Name, std::time::Duration>>,
}

/// With the state and the time of the run that it has outlasted.
type SlowSearch = (Option<ServiceStatus>, Instant, Search);
pub(super) type Search = tokio_util::task::AbortOnDropHandle<Result<Explanation, String>>;

#[derive(Debug)]
pub(crate) struct TrialState {
    pub(super) trials: parking_lot::Mutex<Trials>,
    /// Held while a trial begins, and while the state is written.
    pub(super) beginning: tokio::sync::Mutex<()>,
    pub(super) saving: tokio::sync::Mutex<()>,
    pub(super) has_begun: Notify,
}

impl TrialState {
    pub(crate) fn of(trials: Trials) -> Self {
        let (beginning, saving, has_begun) = Default::default();
        Self { trials: trials.into(), beginning, saving, has_begun }
    }

    /// Whether the checks must ask each service, although the trial has paused the host.
    pub(crate) fn needs_answers(&self) -> bool {
        self.open().is_some_and(|it| it.command.ended_at.is_some() && !it.was_paused)
    }

    pub(super) fn open(&self) -> Option<Trial> {
        self.trials.lock().open.clone()
    }
}
