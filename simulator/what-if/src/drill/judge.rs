//! Plays one fault, and says how it ends.

use super::{
    fault::{Fault, Part, Repair, Stage},
    remedy::{self, Finding},
};
use protocol::{
    document::{By, Probe},
    ledger::{
        incident::{Fact, Incident},
        past::Handling,
    },
    record::Trigger,
    types::{id::Name, incident_state::IncidentState, refusal::Refusal},
};
use simulator::trial::Trial;
use std::{collections::BTreeSet, time::Duration};

/// Nothing ends these holds but a change of the documents or the hosts.
const LASTING: [&str; 10] = [
    "no-worker",
    "parameter",
    "min-healthy",
    "blast-radius",
    "share",
    "zone",
    "maintenance",
    "quorum-lost",
    "locked",
    "not-attested",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Ending {
    Repaired,
    /// Through these notifiers.
    Notified(BTreeSet<Name>),
    /// It waits for the service hours of its check.
    Postponed,
    Surprise(Finding),
}

pub(super) fn play(stage: &Stage<'_>, fault: &Fault) -> Result<Ending, String> {
    play_and_read(stage, fault, |ending, _| ending)
}

pub(super) fn play_and_read<T>(
    stage: &Stage<'_>,
    fault: &Fault,
    read: impl FnOnce(Ending, &Trial<'_>) -> T,
) -> Result<T, String> {
    let slice = stage.slice(fault);
    let script = stage.script(fault, &slice, true);
    let watcher = Watcher { stage, fault };
    let player = slice.player(&script.mesh, true)?;
    Ok(player.play(
        &script.test()?,
        &[],
        |trial| watcher.is_over(trial),
        |trial| read(watcher.ending(trial), trial),
    ))
}

struct Watcher<'a> {
    stage: &'a Stage<'a>,
    fault: &'a Fault,
}

impl Watcher<'_> {
    fn problems(&self) -> impl Iterator<Item = &Part> {
        self.fault.0.iter().filter(|part| !part.hosts().is_empty())
    }

    /// The incidents that would tell a person of this problem. Its own come first.
    fn incidents<'t>(&self, trial: &'t Trial<'_>, part: &Part) -> Vec<&'t Incident> {
        let (ledger, began) = (trial.ledger(), trial.date(self.stage.fault_at()));
        let is_own = |one: &Incident| match part.check() {
            Some(check) => {
                one.trigger.check().is_some_and(|own| own.base() == check.base())
                    || matches!(one.trigger, Trigger::Ladder { .. })
            }
            None => {
                one.trigger.check().is_none()
                    && part
                        .hosts()
                        .iter()
                        .any(|host| host.as_str() == ledger.roster().name(one.peer))
            }
        };
        let is_general = |one: &Incident| {
            let aggregate = one.trigger.check().and_then(|name| self.stage.catalog.check(name));
            matches!(one.trigger, Trigger::Storm { .. } | Trigger::NotifierFailed { .. })
                || aggregate.is_some_and(|check| matches!(check.probe, Probe::Aggregate(_)))
        };
        let mut all: Vec<&Incident> = ledger
            .incidents()
            .values()
            .filter(|one| one.opened_at >= began && (is_own(one) || is_general(one)))
            .collect();
        all.sort_by_key(|one| !is_own(one));
        all
    }

    fn is_repaired(&self, trial: &Trial<'_>, part: &Part) -> bool {
        let incidents = self.incidents(trial, part);
        let is_well = part.check().map_or_else(
            || part.hosts().iter().all(|host| trial.runs(host)),
            |check| !trial.is_broken(check),
        );
        // A job's incident ends with its next run, which the drill doesn't wait for.
        let is_done = |one: &&Incident| {
            one.state.is_over()
                || one.trigger.job().is_some()
                    && part.repair() == Repair::Helps
                    && one.repaired_by().is_some()
        };
        is_well && !incidents.is_empty() && incidents.iter().all(is_done)
    }

    fn is_reported(&self, trial: &Trial<'_>, part: &Part) -> bool {
        self.incidents(trial, part).into_iter().any(|one| Handling::of(one).notified_at.is_some())
    }

    /// Limits may hold back the repair of many hosts, or one during another fault. That is their purpose.
    fn lone_incident<'t>(&self, trial: &'t Trial<'_>) -> Option<&'t Incident> {
        let [part] = &self.fault.0[..] else { return None };
        let is_alone = part.hosts().len() == 1 && !self.stage.is_frozen;
        self.incidents(trial, part).first().copied().filter(|one| is_alone && one.plan.is_some())
    }

    fn is_over(&self, trial: &Trial<'_>) -> bool {
        if trial.time() <= self.stage.fault_at() {
            return false;
        }
        let goes_on = self.lone_incident(trial).is_some_and(|one| {
            let waits = one.held.as_ref().is_some_and(|it| {
                matches!(it, Refusal::AwaitingApproval { .. } | Refusal::Shadow { .. })
            });
            !waits && !one.state.is_over() && one.state != IncidentState::HandedOver
        });
        let is_settled =
            |part| self.is_repaired(trial, part) || self.is_reported(trial, part) && !goes_on;
        !trial.has_quorum() || self.problems().all(is_settled)
    }

    fn ending(&self, trial: &Trial<'_>) -> Ending {
        if !trial.has_quorum() {
            return Ending::Surprise(remedy::for_quorum(self.stage, self.fault));
        }
        let open: Vec<&Part> =
            self.problems().filter(|part| !self.is_repaired(trial, part)).collect();
        if open.is_empty() {
            return Ending::Repaired;
        }
        if let Some((incident, (step, refusal))) =
            self.lone_incident(trial).and_then(|one| Some((one, lasting_hold(one)?)))
        {
            return Ending::Surprise(remedy::for_hold(trial, incident, step, refusal));
        }
        let mut notifiers = BTreeSet::new();
        for part in open {
            let incidents = self.incidents(trial, part);
            let check = part.check().and_then(|name| self.stage.catalog.check(name));
            if self.is_reported(trial, part) {
                notifiers.extend(
                    incidents
                        .iter()
                        .flat_map(|one| &one.notices)
                        .map(|notice| notice.notifier.clone()),
                );
            } else if check.is_some_and(|check| check.service_hours.is_some())
                && incidents.iter().all(|one| one.attempts.is_empty())
            {
                return Ending::Postponed;
            } else {
                let unsolved = incidents.into_iter().filter(|one| !one.state.is_over());
                // During a storm, the incident of the storm notifies people.
                let unsolved =
                    unsolved.min_by_key(|one| one.plan.is_none() && one.notices.is_empty());
                return Ending::Surprise(remedy::for_silence(
                    self.stage, self.fault, part, unsolved,
                ));
            }
        }
        Ending::Notified(notifiers)
    }
}

/// The index of a step that can never run, and why.
fn lasting_hold(incident: &Incident) -> Option<(u32, &Refusal)> {
    let skipped = incident.timeline.iter().filter_map(|line| {
        if let Fact::Skipped(step, why) = &line.fact { Some((*step, why)) } else { None }
    });
    let held = incident.held.iter().map(|why| (incident.next_step_index, why));
    // A step on a lost host is for the case that it comes back.
    let could_run = |step: u32| {
        !incident.trigger.is_silence()
            || incident.step(step).is_some_and(|it| it.by != By::Affected)
    };
    skipped.chain(held).find(|(step, why)| LASTING.contains(&why.word()) && could_run(*step))
}

/// When the first run of this step has ended.
pub(super) fn end_of_step(trial: &Trial<'_>, runbook: &Name, step: &str) -> Option<Duration> {
    let own = trial
        .ledger()
        .incidents()
        .values()
        .filter(|one| one.plan.as_ref().is_some_and(|plan| plan.name == *runbook));
    let (attempt, _) =
        own.flat_map(protocol::ledger::past::runs).find(|(_, ran)| ran.name == step)?;
    Some(attempt.ended_at?.since(trial.date(Duration::ZERO)))
}
