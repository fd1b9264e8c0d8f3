//! Adds to the result of a failing check whether a change can be undone, and which cause it shares with others.

use super::{
    healthy_peer,
    state::{Known, Search},
};
use crate::context::Daemon;
use node_host::{
    changes::{Basis, Symptom},
    checks::Judged,
};
use protocol::{
    agent::Observation,
    document::spec::{CheckSpec, ProbeSpec, ServiceName},
    internal::{CheckDetails, ServiceStatus, SharedCause},
    types::verdict::Verdict,
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// The result of a check waits this long at most. Only an overloaded host needs more than a second.
const INVESTIGATE_WITHIN: Duration = Duration::from_secs(15);

/// A slower search goes on in the background, and the undo waits for it this long.
const SEARCH_WITHIN: Duration = Duration::from_secs(180);

/// An outage can last for days, so the pause between two investigations grows with it.
const PAUSE_MIN: Duration = Duration::from_secs(8);
const PAUSE_MAX: Duration = Duration::from_secs(300);
const PORTS_MAX: usize = 8;
const FAILURES_MAX: usize = 1_024;

/// `None` for a check that is about neither a service nor a disk.
pub(super) fn symptom(check: &CheckSpec, details: &CheckDetails, summary: &str) -> Option<Symptom> {
    let service = match check.watched_service() {
        Some(ServiceName::Unit(name) | ServiceName::Container(name)) => Some(name),
        None => Some(details.service.clone()).filter(|name| !name.is_empty()),
    };
    let disk =
        if let ProbeSpec::Disk(disk) = &check.probe { Some(disk.path.clone()) } else { None };
    let (check, summary) = (check.name.to_string(), summary.to_owned());
    let hangs = details.hangs
        || matches!(details.status, Some(ServiceStatus::Frozen | ServiceStatus::Busy));
    (service.is_some() || disk.is_some()).then_some(Symptom {
        check,
        summary,
        service,
        disk,
        hangs,
        hosts: Default::default(),
    })
}

pub(crate) async fn annotate(daemon: &Arc<Daemon>, check: &CheckSpec, judged: &mut Judged) {
    let (changes, known) = (&daemon.host.changes, &daemon.checks.investigated.checks);
    let searches = &daemon.checks.investigated.searches;
    let Judged { run, details, first_seen, observation, .. } = judged;
    let Some(symptom) = symptom(check, details, &run.summary).filter(|_| check.items().is_none())
    else {
        return;
    };
    details.used_servers =
        symptom.service.as_ref().map(|it| changes.servers_of(it)).unwrap_or_default();
    match run.verdict {
        Verdict::Pass => {
            changes.record_pass(&symptom.check);
            if let Some(at) = first_seen {
                changes.correct_last_pass(&symptom.check, *at);
            }
            searches.lock().remove(&check.name);
            return drop(known.lock().remove(&check.name));
        }
        Verdict::Warn if details.is_stopped() => return add_ports(daemon, &symptom, details).await,
        Verdict::Warn | Verdict::Unknown => return,
        Verdict::Fail => {
            if let Some(at) = first_seen {
                changes.correct_last_pass(&symptom.check, at.saturating_sub(check.every));
            }
            changes.record_failure(&symptom.check);
        }
    }
    // The start after a crash must not wait.
    if details.status == Some(ServiceStatus::Crashed)
        && !(details.has_failed_start && has_failed_before(daemon, check))
        && !is_with_a_step(daemon, check)
    {
        return;
    }
    add_ports(daemon, &symptom, details).await;
    let earlier = known.lock().get(&check.name).cloned();
    let is_current = |it: &Known| Instant::now() < it.again_at && it.status == details.status;
    if !earlier.as_ref().is_some_and(is_current) {
        let waiting = searches.lock().remove(&check.name);
        let waiting = waiting.filter(|(status, at, _)| {
            *status == details.status && at.elapsed() < check.stale_after
        });
        let is_slow = waiting.is_some();
        let mut search = waiting.map_or_else(|| search(daemon, symptom), |(.., search)| search);
        let within = INVESTIGATE_WITHIN.min(check.stale_after / 2);
        let result = tokio::time::timeout(within, &mut search).await;
        match result.map(|ended| ended.map_err(|error| error.to_string()).flatten()) {
            Err(_elapsed) => {
                details.is_searching = true;
                searches
                    .lock()
                    .insert(check.name.clone(), (details.status, Instant::now(), search));
            }
            Ok(Ok(found)) => {
                let was_unknown =
                    earlier.as_ref().map_or(is_slow, |it| it.found.basis == Basis::Nothing);
                if was_unknown
                    && let Err(why) = super::diagnoses::send_late_cause(daemon, &check.name, &found)
                {
                    tracing::info!(check = %check.name, why, "a late cause was not sent");
                }
                let (found_at, status) = (Instant::now(), details.status);
                let began = earlier.map_or(found_at, |known| known.began);
                let again_at = found_at + (began.elapsed() / 4).clamp(PAUSE_MIN, PAUSE_MAX);
                let mut known = known.lock();
                if known.len() >= FAILURES_MAX {
                    known.clear();
                }
                known
                    .insert(check.name.clone(), Known { began, again_at, status, found_at, found });
            }
            Ok(Err(why)) => {
                tracing::info!(check = %check.name, why, "the cause of a failure is not known")
            }
        }
    }
    let has_peers = daemon.agent().ledger().roster().running().nth(1).is_some();
    if let Some(Known { found, began, .. }) = known.lock().get(&check.name) {
        details.is_searching |= has_peers
            && healthy_peer::is_needed(found)
            && began.elapsed() < healthy_peer::RECORDED_WITHIN;
        (details.can_undo, details.shared_cause) =
            (!found.undo.is_empty(), found.shared_cause.clone());
        details.server.clone_from(&found.server);
        (details.edit, details.packages) = (found.edit, found.packages.clone());
        // A loop can end when a backend returns, but not if the service's own change has caused it.
        let has_change = found.basis > Basis::Nothing && !found.diagnosis.differences.is_empty();
        let is_own = found.shared_cause == Some(SharedCause::Service(details.service.clone()));
        if details.status == Some(ServiceStatus::Looping) && has_change && is_own {
            *observation = Some(Observation::Crash);
        }
        // A database is not started again, so `has_failed_start` says nothing about it.
        let has_ended =
            matches!(details.status, Some(ServiceStatus::Crashed | ServiceStatus::CannotStart));
        let starts_fail = details.status == Some(ServiceStatus::Looping)
            || details.has_failed_start
            || (has_ended && daemon.host.facts.services().was_begun_in_vain(&details.service))
            || (details.status == Some(ServiceStatus::CannotStart) && found.basis == Basis::Proof);
        details.is_broken_by_change = starts_fail && has_change && is_own;
    }
}

fn search(daemon: &Arc<Daemon>, symptom: Symptom) -> Search {
    let daemon = Arc::clone(daemon);
    Search::new(tokio::spawn(async move {
        let found = super::backends::investigate(&daemon, symptom, false);
        tokio::time::timeout(SEARCH_WITHIN, found).await.map_err(|late| late.to_string())?
    }))
}

/// With these, the leader can connect the failures of other hosts with this one.
async fn add_ports(daemon: &Daemon, symptom: &Symptom, details: &mut CheckDetails) {
    let Some(service) = &symptom.service else { return };
    details.ports =
        daemon.host.changes.ports_of(service).await.into_iter().take(PORTS_MAX).collect();
}

fn has_failed_before(daemon: &Daemon, check: &CheckSpec) -> bool {
    daemon
        .agent()
        .view()
        .check(daemon.me, &check.name)
        .is_some_and(|it| it.verdict == Verdict::Fail)
}

/// Whether a step has already tried to repair this failure.
fn is_with_a_step(daemon: &Daemon, check: &CheckSpec) -> bool {
    let agent = daemon.agent();
    let mut open = agent.ledger().open_incidents();
    open.any(|one| {
        one.peer == daemon.me
            && one.trigger.check() == Some(&check.name)
            && !one.attempts.is_empty()
    })
}
