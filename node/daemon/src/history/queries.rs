//! Answers questions about the history of checks.

use super::page_cache::Question;
use crate::{cluster::peer_client, context::Daemon};
use futures::StreamExt;
use node_api::{
    Answer, Exit, Failure,
    peer_messages::{PeerRequest, PeerResponse},
    queries::json,
    views::{
        SCHEMA,
        check_history::{self, Availability, CheckHistoryView, HostHistory},
        find_peer,
        service_names::main_checks,
    },
};
use node_disk::blocking::run_blocking;
use node_http::backend::Fetched;
use protocol::{
    agent::checks::manual_run::ManualRunError,
    history::{Excerpt, METRICS_MAX, Period},
    types::{
        id::{Labels, Name, PeerId},
        operators::Scope,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
    time::Duration,
};

const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// How many checks or items a host sends at once.
const RESULTS_MAX: usize = 50;

const HOSTS_MAX: usize = 100;
const HOSTS_AT_ONCE: usize = 32;

/// The history on this host. With `None`, each check has only its first metric.
pub(crate) async fn own(
    daemon: &Daemon,
    check: Option<Name>,
    period: Period,
    results_max: usize,
) -> Result<Vec<Excerpt>, Failure> {
    let _turn = daemon.history.reads.lock().await;
    let (recorder, now) = (Arc::clone(&daemon.history.recorder), daemon.log_now());
    let (outages, running, main, served) = {
        let agent = daemon.agent();
        let running = agent
            .view()
            .report(daemon.me)
            .map(|report| Vec::from_iter(report.checks.keys().cloned()));
        let outages = check_history::outages(agent.ledger(), daemon.me, now);
        let running = BTreeSet::from_iter(running.into_iter().flatten());
        let mut served = running.clone();
        served.retain(|it| !outages.is_empty() && agent.context().is_served_by_host(daemon.me, it));
        (outages, running, main_checks(&agent, daemon.me), served)
    };
    let reading = run_blocking(move || {
        let mut all = BTreeMap::new();
        recorder.visit(check.as_ref(), now, |history| {
            let mut excerpt =
                history.excerpt(period, now, &outages, served.contains(history.name()));
            if results_max == usize::MAX {
                excerpt.verdicts = Vec::new();
                excerpt.metrics.iter_mut().for_each(|metric| metric.samples = Vec::new());
            } else if check.is_none() {
                excerpt.metrics.truncate(1);
            }
            // The overview needs one check for each service. Items that are gone come last.
            let name = history.name();
            let is_minor = check.is_none() && results_max != usize::MAX && !main.contains(name);
            all.insert((!running.contains(name), is_minor, name.clone()), excerpt);
            if all.len() > results_max {
                all.pop_last();
            }
        })?;
        Ok(all.into_values().collect())
    });
    let read = reading.await.map_err(io::Error::other).flatten();
    read.map_err(|error| Failure::new(Exit::Failed, format!("the history can't be read: {error}")))
}

/// The availability and the latest values of all checks, without their slots.
pub(crate) async fn summaries(daemon: &Daemon) -> Result<Vec<Excerpt>, Failure> {
    own(daemon, None, Period::Day, usize::MAX).await
}

pub(crate) async fn for_peer(
    daemon: &Daemon,
    check: Option<Name>,
    period: Period,
) -> Result<PeerResponse, Failure> {
    own(daemon, check, period, RESULTS_MAX).await.map(PeerResponse::History)
}

pub(crate) async fn of_host(
    daemon: &Daemon,
    peer: PeerId,
    check: Option<Name>,
    period: Period,
) -> Result<Vec<Excerpt>, Failure> {
    let answer = if peer == daemon.me {
        for_peer(daemon, check, period).await?
    } else {
        peer_client::ask(daemon, peer, &PeerRequest::History { check, period }, ANSWER_WITHIN)
            .await?
    };
    let PeerResponse::History(mut results) = answer else { return Err(peer_client::unexpected()) };
    // A compromised host could send far more.
    let slots = usize::try_from(period.slots()).unwrap_or_default();
    results.truncate(RESULTS_MAX);
    for result in &mut results {
        result.verdicts.truncate(slots);
        result.metrics.truncate(METRICS_MAX);
        result.metrics.iter_mut().for_each(|metric| metric.samples.truncate(slots));
    }
    Ok(results)
}

/// `hearten check show`. Only the first host has its metrics.
pub(crate) async fn of_check(
    daemon: &Daemon,
    name: Name,
    period: Period,
    host: Option<String>,
    labels: Labels,
) -> Answer {
    let (scope, until) = (Scope(labels), daemon.log_now());
    let mut peers: Vec<PeerId> = {
        let agent = daemon.agent();
        let unknown =
            || Failure::not_found(ManualRunError::Unknown { check: name.clone() }.to_string());
        let check = agent.ledger().documents().check(&name).ok_or_else(unknown)?;
        if !check_history::is_recorded(check) {
            return Err(Failure::not_found(format!(
                "no host runs check \"{name}\", so only `hearten incident list` has its history"
            )));
        }
        let named = host.as_ref().map(|name| find_peer(&agent, name).map(|(peer, _)| peer));
        let hosts = check_history::hosts_running(&agent, check).into_iter();
        let hosts = hosts.filter(|(peer, member)| {
            scope.contains(&Scope(member.labels.clone()))
                && named.is_none_or(|named| named == Some(*peer))
        });
        hosts.map(|(peer, _)| peer).collect()
    };
    if peers.is_empty() {
        let which = host
            .map_or_else(|| format!("any host of {scope}"), |host| format!("a host \"{host}\""));
        return Err(Failure::not_found(format!(
            "check \"{name}\" doesn't run on {which}: see `hearten check list` and `hearten host list`"
        )));
    }
    let more_hosts = peers.split_off(peers.len().min(HOSTS_MAX)).len();
    let base = name.base();
    let asking = futures::stream::iter(peers.into_iter().enumerate()).map(|(place, peer)| {
        let (name, base) = (&name, &base);
        async move {
            let answer = of_host(daemon, peer, Some(base.clone()), period).await;
            let (mut results, problem) = answer
                .map_or_else(|failure| (Vec::new(), Some(failure.message)), |found| (found, None));
            results.retain(|result| name == base || result.name == *name);
            results.iter_mut().filter(|_| place > 0).for_each(|result| result.metrics.clear());
            let agent = daemon.agent();
            let mut repairs = check_history::repairs(agent.ledger(), peer, period, until);
            repairs.retain(|repair| repair.check.base() == *base);
            HostHistory { host: agent.ledger().roster().name(peer), problem, results, repairs }
        }
    });
    let hosts: Vec<HostHistory> = asking.buffered(HOSTS_AT_ONCE).collect().await;
    let availability =
        Availability::of(check_history::totals(hosts.iter().flat_map(|host| &host.results)));
    json(&CheckHistoryView {
        schema: SCHEMA,
        check: name,
        period: period.as_str().to_owned(),
        until,
        availability,
        hosts,
        more_hosts,
    })
}

/// Like [`PageCache::answer`](super::PageCache::answer), for the pages of this host.
pub(crate) async fn for_page(
    daemon: Arc<Daemon>,
    question: Question,
    within: Duration,
) -> Option<Fetched> {
    let (shared, (peer, check, period)) = (Arc::clone(&daemon), question.clone());
    let asking = async move { of_host(&shared, peer, check, period).await };
    daemon.history.pages.answer(question, asking, within).await
}
