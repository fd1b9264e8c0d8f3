//! Tries the start of a crashed service again, while a person is asked about the next step.
//!
//! Most starts fail because something else is down, such as a database. The question stays open
//! meanwhile, and is not sent again. If a change makes the start fail, people are told once and not asked,
//! and the tries go on too.

use crate::{
    Ledger,
    incident::{Fact, Incident},
};
use protocol_types::feature::Feature;
use protocol_types::{incident_state::IncidentState, outcome::Outcome, time::Timestamp};
use std::time::Duration;

const FIRST_WAIT: Duration = Duration::from_secs(15);
const WAIT_MAX: Duration = Duration::from_secs(900);

/// They cover about six hours. Each one stays in the incident, with its output.
pub(super) const TRIES_MAX: u32 = 30;

/// The wait before the next start, if so many have followed the first one.
pub fn wait_after_failed_starts(retries: u32) -> Duration {
    FIRST_WAIT.saturating_mul(1 << retries.min(16)).min(WAIT_MAX)
}

impl Ledger {
    /// When the first step may run again, if that is `hearten repair` and has not helped. The wait doubles each
    /// time, unless something that the service may need `has_recovered`.
    pub fn next_start_at(&self, incident: &Incident, has_recovered: bool) -> Option<Timestamp> {
        let last = incident.last_attempt()?;
        // A service can also end some seconds after a good start.
        let has_failed = last.step == 0
            && matches!(last.outcome(), Some(Outcome::Failed | Outcome::Succeeded))
            && incident.step(0).is_some_and(|it| it.is_built_in_repair() || it.has_start_program());
        // A limit can hold the incident too, and then takes the place of the question in `held`.
        let waits = incident.state == IncidentState::Waiting
            && incident.asked.is_some_and(|asked| asked.step == incident.next_step_index)
            && (1..incident.next_step_index)
                .all(|place| incident.step(place).is_some_and(|it| it.is_undo()))
            && incident.next_step_index > 0
            && incident.approved.is_empty();
        let waits = waits
            || (incident.state == IncidentState::HandedOver
                && self.check_brake(incident).is_ok()
                && self.has_skipped_start(incident));
        let is_possible = self.has(Feature::Services)
            && incident.ladder().is_none()
            && incident.restarts < TRIES_MAX;
        let wait = wait_after_failed_starts(if has_recovered { 0 } else { incident.restarts });
        (has_failed && waits && is_possible).then_some(last.ended_at?.plus(wait))
    }

    /// Whether the last step, which asks for a start, was skipped after the latest try. No other step has run.
    pub(crate) fn has_skipped_start(&self, incident: &Incident) -> bool {
        let facts = incident.timeline.iter().rev().map(|line| &line.fact);
        let mut latest = facts.take_while(|it| !matches!(it, Fact::Assigned(_) | Fact::Restarted));
        // A second one has another reason, such as the recovery of the mesh.
        let handovers = latest.clone().filter(|it| matches!(it, Fact::HandedOver(_))).count();
        let is_last_start = |place: u32| {
            incident.step(place).is_some_and(|it| self.may_skip_start(it))
                && incident.step(place + 1).is_none()
        };
        incident.attempts.iter().all(|it| it.step == 0)
            && incident.approved.is_empty()
            && !incident.timeline.iter().any(|line| matches!(line.fact, Fact::Denied(..)))
            && handovers <= 1
            && latest.any(|it| matches!(it, Fact::Skipped(place, _) if is_last_start(*place)))
    }

    /// Whether this step only asks for a start that a recipe has declined.
    pub fn may_skip_start(&self, step: &protocol_documents::Step) -> bool {
        self.has(Feature::Releases)
            && step.is_built_in_repair()
            && !step.is_undo()
            && step.approve.is_some()
    }
}

impl Incident {
    /// Whether the question about the next step is from before the latest try of the start.
    pub fn has_earlier_question(&self) -> bool {
        self.restarts > 0
            && self.ladder().is_none()
            && self.asked.is_some_and(|asked| asked.step == self.next_step_index)
    }
}
