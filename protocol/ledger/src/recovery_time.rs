//! How long a step has to take effect.

use crate::{Ledger, incident::Incident};
use protocol_documents::Probe;
use protocol_types::{
    feature::Feature,
    outcome::{Outcome, Part},
};
use std::time::Duration;

/// By default, Prometheus scrapes and evaluates once a minute, and Alertmanager sends an end up to five minutes later.
const ALERT_ENDS_WITHIN: Duration = Duration::from_secs(7 * 60 + 30);

impl Ledger {
    /// How long the trigger is checked after the last attempt, before the next step runs.
    pub fn settle_after(&self, incident: &Incident) -> Duration {
        let Some(attempt) = incident.last_attempt() else { return Duration::ZERO };
        // An undo only restores the state from before the step.
        let outcome = attempt.outcome().filter(|_| attempt.part != Part::Undo);
        let time = |step| self.settle_of(step, outcome.unwrap_or(Outcome::Unknown));
        incident.step(attempt.step).map_or(Duration::ZERO, time)
    }

    /// Unless it has `settle`, a successful step also waits for the sender of its alert.
    pub fn time_to_recover(&self, incident: &Incident) -> Duration {
        let usual = self.settle_after(incident);
        let awaits_sender = || {
            let (last, member) = (incident.last_attempt()?, self.roster.member(incident.peer)?);
            let Probe::Alert(probe) =
                &self.check_for(incident.peer, incident.trigger.check()?)?.probe
            else {
                return None;
            };
            let mut alerts = self.alerts().firing(last.assigned_at).map(|(_, it)| &it.alert);
            // It also holds once the alert has ended, because the check passes a moment later.
            Some(
                incident.step(last.step)?.settle.is_none()
                    && !incident.source_labels.is_empty()
                    && !alerts.any(|it| it.ends_at.is_some() && self.alert_fits(probe, it, member)),
            )
        };
        let waits =
            self.has(Feature::DailyUse) && !usual.is_zero() && awaits_sender() == Some(true);
        if waits { ALERT_ENDS_WITHIN } else { usual }
    }
}
