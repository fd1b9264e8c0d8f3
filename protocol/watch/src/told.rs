//! The causes that people were told. An approval refers to them, also after a restart of the agent.

use crate::{Explanation, Inquiry, Watch};
use protocol_changes::{Basis, Diagnosis};
use protocol_story::Cause;
use protocol_types::{id::Name, report::SharedCause};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

const INCIDENTS_MAX: usize = 50;
const CAUSES_MAX: usize = 200;

/// An open page asks every few seconds.
const FRESH_FOR: Duration = Duration::from_secs(20);

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Told {
    /// By the number of the incident.
    explanations: BTreeMap<u64, Explanation>,
    /// The best findings of each incident, with their weight.
    causes: BTreeMap<u64, ((bool, bool), Diagnosis)>,
    /// When each incident was last searched.
    #[serde(skip)]
    pub(crate) searched_at: BTreeMap<u64, Duration>,
}

/// The findings that can spare a search when someone asks for a cause. Each only holds if the files of its undo are unchanged.
#[derive(Debug, Default)]
pub struct Recall {
    /// People have got these already.
    pub told: Option<Explanation>,
    /// From the latest run of the check.
    pub recent: Option<Explanation>,
}

impl Watch {
    pub fn recall(&self, incident: u64, check: Option<&Name>, now: Duration) -> Recall {
        // A disk still has to be searched.
        let is_complete =
            |it: &Inquiry| !matches!(it.found.shared_cause, Some(SharedCause::Disk(_)));
        let recent = check.and_then(|it| self.inquiry(it)).filter(is_complete);
        let recent = recent.filter(|it| now < it.found_at + FRESH_FOR).map(|it| it.found);
        let is_offered =
            check.and_then(|it| self.inquiry(it)).is_some_and(|it| it.found.relief.is_some())
                || recent.as_ref().is_some_and(Explanation::has_offer);
        let is_fresh =
            self.told().searched_at.get(&incident).is_some_and(|at| now < *at + FRESH_FOR);
        let told = self.told().explanation(incident).filter(|told| match told.has_offer() {
            // The leader asks as soon as the check has found something to offer.
            false => is_fresh && !is_offered,
            // The question must stay the same until a file changes, or its step has run.
            true => told.is_careful,
        });
        Recall { told, recent }
    }
}

impl Recall {
    /// If the search takes too long. Without its change, the question about an undo can't be answered.
    ///
    /// An outdated offer does no harm, because an undo first verifies that nothing has changed again.
    pub fn without_search(told: Option<Explanation>, recent: Option<Explanation>) -> Self {
        let is_enough = |told: &Explanation| {
            told.has_offer() || !recent.as_ref().is_some_and(Explanation::has_offer)
        };
        Self { told: told.filter(is_enough), recent }
    }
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

    pub(crate) fn forget_offer(&mut self, incident: u64) {
        self.explanations.remove(&incident);
    }

    /// Its undo has helped, so no other findings can replace these.
    pub(crate) fn confirm(&mut self, incident: u64) {
        if let Some(latest) = self.explanation(incident).filter(|it| !it.undo.is_empty()) {
            self.causes.insert(incident, ((true, true), latest.diagnosis));
        }
    }

    /// Returns whether the diagnosis has changed.
    pub(crate) fn explain(
        &mut self,
        incident: u64,
        explanation: &Explanation,
        now: Duration,
    ) -> bool {
        let new = &explanation.diagnosis;
        self.searched_at.retain(|_, at| now < *at + FRESH_FOR);
        self.searched_at.insert(incident, now);
        // The lines of a log that explain a long outage may be gone by now.
        let is_empty = new.findings.causes.iter().all(Cause::is_hint) && new.change.is_empty();
        if is_empty && self.explanations.get(&incident).is_some_and(|it| !it.has_offer()) {
            return false;
        }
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
        if self.explanations.len() >= INCIDENTS_MAX && !self.explanations.contains_key(&incident) {
            self.explanations.pop_first();
        }
        let known = self.explanations.insert(incident, explanation.clone());
        known.is_none_or(|known| known.diagnosis != explanation.diagnosis)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Input;
    use protocol_changes::Difference;
    use protocol_types::time::Now;

    fn found(basis: Basis, text: &str, files: &[&str]) -> Explanation {
        let difference = |it: &&str| Difference { title: (*it).to_owned(), ..Default::default() };
        let differences = files.iter().map(difference).collect();
        let findings = protocol_story::HostFindings::of(Cause::Text(text.to_owned()));
        let diagnosis = Diagnosis { findings, differences, ..Default::default() };
        Explanation { basis, diagnosis, ..Default::default() }
    }

    #[test]
    fn open_page_starts_no_search_and_an_empty_one_keeps_the_cause() {
        let (mut watch, check) = (Watch::default(), Name::parse("shop").unwrap());
        let tell = |watch: &mut Watch, input| {
            watch.handle(Now { wall: Default::default(), mono: Duration::ZERO }, input)
        };
        let told = |found: Explanation| Input::Told { incident: 7, found: found.into() };
        let cause = |watch: &Watch, now| Some(watch.recall(7, None, now).told?.diagnosis.text());
        tell(&mut watch, told(found(Basis::Proof, "port 8001", &[])));
        tell(&mut watch, told(Explanation::default()));
        assert_eq!(cause(&watch, FRESH_FOR / 2).as_deref(), Some("port 8001"));
        assert_eq!(cause(&watch, FRESH_FOR), None);
        tell(&mut watch, Input::StartFailed { check });
        assert_eq!(cause(&watch, Duration::ZERO), None);
        let undo = vec![serde_json::from_str(r#"{ "path": "/etc/wiki.conf" }"#).unwrap()];
        tell(
            &mut watch,
            told(Explanation { undo, is_careful: true, ..found(Basis::Proof, "edit", &[]) }),
        );
        assert_eq!(cause(&watch, FRESH_FOR * 100).as_deref(), Some("edit"));
        let check = Name::parse("shop").unwrap();
        tell(&mut watch, Input::OfferEnded { check, incident: 7 });
        assert_eq!(cause(&watch, Duration::ZERO), None);
    }

    #[test]
    fn long_incident_gets_its_findings_after_many_later_ones() {
        let mut told = Told::default();
        for incident in (2..100).chain([1]) {
            told.explain(incident, &found(Basis::Proof, "port 8001", &[]), Duration::ZERO);
        }
        assert!(told.explanation(1).is_some() && told.explanations.len() == INCIDENTS_MAX);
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
            told.explain(7, &one, Duration::ZERO);
        }
        let stored = serde_json::to_string(&told).unwrap();
        let mut told: Told = serde_json::from_str(&stored).unwrap();
        assert_eq!(told.cause(7).unwrap().text(), "port 8001 refuses");
        assert_eq!(told.explanation(7).unwrap().diagnosis.text(), "no recent change");
        let undo = vec![serde_json::from_str(r#"{ "path": "/etc/wiki.conf" }"#).unwrap()];
        told.explain(
            7,
            &Explanation { undo, ..found(by_time, "the undone edit", &["wiki.conf"]) },
            Duration::ZERO,
        );
        told.confirm(7);
        told.explain(7, &found(Basis::Proof, "the way back", &["wiki.conf again"]), Duration::ZERO);
        assert_eq!(told.cause(7).unwrap().text(), "the undone edit");
    }
}
