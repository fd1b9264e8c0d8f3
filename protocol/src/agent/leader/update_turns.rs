//! Lets automatic updates take turns, so that a bad version has a first host.
//!
//! A host waits while another one tries one of its versions with one of its services. Once that has passed, all may
//! follow together. The leader copies each trial to the log, because an update can take the leader down too.

use crate::{
    agent::context::AgentContext,
    ledger::{incident::Incident, package_holds::rules::trials},
    record::{
        Record,
        updates::{BadPackages, TRIALS_MAX, Trial, Trials, Unloaded, UpdateProgress},
    },
    types::{
        id::PeerId,
        numbered,
        numbered::Numbered,
        report::SharedCause,
        service_status::ServiceStatus,
        shared_change::{EditId, Packages, is_plain_package},
        silence::Silence,
        time::Timestamp,
    },
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

/// A silent host keeps its turn this long. By then, its versions are held.
const TURN_LASTS: Duration = Duration::from_secs(600);
const PROOF_LASTS: Duration = Duration::from_secs(86_400);

/// A host gets this long to find the package that has broken it. Then all of its trial are held.
const FOUND_WITHIN: Duration = Duration::from_secs(90);
/// A new leader has learned of all running trials after this time.
const REPEATED_WITHIN: Duration = Duration::from_secs(15);
const PACKAGES_MAX: usize = 512;

/// Sent: add variants only at the end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpdateStage {
    #[default]
    Waiting,
    Running,
    Passed,
    /// It has failed, or has installed nothing.
    Unproven,
}

numbered! {
    pub struct TurnRequest {
        1 => packages: Packages, since SharedChanges;
        2 => stage: UpdateStage, since SharedChanges;
        /// With `Passed`: that says nothing about these.
        3 => unloaded: Unloaded, since LastingGuards;
        /// The request only says that the host serves with the versions of this hold, or with newer ones.
        4 => proven_hold: Option<u64>, since LastingGuards;
    }
}

numbered! {
    /// With its defaults, the update needs no turn.
    pub struct Turn {
        /// The name of the host that goes first.
        1 => waits_for: Option<String>, since SharedChanges;
        2 => is_first: bool, since SharedChanges;
        /// The host must ask again.
        3 => is_undecided: bool, since SharedChanges;
        /// The host is first, but a new leader would not know that yet.
        4 => is_unlogged: bool, since LastingGuards;
        /// Each package that its first host has not loaded yet, with that service and host.
        5 => unproven: BTreeSet<(String, String, String)>, since LastingGuards;
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct UpdateTurns {
    trials: Trials,
    has_read_log: bool,
    /// With the hosts that say so.
    pub(super) proven_holds: BTreeSet<(u64, PeerId)>,
}

impl UpdateTurns {
    pub(super) fn forget(&mut self) {
        *self = Self::default();
    }

    /// A new leader continues the trials in the log. Its copy of that may lag at first.
    pub(super) fn refresh(&mut self, context: &AgentContext, at: Timestamp, leads_for: Duration) {
        if !self.has_read_log {
            for (key, trial) in trials(&context.ledger) {
                self.trials.entry(*key).or_insert_with(|| trial.clone());
            }
            self.has_read_log = leads_for >= REPEATED_WITHIN;
        }
        self.trials.retain(|_, it| at < it.until);
    }

    /// The next difference from the log. Removals come first, because they make room.
    pub(super) fn unlogged(&self, context: &AgentContext) -> Option<UpdateProgress> {
        if !self.has_read_log {
            return None;
        }
        let logged = trials(&context.ledger);
        let key = logged
            .keys()
            .chain(self.trials.keys())
            .find(|it| logged.get(it) != self.trials.get(it))?;
        Some(UpdateProgress { trial: Some((*key, self.trials.get(key).cloned())), review: None })
    }

    pub(crate) fn take(
        &mut self,
        context: &AgentContext,
        peer: PeerId,
        request: TurnRequest,
        at: Timestamp,
        leads_for: Duration,
    ) -> Turn {
        let TurnRequest { packages, stage, unloaded, proven_hold } = request;
        if let Some(number) = proven_hold {
            let hold =
                context.ledger.package_holds(at).find(|it| it.number == number && it.until <= at);
            self.proven_holds.extend(hold.map(|_| (number, peer)));
            return Turn::default();
        } else if leads_for < REPEATED_WITHIN
            && matches!(stage, UpdateStage::Waiting | UpdateStage::Unproven)
        {
            return Turn { is_undecided: true, ..Turn::default() };
        }
        self.refresh(context, at, leads_for);
        let plain = packages.into_iter().filter(|(name, it)| is_plain_package(name, it));
        let (packages, services) =
            (Packages::from_iter(plain.take(PACKAGES_MAX)), context.services_of(peer));
        let (key, has_passed) = ((peer, EditId::of(&packages)), stage == UpdateStage::Passed);
        let earlier = self.trials.remove(&key);
        // A host runs one update at a time.
        self.trials.retain(|(host, _), it| *host != peer || it.has_passed || has_passed);
        let earlier = earlier.filter(|it| has_passed || !it.has_passed);
        // A restarted agent has not reported its services yet.
        let services = earlier.as_ref().map_or(services, |it| it.services.clone());
        let unloaded = unloaded
            .into_iter()
            .filter(|(name, it)| packages.contains_key(name) && services.contains(it));
        // Each renewal is a record.
        let is_fresh =
            |it: &&Trial| it.has_passed == has_passed && it.until.since(at) > TURN_LASTS * 3 / 4;
        let end = at.plus(if has_passed { PROOF_LASTS } else { TURN_LASTS });
        let trial = Trial {
            unloaded: unloaded.take(PACKAGES_MAX).collect(),
            since: earlier.as_ref().map_or(at, |it| it.since),
            until: earlier.as_ref().filter(is_fresh).map_or(end, |it| it.until),
            packages,
            services,
            has_passed,
        };
        let mut turn = match stage {
            UpdateStage::Waiting => self.turn_of(context, &trial),
            UpdateStage::Running | UpdateStage::Passed => {
                Turn { is_first: true, ..Turn::default() }
            }
            UpdateStage::Unproven => Turn::default(),
        };
        if turn.is_first {
            let oldest = self.trials.iter().min_by_key(|(_, it)| (!it.has_passed, it.until));
            if let Some(oldest) =
                oldest.map(|(key, _)| *key).filter(|_| self.trials.len() >= TRIALS_MAX)
            {
                self.trials.remove(&oldest);
            }
            turn.is_unlogged = trials(&context.ledger).get(&key) != Some(&trial);
            self.trials.insert(key, trial);
        }
        turn.limited_to(context.ledger.format())
    }

    fn turn_of(&self, context: &AgentContext, wanted: &Trial) -> Turn {
        let (mut turn, roster) = (Turn::default(), context.ledger.roster());
        for (name, version) in &wanted.packages {
            let others = Vec::from_iter(
                self.trials.iter().filter(|(_, it)| it.packages.get(name) == Some(version)),
            );
            for service in &wanted.services {
                let is_loaded =
                    |it: &Trial| !it.unloaded.contains(&(name.clone(), service.clone()));
                let similar = others.iter().filter(|(_, it)| it.services.contains(service));
                match similar.max_by_key(|(_, it)| (it.has_passed, is_loaded(it))) {
                    Some((_, trial)) if trial.has_passed && is_loaded(trial) => {}
                    Some(((peer, _), trial)) if trial.has_passed => {
                        turn.unproven.insert((name.clone(), service.clone(), roster.name(*peer)));
                    }
                    Some(((peer, _), _)) => {
                        return Turn { waits_for: Some(roster.name(*peer)), ..Turn::default() };
                    }
                    None => turn.is_first = true,
                }
            }
        }
        turn
    }

    /// The record that holds the versions behind this incident. A failure that a step repairs gets none.
    pub(super) fn hold_packages(
        &self,
        context: &AgentContext,
        incident: &Incident,
        at: Timestamp,
    ) -> Option<Record> {
        if !incident.needs_person() && !incident.notices.iter().any(|it| it.news.is_call()) {
            return None;
        }
        let is_lost = incident.trigger.silence() == Some(Silence::Unreachable)
            && !incident.trigger.is_shutdown();
        let details = context.details_of(incident);
        let service = match details.shared_cause {
            Some(SharedCause::Disk(_)) => return None,
            Some(SharedCause::Service(service)) => service,
            None => Some(details.service).filter(|it| is_lost || !it.is_empty())?,
        };
        let is_unexplained = |_: &Packages| {
            let mut all = context.view.all_details(incident.peer);
            is_lost
                || (at.since(incident.opened_at) >= FOUND_WITHIN
                    && all.all(|(_, it)| {
                        it.packages.is_empty() && it.edit.is_none() && it.server.is_none()
                    }))
        };
        // A service may load a library hours after the trial.
        let starts_fail = details.has_failed_start
            || details.is_broken_by_change
            || matches!(details.status, Some(ServiceStatus::Looping | ServiceStatus::CannotStart));
        let own = self.trials.iter().filter(|((peer, _), it)| {
            *peer == incident.peer && at < it.until && it.since <= incident.opened_at
        });
        let on_trial = own.flat_map(|(_, trial)| {
            trial.packages.clone().into_iter().filter(|(name, _)| {
                !trial.has_passed
                    || (starts_fail && trial.unloaded.contains(&(name.clone(), service.clone())))
            })
        });
        let found = Some(details.packages).filter(|it| !it.is_empty());
        let packages = found.or_else(|| Some(on_trial.collect()).filter(is_unexplained))?;
        let bad = BadPackages { incident: incident.id.0, service, packages };
        context.ledger.hold_for(&bad, at)?;
        Some(Record::PackagesHeld(bad.into()))
    }
}

impl AgentContext {
    /// Two hosts are similar if they share one of these. The empty name stands for the host itself.
    pub(in crate::agent) fn services_of(&self, peer: PeerId) -> BTreeSet<String> {
        let named = self.view.all_details(peer).map(|(_, it)| it.service.clone());
        named.chain([String::new()]).collect()
    }
}
