//! Tries each load by the shapes of the lines before and after it, whatever their words mean.
//!
//! A load fails if steady work has stopped, and a new line repeats in its place. One of the two is not enough, because a
//! new log level does that too. The shapes don't move during a trial or an outage.

use super::{
    errors::LASTS,
    state::{Around, Service, TRIAL_MAX, Trial},
};
use crate::{
    deviation::{RARE_GAP, Signal},
    good_state::Rhythm,
    health::Effect,
    logged::{Logged, Shape, WRITES},
    sample::WorkSample,
};

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const SHAPES_MAX: usize = 64;

pub(crate) fn follow(
    service: &mut Service,
    sample: &WorkSample,
    counts: bool,
    around: &Around<'_>,
) {
    let Service { good, deviations, trial, recent, .. } = service;
    let (logged, loaded, now) = (&sample.logged, sample.run.loaded, around.now);
    if recent.load.replace(sample.run.load.clone()).is_some_and(|it| it != sample.run.load) {
        let began = around.date_of(loaded);
        let own = trial.get_or_insert(Trial { began, missing: BTreeSet::new() });
        own.missing.extend(steady(&good.shapes, loaded));
        own.began = began;
        // This sample also has the lines from before the load.
        return;
    }
    let Some(Trial { began, missing }) = trial else {
        if counts && deviations.confirmed().next().is_none() {
            learn(&mut good.shapes, logged, now.mono);
        }
        return;
    };
    for (_, rhythm) in good.shapes.iter_mut().filter(|(shape, _)| logged.shapes.contains_key(shape))
    {
        rhythm.last = Some(now.mono);
    }
    let new =
        Vec::from_iter(logged.shapes.iter().filter(|(shape, _)| !good.shapes.contains_key(shape)));
    let writes_again = missing.contains(&WRITES) && logged.shapes.contains_key(&WRITES);
    missing.retain(|shape| {
        !logged.shapes.contains_key(shape) && !new.iter().any(|(it, _)| it.resembles(*shape))
    });
    let (gap, age) = (
        missing.iter().filter_map(|it| Some(good.shapes.get(it)?.gap)).min(),
        now.wall.since(*began),
    );
    for (shape, _) in new.into_iter().filter(|(_, is_routine)| !**is_routine) {
        if deviations.0.len() < SHAPES_MAX || deviations.get(&Signal::Line(*shape)).is_some() {
            let text =
                "has stopped its usual work since it was loaded, and keeps logging a new line";
            let one = deviations.see(Signal::Line(*shape), Effect::Errors, text.to_owned(), now);
            one.proven_at = one.proven_at.min(*began);
            if around.explains(one.first) || logged.is_cut() || !counts {
                one.excuse();
            }
            // A slow start logs its progress, and does no work yet.
            let has_started = sample.has_served || age >= 2 * RARE_GAP;
            one.confirm_if(
                has_started
                    && one.has_repeated_for(LASTS)
                    && gap.is_some_and(|it| age >= it * Rhythm::GAPS_MISSED),
            );
        }
    }
    let is_line = |signal: &Signal| matches!(signal, Signal::Line(_));
    let had_failed = deviations.confirmed().any(|it| is_line(&it.signal));
    deviations
        .end_if(|it| is_line(&it.signal) && it.has_ceased(recent.cure_of(it, loaded), now.mono));
    let has_failed = deviations.confirmed().any(|it| is_line(&it.signal));
    if had_failed && !has_failed && !missing.is_empty() {
        recent.lapse = Some((
            "no longer logs the new line, but has not shown its usual work".to_owned(),
            now.mono,
        ));
    }
    if missing.is_empty() || writes_again || (age >= TRIAL_MAX && !has_failed) {
        deviations.end_if(|it| is_line(&it.signal));
        *trial = None;
    }
}

fn steady(shapes: &BTreeMap<Shape, Rhythm>, at: Duration) -> BTreeSet<Shape> {
    shapes.iter().filter(|(_, it)| it.is_steady_at(at)).map(|(shape, _)| *shape).collect()
}

fn learn(shapes: &mut BTreeMap<Shape, Rhythm>, logged: &Logged, now: Duration) {
    for shape in logged.shapes.keys() {
        shapes.entry(*shape).or_default().add(now);
    }
    if shapes.len() > SHAPES_MAX {
        let mut all = Vec::from_iter(std::mem::take(shapes));
        all.sort_by_key(|(_, it)| {
            (it.last.is_some_and(|at| now <= at + RARE_GAP), it.samples, it.last)
        });
        shapes.extend(all.into_iter().rev().take(SHAPES_MAX));
    }
}
