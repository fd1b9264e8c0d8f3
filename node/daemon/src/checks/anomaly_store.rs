//! Stores the anomaly detection models: which values are usual for each check of this host. They
//! are kept in memory and saved regularly, so that a restart does not lose them.

use crate::storage::{saved_state, state_saver::StateSaver};
use node_agent::shared_agent::SharedAgent;
use node_probes::checks::CheckRun;
use parking_lot::{Mutex, MutexGuard};
use protocol::{
    anomaly::CheckModels,
    document::Check,
    types::{id::Name, time::Timestamp},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
    time::Duration,
};

pub(crate) const FILE: &str = "habits";

/// How often the models are saved. A power failure loses at most this much learning.
const EVERY: Duration = Duration::from_secs(300);

/// Loads the saved models. If they cannot be read, learning starts again.
pub(crate) fn load(data: &Path) -> SharedModels {
    SharedModels(Arc::new(Mutex::new(saved_state::load(data, FILE))))
}

pub(crate) async fn keep(saver: StateSaver, agent: SharedAgent, models: SharedModels) {
    let current = || {
        let checks: BTreeSet<Name> = {
            let agent = agent.lock();
            let checks = agent.ledger().documents().checks().flat_map(Check::variants);
            let asking = checks.filter(|check| check.unusual.is_some() || check.ahead.is_some());
            asking.map(|check| check.name.clone()).collect()
        };
        let mut check_models = models.lock();
        check_models.retain(&checks);
        (check_models.clone(), check_models.clone())
    };
    crate::storage::state_saver::keep(saver, FILE, EVERY, current).await;
}

/// Clones share the models.
#[derive(Clone)]
pub(crate) struct SharedModels(Arc<Mutex<CheckModels>>);

impl SharedModels {
    /// Locks the models. Hold the lock only briefly.
    pub(crate) fn lock(&self) -> MutexGuard<'_, CheckModels> {
        self.0.lock()
    }

    /// The ranges that are usual now, for the metrics whose models have learned enough.
    pub(crate) fn usual(&self, check: &Check, at: Timestamp) -> BTreeMap<String, (f64, f64)> {
        let models = self.lock();
        let ready = models
            .expectations(check, at)
            .into_iter()
            .filter_map(|(label, (_, now))| Some((label, now.filter(|now| now.ready)?)));
        ready.map(|(label, now)| (label.to_owned(), (now.low, now.high))).collect()
    }

    /// Adjusts the result of a check run according to the usual values, and learns from it.
    pub(crate) fn judge(&self, check: &Check, run: &mut CheckRun, at: Timestamp) {
        let judged = self.lock().judge(check, (run.verdict, &run.summary), &run.data, at);
        (run.verdict, run.summary) = judged;
    }
}
