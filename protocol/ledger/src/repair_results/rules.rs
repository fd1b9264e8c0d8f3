//! Records how repairs end, and finds those that recur.

use crate::{
    Ledger,
    apply::notification_routing,
    incident::{Fact, Incident, NotificationKind},
    recent_repairs::HOUR,
    repair_results::{RECURRING_AT, Series},
    standing_approvals::rules::used_approval,
};
use protocol_records::Trigger;
use protocol_types::feature::Feature;
use protocol_types::{
    id::{IncidentId, Name},
    recurrence::Recurrence,
    refusal::Refusal,
    time::Timestamp,
};
use std::{collections::BTreeMap, time::Duration};

/// A series of useless repairs is forgotten after this time. It is longer than the longest wait
/// that such a series causes.
const USELESS_KEPT: Duration = HOUR.saturating_mul(2);

/// Adds a repair to its series, and returns the new length. Drops the series that have ended.
fn extend<K: Ord>(all: &mut BTreeMap<K, Series>, key: K, at: Timestamp, gap: Duration) -> u32 {
    all.retain(|_, series| at.since(series.latest) < gap);
    let series = all.entry(key).or_insert(Series { length: 0, latest: at });
    *series = Series { length: series.length.saturating_add(1), latest: at };
    series.length
}

/// The runbook of an incident, unless an operator has ordered it.
fn own_repair(incident: &Incident) -> Option<Name> {
    let is_ordered = matches!(incident.trigger, Trigger::Operator { .. });
    incident.plan.as_ref().filter(|_| !is_ordered).map(|plan| plan.name.clone())
}

impl Incident {
    /// Whether the problem has outlasted the latest step, so that a person was asked or took over. A recovery may then
    /// be that person's work.
    pub fn went_to_a_person(&self) -> bool {
        let facts = self.timeline.iter().rev().map(|line| &line.fact);
        facts.take_while(|fact| !matches!(fact, Fact::Reported(_))).any(|fact| {
            matches!(
                fact,
                Fact::HandedOver(_)
                    | Fact::Denied(..)
                    | Fact::Held(Refusal::AwaitingApproval { .. })
            )
        })
    }
}

impl Ledger {
    /// The name under which the repairs of this incident recur. Each item of a check has its own.
    pub(crate) fn series_of(&self, incident: &Incident) -> Option<Name> {
        if self.has(Feature::Changes) { incident.runbook_and_item() } else { own_repair(incident) }
    }
}

/// Counts a repair that has helped, and warns people once if the host keeps needing it.
pub(crate) fn count_helpful(ledger: &mut Ledger, id: IncidentId, at: Timestamp) {
    let incident = ledger.incidents.all.get(&id).filter(|_| ledger.has(Feature::NoHiddenFailure));
    let Some((runbook, peer)) = incident.and_then(|one| Some((own_repair(one)?, one.peer))) else {
        return;
    };
    ledger.repair_results.useless.remove(&runbook);
    let is_exact = ledger.has(Feature::Changes);
    let incident = ledger.incidents.all.get(&id);
    if is_exact && incident.is_some_and(Incident::went_to_a_person) {
        return;
    }
    let series = incident.and_then(|one| ledger.series_of(one)).unwrap_or(runbook);
    let (is_known, is_approved) = (
        incident.is_some_and(Incident::has_notified),
        incident.is_some_and(|it| used_approval(ledger, it).is_some()),
    );
    let key = (series, peer);
    let is_hourly =
        extend(&mut ledger.repair_results.recurring, key.clone(), at, HOUR) == RECURRING_AT;
    let mut is_new = false;
    if ledger.has(Feature::Healing) {
        ledger.recurrences.retain(|_, it| it.count(at) > 0);
        let own = ledger.recurrences.entry(key).or_default();
        own.add(at);
        is_new = own.take_report() && !is_known;
    }
    // Each use of a standing approval is reported anyway.
    if is_approved || !(is_hourly || is_new) {
        return;
    }
    let notifiers = notification_routing::recipients(ledger, id);
    let Some(incident) = ledger.incidents.all.get_mut(&id) else { return };
    for notifier in notifiers {
        incident.give_notice(at, notifier, NotificationKind::Recurring);
    }
}

/// The recent repairs that are like the one of this incident.
pub fn recurrence_of<'a>(ledger: &'a Ledger, incident: &Incident) -> Option<&'a Recurrence> {
    ledger.recurrences.get(&(ledger.series_of(incident)?, incident.peer))
}

/// Counts an incident that was just handed over, if all its steps were tried.
pub(crate) fn count_useless(ledger: &mut Ledger, id: IncidentId, at: Timestamp) {
    let incident = ledger.incidents.all.get(&id).filter(|_| ledger.has(Feature::OneAtATime));
    let tried = incident.filter(|one| !one.attempts.is_empty() && one.next_step().is_none());
    if let Some(runbook) = tried.and_then(own_repair) {
        extend(&mut ledger.repair_results.useless, runbook, at, USELESS_KEPT);
    }
}
