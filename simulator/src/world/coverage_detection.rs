//! Detects the situations of [`crate::coverage`] during a run.

use super::state::World;
use crate::{coverage::CoverageGoal, invariants::invariant::is_stale};
use protocol::{
    ledger,
    record::{Entry, Position, Record, Trigger},
    types::{
        id::{IncidentId, PeerId},
        incident_state::IncidentState,
        outcome::Outcome,
        refusal::Refusal,
    },
};

impl World<'_> {
    /// Called just before an agent ends. Checks what it was doing.
    pub(super) fn see_the_end_of(&mut self, peer: PeerId) {
        if self.hosts[&peer].process.is_none() {
            return;
        }
        let truth = &self.raft.truth;
        let in_flight = || {
            truth.open_incidents().filter_map(|incident| Some((incident.id, incident.in_flight()?)))
        };
        let leads = self.raft.leader == Some(peer) && in_flight().next().is_some();
        let started = &self.hosts[&peer].disk.started;
        let after = in_flight()
            .any(|(id, attempt)| attempt.worker == peer && started.contains(&(id, attempt.number)));
        let within =
            self.writing.iter().any(|(writer, key)| writer.peer == peer && !started.contains(key));
        self.saw_if(CoverageGoal::LeaderDiedInARepair, leads);
        self.saw_if(CoverageGoal::WorkerDiedAfterTheStart, after);
        self.saw_if(CoverageGoal::WorkerDiedInTheWrite, within);
    }

    /// Called after an entry was committed and applied to the ledger.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few records are rare situations")]
    pub(super) fn see_committed(
        &mut self,
        position: Position,
        entry: &Entry,
        outcome: &ledger::outcome::Outcome,
    ) {
        self.saw_if(CoverageGoal::DecisionOfAnEarlierTerm, is_stale(position, entry));
        self.saw_if(
            CoverageGoal::BrakeEngaged,
            self.raft.truth.whole().expect("not a slice").brake().is_some(),
        );
        if outcome.is_err() {
            return;
        }
        match &entry.record {
            Record::Opened { trigger: Trigger::Silent { .. }, .. } => {
                self.saw_if(CoverageGoal::SilenceInAPartition, self.network.parts.is_some());
            }
            Record::Lost { .. } => self.saw(CoverageGoal::AttemptLost),
            Record::Streamed { batch } => self.see_batch(batch),
            Record::AlertEventsReceived { words } => self.see_words(words),
            Record::Reported { report, .. } => {
                self.saw_if(CoverageGoal::OutcomeUnknown, report.outcome == Outcome::Unknown);
                self.saw_if(CoverageGoal::WorkRefused, report.outcome == Outcome::Refused);
            }
            Record::Held { refusal, .. } => self.see_held(refusal),
            Record::Resolved { incident, .. } => {
                let untouched = self.is_untouched_silence(*incident);
                self.saw_if(CoverageGoal::SilenceCleared, untouched);
            }
            Record::Called { .. } | Record::HandedOver { .. } => {
                self.saw(CoverageGoal::PersonCalled)
            }
            Record::Assigned { incident, .. } => {
                let incidents = self.raft.truth.incidents();
                let without = incidents.get(incident).is_some_and(|known| {
                    let wanted = known.wants_evidence();
                    wanted && known.evidence.is_none()
                });
                self.saw_if(CoverageGoal::EvidenceMissing, without);
            }
            _ => {}
        }
    }

    fn see_held(&mut self, refusal: &Refusal) {
        match refusal.word() {
            "blast-radius" | "share" | "per-hour" | "min-healthy" | "zone" | "one-at-a-time"
            | "slowed-down" => {
                self.saw(CoverageGoal::HeldByALimit);
            }
            "cooldown" => self.saw(CoverageGoal::HeldByACoolDown),
            "frozen" => self.saw(CoverageGoal::HeldByAFreeze),
            _ => {}
        }
    }

    fn is_untouched_silence(&self, incident: IncidentId) -> bool {
        self.raft.truth.incidents().get(&incident).is_some_and(|known| {
            matches!(known.trigger, Trigger::Silent { .. })
                && known.state == IncidentState::Resolved
                && known.attempts.is_empty()
        })
    }
}
