//! Applies the rules to a sample, and turns the deviations of a service into its health.

use crate::{
    deviation::{Deviation, FREQUENT_GAP, LOADS_WITHIN, Signal},
    good_state::{GoodState, Route},
    health::Health,
    life::Titles,
    requests::ALL,
    rules::{
        addresses, errors, logins, processes, settings, site,
        state::{Around, Recent, Service},
        successor, trial, visitors,
    },
    sample::{Clients, Sample, WorkSample},
};
use std::{cmp::Reverse, time::Duration};

/// The requests of a server say more than its other lines, for this long after the last one.
const REQUESTS_DECIDE_FOR: Duration = Duration::from_secs(300);
/// A shorter stop may be part of a restart, a deploy or a boot.
const STOPPED_AFTER: Duration = Duration::from_secs(90);
/// The end of an incident has the reason of a lapse.
const LAPSE_SHOWN_FOR: Duration = Duration::from_secs(60);

pub(crate) fn judge(
    service: &mut Service,
    titles: (&str, &mut Titles),
    sample: &Sample,
    around: &Around<'_>,
) -> Health {
    let otherwise = match sample {
        Sample::Ports(sample) => return processes::judge_ports(service, sample, around),
        Sample::Down { clients, is_removed } => {
            return while_down(service, clients.as_ref(), *is_removed, around);
        }
        Sample::RemovedSite { loaded, is_wanted, .. } => {
            return successor::follow(service, *loaded, *is_wanted, around);
        }
        Sample::Work(sample) => follow_work(service, sample, around),
        Sample::Site(sample) => site::follow(service, titles, sample, around),
    };
    service.recent.lapse.take_if(|(_, at)| around.now.mono >= *at + LAPSE_SHOWN_FOR);
    match (worst(service), &service.recent.lapse) {
        (Some(one), _) if is_unproven(service, one) => {
            Health::Waits("was repaired, but no client has shown yet that it works".to_owned())
        }
        (Some(one), _) => Health::Fails(one.fault()),
        (None, Some((why, _))) => Health::Absent(why.clone()),
        (None, None) => otherwise,
    }
}

/// The confirmed deviation that says most. Among routes, that is the single one with the most errors.
pub(crate) fn worst(service: &Service) -> Option<&Deviation> {
    service.deviations.confirmed().filter(|it| !it.signal.is_of_ports()).min_by_key(|it| {
        let kind = if let Signal::Route(key) = it.signal {
            Signal::Route((key == ALL).into())
        } else {
            it.signal.clone()
        };
        (is_unproven(service, it), kind, Reverse(it.events))
    })
}

/// Whether nothing has failed since a repair, and nothing has worked either.
pub(crate) fn is_unproven(service: &Service, deviation: &Deviation) -> bool {
    deviation.signal.is_event()
        && service.recent.repaired_at.is_some_and(|at| deviation.last < at + LOADS_WITHIN)
}

fn follow_work(service: &mut Service, sample: &WorkSample, around: &Around<'_>) -> Health {
    let (recent, now) = (&mut service.recent, around.now.mono);
    let has_requests = sample.logged.has_requests || sample.logged_earlier.has_requests;
    recent.had_request_at = recent.had_request_at.max(has_requests.then_some(now));
    let lines_count = recent.had_request_at.is_none_or(|at| now >= at + REQUESTS_DECIDE_FOR);
    let watched_since = *recent.watched_since.get_or_insert(now);
    recent.down_since = None;
    // The first lines that an agent sees may have come since the boot.
    let began = if now < watched_since + FREQUENT_GAP { Duration::ZERO } else { now };
    recent.logs_since = (sample.logged.lines > 0).then(|| recent.logs_since.unwrap_or(began));
    if sample.logged.lines > 0 && sample.logged.errors.is_empty() {
        recent.logged_work_at = Some(now);
    }
    // Each run must last by itself, so a crash loop is never quiet.
    for one in service.deviations.0.iter_mut().filter(|it| it.is_confirmed) {
        one.quiet_since = one.quiet_since.max(watched_since).max(sample.run.started);
    }
    processes::follow(service, sample, around.now);
    service.good.timers.follow(sample, around.now.wall);
    visitors::follow(service, sample, around);
    visitors::follow_backends(service, sample, around);
    if let Some(clients) = &sample.clients {
        addresses::follow(service, clients, true, around);
    }
    settings::follow(service, sample, around);
    let are_refusals_ordinary = logins::follow(service, sample, around);
    errors::follow(service, sample, [lines_count, are_refusals_ordinary], around);
    trial::follow(service, sample, lines_count, around);
    Health::Works("has its usual processes".to_owned())
}

/// A crash doesn't end an outage. A stop does if it lasts, and a removal unless clients still come.
fn while_down(
    service: &mut Service,
    clients: Option<&Clients>,
    is_removed: bool,
    around: &Around<'_>,
) -> Health {
    if let Some(clients) = clients {
        addresses::follow(service, clients, is_removed, around);
    }
    let (now, has_crashed) =
        (around.now.mono, around.results.has_ended_badly(around.check, around.now.mono));
    service.recent.down_since.take_if(|_| has_crashed);
    service.recent.has_tcp_queue = false;
    let is_missed = |it: &Deviation| is_removed && matches!(it.signal, Signal::Address(_));
    if now >= *service.recent.down_since.get_or_insert(now) + STOPPED_AFTER {
        service.deviations.end_if(|it| it.is_confirmed && !is_missed(it));
    }
    match worst(service) {
        Some(one) if has_crashed || is_missed(one) => Health::Fails(one.fault()),
        Some(_) => Health::Waits("doesn't run now, and has failed before".to_owned()),
        None => Health::Absent(if is_removed { "was removed" } else { "doesn't run" }.to_owned()),
    }
}

/// Whether a site fails with 5xx, or gives no answer.
pub(crate) fn has_server_error(site: &Service) -> bool {
    site.deviations.get(&Signal::Answer).is_some_and(|it| !(1..500).contains(&it.status))
}

/// All is learned anew, except for the routes that work. No one can want an error of the server, so that stays.
pub(crate) fn accept(service: &mut Service) {
    // The error of a site that has left its settings is an old one.
    if has_server_error(service) && service.deviations.get(&Signal::Successor).is_none() {
        return;
    }
    let GoodState { routes, server, accepted_error, .. } = std::mem::take(&mut service.good);
    let deviations = std::mem::take(&mut service.deviations);
    service.trial = None;
    service.good = GoodState { routes, server, accepted_error, ..GoodState::default() };
    service.recent = Recent { is_accepted: true, ..Recent::default() };
    for one in deviations.0 {
        if let Signal::Route(key) = one.signal {
            service.good.routes.insert(key, Route::ACCEPTED);
        } else if let Signal::Backend(_) = one.signal {
            service.deviations.0.push(Deviation { is_confirmed: false, is_weak: true, ..one });
        } else if one.signal == Signal::Pages {
            service.good.accepted_error = one.text;
        }
    }
}
