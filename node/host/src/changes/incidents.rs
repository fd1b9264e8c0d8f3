//! Remembers the failures of this host: when each check has last passed, and the reported causes.

use super::investigation::Explanation;
use protocol::types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const CHECKS_MAX: usize = 4_096;
const INCIDENTS_MAX: usize = 50;

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Incidents {
    /// For each failing check, when it has last passed and when it has first failed.
    failures: BTreeMap<String, (Timestamp, Timestamp)>,
    /// By the number of the incident.
    explanations: BTreeMap<u64, Explanation>,
    #[serde(skip)]
    passes: BTreeMap<String, Timestamp>,
    #[serde(skip)]
    pub(super) is_changed: bool,
}

impl Incidents {
    pub(super) fn record_pass(&mut self, check: &str, now: Timestamp) {
        if self.passes.len() >= CHECKS_MAX {
            self.passes.clear();
        }
        self.passes.insert(check.to_owned(), now);
        self.is_changed |= self.failures.remove(check).is_some();
    }

    pub(super) fn correct_last_pass(&mut self, check: &str, at: Timestamp) {
        self.passes.entry(check.to_owned()).and_modify(|known| *known = at.min(*known));
    }

    /// Returns when the check has last passed, and when it has first failed.
    pub(super) fn record_failure(&mut self, check: &str, now: Timestamp) -> (Timestamp, Timestamp) {
        if self.failures.len() >= CHECKS_MAX {
            self.failures.clear();
        }
        self.is_changed |= !self.failures.contains_key(check);
        let passed_at = self.passes.get(check).copied().unwrap_or(now);
        *self.failures.entry(check.to_owned()).or_insert((passed_at, now))
    }

    pub(super) fn explanation(&self, incident: u64) -> Option<Explanation> {
        self.explanations.get(&incident).cloned()
    }

    pub(super) fn explain(&mut self, incident: u64, explanation: &Explanation) {
        let known = self.explanations.insert(incident, explanation.clone());
        self.is_changed |= known.is_none_or(|known| known.diagnosis != explanation.diagnosis);
        if self.explanations.len() > INCIDENTS_MAX {
            self.explanations.pop_first();
        }
    }
}
