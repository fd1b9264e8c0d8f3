//! Begins and ends holds.

use super::{HOLD_LASTS, PackageHold};
use crate::{
    Ledger,
    apply::notification_routing::{notify_people, recipients},
    incident::NotificationKind,
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::spec::guard::Guard;
use protocol_records::internal::BadPackages;
use protocol_types::{
    id::{IncidentId, Name},
    internal::shared_change::is_plain_package,
    refusal::Refusal,
    time::Timestamp,
};
use std::time::Duration;

/// For this long, a version gets no new hold, and the hold counts for the two limits below.
const REMEMBERED_FOR: Duration = Duration::from_secs(30 * 86_400);
const HOLDS_MAX: usize = 32;
const HOLDS_PER_HOST_MAX: usize = 6;

const PACKAGES_MAX: usize = 64;
const SERVICE_BYTES_MAX: usize = 256;

#[doc(hidden)]
impl Ledger {
    pub fn package_holds(&self, at: Timestamp) -> impl Iterator<Item = &PackageHold> {
        self.new.shared.holds.iter().filter(move |hold| at < hold.until)
    }

    /// The hold that this record would begin. `None` if it is refused.
    pub fn hold_for(&self, bad: &BadPackages, at: Timestamp) -> Option<PackageHold> {
        let incident = self.incidents.all.get(&IncidentId(bad.incident))?;
        self.guard_of(incident.peer, Guard::Updates)?;
        let known = || self.new.shared.holds.iter().filter(|it| is_remembered(it, at));
        let (mut packages, mut until) = (bad.packages.clone(), at.plus(HOLD_LASTS));
        packages.retain(|name, version| {
            let same = || known().filter(|it| it.packages.get(name) == Some(version));
            // A version can also break another service on another host. That doesn't prolong its hold.
            let is_news = is_plain_package(name, version)
                && same().all(|it| {
                    at < it.until && it.service != bad.service && it.peer != incident.peer
                });
            until = same().filter(|_| is_news).map(|it| it.until).fold(until, Ord::min);
            is_news
        });
        let is_allowed = !incident.state.is_over()
            && (1..=PACKAGES_MAX).contains(&packages.len())
            && bad.service.len() <= SERVICE_BYTES_MAX
            && !bad.service.contains(char::is_control)
            && known().count() < HOLDS_MAX
            && known().filter(|it| it.peer == incident.peer).count() < HOLDS_PER_HOST_MAX;
        is_allowed.then(|| PackageHold {
            number: self.position.index,
            incident: incident.id,
            peer: incident.peer,
            host: self.roster.name(incident.peer),
            service: bad.service.clone(),
            packages,
            since: at,
            until,
        })
    }
}

fn is_remembered(hold: &PackageHold, at: Timestamp) -> bool {
    at.since(hold.since) < REMEMBERED_FOR
}

pub(crate) fn begin(ledger: &mut Ledger, context: &Context, bad: &BadPackages) -> Outcome {
    let (id, why) = (IncidentId(bad.incident), "it can't hold these packages".to_owned());
    let hold = ledger.hold_for(bad, context.at).ok_or(Refusal::WrongState { incident: id, why })?;
    let mut people = recipients(ledger, id);
    let incident = ledger.incidents.still_open(id)?;
    // A message that is still to be sent names the hold anyway.
    people
        .retain(|name| !incident.notices_due().any(|it| it.news.is_call() && it.notifier == *name));
    notify_people(incident, context, &people, NotificationKind::Called);
    ledger.incidents.index_incident(id);
    ledger.new.shared.holds.retain(|it| is_remembered(it, context.at));
    ledger.new.shared.holds.push(hold);
    Ok(Effect::Done)
}

/// Returns whether a hold had this name.
pub(crate) fn lift(ledger: &mut Ledger, name: &Name, at: Timestamp) -> bool {
    let mut active = ledger.new.shared.holds.iter_mut().filter(|it| at < it.until);
    active.find(|it| it.name() == name.as_str()).map(|hold| hold.until = at).is_some()
}
