//! Begins and ends holds.

use super::{HOLD_LASTS, PackageHold};
use crate::{
    Ledger,
    apply::notification_routing::{notify_people, recipients},
    incident::NotificationKind,
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::spec::guard::Guard;
use protocol_records::updates::{
    BadPackages, HoldReview, HoldStage, TRIALS_MAX, Trials, UpdateProgress,
};
use protocol_types::{feature::Feature, refusal::Violation};
use protocol_types::{
    id::IncidentId, refusal::Refusal, shared_change::is_plain_package, time::Timestamp,
};
use std::time::Duration;

/// For this long, a version gets no new hold, and the hold counts for the two limits below.
const REMEMBERED_FOR: Duration = Duration::from_secs(30 * 86_400);
const HOLDS_MAX: usize = 32;
const HOLDS_PER_HOST_MAX: usize = 6;

const PACKAGES_MAX: usize = 64;
const SERVICE_BYTES_MAX: usize = 256;

impl Ledger {
    pub fn package_holds(&self, at: Timestamp) -> impl Iterator<Item = &PackageHold> {
        self.hold_store
            .holds
            .iter()
            .filter(move |hold| at < hold.until || review_of(self, hold).is_some())
    }

    /// The hold that this record would begin. `None` if it is refused.
    pub fn hold_for(&self, bad: &BadPackages, at: Timestamp) -> Option<PackageHold> {
        let incident = self.incidents.all.get(&IncidentId(bad.incident))?;
        self.guard_of(incident.peer, Guard::Updates)?;
        let known = || self.hold_store.holds.iter().filter(|it| is_remembered(self, it, at));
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

/// `None` if it ends by itself, as in format 8.
pub fn review_of<'a>(ledger: &'a Ledger, hold: &PackageHold) -> Option<&'a HoldReview> {
    ledger.hold_store.reviews.get(&hold.number)
}

fn is_remembered(ledger: &Ledger, hold: &PackageHold, at: Timestamp) -> bool {
    at.since(hold.since) < REMEMBERED_FOR || review_of(ledger, hold).is_some()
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
    let known = ledger.hold_store.holds.iter().filter(|it| is_remembered(ledger, it, context.at));
    ledger.hold_store.holds = known.cloned().chain([hold]).collect();
    review_active_holds(ledger);
    Ok(Effect::Done)
}

pub(crate) fn review_active_holds(ledger: &mut Ledger) {
    let shared = &mut ledger.hold_store;
    for hold in shared
        .holds
        .iter()
        .filter(|it| ledger.last_at < it.until && ledger.format.has(Feature::LastingGuards))
    {
        shared.reviews.entry(hold.number).or_default();
    }
}

/// The hold with this number, if it is in effect.
fn active(ledger: &mut Ledger, number: u64) -> Option<&mut PackageHold> {
    ledger.package_holds(ledger.last_at).find(|it| it.number == number)?;
    ledger.hold_store.holds.iter_mut().find(|it| it.number == number)
}

/// `None` if no such hold is in effect.
pub(crate) fn lift(ledger: &mut Ledger, number: u64, at: Timestamp) -> Option<Effect> {
    active(ledger, number)?.until = at;
    ledger.hold_store.reviews.remove(&number);
    Some(Effect::Done)
}

/// `None` if no such hold is in effect.
pub(crate) fn extend(ledger: &mut Ledger, number: u64, until: Timestamp) -> Option<Effect> {
    let hold = active(ledger, number)?;
    hold.until = until.max(hold.until);
    let review = HoldReview { stage: HoldStage::Held, reminded_at: ledger.last_at };
    ledger.hold_store.reviews.insert(number, review);
    Some(Effect::Done)
}

pub(crate) fn record_progress(
    ledger: &mut Ledger,
    context: &Context,
    progress: &UpdateProgress,
) -> Outcome {
    let refusal = |why| Refusal::NotAllowed { by: context.by, why };
    match progress.clone() {
        UpdateProgress { trial: Some((key, trial)), review: None } => {
            let trials = &mut ledger.trials;
            if trials.remove(&key).is_none() && trials.len() >= TRIALS_MAX {
                return Err(refusal(Violation::TooManyTrials));
            }
            trials.extend(trial.map(|it| (key, it)));
        }
        UpdateProgress { review: Some((number, review)), trial: None } => {
            // An operator may just have lifted or extended it.
            let may_change = |hold: &PackageHold| {
                hold.number == number
                    && (hold.until <= context.at
                        || review.as_ref().is_some_and(|it| it.stage == HoldStage::Held))
            };
            if !ledger.package_holds(context.at).any(may_change) {
                return Err(refusal(Violation::HoldHasChanged));
            }
            ledger.hold_store.reviews.remove(&number);
            ledger.hold_store.reviews.extend(review.map(|it| (number, it)));
        }
        UpdateProgress { .. } => return Err(refusal(Violation::UnclearProgress)),
    }
    Ok(Effect::Done)
}

pub const fn trials(ledger: &Ledger) -> &Trials {
    &ledger.trials
}
