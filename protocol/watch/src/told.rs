//! The causes that people were told. An approval refers to them, also after a restart of the agent.

use crate::Explanation;
use protocol_changes::{Basis, Diagnosis};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const INCIDENTS_MAX: usize = 50;
const CAUSES_MAX: usize = 200;

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Told {
    /// By the number of the incident.
    explanations: BTreeMap<u64, Explanation>,
    /// The best findings of each incident, with their weight.
    causes: BTreeMap<u64, ((bool, bool), Diagnosis)>,
}

impl Told {
    pub(crate) fn is_empty(&self) -> bool {
        self.explanations.is_empty()
    }

    pub fn explanation(&self, incident: u64) -> Option<Explanation> {
        self.explanations.get(&incident).cloned()
    }

    /// An incident keeps these after its end. The latest findings may be those of a host that was just repaired.
    pub fn cause(&self, incident: u64) -> Option<Diagnosis> {
        self.causes.get(&incident).map(|it| it.1.clone())
    }

    /// Its undo has helped, so no other findings can replace these.
    pub(crate) fn confirm(&mut self, incident: u64) {
        if let Some(latest) = self.explanation(incident).filter(|it| !it.undo.is_empty()) {
            self.causes.insert(incident, ((true, true), latest.diagnosis));
        }
    }

    /// Returns whether the diagnosis has changed.
    pub(crate) fn explain(&mut self, incident: u64, explanation: &Explanation) -> bool {
        let new = &explanation.diagnosis;
        let weight = (explanation.basis == Basis::Proof, !new.differences.is_empty());
        // Among equals, the first one is that of the outage, and not that of its repair.
        let is_better = |(known, old): &(_, Diagnosis)| {
            weight > *known || (weight == *known && new.differences == old.differences)
        };
        if self.causes.get(&incident).is_none_or(is_better) {
            self.causes.insert(incident, (weight, new.clone()));
        }
        if self.causes.len() > CAUSES_MAX {
            self.causes.pop_first();
        }
        // Only the diagnosis is redacted.
        let kept = Explanation { symptoms: String::new(), ..explanation.clone() };
        let known = self.explanations.insert(incident, kept);
        if self.explanations.len() > INCIDENTS_MAX {
            self.explanations.pop_first();
        }
        known.is_none_or(|known| known.diagnosis != explanation.diagnosis)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_changes::Difference;

    fn found(basis: Basis, text: &str, files: &[&str]) -> Explanation {
        let difference = |it: &&str| Difference { title: (*it).to_owned(), ..Default::default() };
        let differences = files.iter().map(difference).collect();
        let diagnosis = Diagnosis { cause: text.to_owned(), differences, ..Default::default() };
        Explanation { basis, diagnosis, ..Default::default() }
    }

    #[test]
    fn incident_keeps_its_cause_when_the_repaired_host_is_searched_again() {
        let (mut told, by_time) = (Told::default(), Basis::Time(Default::default()));
        for one in [
            found(by_time, "maybe the edit", &["shop.conf"]),
            found(Basis::Proof, "port 8001", &["shop.conf"]),
            found(Basis::Proof, "port 8001 refuses", &["shop.conf"]),
            found(Basis::Proof, "the way back", &["shop.conf again"]),
            found(by_time, "an innocent edit", &["blog.conf"]),
            found(Basis::Nothing, "no recent change", &[]),
        ] {
            told.explain(7, &one);
        }
        let stored = serde_json::to_string(&told).unwrap();
        let mut told: Told = serde_json::from_str(&stored).unwrap();
        assert_eq!(told.cause(7).unwrap().cause, "port 8001 refuses");
        assert_eq!(told.explanation(7).unwrap().diagnosis.cause, "no recent change");
        let undo = vec![serde_json::from_str(r#"{ "path": "/etc/wiki.conf" }"#).unwrap()];
        told.explain(7, &Explanation { undo, ..found(by_time, "the undone edit", &["wiki.conf"]) });
        told.confirm(7);
        told.explain(7, &found(Basis::Proof, "the way back", &["wiki.conf again"]));
        assert_eq!(told.cause(7).unwrap().cause, "the undone edit");
    }
}
