//! The severity, the owner and the labels of an incident.
//!
//! Alerts and jobs can carry a label with their severity. It is read when the incident is opened,
//! and stored with it. So the notification about the end has the same severity as the first one,
//! even if the alert is gone by then. A worse alert of the same check raises the severity. Nothing
//! lowers it. A severity in a runbook or check wins over all labels, because operators signed it.

use super::notification_routing;
use crate::{
    Ledger,
    documents::DocumentStore,
    incident::{Incident, NotificationKind},
    members::Roster,
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::{
    AlertProbe, Probe, Runbook, Severity,
    selector::{HOST_LABEL, NAME_HIDDEN_LABEL},
};
use protocol_records::{Trigger, Unhandled};
use protocol_types::{
    alert::{Alert, AlertEvent},
    feature::Feature,
    id::{IncidentId, Labels, Name, PeerId},
    member::Member,
    refusal::Refusal,
    time::Timestamp,
};
use std::collections::BTreeSet;

/// The severity in the runbook, or else in the check. A ladder has several checks: the highest
/// severity counts, and only if all of them have one.
pub(crate) fn declared_severity(
    ledger: &Ledger,
    peer: PeerId,
    trigger: &Trigger,
    plan: Option<&Runbook>,
) -> Option<Severity> {
    plan.and_then(|plan| plan.severity).or_else(|| {
        let all = trigger.checks(peer).map(|(peer, name)| ledger.check_for(peer, name)?.severity);
        all.collect::<Option<Vec<_>>>()?.into_iter().max()
    })
}

/// The owner of the runbook, or else of the first check that has one.
pub(crate) fn declared_owner(
    ledger: &Ledger,
    peer: PeerId,
    trigger: &Trigger,
    plan: Option<&Runbook>,
) -> Option<String> {
    plan.and_then(|plan| plan.owner.clone()).or_else(|| {
        trigger.checks(peer).find_map(|(peer, name)| ledger.check_for(peer, name)?.owner.clone())
    })
}

/// Returns the severity of a trigger, and its source labels: those of its job, or those that
/// all its alerts share.
pub(crate) fn severity_of(
    ledger: &Ledger,
    member: &Member,
    trigger: &Trigger,
    at: Timestamp,
) -> (Severity, Labels) {
    let usual = trigger.properties().severity;
    if let Trigger::Unhandled { problem: Unhandled::Alert(id), .. } = trigger
        && let Some(firing) = ledger.alerts.firing.get(id)
    {
        return (severity_of_alert(&firing.alert), firing.alert.labels.clone());
    }
    if let Some(job) = trigger.job() {
        let labels = ledger.job_store.named(job).map(|job| job.labels.clone());
        let labels = labels.unwrap_or_default();
        return (Severity::of_labels(&labels).unwrap_or(usual), labels);
    }
    let Some(probe) = trigger.check().and_then(|check| ledger.documents.probe_of_alerts(check))
    else {
        return (usual, Labels::new());
    };
    let all = ledger.alerts.firing(at).map(|(_, firing)| &firing.alert);
    let alerts: Vec<&Alert> = all.filter(|alert| ledger.alert_fits(probe, alert, member)).collect();
    let Some((first, others)) = alerts.split_first() else { return (usual, Labels::new()) };
    let mut labels = first.labels.clone();
    labels.retain(|key, value| others.iter().all(|other| other.labels.get(key) == Some(value)));
    let is_check = matches!(trigger, Trigger::Check { .. });
    let severity = alerts.iter().map(|alert| severity_of_alert(alert)).max().filter(|_| is_check);
    (severity.unwrap_or(usual), labels)
}

/// Raises the severity of open incidents if a new alert is worse.
pub(crate) fn weigh_again(ledger: &mut Ledger, words: &[AlertEvent], at: Timestamp) {
    let fires = |alert: &&Alert| ledger.alerts.fires(alert.id(), at);
    let told = words.iter().filter_map(|word| match word {
        AlertEvent::Fires(alert) => Some(alert),
        AlertEvent::Ended { .. } => None,
    });
    let Some(worst) = told.clone().map(severity_of_alert).max() else { return };
    let mut worse: Vec<(IncidentId, Severity)> = Vec::new();
    // There is rarely such an incident, because most alerts of a check have the same severity.
    for incident in ledger.incidents.open_incidents().filter(|incident| incident.severity < worst) {
        let Trigger::Check { check, .. } = &incident.trigger else { continue };
        let Some(probe) = ledger.documents.probe_of_alerts(check) else { continue };
        let Some(member) = ledger.roster.current_or_former(incident.peer) else { continue };
        let plan = incident.plan.as_ref();
        if declared_severity(ledger, incident.peer, &incident.trigger, plan).is_some() {
            continue;
        }
        let about =
            told.clone().filter(|alert| ledger.alert_fits(probe, alert, member)).filter(fires);
        let severity = about.map(severity_of_alert).max();
        worse.extend(severity.filter(|known| *known > incident.severity).map(|s| (incident.id, s)));
    }
    for (id, severity) in worse {
        if let Some(incident) = ledger.incidents.all.get_mut(&id) {
            incident.severity = severity;
        }
    }
}

/// Sets the severity by what visitors feel. People who have got a quiet message get a loud one if it has become worse.
pub(crate) fn rate(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    severity: Severity,
) -> Outcome {
    ledger.incidents.still_open(id)?;
    let incident = ledger.incidents.known(id)?;
    if !ledger.may_rate(incident, severity) {
        let why = "it can't get this severity".to_owned();
        return Err(Refusal::WrongState { incident: id, why });
    }
    ledger.incidents.still_open(id)?.severity = severity;
    let people = notification_routing::recipients(ledger, id);
    let incident = ledger.incidents.still_open(id)?;
    if !incident.notices.is_empty() && !incident.is_acknowledged() {
        let asks = incident.open_request().is_some();
        let news = if asks { NotificationKind::Asked } else { NotificationKind::Called };
        // A message that still waits will have the new severity.
        let waiting = BTreeSet::from_iter(incident.notices_due().map(|it| it.notifier.clone()));
        notification_routing::notify_people(incident, context, &(&people - &waiting), news);
    }
    Ok(Effect::Done)
}

impl Ledger {
    /// A severity in a document decides. After a message, nothing lowers it.
    pub fn may_rate(&self, incident: &Incident, severity: Severity) -> bool {
        self.has(Feature::Stories)
            && (severity > incident.severity
                || (severity < incident.severity && incident.notices.is_empty()))
            && declared_severity(self, incident.peer, &incident.trigger, incident.plan.as_ref())
                .is_none()
    }
}

impl Roster {
    /// The labels of an incident: those of its alerts or job, and the affected peer's own labels.
    /// The peer's own labels win, because external systems cannot set them. The owner of the
    /// incident wins over both.
    pub fn labels_of(&self, incident: &Incident) -> Labels {
        let mut labels = incident.source_labels.clone();
        if let Some(member) = self.current_or_former(incident.peer) {
            let (mut own, info) = (member.labels.clone(), member.info());
            // An alert or a job can name another host than the one that watches it.
            let is_name = own.get(HOST_LABEL).is_some_and(|it| it == info.name.as_str());
            if is_name && labels.contains_key(HOST_LABEL) && !info.labels.contains_key(HOST_LABEL) {
                own.retain(|key, _| key != HOST_LABEL && key != NAME_HIDDEN_LABEL);
            }
            labels.extend(own);
        }
        labels.extend(incident.owner.clone().map(|owner| ("owner".to_owned(), owner)));
        labels
    }
}

impl DocumentStore {
    fn probe_of_alerts(&self, check: &Name) -> Option<&AlertProbe> {
        if let Probe::Alert(probe) = &self.check(check)?.probe { Some(probe) } else { None }
    }
}

/// An alert without a severity label is as severe as a failing check.
fn severity_of_alert(alert: &Alert) -> Severity {
    Severity::of_labels(&alert.labels).unwrap_or(Severity::Critical)
}
