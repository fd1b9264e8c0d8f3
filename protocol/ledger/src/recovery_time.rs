//! How long a step has to take effect.

use crate::{Ledger, incident::Incident};
use protocol_documents::spec::ProbeSpec;
use protocol_types::feature::Feature;
use std::time::Duration;

/// By default, Prometheus scrapes and evaluates once a minute, and Alertmanager sends an end up to five minutes later.
const ALERT_ENDS_WITHIN: Duration = Duration::from_secs(7 * 60 + 30);

impl Ledger {
    /// Unless it has `settle`, a successful step also waits for the sender of its alert.
    pub fn time_to_recover(&self, incident: &Incident) -> Duration {
        let usual = incident.time_to_recover(self.format());
        let awaits_sender = || {
            let (last, member) = (incident.last_attempt()?, self.roster.member(incident.peer)?);
            let ProbeSpec::Alert(probe) =
                &self.check_spec_for(incident.peer, incident.trigger.check()?)?.probe
            else {
                return None;
            };
            let mut alerts = self.alerts().firing(last.assigned_at).map(|(_, it)| &it.alert);
            // It also holds once the alert has ended, because the check passes a moment later.
            Some(
                incident.step(last.step)?.settle.is_zero()
                    && !incident.source_labels.is_empty()
                    && !alerts.any(|it| it.ends_at.is_some() && self.alert_fits(probe, it, member)),
            )
        };
        let waits =
            self.has(Feature::DailyUse) && !usual.is_zero() && awaits_sender() == Some(true);
        if waits { ALERT_ENDS_WITHIN } else { usual }
    }
}
