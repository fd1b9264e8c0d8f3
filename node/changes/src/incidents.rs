//! Remembers the reported causes of the failures of this host.

use crate::investigation::Explanation;

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const INCIDENTS_MAX: usize = 50;

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Incidents {
    /// By the number of the incident.
    explanations: BTreeMap<u64, Explanation>,
    #[serde(skip)]
    pub(super) is_changed: bool,
}

impl Incidents {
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
