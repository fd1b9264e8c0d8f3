//! Gives the result of a check to the watcher, and performs the outputs.

use super::state::Search;
use crate::context::Daemon;
use node_changes::Symptom;
use node_probes::checks::{Judged, watched::result_of};
use protocol::{
    agent::{self, service_steps::warn_of_crashes},
    document::{Check, Probe, spec::ServiceName},
    ledger::incident::Subject,
    record::Trigger,
    types::{
        id::{IncidentId, Name},
        numbered::Numbered,
        report::CheckDetails,
        service_status::ServiceStatus,
        verdict::Verdict,
    },
};
use protocol_watch::{Act, Ask, Input, MeshFacts, Output, Searched};
use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, Instant},
};

/// The result of a check waits this long at most. Only an overloaded host needs more than a second.
const INVESTIGATE_WITHIN: Duration = Duration::from_secs(15);

/// A slower search goes on in the background, and the undo waits for it this long.
const SEARCH_WITHIN: Duration = Duration::from_secs(180);

/// `None` for a check that is about no service, disk or memory.
pub(super) fn symptom(check: &Check, details: &CheckDetails, summary: &str) -> Option<Symptom> {
    let service = match check.watched_service() {
        Some(ServiceName::Unit(name) | ServiceName::Container(name)) => Some(name),
        None => Some(details.service.clone()).filter(|name| !name.is_empty()),
    };
    let disk = if let Probe::Disk(disk) = &check.probe { Some(disk.path.clone()) } else { None };
    let is_of_memory = matches!(check.probe, Probe::Memory(_));
    let (check, summary) = (check.name.to_string(), summary.to_owned());
    let hangs = details.hangs
        || matches!(details.status, Some(ServiceStatus::Frozen | ServiceStatus::Busy));
    (service.is_some() || disk.is_some() || is_of_memory).then_some(Symptom {
        is_of_memory,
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
    let (facts, name) = (&daemon.host.facts, &check.name);
    let result = result_of(facts, check, judged, mesh_facts(daemon, name)).await.into();
    let mut outputs =
        VecDeque::from(facts.services().tell(Input::Checked { check: name.clone(), result }));
    while let Some(output) = outputs.pop_front() {
        match output {
            Output::Finding(finding) => *judged = Judged::of(judged.run.clone(), *finding),
            Output::Ask(Ask::Cause) => {
                let outcome = search(daemon, check, symptom.clone(), judged.details.status).await;
                outputs.extend(
                    facts.services().tell(Input::Searched { check: name.clone(), outcome }),
                );
            }
            Output::Ask(Ask::Checks(due)) => daemon.agent.send(agent::Input::ChecksDue(due)).await,
            Output::Act(Act::WarnOfCrashes { service, text }) => {
                let now = daemon.now();
                warn_of_crashes(&mut daemon.agent(), now, &service, &text);
            }
            Output::Act(Act::TellCause { incident, text }) => {
                if let Err(why) =
                    super::diagnoses::send_late_cause(daemon, IncidentId(incident), &text)
                {
                    tracing::info!(check = %name, why, "a late cause was not sent");
                }
            }
            Output::Ask(_) | Output::Act(_) | Output::Store => {
                unreachable!("a result has no {output:?}")
            }
        }
    }
    // The leader would claim a leak in its record, which an older voter can't read.
    let offer = CheckDetails { relief: judged.details.relief, ..CheckDetails::default() };
    judged.details.relief = offer.limited_to(daemon.agent().ledger().format()).relief;
    if judged.run.verdict == Verdict::Pass {
        daemon.checks.investigated.searches.lock().remove(name);
    }
}

fn of_removed_site(check: &Check) -> Option<Symptom> {
    matches!(check.probe, Probe::Site(_)).then(Symptom::default)
}

fn mesh_facts(daemon: &Daemon, check: &Name) -> MeshFacts {
    let (agent, subject) = (daemon.agent(), Subject::Check(check.clone()));
    let open =
        agent.ledger().incidents.latest_about(daemon.me, subject).filter(|it| !it.state.is_over());
    let failure =
        open.filter(|it| matches!(it.trigger, Trigger::Check { verdict: Verdict::Fail, .. }));
    MeshFacts {
        incident: open.map(|it| it.id.0),
        failure_opened_at: failure.map(|it| it.opened_at),
        has_attempts: open.is_some_and(|it| !it.attempts.is_empty()),
        is_reported: agent
            .view()
            .check(daemon.me, check)
            .is_some_and(|it| it.verdict == Verdict::Fail),
        has_peers: agent.ledger().roster().running().nth(1).is_some(),
        is_paused: daemon.host.facts.is_paused(),
    }
}

/// A search that takes too long goes on, and the next run waits for it again if the service has the same state.
async fn search(
    daemon: &Arc<Daemon>,
    check: &Check,
    symptom: Symptom,
    status: Option<ServiceStatus>,
) -> Searched {
    let searches = &daemon.checks.investigated.searches;
    let waiting = searches.lock().remove(&check.name);
    let waiting =
        waiting.filter(|(before, at, _)| *before == status && at.elapsed() < check.stale_after);
    let (was_slow, own) = (waiting.is_some(), Arc::clone(daemon));
    let new = async move {
        let found = super::backends::investigate(&own, symptom, false);
        tokio::time::timeout(SEARCH_WITHIN, found).await.map_err(|late| late.to_string())?
    };
    let mut search = waiting.map_or_else(|| Search::new(tokio::spawn(new)), |(.., search)| search);
    let result =
        tokio::time::timeout(INVESTIGATE_WITHIN.min(check.stale_after / 2), &mut search).await;
    match result.map(|ended| ended.map_err(|error| error.to_string()).flatten()) {
        Ok(Ok(found)) => Searched::Found { found: found.into(), was_slow },
        Ok(Err(why)) => {
            tracing::info!(check = %check.name, why, "the cause of a failure is not known");
            Searched::Failed
        }
        Err(_elapsed) => {
            searches.lock().insert(check.name.clone(), (status, Instant::now(), search));
            Searched::GoesOn
        }
    }
}
