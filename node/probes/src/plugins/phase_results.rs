//! Stores the answers of earlier plugin phases. The analysis gets the answer of the scan, and the
//! heal phase gets both.
//!
//! The answers are kept only in memory. After a restart, the agent first runs the check again,
//! which restores them.

use super::Answer;
use crate::plugins::phase::Phase;
use parking_lot::Mutex;
use protocol::types::id::Name;
use serde_json::{Map, Value};
use std::{collections::BTreeMap, sync::Arc};

/// The answers of earlier phases, by check. Clones share the same data.
#[derive(Debug, Clone, Default)]
pub struct Plugins(Arc<Mutex<Known>>);

type Known = BTreeMap<Name, BTreeMap<Phase, Answer>>;

impl Plugins {
    /// Stores an answer. If it is new, the answers of later phases are outdated and removed.
    pub(super) fn remember(&self, check: &Name, phase: Phase, answer: &Answer) {
        let mut known = self.0.lock();
        let phases = known.entry(check.clone()).or_default();
        // If a scan repeats its findings, the analysis is still valid.
        let same = phases.get(&phase).is_some_and(|before| before.findings == answer.findings);
        if !same {
            phases.retain(|other, _| *other < phase);
        }
        phases.insert(phase, answer.clone());
    }

    /// Removes all answers of a check, because its last scan failed.
    pub(super) fn forget(&self, check: &Name) {
        self.0.lock().remove(check);
    }

    /// Returns the latest answer of a phase.
    pub fn answer(&self, check: &Name, phase: Phase) -> Option<Answer> {
        let known = self.0.lock();
        known.get(check)?.get(&phase).cloned()
    }

    /// Returns the lines of all earlier phases.
    pub(super) fn earlier(&self, check: &Name, phase: Phase) -> Value {
        let known = self.0.lock();
        let phases = known.get(check).into_iter().flatten().filter(|(other, _)| **other < phase);
        let lines = |(phase, answer): (&Phase, &Answer)| {
            (phase.as_str().to_owned(), Value::Array(answer.lines.clone()))
        };
        Value::Object(phases.map(lines).collect::<Map<_, _>>())
    }
}
