//! Opens an incident about a notifier when one of its notifications fails for good.
//!
//! The people behind this notifier do not know what happened, so the other notifiers report the
//! failure. There is one incident per notifier, however many notifications fail. A failed
//! notification about such an incident opens no further one. Otherwise, a mesh without a working
//! notifier would open incidents forever.

use crate::{
    Ledger,
    apply::{
        incident_closing, incident_lifecycle,
        notification_routing::{self, notify_people},
    },
    incident::{Fact, Incident, NotificationKind},
    incident_store::IncidentStore,
    outcome::{Context, Effect, Outcome},
};
use protocol_records::{DeliveryStatus, Trigger};
use protocol_types::{
    feature::Feature,
    id::{IncidentId, Name},
    incident_state::IncidentState,
    refusal::Refusal,
};

impl IncidentStore {
    fn failure_of_notifier(&self, name: &Name) -> Option<IncidentId> {
        let about = |incident: &&Incident| matches!(&incident.trigger, Trigger::NotifierFailed { notifier, .. } if notifier == name);
        self.open_incidents().find(about).map(|incident| incident.id)
    }

    /// Checks that there is no open incident about this notifier yet.
    pub(crate) fn is_first_failure(&self, notifier: &Name) -> Result<(), Refusal> {
        match self.failure_of_notifier(notifier) {
            Some(incident) => Err(Refusal::AlreadyOpen { incident }),
            None => Ok(()),
        }
    }
}

/// Opens or resolves the incident about a notifier, depending on the result of a notification.
pub(crate) fn judge_notifier(
    ledger: &mut Ledger,
    context: &Context,
    (id, number): (IncidentId, u32),
    delivered: DeliveryStatus,
    detail: &str,
) {
    let Some(incident) = ledger.incidents.all.get(&id) else { return };
    let Some(notice) = incident.notices.iter().find(|notice| notice.number == number) else {
        return;
    };
    let notifier = notice.notifier.clone();
    if delivered == DeliveryStatus::Yes {
        let Some(undelivered) = ledger.incidents.failure_of_notifier(&notifier) else { return };
        let trigger = format!("notifier \"{notifier}\" delivered notification {number} of {id}");
        if let Some(incident) = ledger.incidents.all.get_mut(&undelivered) {
            incident.note(context.at, context.by, Fact::Resolved(trigger));
        }
        incident_closing::end(ledger, undelivered, context.at, IncidentState::Resolved);
        ledger.incidents.index_incident(undelivered);
        return;
    }
    // If the incident ended before the notification was sent, no one missed anything.
    let not_needed = (incident.state.is_over() && notice.news.is_call())
        || crate::overtaken::has_later_call(ledger, incident, notice);
    let about_telling = matches!(incident.trigger, Trigger::NotifierFailed { .. });
    if not_needed || about_telling || ledger.documents.notifier(&notifier).is_none() {
        return;
    }
    let (detail, since) = (detail.to_owned(), context.at);
    let trigger = Trigger::NotifierFailed { notifier, incident: id, detail, since };
    // Refused if there is already an open incident about this notifier.
    if let Ok(Effect::Opened(opened)) =
        incident_lifecycle::open(ledger, context, context.by, &trigger)
    {
        ledger.incidents.index_incident(opened);
    }
}

/// Reports a failed notifier through the other notifiers.
pub(crate) fn notify_through_others(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    failed: &Name,
) {
    let mut reported = notification_routing::recipients(ledger, id);
    reported.remove(failed);
    if reported.is_empty() {
        // If the routes select no other notifier, all remaining ones are used.
        let ways = ledger.documents.notifiers().filter(|other| other.is_a_way());
        reported = ways.map(|other| other.name.clone()).filter(|other| other != failed).collect();
    }
    let Some(incident) = ledger.incidents.all.get_mut(&id) else { return };
    incident.state = IncidentState::HandedOver;
    let reason = format!("notifier \"{failed}\" does not reach its recipients");
    incident.note(context.at, context.by, Fact::HandedOver(reason));
    notify_people(incident, context, &reported, NotificationKind::Called);
}

/// Records the result of a notification, even after the incident has ended. Everyone who may
/// know of the incident must also hear of its end.
pub(crate) fn notified(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    number: u32,
    delivered: DeliveryStatus,
    detail: &str,
) -> Outcome {
    let silent = ledger.documents.without_recovery();
    let was_missed = ledger.has(Feature::Stories) && detail == incident_closing::MISSED;
    let incident = ledger.incidents.known_mut(id)?;
    let due = incident.notices.iter_mut().find(|n| n.number == number && n.done.is_none());
    let Some(notice) = due else {
        return Err(Refusal::NoticeNotDue { incident: id, notice: number });
    };
    notice.done = Some((context.at, delivered, detail.to_owned()));
    let (notifier, news) = (notice.notifier.clone(), notice.news);
    incident.note(context.at, context.by, Fact::Notified(number));
    let called = news.is_call() && (delivered.may_be() || was_missed);
    let is_informed =
        incident.notices_due().any(|notice| notice.news.is_end() && notice.notifier == notifier);
    if incident.state.is_over() && called && !is_informed && !silent.contains(&notifier) {
        incident.tell_the_end(context.at, notifier);
    }
    judge_notifier(ledger, context, (id, number), delivered, detail);
    Ok(Effect::Done)
}
