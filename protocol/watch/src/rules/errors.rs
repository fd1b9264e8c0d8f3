//! Learns the errors that a service logs while it works, and notices a new one that keeps coming.

use super::state::{Around, Service};
use crate::{
    deviation::{FREQUENT_GAP, RARE_GAP, Signal},
    good_state::UsualErrors,
    health::Effect,
    logged::{LoggedError, Severity},
    sample::WorkSample,
};
use std::time::Duration;

/// The errors of this first time are usual. So is one that has ended by itself this often.
const LEARNS_FOR: Duration = Duration::from_secs(25);
const USUAL_AFTER: u8 = 3;
const KINDS_MAX: usize = 64;
pub(super) const LASTS: Duration = Duration::from_secs(38);

impl UsualErrors {
    fn learn(&mut self, kind: u32, times: u8) {
        if self.reported.contains(&kind) {
            return;
        }
        let before: u8 =
            self.harmless.extract_if(.., |(known, _)| *known == kind).map(|it| it.1).sum();
        self.harmless.push((kind, USUAL_AFTER.min(before.saturating_add(times))));
        if self.harmless.len() > KINDS_MAX {
            let rarest = self.harmless.iter().position(|it| it.1 < USUAL_AFTER);
            self.harmless.remove(rarest.unwrap_or(0));
        }
    }
}

/// `counts` is false for a server whose requests say more than its errors.
pub(crate) fn follow(
    service: &mut Service,
    sample: &WorkSample,
    [counts, are_refusals_ordinary]: [bool; 2],
    around: &Around<'_>,
) {
    let Service { good, deviations, recent, .. } = service;
    let (usual, now, loaded) = (&mut good.errors, around.now.mono, sample.run.loaded);
    let (new, is_well) = (&sample.logged.errors, deviations.confirmed().next().is_none());
    if !usual.is_learned && is_well {
        new.iter()
            .chain(&sample.logged_earlier.errors)
            .for_each(|it| usual.learn(it.kind, USUAL_AFTER));
        usual.is_learned = recent.watched_since.is_some_and(|at| now >= at + LEARNS_FOR);
    }
    let changed = loaded.max(recent.repaired_at.unwrap_or_default());
    let follows_load = |at: Duration| at < changed + RARE_GAP;
    let is_public = sample.listeners.iter().any(|it| !it.ip().to_canonical().is_loopback());
    let lowest = if is_public { Severity::System } else { Severity::Fatal };

    deviations.0.retain(|one| {
        let Signal::Error(kind) = one.signal else { return true };
        if one.is_confirmed {
            let cure = recent.cure_of(one, loaded);
            let goes_on = new.iter().any(|it| it.kind == kind) || !one.has_ceased(cure, now);
            // A queue that waits for its next try is quiet too.
            if !goes_on && cure.is_none() && recent.logged_work_at <= Some(one.last) {
                recent.lapse = Some(("has logged neither the error nor any work".to_owned(), now));
            }
            return goes_on;
        }
        // An error of each start must not add up over several starts.
        let is_on_trial = one.first >= loaded && follows_load(one.first);
        let goes_on = one.quiet_for(now) <= if is_on_trial { RARE_GAP } else { FREQUENT_GAP };
        if !goes_on && is_well && one.excused_at.is_none() {
            usual.learn(kind, 1);
        }
        goes_on
    });
    for one in new.iter().filter(|it| it.is_refusal && are_refusals_ordinary) {
        usual.learn(one.kind, USUAL_AFTER);
        deviations.end_if(|it| it.signal == Signal::Error(one.kind) && !it.is_confirmed);
    }
    for &LoggedError { kind, severity, is_refusal } in
        new.iter().filter(|it| !usual.harmless.contains(&(it.kind, USUAL_AFTER)))
    {
        let counts = counts && !(is_refusal && are_refusals_ordinary);
        let known = deviations.get(&Signal::Error(kind)).map(|it| it.is_confirmed);
        if known == Some(true) || (counts && (known.is_some() || deviations.0.len() < KINDS_MAX)) {
            let one = deviations.see(
                Signal::Error(kind),
                Effect::Errors,
                "keeps logging a new error".to_owned(),
                around.now,
            );
            if known.is_none() && follows_load(now) {
                one.proven_at =
                    one.proven_at.min(around.date_of(loaded.max(now.saturating_sub(RARE_GAP))));
            } else if known.is_none() {
                one.is_weak = severity < lowest && !usual.reported.contains(&kind);
            }
        }
    }
    for one in &mut deviations.0 {
        let Signal::Error(kind) = one.signal else { continue };
        if around.explains(one.first) {
            one.excuse();
        } else if one.has_repeated_for(LASTS) && !one.is_weak {
            one.confirm_if(true);
            usual.reported.extend((usual.reported.len() < KINDS_MAX).then_some(kind));
        } else if one.has_repeated_for(LASTS) && is_well {
            // It would otherwise look new after the next restart.
            usual.learn(kind, USUAL_AFTER);
        }
    }
}
