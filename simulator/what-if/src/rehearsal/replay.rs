//! Plays an episode with one set of documents. Each step achieves what it really achieved, or the result is unknown.

use super::episode::{Case, Episode};
use crate::{catalog::Catalog, mesh::Mesh};
use protocol::{
    document::test::{Happens, Place, Played},
    ledger::{
        incident::Incident,
        past::{Cause, Handling, fingerprint, runs},
    },
    types::{incident_state::IncidentState, outcome::Outcome, refusal::Refusal, time::Timestamp},
};
use simulator::trial::{TimedEffect, Trial};
use std::time::Duration;

/// What the mesh would have done, or why no one can know.
pub(super) type Replayed = Result<Handling, String>;

pub(super) fn replay(
    episode: &Episode<'_>,
    mesh: &Mesh,
    catalog: &Catalog,
    now: Timestamp,
) -> Result<Vec<Replayed>, String> {
    let slice = episode.slice(catalog);
    let script = episode.script(mesh, (catalog, &slice), now);
    let test = script.test()?;
    let mut effects = Vec::new();
    for Case { past, onset, .. } in episode.0.iter().rev() {
        for (runbook, step) in slice
            .runbooks()
            .flat_map(|runbook| runbook.steps.iter().map(move |step| (runbook, step)))
        {
            let print = fingerprint(step);
            effects.extend(past.steps.iter().filter(|ran| ran.fingerprint == print).map(|ran| {
                // A step that is still running has taken at least all the time.
                let (ends, takes) = ran
                    .outcome
                    .map_or((Outcome::TimedOut, None), |outcome| (outcome, Some(ran.took)));
                let (runbook, step, peer) =
                    (Some(runbook.name.clone()), step.name.clone(), Some(past.host.clone()));
                let played = Played {
                    place: Place::default(),
                    runbook,
                    step,
                    peer,
                    attempt: None,
                    ends,
                    helps: ran.helped,
                    takes,
                };
                TimedEffect { from: onset.since(script.starts), is_once: true, played }
            }));
        }
    }
    // Once people have taken over, the mere end of a problem changes no result.
    let is_end = |what: &Happens| {
        matches!(
            what,
            Happens::Check { says: protocol::types::verdict::Verdict::Pass, .. }
                | Happens::Fate(protocol::document::test::HostEvent::Back)
        )
    };
    let last_cause = test
        .given
        .iter()
        .filter(|given| !is_end(&given.what))
        .map(|given| given.at)
        .max()
        .unwrap_or_default();
    let last_end = test.given.iter().map(|given| given.at).max().unwrap_or_default();
    let is_over = |trial: &Trial<'_>| {
        let is_settled = |index| match counterpart(episode, index, trial) {
            Some(incident) => is_settled(incident),
            None => {
                trial.time() > last_end + Duration::from_secs(600)
                    && super::episode::checks_of(&episode.0[index].past.cause)
                        .iter()
                        .all(|check| !trial.is_broken(check))
            }
        };
        trial.time() > last_cause && (0..episode.0.len()).all(is_settled)
    };
    let read = |trial: &Trial<'_>| {
        let mut results: Vec<Replayed> = Vec::new();
        for (index, case) in episode.0.iter().enumerate() {
            let incident = counterpart(episode, index, trial);
            let is_unknown = |(earlier, result): (&Case<'_>, &Replayed)| {
                result.is_err()
                    && (&earlier.past.cause, &earlier.past.host)
                        == (&case.past.cause, &case.past.host)
            };
            // In the replay, the earlier problem may never have ended.
            let next = if incident.is_none() && episode.0.iter().zip(&results).any(is_unknown) {
                Err("it follows an incident with an unknown result".to_owned())
            } else {
                result(case, incident)
            };
            results.push(next);
        }
        results
    };
    Ok(slice.player(&script.mesh, false)?.play(&test, &effects, is_over, read))
}

fn is_settled(incident: &Incident) -> bool {
    let waits_for_people = incident.state == IncidentState::HandedOver
        || matches!(incident.held, Some(Refusal::AwaitingApproval { .. } | Refusal::Shadow { .. }));
    incident.state.is_over() || waits_for_people && Handling::of(incident).notified_at.is_some()
}

/// The simulated incident for a real one: the first about the same thing, before that problem came again.
fn counterpart<'t>(
    episode: &Episode<'_>,
    index: usize,
    trial: &'t Trial<'_>,
) -> Option<&'t Incident> {
    let (Case { past, onset, .. }, ledger) = (&episode.0[index], trial.ledger());
    // These belong to whichever host leads.
    let is_anywhere = matches!(past.cause, Cause::Storm { .. } | Cause::Job { .. });
    let is_same =
        |one: &Incident, host: &str| is_anywhere || ledger.roster().name(one.peer) == host;
    let mut own = ledger.incidents().values().filter(|one| {
        past.cause.is_subject_of(one) && is_same(one, past.host.as_str()) && one.opened_at >= *onset
    });
    own.next().filter(|one| {
        let mut later = episode.0[index + 1..].iter().filter(|case| {
            case.past.cause.is_subject_of(one) && is_same(one, case.past.host.as_str())
        });
        later.next().is_none_or(|next| one.opened_at < next.past.since)
    })
}

fn result(case: &Case<'_>, incident: Option<&Incident>) -> Replayed {
    let Some(incident) = incident else { return Ok(Handling::default()) };
    let mut known: Vec<&str> =
        case.past.steps.iter().map(|step| step.fingerprint.as_str()).collect();
    for (attempt, step) in runs(incident) {
        let print = fingerprint(step);
        let Some(place) = known.iter().position(|known| *known == print) else {
            let has_run = case.past.steps.iter().any(|ran| ran.fingerprint == print);
            return Err(format!(
                "step \"{}\" {}",
                step.name,
                if has_run { "did not run that often" } else { "did not run then" }
            ));
        };
        known.remove(place);
        let was_cut = |ran: &protocol::ledger::past::PastStep| {
            ran.fingerprint == print
                && ran.outcome == Some(Outcome::TimedOut)
                && ran.took + Duration::from_secs(1) < step.timeout
        };
        if attempt.outcome() == Some(Outcome::TimedOut) && case.past.steps.iter().any(was_cut) {
            return Err(format!("step \"{}\" never had that much time", step.name));
        }
    }
    if case.past.has_unknown_credit && (1..case.past.steps.len()).contains(&known.len()) {
        return Err("several steps ran then, and any of them may have helped".to_owned());
    }
    Ok(Handling::of(incident))
}
