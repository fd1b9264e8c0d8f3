//! Finds the failing checks that belong to one outage, such as those of a site, its application and its database.
//!
//! A service that only passes errors on waits for the checks of its backends. So the deepest failure gets the incident.

use crate::{
    CheckKind, ServiceId,
    deviation::{Deviation, SAMPLE_EVERY, Signal},
    life::SiteAnswer,
    results::{Check, Results},
    rules::state::Service,
};
use protocol_types::{
    id::Name,
    service_status::ServiceStatus,
    time::{Now, Timestamp},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Later failures only belong together if one change has caused them.
const TOGETHER_WITHIN: Duration = Duration::from_secs(300);
/// A recursive command takes less time.
const ONE_COMMAND_WITHIN: Duration = Duration::from_secs(1);
const BACKENDS_KNOWN_WITHIN: Duration = Duration::from_secs(60);
const RECHECK_EVERY: Duration = Duration::from_secs(4);
/// The recipes report a service after so many bad results.
const FAILS_AFTER: u32 = 2;

/// An outage of a service. Sent between hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownOutage {
    /// The first failed probe.
    pub began: Timestamp,
    pub ended: Option<Timestamp>,
    /// The checks that have failed in it. One of them has its incident.
    pub checks: BTreeSet<Name>,
}

/// An outage belongs to each service that has caused or suffered it. The newest comes first.
pub(crate) fn of_service(results: &Results, service: &str, now: Timestamp) -> Vec<KnownOutage> {
    let mut all = BTreeMap::<_, (KnownOutage, bool)>::new();
    for (name, check) in &results.0 {
        let subject =
            if check.kind == CheckKind::Site { name.item() } else { Some(&*check.service) };
        let open = check.failed_at.map(|at| (check.suspected_at.unwrap_or(at), check.outage));
        for (began, ended, ties) in check.past.all(open, now) {
            let new = (KnownOutage { began, ended, checks: BTreeSet::new() }, false);
            let (one, is_its) = all.entry(ties.number.ok_or((name, began))).or_insert(new);
            (one.began, one.ended) =
                (one.began.min(began), one.ended.zip(ended).map(|(a, b)| a.max(b)));
            one.checks.insert(name.clone());
            *is_its |= subject == Some(service) || ties.culprit.as_deref() == Some(service);
        }
    }
    let mut own = Vec::from_iter(all.into_values().filter(|it| it.1).map(|it| it.0));
    own.sort_by_key(|it| std::cmp::Reverse(it.began));
    own
}

const fn fails(check: &Check) -> bool {
    check.failed_at.is_some() && check.outage.is_some()
}

fn has_same_change(one: &Check, other: &Check) -> bool {
    one.cause.change.is_some() && one.cause.change == other.cause.change
}

/// Each service then misses other files, and may have another undo.
fn has_same_command(one: &Check, other: &Check) -> bool {
    let times = one.cause.hidden_at.zip(other.cause.hidden_at);
    times.is_some_and(|(a, b)| a.max(b).since(a.min(b)) < ONE_COMMAND_WITHIN)
}

fn name_of_site(check: &Check) -> Option<&str> {
    Some(check.id.as_ref()?.name.split_once("://")?.1)
}

/// Each site of a server can fail for its own reason. With and without TLS, it is the same site.
fn are_apart(one: &Check, other: &Check) -> bool {
    let has_one_backend = one.cause.service == other.cause.service
        && one.cause.service.as_ref().is_some_and(|it| *it != one.service);
    [one.kind, other.kind] == [CheckKind::Site; 2]
        && !has_same_change(one, other)
        && !has_one_backend
        && name_of_site(one).is_none_or(|it| name_of_site(other) != Some(it))
}

fn are_related(one: &Check, other: &Check) -> bool {
    let is_near = one
        .failed_at
        .zip(other.failed_at)
        .is_some_and(|(a, b)| a.max(b).since(a.min(b)) < TOGETHER_WITHIN);
    let is_linked = one.service == other.service
        || one.cause.backends.contains(&other.service)
        || other.cause.backends.contains(&one.service)
        || (one.cause.service.is_some() && one.cause.service == other.cause.service);
    has_same_change(one, other) || has_same_command(one, other) || (is_near && is_linked)
}

fn others<'a>(
    results: &'a Results,
    name: &'a Name,
    number: Option<u64>,
) -> impl Iterator<Item = &'a Check> {
    results
        .0
        .iter()
        .filter(move |(other, it)| it.outage == number && fails(it) && *other != name)
        .map(|(_, it)| it)
}

/// Puts a check into its outage. A check that passes stays there until all others do.
pub(crate) fn assign(results: &mut Results, name: &Name, count: &mut u64) {
    let Some(own) = results.0.get(name).filter(|it| it.kind != CheckKind::Written) else { return };
    let is_failing = fails(own) || own.latest.failures_in_row > 0;
    if (own.outage.is_none() && !is_failing) || others(results, name, own.outage).next().is_some() {
        return;
    }
    let fits = |(other, it): &(&Name, &Check)| {
        fails(it)
            && *other != name
            && are_related(own, it)
            && !are_apart(own, it)
            && !others(results, name, it.outage).any(|it| are_apart(own, it))
    };
    // A check whose outage has a part that works again must stay, or that part would give the all-clear.
    let is_alone = own.outage.is_none()
        || results.0.values().filter(|it| it.outage == own.outage).count() == 1;
    let number = is_failing.then(|| {
        let found = results.0.iter().filter(|_| is_alone).find(fits).and_then(|(_, it)| it.outage);
        found.or(own.outage).unwrap_or_else(|| {
            *count += 1;
            *count
        })
    });
    results.0.entry(name.clone()).and_modify(|it| it.outage = number);
}

/// The checks that may still find the cause of this failure, each with whether it should run now.
///
/// These are the checks of its backends. A `work` check also awaits the probes of the same service.
pub(crate) fn awaited<'a>(
    results: &'a Results,
    own: &Check,
    has_queue: impl Fn(&str) -> bool,
    now: Now,
) -> Vec<(&'a Name, bool)> {
    let passes_errors_on = matches!(own.kind, CheckKind::Site | CheckKind::Work | CheckKind::Probe);
    let Some(since) = own.latest.interrupted_at.filter(|_| {
        passes_errors_on
            && own.failed_at.is_some_and(|at| now.wall.since(at) < BACKENDS_KNOWN_WITHIN)
    }) else {
        return Vec::new();
    };
    let is_of_backend = |it: &Check| {
        matches!(
            it.kind,
            CheckKind::State | CheckKind::Probe | CheckKind::Listener | CheckKind::Program
        ) && own.cause.backends.contains(&it.service)
    };
    let is_own_probe = |it: &Check| {
        (own.kind, it.kind) == (CheckKind::Work, CheckKind::Probe) && it.service == own.service
    };
    let is_open = |it: &Check| match it.latest.failures_in_row {
        // Its manager may still give it up.
        0 if it.latest.status == Some(ServiceStatus::Starting) => true,
        // A deadlock only shows when enough connections wait.
        0 => {
            it.latest.at < Some(since)
                || (it.kind != CheckKind::State && is_of_backend(it) && has_queue(&it.service))
        }
        count => count < FAILS_AFTER && it.latest.status != Some(ServiceStatus::Crashed),
    };
    let all = results.0.iter().filter(|(_, it)| {
        (is_of_backend(it) || is_own_probe(it)) && it.is_current(now.mono) && is_open(it)
    });
    all.map(|(name, it)| (name, it.latest.at.is_some_and(|at| now.mono >= at + RECHECK_EVERY)))
        .collect()
}

/// The log of a proxy can show an outage before the check of the site does. Only that check leads to the backend.
pub(crate) fn awaits_site(services: &BTreeMap<ServiceId, Service>, own: &Check, now: Now) -> bool {
    let is_new = own.kind == CheckKind::Work
        && own.failed_at.is_some_and(|at| now.wall.since(at) < BACKENDS_KNOWN_WITHIN);
    let deviations =
        own.id.iter().filter_map(|it| services.get(it)).flat_map(|it| &it.deviations.0);
    let errors = deviations.filter(|it| matches!(it.signal, Signal::Route(_)) && it.is_confirmed);
    let began = errors.map(Deviation::since).min();
    let is_open = |site: &Service| match site.deviations.get(&Signal::Answer) {
        Some(failure) => !failure.is_confirmed,
        // A host with many sites asks each of them rarely.
        None => site.recent.visit.as_ref().is_some_and(|(at, visit)| {
            matches!(visit.answer, SiteAnswer::Status(200..400))
                && began.is_some_and(|it| *at < it + SAMPLE_EVERY)
        }),
    };
    is_new
        && services
            .values()
            .filter(|it| {
                it.good.server.name == own.service
                    && now.wall.since(it.seen_at) < BACKENDS_KNOWN_WITHIN
            })
            .any(is_open)
}

/// The slow checks that have waited for the verdict which this one has just reached.
pub(crate) fn released<'a>(results: &'a Results, own: &'a Check) -> impl Iterator<Item = &'a Name> {
    let all =
        (own.latest.failures_in_row == FAILS_AFTER).then_some(&results.0).into_iter().flatten();
    all.filter(|(_, it)| {
        it.kind == CheckKind::Probe && fails(it) && it.cause.backends.contains(&own.service)
    })
    .map(|(name, _)| name)
}
