//! Applies records about alerts from external systems.

use crate::{
    Ledger,
    alerts::{Alerts, Firing, REPORTED_WITHIN},
    apply::severity,
    incident::{Fact, Incident},
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::Probe;
use protocol_types::{
    alert::{Alert, AlertEvent, AlertId},
    id::IncidentId,
    refusal::Refusal,
};

impl Ledger {
    pub const fn alerts(&self) -> &Alerts {
        &self.alerts
    }
}

/// An operator clears an alert that its senders do not clear. If a sender reports the alert
/// again, it is active again.
pub(crate) fn end_alert(
    ledger: &mut Ledger,
    context: &Context,
    id: AlertId,
    operator: &str,
    reason: &str,
) -> Outcome {
    let fires = |firing: &Firing| firing.fires_at(context.at);
    if !ledger.alerts.firing.get(&id).is_some_and(fires) {
        return Err(Refusal::UnknownAlert { alert: id });
    }
    let Some(Firing { alert, .. }) = ledger.alerts.firing.remove(&id) else {
        return Err(Refusal::UnknownAlert { alert: id });
    };
    let by_it: Vec<IncidentId> = ledger
        .incidents
        .open_incidents()
        .filter(|incident| is_about(ledger, &alert, incident))
        .map(|incident| incident.id)
        .collect();
    for one in by_it {
        let fact = Fact::AlertEnded(id, operator.to_owned(), reason.to_owned());
        ledger.incidents.still_open(one)?.note(context.at, context.by, fact);
    }
    Ok(Effect::Done)
}

/// Whether this alert makes the incident's check fail.
fn is_about(ledger: &Ledger, alert: &Alert, incident: &Incident) -> bool {
    let check = incident.trigger.check().and_then(|check| ledger.documents.check(check));
    let Some(Probe::Alert(probe)) = check.map(|check| &check.probe) else { return false };
    let mut hosts = ledger.roster.hosts();
    hosts.any(|(peer, member)| peer == incident.peer && ledger.alert_fits(probe, alert, member))
}

/// Applies alert events that a peer forwards: all of them, or none.
pub(crate) fn apply_alert_events(
    ledger: &mut Ledger,
    context: &Context,
    words: &[AlertEvent],
) -> Outcome {
    ledger.roster.known(context.by)?;
    ledger.alerts.take_all(words, Some(REPORTED_WITHIN), context.at)?;
    severity::weigh_again(ledger, words, context.at);
    Ok(Effect::Done)
}
