//! The storm brake: while more hosts are silent than chance explains, no neighbor acts on a silent
//! host, and no person is called about a single one. The brake is not released too early.
//!
//! This invariant reads the committed log itself and does its own counting. It uses the ledger's
//! brake only to find out what a worker could have known.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant, executions};
use protocol::{
    ledger::{
        Ledger,
        incident::{Notice, NotificationKind},
    },
    record::{Record, Trigger, operator_command::Action},
    types::{
        id::{IncidentId, PeerId},
        incident_state::IncidentState,
        member::MemberStatus,
        time::Timestamp,
    },
};
use std::collections::BTreeMap;

/// The state of the storm according to the log so far.
#[derive(Debug, Default)]
pub(super) struct Brake {
    /// The number of log entries that were read.
    read: usize,
    /// The open incidents about silent hosts, and when they were opened.
    silences: BTreeMap<IncidentId, (PeerId, Timestamp)>,
    /// The open storm incident.
    storm: Option<IncidentId>,
    /// When the last host fell silent in the current storm. `None` if there is no storm. A storm
    /// can begin before its incident is opened.
    latest: Option<Timestamp>,
    /// Incidents from before this time do not count, because an operator has seen them.
    unfrozen: Timestamp,
}

impl Invariant for Brake {
    fn name(&self) -> &'static str {
        "no neighbor acts on a silence in a storm"
    }

    fn after(&mut self, world: &dyn Observed, agent_step: &AgentStep<'_>) -> Result<(), String> {
        for execution in executions(world, agent_step) {
            let (incident, attempt) = execution?;
            let known = world
                .replica(agent_step.peer)
                .and_then(Ledger::whole)
                .and_then(|ledger| ledger.brake());
            let is_silence = matches!(incident.trigger, Trigger::Silent { .. });
            if let Some(brake) = known.filter(|_| is_silence) {
                return Err(format!(
                    "{} starts attempt {} of {}, but knows of the storm that began at {}",
                    world.name(agent_step.peer),
                    attempt.number,
                    incident.id,
                    brake.since
                ));
            }
        }
        let log = world.log();
        while let Some(logged) = log.get(self.read) {
            self.read += 1;
            if let Some(entry) = &logged.entry {
                self.see(world, logged.opened().unwrap_or_default(), &entry.record)?;
            }
        }
        Ok(())
    }
}

impl Brake {
    /// Processes the next log record. `id` is the id of the incident that the record opens, if it
    /// opens one.
    fn see(&mut self, world: &dyn Observed, id: IncidentId, record: &Record) -> Result<(), String> {
        if let Record::Opened { peer, trigger } = record {
            self.see_opened(world, id, *peer, trigger);
        }
        if let Record::Assigned { incident, attempt, worker, start_by, .. } = record {
            self.see_assigned(world, *incident, (*attempt, *worker, *start_by))?;
        }
        if let Record::Resolved { incident, .. } = record {
            self.see_resolved(world, *incident)?;
        }
        if let Record::Ordered { order } = record {
            self.see_ordered(world, &order.order.action);
        }
        self.nobody_is_called(world)
    }

    fn see_opened(
        &mut self,
        world: &dyn Observed,
        id: IncidentId,
        peer: PeerId,
        trigger: &Trigger,
    ) {
        let Some(opened) = world.truth().incidents().get(&id) else { return };
        if matches!(trigger, Trigger::Silent { .. }) && !trigger.is_shutdown() {
            self.silences.insert(id, (peer, opened.opened_at));
            if self.latest.is_some() || self.is_storm(world, opened.opened_at) {
                self.latest = Some(opened.opened_at);
            }
        }
        if matches!(trigger, Trigger::Storm { .. }) {
            self.storm = Some(id);
            // The ledger may have engaged the brake for a whole site, which `is_storm` doesn't count.
            let engaged =
                world.truth().whole().and_then(|whole| whole.brake()).map(|brake| brake.latest);
            self.latest
                .get_or_insert(engaged.map_or(opened.opened_at, |at| at.min(opened.opened_at)));
        }
    }

    /// Checks an assignment (attempt number, worker, latest start), if the ledger accepted it.
    fn see_assigned(
        &self,
        world: &dyn Observed,
        incident: IncidentId,
        given: (u32, PeerId, Timestamp),
    ) -> Result<(), String> {
        let known = world.truth().incidents().get(&incident);
        let mut attempts = known.into_iter().flat_map(|known| &known.attempts);
        let taken = attempts.any(|one| (one.number, one.worker, one.start_by) == given);
        if taken && self.holds_back(incident) {
            let (attempt, worker, _) = given;
            let worker = world.name(worker);
            return Err(format!(
                "attempt {attempt} of {incident} is assigned to {worker} during a storm"
            ));
        }
        Ok(())
    }

    fn see_resolved(&mut self, world: &dyn Observed, incident: IncidentId) -> Result<(), String> {
        let known = world.truth().incidents().get(&incident);
        let Some(closed_at) = known.and_then(|known| known.closed_at) else {
            // The storm goes on, but only for a place that is cut off.
            if self.storm == Some(incident) && world.truth().cut_off().is_some() {
                self.latest = None;
            }
            return Ok(());
        };
        self.silences.remove(&incident);
        if self.storm == Some(incident) {
            let calm = world.truth().settings().storm_calm;
            if let Some(latest) = self.latest.filter(|at| closed_at < at.plus(calm)) {
                return Err(format!(
                    "{incident} ended too early, at {closed_at}: a host fell silent at {latest}"
                ));
            }
            (self.storm, self.latest) = (None, None);
        }
        Ok(())
    }

    fn see_ordered(&mut self, world: &dyn Observed, action: &Action) {
        if matches!(action, Action::Unfreeze) {
            self.unfreeze(world);
        }
        if let Action::Close { incident, .. } = action {
            let known = world.truth().incidents().get(incident);
            if known.is_some_and(|known| known.state == IncidentState::Closed) {
                if self.storm == Some(*incident) {
                    self.unfreeze(world);
                }
                self.silences.remove(incident);
            }
        }
    }

    /// An operator has seen the silent hosts, so the storm is over.
    fn unfreeze(&mut self, world: &dyn Observed) {
        self.unfrozen = world.truth().unfrozen_at();
        (self.storm, self.latest) = (None, None);
    }

    fn holds_back(&self, incident: IncidentId) -> bool {
        self.latest.is_some() && self.silences.contains_key(&incident)
    }

    /// Checks that no person is called about a single silent host during the storm.
    fn nobody_is_called(&self, world: &dyn Observed) -> Result<(), String> {
        let Some(latest) = self.latest else { return Ok(()) };
        for (id, (peer, _)) in &self.silences {
            let Some(incident) = world.truth().incidents().get(id) else { continue };
            let is_call = |notice: &&Notice| {
                notice.news == NotificationKind::Called && notice.due_at > latest
            };
            if let Some(notice) = incident.notices.iter().find(is_call) {
                // The ledger may already be past another storm that this invariant has not
                // processed yet.
                if world
                    .truth()
                    .whole()
                    .expect("not a slice")
                    .brake()
                    .is_some_and(|brake| notice.due_at >= brake.since)
                {
                    return Err(format!(
                        "a person is called only about {}, during a storm",
                        world.name(*peer)
                    ));
                }
            }
        }
        Ok(())
    }

    /// Whether there is a storm: more than the configured share of the running hosts is silent, or
    /// a whole zone of at least two hosts while there are other zones.
    fn is_storm(&self, world: &dyn Observed, at: Timestamp) -> bool {
        let truth = world.truth();
        let settings = truth.settings();
        let counts =
            |opened: Timestamp| opened > self.unfrozen && at.since(opened) <= settings.storm_window;
        let fallen: Vec<PeerId> =
            self.silences.values().filter(|(_, at)| counts(*at)).map(|(peer, _)| *peer).collect();
        let mut zones: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
        let mut running = 0;
        let mut silent = 0;
        for (peer, member) in truth.roster().members() {
            if member.status() != MemberStatus::Running {
                continue;
            }
            let gone = usize::from(fallen.contains(&peer));
            let zone = zones.entry(member.zone()).or_default();
            *zone = (zone.0 + 1, zone.1 + gone);
            running += 1;
            silent += gone;
        }
        let share = usize::try_from(settings.storm_share_percent).unwrap_or(usize::MAX);
        let least = usize::try_from(settings.storm_at_least).unwrap_or(usize::MAX);
        let whole =
            zones.iter().any(|(zone, (all, gone))| !zone.is_empty() && *all >= 2 && all == gone);
        (silent >= least && silent * 100 > running * share) || (whole && zones.len() > 1)
    }
}
