//! Lets automatic updates take turns, so that a bad version has a first host.
//!
//! A host waits while another one tries one of its versions with one of its services. Once that has passed, all may
//! follow together. Turns only delay an update, so the leader keeps them in memory, and a host repeats its own.

use crate::{
    agent::context::AgentContext,
    internal::{AnyRecord, Envelope, Packages, SharedCause},
    ledger::incident::Incident,
    record::internal::{BadPackages, NewRecord},
    types::{
        id::PeerId,
        internal::{shared_change::is_plain_package, since},
        numbered,
        silence::Silence,
        time::Timestamp,
    },
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A silent host keeps its turn this long. By then, its versions are held.
const TURN_LASTS: Duration = Duration::from_secs(600);
const PROOF_LASTS: Duration = Duration::from_secs(86_400);

/// A host gets this long to find the package that has broken it. Then all of its trial are held.
const FOUND_WITHIN: Duration = Duration::from_secs(90);
/// A new leader has learned of all running trials after this time.
const REPEATED_WITHIN: Duration = Duration::from_secs(15);
const TRIALS_MAX: usize = 64;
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
        1 => packages: Packages, since since::SHARED_CHANGES;
        2 => stage: UpdateStage, since since::SHARED_CHANGES;
    }
}

numbered! {
    /// With its defaults, the update needs no turn.
    pub struct Turn {
        /// The name of the host that goes first.
        1 => waits_for: Option<String>, since since::SHARED_CHANGES;
        2 => is_first: bool, since since::SHARED_CHANGES;
        /// The host must ask again.
        3 => is_undecided: bool, since since::SHARED_CHANGES;
    }
}

#[derive(Debug, Clone)]
struct Trial {
    packages: Packages,
    services: BTreeSet<String>,
    has_passed: bool,
    since: Timestamp,
    until: Timestamp,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct UpdateTurns(BTreeMap<PeerId, Trial>);

impl UpdateTurns {
    pub(super) fn forget(&mut self) {
        self.0.clear();
    }

    pub(crate) fn take(
        &mut self,
        context: &AgentContext,
        peer: PeerId,
        request: TurnRequest,
        at: Timestamp,
        leads_for: Duration,
    ) -> Turn {
        if leads_for < REPEATED_WITHIN && request.stage == UpdateStage::Waiting {
            return Turn { is_undecided: true, ..Turn::default() };
        }
        self.0.retain(|_, it| at < it.until);
        let earlier = self.0.remove(&peer).filter(|_| request.stage == UpdateStage::Running);
        let plain = request.packages.into_iter().filter(|(name, it)| is_plain_package(name, it));
        let has_passed = request.stage == UpdateStage::Passed;
        let trial = Trial {
            packages: plain.take(PACKAGES_MAX).collect(),
            services: context.services_of(peer),
            has_passed,
            since: earlier.map_or(at, |it| it.since),
            until: at.plus(if has_passed { PROOF_LASTS } else { TURN_LASTS }),
        };
        let turn = match request.stage {
            UpdateStage::Waiting => self.turn_of(context, &trial),
            UpdateStage::Running | UpdateStage::Passed => {
                Turn { is_first: true, ..Turn::default() }
            }
            UpdateStage::Unproven => Turn::default(),
        };
        if turn.is_first {
            let oldest = self.0.iter().min_by_key(|(_, it)| (!it.has_passed, it.until));
            if let Some(oldest) =
                oldest.map(|(peer, _)| *peer).filter(|_| self.0.len() >= TRIALS_MAX)
            {
                self.0.remove(&oldest);
            }
            self.0.insert(peer, trial);
        }
        turn
    }

    fn turn_of(&self, context: &AgentContext, wanted: &Trial) -> Turn {
        let mut is_first = false;
        for (name, version) in &wanted.packages {
            let others = Vec::from_iter(
                self.0.iter().filter(|(_, it)| it.packages.get(name) == Some(version)),
            );
            for service in &wanted.services {
                let similar = others.iter().filter(|(_, it)| it.services.contains(service));
                match similar.max_by_key(|(_, it)| it.has_passed) {
                    Some((_, trial)) if trial.has_passed => {}
                    Some((peer, _)) => {
                        return Turn {
                            waits_for: Some(context.ledger.roster().name(**peer)),
                            ..Turn::default()
                        };
                    }
                    None => is_first = true,
                }
            }
        }
        Turn { is_first, ..Turn::default() }
    }

    /// The record that holds the versions behind this incident. A failure that a step repairs gets none.
    pub(super) fn hold_packages(
        &self,
        context: &AgentContext,
        incident: &Incident,
        at: Timestamp,
    ) -> Option<AnyRecord> {
        if !incident.needs_person() && !incident.notices.iter().any(|it| it.news.is_call()) {
            return None;
        }
        let trial = self
            .0
            .get(&incident.peer)
            .filter(|it| !it.has_passed && at < it.until && it.since <= incident.opened_at);
        let is_lost = incident.trigger.silence() == Some(Silence::Unreachable)
            && !incident.trigger.is_shutdown();
        let details = context.details_of(incident);
        let service = match details.shared_cause {
            Some(SharedCause::Disk(_)) => return None,
            Some(SharedCause::Service(service)) => service,
            None => Some(details.service).filter(|it| is_lost || !it.is_empty())?,
        };
        let is_unexplained = |_: &&Trial| {
            let mut all = context.view.all_details(incident.peer);
            is_lost
                || (at.since(incident.opened_at) >= FOUND_WITHIN
                    && all.all(|(_, it)| {
                        it.packages.is_empty() && it.edit.is_none() && it.server.is_none()
                    }))
        };
        let found = Some(details.packages).filter(|it| !it.is_empty());
        let packages = found.or_else(|| Some(trial.filter(is_unexplained)?.packages.clone()))?;
        let bad = BadPackages { incident: incident.id.0, service, packages };
        context.ledger.hold_for(&bad, at)?;
        Some(Envelope::New(NewRecord::PackagesHeld(bad.into())))
    }
}

impl AgentContext {
    /// Two hosts are similar if they share one of these. The empty name stands for the host itself.
    pub(in crate::agent) fn services_of(&self, peer: PeerId) -> BTreeSet<String> {
        let named = self.view.all_details(peer).map(|(_, it)| it.service.clone());
        named.chain([String::new()]).collect()
    }
}
