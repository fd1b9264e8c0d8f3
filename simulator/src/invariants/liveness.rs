//! Liveness: some time after the faults end, every problem is repaired, handed over to a person who
//! was notified, or on hold because of a rule that `explain` names. No incident stays open after
//! its problem is gone.

use super::{
    Observed,
    problem::{Problem, incidents, is_quiet, is_under_maintenance, problems, shown},
};
use crate::invariants::invariant::{AgentStep, Invariant, is_there};
use crate::invariants::observation::whole;
use protocol::{
    agent::leader::notification_groups::LONGEST_PAUSE,
    document::Probe,
    ledger::incident::{Incident, Notice, Subject},
    types::{
        id::{Name, PeerId},
        incident_state::IncidentState,
        refusal::Refusal,
        time::Timestamp,
    },
};
use std::{collections::BTreeSet, time::Duration};

/// Checks only the final state.
#[derive(Debug)]
pub(super) struct Liveness;

/// How long the next decision about an incident, or a notification, can take.
const DECIDED_WITHIN: Duration = Duration::from_secs(60);

/// How many entries a replica can lag at the end, because they were committed in the last moment.
const BEHIND_MAX: u64 = 2;

impl Invariant for Liveness {
    fn name(&self) -> &'static str {
        "every incident reaches an end state"
    }

    fn after(&mut self, _world: &dyn Observed, _step: &AgentStep<'_>) -> Result<(), String> {
        Ok(())
    }

    fn at_end(&mut self, world: &dyn Observed) -> Result<(), String> {
        if !world.is_led() {
            return if most_voters_run(world) { Err("nobody leads".to_owned()) } else { Ok(()) };
        }
        for peer in world.peers() {
            let Some(replica) = world.replica(*peer) else { continue };
            let behind = world.committed().saturating_sub(replica.position().index);
            // A slice moves on with the next heartbeat.
            let next = world.logged(replica.position().index + 1).and_then(|it| it.entry.as_ref());
            let may_lag = replica.is_slice()
                && next.is_none_or(|it| {
                    it.at.plus(protocol::uplink::suspect_after(replica)) > now(world)
                });
            if behind > BEHIND_MAX && !may_lag {
                return Err(format!("{} is {behind} entries behind", world.name(*peer)));
            }
        }
        let ailing = world.ailing();
        for incident in world.truth().open_incidents() {
            well_held(world, incident, &ailing)?;
        }
        for problem in problems(world) {
            // A job that has just been missed, and a host that may still return, have no incident.
            let may_wait = match &problem {
                Problem::Job(_) => true,
                Problem::Silence(peer) => world.is_stopped(*peer),
                Problem::Check(..) => false,
            };
            if !has_incident(world, &problem) && !may_wait && !is_under_maintenance(world, &problem)
            {
                return Err(format!("no incident is open about {}", shown(world, &problem)));
            }
        }
        Ok(())
    }
}

/// Whether a leader can be elected. Hosts without a vote cannot help with that. If the voters are
/// not known, all hosts count.
fn most_voters_run(world: &dyn Observed) -> bool {
    let known: Vec<PeerId> = world.voters().into_keys().collect();
    let voters = if known.is_empty() { world.peers() } else { known.as_slice() };
    voters.iter().filter(|peer| world.runs(**peer)).count() * 2 > voters.len()
}

/// Whether a problem has an incident that is open, or that an operator has closed. Such an incident
/// stays closed until the check has passed once.
fn has_incident(world: &dyn Observed, problem: &Problem) -> bool {
    // A storm or a ladder can begin and end while the problem's own incident stays open.
    let is_own = |incident: &&Incident| {
        !matches!(Subject::of(&incident.trigger), Subject::Storm | Subject::Ladder(_))
    };
    let own = incidents(world, problem).filter(is_own).last();
    let latest = incidents(world, problem).last();
    own.into_iter().chain(latest).any(|incident| incident.state != IncidentState::Resolved)
}

/// Returns the time of the log. It can be ahead of the real time if a clock has jumped.
fn now(world: &dyn Observed) -> Timestamp {
    world.now().max(world.truth().last_at())
}

/// Whether a step runs, its effect is awaited, or the runbook pauses.
fn is_in_progress(world: &dyn Observed, incident: &Incident) -> bool {
    let attempt = incident.last_attempt();
    let until = [
        attempt.map(|attempt| attempt.until),
        attempt.and_then(|attempt| attempt.ended_at),
        incident.not_before,
        incident.settles_until(),
        Some(incident.evidence_until),
    ];
    until.into_iter().flatten().any(|until| until.plus(DECIDED_WITHIN) > now(world))
}

/// Checks that an open incident still has a problem and is in a state in which it can stay.
fn well_held(
    world: &dyn Observed,
    incident: &Incident,
    ailing: &BTreeSet<(PeerId, Name)>,
) -> Result<(), String> {
    let runs = is_there(world, incident.peer);
    let is_wrong = match Subject::of(&incident.trigger) {
        Subject::Check(check) => {
            // An aggregate depends on the checks of many hosts.
            let known = world.truth().documents().check(&check);
            let is_aggregate = known
                .is_some_and(|it| matches!(it.probe, Probe::Aggregate(_)) || it.from.is_some());
            is_aggregate || !runs || ailing.contains(&(incident.peer, check))
        }
        Subject::Silence => !runs,
        // A storm ends only after a calm period. A leader that hears at most half of the mesh
        // cannot end it.
        Subject::Storm => {
            world.truth().whole().expect("not a slice").brake().is_some()
                || world.truth().cut_off().is_some()
        }
        // The checks of a ladder may run on other hosts.
        Subject::Ladder(_) => !ailing.is_empty(),
        // An operator's incident ends when its step succeeds, no matter what else fails. Whether a
        // notifier works again is known only when there is something to send.
        Subject::Operator(_) | Subject::Notifier(_) | Subject::Vote | Subject::Unhandled(_) => true,
        Subject::Job(_, job) => {
            let known = whole(world.truth()).job_store().named(&job);
            known.is_some_and(|job| job.trouble.is_some())
        }
    };
    let shown = format!("{} about {}", incident.id, world.name(incident.peer));
    // A person has to finish a sequence that has stopped.
    if !is_wrong && incident.steps_in_effect().next().is_none() {
        let state = incident.state.as_str();
        return Err(format!("{shown} is still {state}, but its problem is gone"));
    }
    let has_notifiers = world.truth().documents().has_notifiers();
    match incident.state {
        IncidentState::HandedOver => {}
        IncidentState::Waiting if has_notifiers && incident.held == Some(Refusal::NoRunbook) => {
            return Err(format!("{shown} has no runbook, but nobody was notified"));
        }
        IncidentState::Waiting if incident.held.is_some() => {}
        IncidentState::Open
        | IncidentState::Acting
        | IncidentState::Verifying
        | IncidentState::Waiting
            if is_in_progress(world, incident) => {}
        IncidentState::Open
        | IncidentState::Acting
        | IncidentState::Verifying
        | IncidentState::Waiting => {
            let state = incident.state.as_str();
            return Err(format!("{shown} is still {state}, but no rule puts it on hold"));
        }
        IncidentState::Resolved | IncidentState::Closed => {
            return Err(format!("{shown} has ended, but is listed as open"));
        }
    }
    // Notifications about the same problem are collected for a while.
    let is_late =
        |notice: &&Notice| notice.due_at.plus(LONGEST_PAUSE + DECIDED_WITHIN) < now(world);
    match incident.notices_due().find(is_late) {
        Some(notice) if !is_quiet(world) => {
            Err(format!("{shown}: notification {} was never sent", notice.number))
        }
        Some(_) | None => Ok(()),
    }
}
