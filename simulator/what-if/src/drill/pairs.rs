//! Combines faults that the mesh handles well on their own.

use super::{
    fault::{Fault, Part, Repair, Stage},
    judge::Ending,
};
use std::collections::BTreeSet;

/// How many of the other pairs are tried.
const SAMPLED: usize = 24;

/// Each notifier is down during one problem of each kind that it would have reported.
pub(super) fn with_notifiers(singles: &[(Fault, Ending)]) -> Vec<Fault> {
    let (mut kinds, mut pairs) = (BTreeSet::new(), Vec::new());
    let mut lone: Vec<_> =
        singles.iter().filter(|(fault, _)| fault.0[0].hosts().len() == 1).collect();
    lone.sort_by_key(|(fault, _)| fault.0[0].is_silence());
    for (Fault(parts), ending) in lone {
        let Ending::Notified(notifiers) = ending else { continue };
        if parts[0].repair() != Repair::Hangs && kinds.insert((notifiers, parts[0].is_silence())) {
            pairs.extend(
                notifiers
                    .iter()
                    .map(|name| Fault(vec![Part::NotifierDown(name.clone()), parts[0].clone()])),
            );
        }
    }
    pairs
}

/// Returns an even sample, and the number of all such pairs. Two losses are left out: no mesh promises to outlive them.
pub(super) fn sample(stage: &Stage<'_>, singles: &[(Fault, Ending)]) -> (Vec<Fault>, usize) {
    let harmless = singles
        .iter()
        .filter(|(_, ending)| matches!(ending, Ending::Repaired | Ending::Notified(_)));
    let parts: Vec<&Part> = harmless
        .map(|(fault, _)| &fault.0[0])
        .filter(|part| part.repair() != Repair::Hangs)
        .collect();
    let is_job = |part: &Part| {
        part.check()
            .and_then(|name| stage.catalog.check(name))
            .is_some_and(|it| it.is_judged_by_leader())
    };
    let fits = |(first, second): &(&Part, &Part)| {
        let is_on_lost_host =
            second.is_silence() && first.hosts().iter().any(|host| second.hosts().contains(host));
        // A check on which another one depends hides it on purpose.
        let depends = |one: &Part, other: &Part| {
            let check = one.check().and_then(|name| stage.catalog.check(name));
            check
                .zip(other.check())
                .is_some_and(|(check, other)| check.depends_on.contains(&other.base()))
        };
        first.check().is_some()
            && first.check() != second.check()
            && first.hosts().len() == 1
            && !is_on_lost_host
            && !is_job(first)
            && !depends(first, second)
            && !depends(second, first)
    };
    let all = parts
        .iter()
        .flat_map(|first| parts.iter().map(move |second| (*first, *second)))
        .filter(fits);
    let (with_loss, others): (Vec<_>, Vec<_>) = all.partition(|(_, second)| second.is_silence());
    let some = |all: &[(&Part, &Part)]| {
        // An odd step avoids the rhythm of the list.
        let every = all.len().div_ceil(SAMPLED / 2) | 1;
        all.iter()
            .step_by(every)
            .map(|(first, second)| Fault(vec![(*first).clone(), (*second).clone()]))
            .collect::<Vec<_>>()
    };
    ([some(&with_loss), some(&others)].concat(), with_loss.len() + others.len())
}
