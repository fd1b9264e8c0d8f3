//! An all-clear can wait for minutes. If its check fails again meanwhile, it is no longer true.

use crate::{
    Ledger,
    incident::{Incident, Notice, NotificationKind},
};
use protocol_records::{DeliveryStatus, Trigger};
use protocol_types::feature::Feature;

/// The later incidents about the same problem, if this is an all-clear.
pub fn later_failures<'a>(
    ledger: &'a Ledger,
    incident: &'a Incident,
    notice: &Notice,
) -> impl Iterator<Item = &'a Incident> + use<'a> {
    let is_all_clear =
        matches!(notice.news, NotificationKind::Resolved | NotificationKind::Repaired);
    let later =
        is_all_clear.then(|| ledger.incidents.all.range(incident.id..).rev()).into_iter().flatten();
    let later = later
        .map(|(_, it)| it)
        .take_while(|it| it.id != incident.id && Some(it.opened_at) >= incident.closed_at);
    later.filter(|it| it.peer == incident.peer && is_same_problem(&it.trigger, &incident.trigger))
}

fn is_same_problem(one: &Trigger, other: &Trigger) -> bool {
    match (one, other) {
        (Trigger::Check { check: one, .. }, Trigger::Check { check: other, .. })
        | (Trigger::Ladder { ladder: one, .. }, Trigger::Ladder { ladder: other, .. }) => {
            one == other
        }
        (Trigger::Job { job: one, .. }, Trigger::Job { job: other, .. }) => one == other,
        (Trigger::Silent { .. }, Trigger::Silent { .. }) => true,
        _ => false,
    }
}

/// Whether its notifier has reported such an incident, and so will report the end of that one.
pub fn has_later_call(ledger: &Ledger, incident: &Incident, notice: &Notice) -> bool {
    ledger.has(Feature::TrueMessages)
        && later_failures(ledger, incident, notice).flat_map(|it| &it.notices).any(|it| {
            it.news.is_call()
                && it.notifier == notice.notifier
                && matches!(it.done, Some((_, DeliveryStatus::Yes, _)))
        })
}
