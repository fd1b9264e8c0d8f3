//! Compares the answers that real visitors get with those before.
//!
//! After a load, each route is on trial until it has served. Its requests are then counted, however rarely they come.

use super::state::{Around, Service, TRIAL_MAX};
use crate::{
    deviation::{Deviation, EVENTS_MIN, LOADS_WITHIN, RARE_EVENTS_MIN, SAMPLE_EVERY, Signal},
    good_state::Route,
    health::Effect,
    life::SiteAnswer,
    requests::{ALL, Counts, GAVE_UP, ROUTES_MAX},
    sample::WorkSample,
};
use protocol_changes::earlier;
use std::time::Duration;

const SERVED_MIN: u32 = 3;
const SERVERS_NAMED_MAX: usize = 3;
const HALVED_AT: u32 = 1_000;
/// The workers from before a load can serve for this long.
const FOLLOWS_LOAD_WITHIN: Duration = Duration::from_secs(60);
/// The first error came before the sample that has it.
const SEEN_LATE: Duration = Duration::from_secs(2);

impl Route {
    const fn was_well(self) -> bool {
        self.served >= SERVED_MIN && self.failed <= self.served / 5
    }

    /// An operator has accepted its errors. It counts again once it has worked.
    pub(crate) const ACCEPTED: Self =
        Self { served: 0, failed: 1, served_at: None, has_failed: false };

    /// Whether its errors since this time are its first answers after the latest load.
    fn is_on_trial(self, since: Duration, around: &Around<'_>) -> bool {
        let loaded = around.loads.changed;
        let is_untried = self.served_at < Some(around.date_of(loaded).plus(SAMPLE_EVERY));
        self.has_failed || since < loaded + if is_untried { TRIAL_MAX } else { FOLLOWS_LOAD_WITHIN }
    }
}

pub(crate) fn follow(service: &mut Service, sample: &WorkSample, around: &Around<'_>) {
    let (requests, now) = (&sample.logged.requests, around.now.mono);
    for (key, counts) in sample.logged_earlier.requests.0.iter().filter(|(_, it)| it.served > 0) {
        service.good.routes.entry(*key).or_insert(Route {
            served: counts.served,
            failed: counts.passing,
            ..Route::default()
        });
    }
    service.recent.served_at = requests.have_succeeded().then_some(now);
    for (at, parts) in
        [(&mut service.recent.partly_served_at, 10), (&mut service.recent.mostly_served_at, 2)]
    {
        *at = requests.are_served_above(parts).then_some(now).or(*at);
    }
    let (all, tally) =
        (requests.0.get(&ALL).cloned().unwrap_or_default(), &mut service.recent.tally);
    tally.samples = tally.samples.wrapping_add(1);
    tally.served = tally.served.wrapping_add(all.served);
    tally.errors = tally.errors.wrapping_add(all.failed + all.refused);
    if all.served > 0 {
        service.recent.success_at = Some(now);
    }
    if all.failed > 0 {
        service.recent.failed_visitor_at = Some(now);
    }
    requests.0.iter().for_each(|(key, counts)| count(service, *key, counts, around));

    let Service { good, deviations, recent, .. } = service;
    deviations.0.retain_mut(|one| {
        let Signal::Route(key) = one.signal else { return true };
        one.requests = one.requests.saturating_add(requests.total());
        if around.has_failing_site {
            one.excuse();
        }
        one.confirm_if(is_broken(one, good.routes.get(&key).copied().unwrap_or_default(), around));
        let (is_quiet, cure) = (
            one.quiet_for(now) >= TRIAL_MAX,
            recent.repaired_at.filter(|at| one.last < *at + LOADS_WITHIN),
        );
        // A night without visitors proves nothing.
        let has_lapsed = one.has_ceased(cure, now)
            && (cure.is_some() || (is_quiet && recent.served_at.is_some()));
        if one.is_confirmed && has_lapsed {
            recent.lapse =
                Some(("gets no more requests for the page that has failed".to_owned(), now));
            good.routes.entry(key).and_modify(|it| it.has_failed = true);
        }
        if one.is_confirmed { !has_lapsed } else { !is_quiet }
    });
    if good.routes.len() > ROUTES_MAX {
        let mut all = Vec::from_iter(std::mem::take(&mut good.routes));
        all.sort_by_cached_key(|(key, it)| {
            (deviations.get(&Signal::Route(*key)).is_some(), it.was_well(), it.served_at)
        });
        good.routes.extend(all.into_iter().rev().take(ROUTES_MAX));
    }
}

/// The latest sample in which the visitors of a route have got no answer, as in an earlier one.
pub(crate) fn hang_at(server: &Service) -> Option<Duration> {
    let routes = server.deviations.0.iter().filter(|it| matches!(it.signal, Signal::Route(_)));
    routes.filter(|it| it.effect == Effect::Timeouts && it.last > it.first).map(|it| it.last).max()
}

fn count(
    Service { good, deviations, .. }: &mut Service,
    key: u32,
    counts: &Counts,
    around: &Around<'_>,
) {
    let (signal, now) = (Signal::Route(key), around.now);
    let (mut route, is_new) =
        (good.routes.get(&key).copied().unwrap_or_default(), deviations.get(&signal).is_none());
    // Any visitor can cause a 4xx.
    let refuses = counts.is_one_page
        && counts.served == 0
        && route.was_well()
        && (!is_new || route.is_on_trial(now.mono, around));
    let errors = counts.failed + if refuses { counts.refused } else { 0 };
    let is_followed = (route.served > 0 || route.failed == 0)
        && (!is_new || route.was_well() || deviations.0.len() < ROUTES_MAX);
    if errors > 0 && 2 * errors >= counts.served && is_followed {
        let one = deviations.of(signal, now).add(errors, now.mono);
        if let Some(at) = route.served_at.filter(|_| is_new) {
            one.proven_at =
                one.proven_at.min(at.max(earlier(now.wall, TRIAL_MAX + FOLLOWS_LOAD_WITHIN)));
        }
        (one.status, one.served) = (counts.status, one.served.saturating_add(counts.served));
        let place = if key == ALL { String::new() } else { format!(" for {}", counts.shown) };
        let answer = if one.status == GAVE_UP {
            "no answer in time".to_owned()
        } else {
            one.status.to_string()
        };
        let (errors, all) = (one.events, one.events.saturating_add(one.served));
        let effect =
            if matches!(one.status, GAVE_UP | 504) { Effect::Timeouts } else { Effect::Errors };
        one.describe(
            effect,
            format!("fails its visitors: {errors} of {all} requests{place} got {answer}"),
        );
    } else if counts.served > 0 {
        // An outage must not make its route look unreliable.
        let was_blip =
            deviations.end(&signal).is_some_and(|it| !it.is_confirmed && it.excused_at.is_none());
        route = Route {
            served: route.served + counts.served,
            failed: route.failed + errors + u32::from(was_blip),
            served_at: Some(now.wall),
            has_failed: false,
        };
        if route.served > HALVED_AT {
            (route.served, route.failed) = (route.served / 2, route.failed / 2);
        }
        good.routes.insert(key, route);
    }
}

fn is_broken(deviation: &Deviation, route: Route, around: &Around<'_>) -> bool {
    let (Deviation { events: errors, samples, served, requests, status, last, .. }, since) =
        (deviation, deviation.since());
    let matters = match (route.was_well(), status) {
        (true, 500..) => true,
        (true, _) => *served == 0 && *errors >= requests / 5,
        (false, _) => *served == 0 && *errors > requests / 2,
    };
    let fails_trial =
        route.served > 0 && *samples >= RARE_EVENTS_MIN && route.is_on_trial(since, around);
    let answer = if *status == GAVE_UP { SiteAnswer::None } else { SiteAnswer::Status(*status) };
    matters
        && (*errors >= EVENTS_MIN || fails_trial)
        && *last + SEEN_LATE >= since + answer.tolerated_for(around.has_start_since(since))
        && !around.is_short_stop(since)
}

/// A backend only counts if clients need it. The idle half of a blue-green pair gets none.
pub(crate) fn follow_backends(
    Service { deviations, recent, .. }: &mut Service,
    sample: &WorkSample,
    around: &Around<'_>,
) {
    let Some(down) = &sample.backends else { return };
    // A proxy takes its servers for healthy until it has tried them.
    let has_tried = around.now.mono >= sample.run.loaded + SAMPLE_EVERY;
    deviations.end_if(|it| matches!(&it.signal, Signal::Backend(name) if has_tried && down.iter().all(|it| it.name != *name)));
    let before = std::mem::replace(
        &mut recent.sessions,
        down.iter().map(|it| (it.name.clone(), it.sessions)).collect(),
    );
    for backend in down {
        let signal = Signal::Backend(backend.name.clone());
        if backend.has_frontend
            || before.get(&backend.name).is_some_and(|it| *it < backend.sessions)
            || deviations.get(&signal).is_some()
        {
            let servers = backend.servers.iter().take(SERVERS_NAMED_MAX).map(|it| format!(" {it}"));
            let colon = if backend.servers.is_empty() { "" } else { ":" };
            let (name, servers) = (&backend.name, Vec::from_iter(servers).join(","));
            let text = format!("has no server left in its backend {name}{colon}{servers}");
            let one = deviations.see(signal, Effect::Errors, text, around.now);
            let due = one.first + SiteAnswer::None.tolerated_for(around.has_start_since(one.first));
            one.confirm_if(around.now.mono >= due && !one.is_weak && !around.has_failing_site);
        }
    }
}
