//! Says whether a running service fails all its clients, as far as checks and logs show that. The gate needs this proof.

use crate::{
    CheckKind, ServiceId, Suspect,
    deviation::{Deviation, LOADS_WITHIN, Signal},
    reason_to_ask::ReasonToAsk,
    requests::{ALL, GAVE_UP, Tally},
    results::Results,
    rules::state::Service,
};
use protocol_changes::earlier;
use protocol_types::{
    id::Name,
    service_status::ServiceStatus,
    time::{Now, Timestamp},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// A failure so soon after a start is a failure of that start.
const SERVED_FOR: Duration = Duration::from_secs(30);
/// A health address must fail for this long.
const PROBE_FAILS_FOR: Duration = Duration::from_secs(25);
/// An answer or a line shows work for this long.
const WORK_COUNTS_FOR: Duration = Duration::from_secs(20);
/// An older answer of a site may be from before the failure.
const ANSWER_COUNTS_FOR: Duration = Duration::from_secs(3);

/// How a service fails all its clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Stall {
    Errors,
    Silence,
}

/// A stall, and when it has begun.
type Evidence = Result<(Stall, Duration), ReasonToAsk>;

/// Only evidence from after `since` shows that it still fails.
pub(crate) fn stall_of(
    (services, results): (&BTreeMap<ServiceId, Service>, &Results),
    suspect: &Suspect,
    since: Duration,
    now: Now,
) -> Result<Stall, ReasonToAsk> {
    let own = services.get(&suspect.id);
    let sites =
        suspect.sites.iter().filter_map(|url| Some((url, services.get(&ServiceId::site(url))?)));
    let sites = sites.filter(|(_, it)| it.good.site.normal.is_some_and(|status| status < 500));
    let mut found =
        Vec::from_iter(sites.map(|(url, site)| of_site(url, site, results, suspect, since, now)));
    // A definite answer of one site counts more than the wait for another.
    found.sort_by_key(|it| *it == Err(ReasonToAsk::NotYet));
    let found = found.into_iter().collect::<Result<Vec<_>, _>>()?;
    let (stall, began) = match (found.into_iter().max(), &suspect.probe) {
        (Some(evidence), _) => evidence,
        (None, _) if suspect.keeps_data => return Err(ReasonToAsk::Data),
        (None, Some(probe)) => of_probe(probe, results, suspect, since, now)?,
        (None, None) => of_service(own.ok_or(ReasonToAsk::MayServe)?, suspect, since)?,
    };
    // The first sample of a failure also has the work from before it.
    let goes_on = |at: Option<Duration>| {
        at.is_some_and(|at| at > began + LOADS_WITHIN && now.mono < at + WORK_COUNTS_FOR)
    };
    // A proxy also serves files by itself, so only a majority of its answers speaks for its backend.
    let proxy = suspect.proxy.as_ref().filter(|_| suspect.is_only_backend);
    let proxy = proxy.and_then(|it| services.get(it));
    if own.is_some_and(|it| goes_on(it.recent.success_at))
        || (stall == Stall::Errors && proxy.is_some_and(|it| goes_on(it.recent.mostly_served_at)))
    {
        Err(ReasonToAsk::MayServe)
    } else if stall == Stall::Silence && own.is_some_and(|it| goes_on(it.recent.logged_work_at)) {
        Err(ReasonToAsk::Logs)
    } else {
        Ok(stall)
    }
}

pub(crate) fn tally_of(
    (services, results): (&BTreeMap<ServiceId, Service>, &Results),
    suspect: &Suspect,
    now: Now,
) -> Tally {
    let proxy = suspect.proxy.as_ref().filter(|it| **it != suspect.id);
    let log = proxy.and_then(|it| services.get(it)).map(|it| &it.recent);
    let visits = suspect
        .sites
        .iter()
        .filter_map(|url| Some(services.get(&ServiceId::site(url))?.recent.tally.probes));
    let probes = results.0.values().filter(|it| {
        matches!(it.kind, CheckKind::Probe | CheckKind::Written) && it.service == suspect.id.name
    });
    let success_at = log.and_then(|it| it.success_at);
    Tally {
        probes: visits.chain(probes.map(|it| it.latest.runs)).fold(0, u32::wrapping_add),
        has_new_success: success_at.is_some_and(|at| now.mono < at + WORK_COUNTS_FOR),
        has_own_log: services.get(&suspect.id).is_some_and(|it| it.recent.had_request_at.is_some()),
        ..log.map(|it| it.tally).unwrap_or_default()
    }
}

fn of_site(
    url: &str,
    site: &Service,
    results: &Results,
    suspect: &Suspect,
    since: Duration,
    now: Now,
) -> Evidence {
    let asked_at = site.recent.visit.as_ref().map(|(at, visit)| at.saturating_sub(visit.took));
    let Some(failure) = site.deviations.get(&Signal::Answer) else {
        // Another check may have been faster than this one.
        let is_new = asked_at.is_some_and(|at| now.mono < at + ANSWER_COUNTS_FOR);
        return Err(if is_new { ReasonToAsk::Serves(url.to_owned()) } else { ReasonToAsk::NotYet });
    };
    let stall = match failure.status {
        0 | 502 | 504 => Stall::Silence,
        500 => Stall::Errors,
        _ => return Err(ReasonToAsk::AnswersOnPurpose),
    };
    let check = results
        .0
        .values()
        .find(|it| it.kind == CheckKind::Site && it.id.as_ref().is_some_and(|it| it.name == url));
    if site.good.has_needed_help {
        Err(ReasonToAsk::NeededHelp)
    } else if check.and_then(|it| it.proven_at) <= Some(date_of(suspect.started, now)) {
        Err(ReasonToAsk::NeverServed)
    } else if !failure.is_confirmed || asked_at < Some(since) {
        Err(ReasonToAsk::NotYet)
    } else {
        Ok((stall, failure.first))
    }
}

fn of_probe(
    name: &Name,
    results: &Results,
    suspect: &Suspect,
    since: Duration,
    now: Now,
) -> Evidence {
    let check = results
        .0
        .get(name)
        .filter(|it| it.latest.failures_in_row > 0)
        .ok_or(ReasonToAsk::MayServe)?;
    let lasted = check.failed_at.map(|at| now.wall.since(at)).unwrap_or_default();
    // An engine doesn't say whether a health check has got an error, or no answer.
    let answers = check.latest.status == Some(ServiceStatus::AnswersWrongly)
        && check.kind != CheckKind::State;
    if check.proven_at <= Some(date_of(suspect.started, now)) {
        Err(ReasonToAsk::NeverServed)
    } else if lasted < PROBE_FAILS_FOR || check.latest.at < Some(since) {
        Err(ReasonToAsk::NotYet)
    } else {
        Ok((if answers { Stall::Errors } else { Stall::Silence }, now.mono.saturating_sub(lasted)))
    }
}

/// Without a site or a probe, only its own queue and its own log of requests can tell.
fn of_service(own: &Service, suspect: &Suspect, since: Duration) -> Evidence {
    let stall_in = |one: &Deviation| match (&one.signal, one.status) {
        (Signal::Queue, _) | (Signal::Route(ALL), GAVE_UP) => Some(Stall::Silence),
        (Signal::Route(ALL), 500) => Some(Stall::Errors),
        _ => None,
    };
    let found = own.deviations.0.iter().find_map(|it| Some((it, stall_in(it)?)));
    let (failure, stall) = found.ok_or(ReasonToAsk::MayServe)?;
    if failure.is_from_earlier_boot
        || !suspect.has_served
        || failure.first < suspect.started + SERVED_FOR
    {
        Err(ReasonToAsk::NeverServed)
    } else if !failure.is_confirmed || failure.last < since {
        Err(ReasonToAsk::NotYet)
    } else {
        Ok((stall, failure.first))
    }
}

fn date_of(at: Duration, now: Now) -> Timestamp {
    earlier(now.wall, now.mono.saturating_sub(at))
}
