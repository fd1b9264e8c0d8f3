//! Notification routing and escalation: which notifiers report an incident, and which ones repeat
//! or take over while no one acknowledges it.

use crate::{
    Ledger,
    apply::hold_notifications,
    documents::DocumentStore,
    hold_back::HoldBack,
    incident::{Fact, Incident, Notice, NotificationKind},
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::{Channel, Notifier, Runbook, Severity, Step};
use protocol_types::{
    feature::Feature,
    id::{IncidentId, Labels, Name},
    refusal::Refusal,
    time::Timestamp,
};
use std::collections::BTreeSet;

/// The maximum number of notifications per notifier and incident. It keeps incidents small that no
/// one looks at for months.
pub const CALLS_MAX: usize = 200;

impl Incident {
    pub fn is_acknowledged(&self) -> bool {
        self.timeline.iter().any(|line| matches!(line.fact, Fact::Acknowledged(_)))
    }
}

impl Ledger {
    /// Whether the notifications of this incident name the ID of the mesh. Those of an older
    /// incident don't, so that its end still resolves the alert that an older release has opened.
    pub const fn has_unique_key(&self, incident: IncidentId) -> bool {
        self.has(Feature::SnapshotOfFormat6) && incident.0 > self.format_6_index
    }

    /// Resolves the name of a notifier. A route is replaced by the notifiers that it selects for
    /// this incident.
    pub fn routed(&self, name: &Name, incident: &Incident) -> BTreeSet<Name> {
        let labels = self.roster.labels_of(incident);
        self.documents.routed(name, &labels, incident.severity, incident.plan.as_ref())
    }

    /// The notifications to repeat or escalate while no one acknowledges the incident, and when
    /// they are due. Includes those that have to report now, at `now`, that a repair is on hold.
    pub fn calls_to_come(&self, incident: &Incident, now: Timestamp) -> Vec<(Name, Timestamp)> {
        if incident.state.is_over()
            || incident.is_acknowledged()
            || (self.brake.is_some() && incident.trigger.is_silence())
            || self.check_line(incident).is_err()
        {
            return Vec::new();
        }
        let calls = |name: &Name| {
            let calls =
                incident.notices.iter().filter(|notice| notice.news == NotificationKind::Called);
            let name = name.clone();
            calls.filter(move |notice| notice.notifier == name)
        };
        let called: BTreeSet<&Name> = incident
            .notices
            .iter()
            .filter(|notice| notice.news == NotificationKind::Called)
            .map(|notice| &notice.notifier)
            .collect();
        let mut to_come = Vec::new();
        for name in &called {
            let Some(notifier) = self.documents.notifier(name) else { continue };
            let latest = calls(name).next_back().and_then(|notice| notice.done.as_ref());
            if let (Some(every), Some((at, ..))) = (notifier.policy.repeat, latest)
                && calls(name).count() < CALLS_MAX
            {
                to_come.push(((*name).clone(), at.plus(every)));
            }
            if let (Some(escalate), Some(first)) = (&notifier.policy.escalate, calls(name).next()) {
                let due = notified_by(notifier, first, incident.severity).plus(escalate.after);
                let others = self.routed(&escalate.to, incident);
                let others = others.into_iter().filter(|other| !called.contains(other));
                to_come.extend(others.map(|other| (other, due)));
            }
        }
        let of_hold = hold_notifications::recipients_of_hold(self, incident, now);
        to_come.extend(of_hold.into_iter().map(|name| (name, now)));
        if !to_come.is_empty() && HoldBack::Silence.permits(self, incident, now).is_err() {
            to_come.clear();
        }
        to_come
    }
}

/// The notifiers for an incident as a whole: those that its runbook names. If it names none,
/// all routes are used. If there are no routes, all notifiers are used.
pub(crate) fn recipients(ledger: &Ledger, id: IncidentId) -> BTreeSet<Name> {
    ledger.incidents.all.get(&id).map(|it| recipients_of(ledger, it)).unwrap_or_default()
}

pub(crate) fn recipients_of(ledger: &Ledger, incident: &Incident) -> BTreeSet<Name> {
    let steps = incident.plan.iter().flat_map(|plan| &plan.steps);
    let mut named: Vec<&Name> = steps.filter_map(Step::tells).collect();
    if named.is_empty() {
        named = ledger.documents.for_all_problems();
    }
    named.into_iter().flat_map(|name| ledger.routed(name, incident)).collect()
}

/// The notifiers that report successful repairs and have no other notification about this
/// incident.
pub(crate) fn recipients_of_repair(ledger: &Ledger, incident: &Incident) -> BTreeSet<Name> {
    let hears = |name: &Name| {
        let own = incident.notices.iter().filter(|notice| notice.notifier == *name);
        own.into_iter().any(|notice| match &notice.done {
            Some((_, delivered, _)) => delivered.may_be(),
            None => true,
        })
    };
    // PagerDuty is only for events that need a person.
    let takes = |name: &Name| {
        let notifier = ledger.documents.notifier(name);
        notifier.is_some_and(|known| !matches!(known.channel, Channel::PagerDuty { .. }))
    };
    let wanted = ledger.documents.notifiers().filter(|notifier| notifier.policy.repairs);
    let ways = wanted.flat_map(|notifier| ledger.routed(&notifier.name, incident));
    // These people would have been asked.
    let spared = crate::standing_approvals::rules::used_approval(ledger, incident)
        .map(|_| recipients_of(ledger, incident));
    ways.chain(spared.into_iter().flatten()).filter(|name| takes(name) && !hears(name)).collect()
}

/// Repeats a notification, escalates it to another notifier, or reports that the repair is on
/// hold.
pub(crate) fn call_again(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    name: &Name,
) -> Outcome {
    let incident = ledger.incidents.known(id)?;
    let due = ledger.calls_to_come(incident, context.at);
    if !due.iter().any(|(due, at)| due == name && *at <= context.at) {
        let why = format!("notifier \"{name}\" is not due to notify people about it now");
        return Err(Refusal::WrongState { incident: id, why });
    }
    let incident = ledger.incidents.still_open(id)?;
    incident.give_notice(context.at, name.clone(), NotificationKind::Called);
    incident.note(context.at, context.by, Fact::Called(name.clone()));
    Ok(Effect::Done)
}

impl DocumentStore {
    /// The notifiers for a problem for which no runbook names one: all routes, or all notifiers if
    /// there are no routes.
    pub(crate) fn for_all_problems(&self) -> Vec<&Name> {
        let is_route = |notifier: &&Notifier| !notifier.is_a_way();
        let routes: Vec<&Name> =
            self.notifiers().filter(is_route).map(|route| &route.name).collect();
        if routes.is_empty() {
            return self.notifiers().map(|notifier| &notifier.name).collect();
        }
        routes
    }

    /// The notifiers for a critical problem of the mesh itself, seen by a host with these labels.
    pub fn for_the_mesh(&self, labels: &Labels) -> BTreeSet<Name> {
        let names = self.for_all_problems().into_iter();
        names.flat_map(|name| self.routed(name, labels, Severity::Critical, None)).collect()
    }

    pub(crate) fn routed(
        &self,
        name: &Name,
        labels: &Labels,
        severity: Severity,
        plan: Option<&Runbook>,
    ) -> BTreeSet<Name> {
        let Some(Notifier { channel: Channel::Route(routes), .. }) = self.notifier(name) else {
            return BTreeSet::from([name.clone()]);
        };
        let fits = routes.iter().find(|route| route.fits(labels, severity, plan));
        fits.into_iter().flat_map(|route| &route.notify).cloned().collect()
    }

    /// The notifiers that do not report the end of an incident.
    pub(crate) fn without_recovery(&self) -> BTreeSet<Name> {
        let notifiers = self.notifiers().filter(|notifier| !notifier.policy.recovery);
        notifiers.map(|notifier| notifier.name.clone()).collect()
    }

    /// Whether a notification may already have been sent, because its time has come.
    pub(crate) fn may_be_out(&self, notice: &Notice, incident: &Incident, at: Timestamp) -> bool {
        let notifier = self.notifier(&notice.notifier);
        notifier.is_some_and(|known| notified_by(known, notice, incident.severity) <= at)
    }
}

/// When a notification was sent, or should have been. Quiet hours postpone it.
fn notified_by(notifier: &Notifier, notice: &Notice, severity: Severity) -> Timestamp {
    if let Some((at, ..)) = &notice.done {
        return *at;
    }
    notifier.policy.quiet_until(severity, notice.due_at).unwrap_or(notice.due_at)
}

pub(crate) fn notify_people(
    incident: &mut Incident,
    context: &Context,
    reported: &BTreeSet<Name>,
    news: NotificationKind,
) {
    for notifier in reported {
        incident.give_notice(context.at, notifier.clone(), news);
        incident.note(context.at, context.by, Fact::Called(notifier.clone()));
    }
}
