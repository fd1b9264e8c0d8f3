//! Gives the result of a check to the watcher, and adds its outage, its cause and its undo.

use super::{
    healthy_peer,
    state::{Known, Search},
};
use crate::context::Daemon;
use node_changes::{Basis, Symptom};
use node_probes::checks::{
    Judged,
    watched::{count_crashes, record_result},
};
use node_system::facts::service_memory::{ask_watch, tell_watch, watch_time};
use protocol::{
    agent::{self, Observation, service_steps::warn_of_crashes},
    document::{Check, Probe, spec::ServiceName},
    ledger::incident::{Incident, Subject},
    record::Trigger,
    types::{
        report::{CheckDetails, SharedCause},
        service_status::ServiceStatus,
        verdict::Verdict,
    },
};
use protocol_watch::{Cause, ChangeEvidence, Input, fit_repair, fit_restart};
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
/// The question of a backend on another host then stands for the message of its client.
const BACKEND_ASKS_WITHIN: Duration = Duration::from_secs(40);
const PORTS_MAX: usize = 8;
const FAILURES_MAX: usize = 1_024;

/// `None` for a check that is about neither a service nor a disk.
pub(super) fn symptom(check: &Check, details: &CheckDetails, summary: &str) -> Option<Symptom> {
    let service = match check.watched_service() {
        Some(ServiceName::Unit(name) | ServiceName::Container(name)) => Some(name),
        None => Some(details.service.clone()).filter(|name| !name.is_empty()),
    };
    let disk = if let Probe::Disk(disk) = &check.probe { Some(disk.path.clone()) } else { None };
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

pub(crate) async fn annotate(daemon: &Arc<Daemon>, check: &Check, judged: &mut Judged) {
    let Some(symptom) = symptom(check, &judged.details, &judged.run.summary)
        .or_else(|| of_removed_site(check))
        .filter(|_| check.items().is_none())
    else {
        return;
    };
    let opened_at = |it: &Incident| {
        matches!(it.trigger, Trigger::Check { verdict: Verdict::Fail, .. }).then_some(it.opened_at)
    };
    let incident = of_incident(daemon, check, opened_at).flatten();
    record_result(&daemon.host.facts, check, judged, incident).await;
    if let Some(summary) = count_crashes(&daemon.host.facts, check, judged) {
        let now = daemon.now();
        warn_of_crashes(&mut daemon.agent(), now, &judged.details.service, &summary);
    }
    add_cause(daemon, check, symptom, judged).await;
    judged.details.earlier = ask_watch(daemon.host.facts.services(), |it| {
        it.earlier_outages(&check.name, watch_time().wall)
    });
    let (part, due) =
        ask_watch(daemon.host.facts.services(), |it| it.outage_of(&check.name, watch_time()))
            .unzip();
    judged.details.outage = part;
    if let Some(due) = due.filter(|it| !it.is_empty()) {
        daemon.agent.send(agent::Input::ChecksDue(due)).await;
    }
}

fn of_removed_site(check: &Check) -> Option<Symptom> {
    matches!(check.probe, Probe::Site(_)).then(Symptom::default)
}

async fn add_cause(daemon: &Arc<Daemon>, check: &Check, symptom: Symptom, judged: &mut Judged) {
    let (known, searches) =
        (&daemon.checks.investigated.checks, &daemon.checks.investigated.searches);
    let (Judged { run, details, observation, .. }, services) =
        (judged, daemon.host.facts.services());
    details.used_servers =
        symptom.service.as_ref().map(|it| daemon.host.changes.servers_of(it)).unwrap_or_default();
    match run.verdict {
        Verdict::Pass => {
            searches.lock().remove(&check.name);
            return drop(known.lock().remove(&check.name));
        }
        Verdict::Warn if details.is_stopped() => return add_ports(daemon, &symptom, details).await,
        Verdict::Warn | Verdict::Unknown => return,
        Verdict::Fail => {}
    }
    // The start after a crash must not wait.
    if details.status == Some(ServiceStatus::Crashed)
        && !(details.has_failed_start && has_failed_before(daemon, check))
        && of_incident(daemon, check, |it| it.attempts.is_empty()) != Some(false)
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
                let cause = Cause {
                    backends: found.involved.iter().skip(1).cloned().collect(),
                    service: found.shared_cause.clone().and_then(|it| {
                        if let SharedCause::Service(name) = it { Some(name) } else { None }
                    }),
                    change: Some(found.diagnosis.change.clone()).filter(|it| !it.is_empty()),
                    hidden_at: found.hidden_at,
                };
                tell_watch(services, &Input::Explained { check: check.name.clone(), cause });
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
        details.is_searching |= found.awaits_backend && began.elapsed() < BACKEND_ASKS_WITHIN;
        (details.can_undo, details.shared_cause) =
            (!found.undo.is_empty(), found.shared_cause.clone());
        details.server.clone_from(&found.server);
        fit_restart(details, &check.probe, found.restart.as_ref(), began.elapsed());
        details.leftover = found.leftover.clone().unwrap_or_default();
        details.is_plain_edit = found.is_plain_edit;
        (details.edit, details.packages) = (found.edit, found.packages.clone());
        let evidence = ChangeEvidence {
            basis: found.basis,
            has_differences: !found.diagnosis.differences.is_empty(),
            was_begun_in_vain: services.was_begun_in_vain(&details.service),
        };
        if fit_repair(details, evidence) {
            *observation = Some(Observation::Crash);
        }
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

fn has_failed_before(daemon: &Daemon, check: &Check) -> bool {
    daemon
        .agent()
        .view()
        .check(daemon.me, &check.name)
        .is_some_and(|it| it.verdict == Verdict::Fail)
}

/// `None` if the check has no open incident.
fn of_incident<T>(daemon: &Daemon, check: &Check, read: impl FnOnce(&Incident) -> T) -> Option<T> {
    let agent = daemon.agent();
    let latest =
        agent.ledger().incidents.latest_about(daemon.me, Subject::Check(check.name.clone()));
    latest.filter(|it| !it.state.is_over()).map(read)
}
