//! The attempts that this host has been assigned.

use crate::{
    agent::{confirmation::Confirmation, context::AgentContext, last_probe::LastProbe},
    record::{
        ProbeResult,
        attempt_report::{AttemptReport, EvidenceSummary},
    },
    types::{
        id::{IncidentId, PeerId},
        outcome::Outcome,
        time::Now,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

#[derive(Debug, Clone)]
pub(super) enum Phase {
    /// The start is being written to disk, and voters are asked to confirm it.
    Starting {
        is_recorded: bool,
        confirmation: Confirmation,
        /// Only set if the step needs its target to be silent.
        probe: Option<LastProbe>,
    },
    Executing,
    /// It runs in a process that does not end with the agent.
    Detached,
}

/// The attempts that this host runs or has run.
#[derive(Debug, Clone, Default)]
pub struct Worker {
    pub(crate) started: BTreeSet<(IncidentId, u32)>,
    pub(super) under_way: BTreeMap<(IncidentId, u32), Phase>,
    /// Outcomes that are not in the log yet.
    pub(crate) reports: BTreeMap<(IncidentId, u32), AttemptReport>,
    pub(super) taking_evidence: BTreeSet<IncidentId>,
    pub(crate) evidence: BTreeMap<IncidentId, EvidenceSummary>,
}

impl Worker {
    /// Creates a worker. `started` are the attempts that began before the agent restarted.
    pub fn new(started: BTreeSet<(IncidentId, u32)>) -> Self {
        Self { started, ..Self::default() }
    }

    /// Whether no attempt needs this agent and all outcomes are in the log.
    pub(crate) fn is_idle(&self) -> bool {
        self.under_way.values().all(|phase| matches!(phase, Phase::Detached))
            && self.reports.is_empty()
    }

    /// Expects the `Finished` input of an attempt that needs no confirmation.
    pub(crate) fn expect_report(&mut self, key: (IncidentId, u32)) {
        self.under_way.insert(key, Phase::Executing);
    }

    pub(crate) fn is_running(&self, key: (IncidentId, u32)) -> bool {
        self.under_way.contains_key(&key)
    }

    /// Whether it has begun, and doesn't only wait for the voters.
    pub(crate) fn is_executing(&self, key: (IncidentId, u32)) -> bool {
        matches!(self.under_way.get(&key), Some(Phase::Executing | Phase::Detached))
    }

    /// When a voter has to be asked again.
    pub(crate) fn next_due(&self) -> Option<Duration> {
        let dues = self.under_way.values().filter_map(|phase| match phase {
            Phase::Starting { confirmation, .. } => confirmation.next_due(),
            Phase::Executing | Phase::Detached => None,
        });
        dues.min()
    }

    pub(crate) fn probed(&mut self, peer: PeerId, seen: ProbeResult, mono: Duration) {
        for phase in self.under_way.values_mut() {
            if let Phase::Starting { probe: Some(probe), .. } = phase {
                probe.answered(peer, seen, mono);
            }
        }
    }

    pub(crate) fn evidence_taken(&mut self, incident: IncidentId, evidence: EvidenceSummary) {
        self.evidence.insert(incident, evidence);
    }

    /// Refuses the attempts that have not started yet, because the agent stops.
    pub(crate) fn refuse_starts(&mut self, context: &AgentContext, now: Now) {
        let starting =
            |(key, phase): (&_, &_)| matches!(phase, Phase::Starting { .. }).then_some(*key);
        for key in self.under_way.iter().filter_map(starting).collect::<Vec<_>>() {
            let why = "the agent stopped before the step started".to_owned();
            self.conclude(context, now, key, Outcome::Refused, why);
        }
    }

    pub(crate) fn drop_report(&mut self, incident: IncidentId, attempt: u32) {
        self.reports.remove(&(incident, attempt));
        // The log refused the report. Without this line, the attempt would stay in `under_way`
        // forever.
        self.under_way.remove(&(incident, attempt));
    }

    pub(crate) fn drop_evidence(&mut self, incident: IncidentId) {
        self.evidence.remove(&incident);
    }
}

impl Worker {
    pub(crate) fn conclude(
        &mut self,
        context: &AgentContext,
        now: Now,
        key: (IncidentId, u32),
        outcome: Outcome,
        output: String,
    ) {
        self.under_way.remove(&key);
        let finished_at = context.clock.now(now);
        let report =
            AttemptReport { outcome, exit_code: None, started_at: None, finished_at, output };
        self.reports.insert(key, report);
    }
}
