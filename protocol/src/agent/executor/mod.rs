//! Executor: runs the steps that the log assigns to this host, each attempt at most once.
//!
//! An attempt runs only after its start is recorded on disk. If the agent stops during an attempt,
//! the attempt never runs again. Its outcome is `unknown`, unless it is
//! [detached](Agent::detach_attempt). Before the start, a majority of the voters has to confirm the
//! attempt: see [`confirmation`](super::confirmation). All rules are checked twice: before the start
//! is recorded and again afterwards, because the host may have slept in between.

pub(crate) mod state;

use super::{Agent, Output, PendingFact, environment, start_rules::refusal_to_start};
use crate::{
    agent::{
        confirmation::Confirmation, context::AgentContext, evidence_replicas::keepers,
        last_probe::LastProbe,
    },
    ledger::incident::Incident,
    record::{Record, attempt_report::AttemptReport},
    types::{
        id::{IncidentId, PeerId},
        outcome::Outcome,
        refusal::Refusal,
        time::Now,
    },
};
use state::Phase;
use std::time::Duration;

pub use state::Worker;

impl Agent {
    /// Marks an attempt that continues across a restart. A stopping agent does not wait for it, and
    /// a new agent waits for its `Finished` input.
    pub fn detach_attempt(&mut self, incident: IncidentId, attempt: u32) {
        self.worker.started.insert((incident, attempt));
        self.worker.under_way.insert((incident, attempt), Phase::Detached);
    }

    /// Whether an attempt of this host is running, or its outcome is not in the log yet.
    pub fn owes_report(&self, incident: IncidentId, attempt: u32) -> bool {
        let key = (incident, attempt);
        self.worker.under_way.contains_key(&key) || self.worker.reports.contains_key(&key)
    }

    /// Starts the attempts and the evidence collection that the log assigns to this host.
    pub(super) fn work(&mut self, now: Now, out: &mut Vec<Output>) {
        let me = self.context.info.id;
        let assigned: Vec<(IncidentId, u32)> = self
            .context
            .ledger
            .open_incidents()
            .filter_map(|incident| Some((incident.id, incident.in_flight()?)))
            .filter(|(_, attempt)| attempt.worker == me)
            .map(|(id, attempt)| (id, attempt.number))
            .collect();
        for (incident, attempt) in assigned {
            let key = (incident, attempt);
            if self.worker.reports.contains_key(&key) || self.worker.under_way.contains_key(&key) {
                continue;
            }
            if self.worker.started.contains(&key) {
                let text =
                    "the agent stopped while the step was running, so its outcome is unknown";
                self.worker.conclude(&self.context, now, key, Outcome::Unknown, text.to_owned());
            } else if !self.context.log_knows_this_start() {
                // The replica may still be catching up, and this assignment may be old.
                continue;
            } else if let Some(refusal) = refusal_to_start(&self.context, incident, now) {
                self.worker.conclude(
                    &self.context,
                    now,
                    key,
                    Outcome::Refused,
                    refusal.to_string(),
                );
            } else {
                let confirmation = Confirmation::default();
                let starting = Phase::Starting {
                    is_recorded: false,
                    confirmation,
                    probe: LastProbe::of(&self.context, incident),
                };
                self.worker.under_way.insert(key, starting);
                out.push(Output::RecordStart { incident, attempt });
            }
        }
        for key in self.worker.under_way.keys().copied().collect::<Vec<_>>() {
            self.continue_start(now, key, out);
        }
        self.take_evidence(out);
        self.send_reports(now, out);
    }

    pub(super) fn start_recorded(&mut self, id: IncidentId, attempt: u32) {
        let key = (id, attempt);
        self.worker.started.insert(key);
        if let Some(Phase::Starting { is_recorded, .. }) = self.worker.under_way.get_mut(&key) {
            *is_recorded = true;
        }
    }

    /// A voter has answered whether an attempt may start.
    pub(super) fn voter_answered(
        &mut self,
        now: Now,
        key: (IncidentId, u32),
        voter: PeerId,
        answer: Result<(), String>,
    ) {
        if let Some(Phase::Starting { confirmation, .. }) = self.worker.under_way.get_mut(&key) {
            confirmation.answered(now, voter, answer);
        }
    }

    /// Runs an attempt when its start is on disk and confirmed, or refuses it.
    fn continue_start(&mut self, now: Now, key: (IncidentId, u32), out: &mut Vec<Output>) {
        let Some(Phase::Starting { is_recorded, confirmation, probe }) =
            self.worker.under_way.get_mut(&key)
        else {
            return;
        };
        confirmation.ask(&self.context, now, key, out);
        let is_silent =
            probe.as_mut().map_or(Ok(true), |probe| probe.is_silent(&self.context, now.mono, out));
        // A start that this host has begun by itself comes first.
        let incident = self.context.ledger.incidents().get(&key.0);
        if !*is_recorded || incident.is_some_and(|one| self.local_starts.is_starting(one)) {
            return;
        }
        let confirmed = confirmation.check(&self.context);
        let refusal = refusal_to_start(&self.context, key.0, now).or(is_silent.clone().err());
        let refusal = match (refusal, confirmed) {
            (None, Ok(())) if is_silent == Ok(false) => return,
            (None, Ok(())) => match self.context.work_order_of(key) {
                Some(Ok(order)) => {
                    self.worker.under_way.insert(key, Phase::Executing);
                    out.push(Output::Execute(order));
                    return;
                }
                Some(Err(refusal)) => refusal,
                None => {
                    self.worker.under_way.remove(&key);
                    return;
                }
            },
            (None, Err(_waits)) => return,
            (Some(Refusal::TooLate { .. }), Err(not_confirmed)) => not_confirmed,
            (Some(refusal), _) => refusal,
        };
        self.worker.conclude(&self.context, now, key, Outcome::Refused, refusal.to_string());
    }

    pub(super) fn finished(
        &mut self,
        now: Now,
        id: IncidentId,
        attempt: u32,
        report: AttemptReport,
    ) {
        let key = (id, attempt);
        if self.worker.under_way.remove(&key).is_none() {
            return;
        }
        let outcome = report.outcome;
        self.worker.reports.insert(key, report);
        // The affected host runs its check immediately. Other hosts wait for the log.
        let Some(incident) = self.context.ledger.incidents().get(&id) else { return };
        // An earlier agent may have reported a detached attempt.
        let is_known = incident.attempts.iter().any(|a| a.number == attempt && a.report.is_some());
        if incident.peer != self.context.info.id || is_known {
            return;
        }
        if let Some(check) = incident.trigger.check() {
            let step = incident.last_attempt().and_then(|attempt| incident.step(attempt.step));
            // Steps with their own `verify` or `undo` command, and steps of a sequence, are
            // verified later.
            let now_already = step.is_some_and(|step| step.verify.is_none() && step.undo.is_none())
                && incident.plan.as_ref().is_some_and(|plan| !plan.sequence);
            if now_already {
                let settle = step
                    .map_or(Duration::ZERO, |step| self.context.ledger.settle_of(step, outcome));
                self.checks.verify_step(
                    check,
                    key,
                    now.mono,
                    settle,
                    outcome == Outcome::Succeeded,
                );
            }
        }
    }

    fn take_evidence(&mut self, out: &mut Vec<Output>) {
        let wanted: Vec<IncidentId> = self
            .context
            .ledger
            .open_incidents()
            .filter(|incident| wants_evidence_from(incident, self.context.info.id))
            .map(|incident| incident.id)
            .filter(|id| !self.worker.taking_evidence.contains(id))
            .collect();
        for id in wanted {
            let Some(incident) = self.context.ledger.incidents().get(&id) else { continue };
            // Evidence items are commands, so they need the same signatures as steps.
            let is_allowed = match &incident.plan {
                Some(plan) => {
                    self.context.plan_is_authorised(incident)
                        && self.context.policy.refusal(&plan.name).is_none()
                }
                None => !self.context.policy.observe_only,
            };
            if !is_allowed || self.context.check_newest_revision().is_err() {
                continue;
            }
            let items = incident.plan.iter().flat_map(|plan| plan.evidence.clone()).collect();
            let variables = environment::for_incident(&self.context, incident, None);
            self.worker.taking_evidence.insert(id);
            let mut keepers = keepers(&self.context.ledger, incident, self.context.info.id);
            keepers.retain(|keeper| self.context.view.is_alive(*keeper) != Some(false));
            out.push(Output::TakeEvidence { incident: id, items, variables, keepers });
        }
    }

    pub(super) fn send_reports(&mut self, now: Now, out: &mut Vec<Output>) {
        for ((id, attempt), report) in self.worker.reports.clone() {
            // The results of a repair without a quorum are sent with its journal.
            if self.context.ledger.budget(id).is_some() {
                continue;
            }
            let forwarding = PendingFact::Report(id, attempt);
            let known = self.context.ledger.incidents().get(&id).is_none_or(|incident| {
                incident.attempts.iter().any(|a| a.number == attempt && a.report.is_some())
            });
            if known {
                self.worker.reports.remove(&(id, attempt));
                self.forget_forwarding(&forwarding);
            } else {
                let record = Record::Reported { incident: id, attempt, report };
                self.forward(now, forwarding, record, out);
            }
        }
        for (id, evidence) in self.worker.evidence.clone() {
            if self.context.ledger.budget(id).is_some() {
                continue;
            }
            let forwarding = PendingFact::Evidence(id);
            let incident = self.context.ledger.incidents().get(&id);
            if incident.is_none_or(|incident| incident.evidence.is_some()) {
                self.worker.evidence.remove(&id);
                self.worker.taking_evidence.remove(&id);
                self.forget_forwarding(&forwarding);
            } else {
                let record = Record::EvidenceTaken { incident: id, evidence };
                self.forward(now, forwarding, record, out);
            }
        }
    }
}

impl AgentContext {
    /// Whether the replica contains the start of this agent. Attempts that were assigned earlier
    /// must not start now.
    pub fn log_knows_this_start(&self) -> bool {
        let own = self.ledger.roster().member(self.info.id);
        own.is_some_and(|own| {
            own.info().generation == self.info.generation && own.info().run.id == self.info.run.id
        })
    }
}

fn wants_evidence_from(incident: &Incident, peer: PeerId) -> bool {
    // The start of a crashed service doesn't wait for the evidence.
    let only_starts = incident.attempts.len() == 1
        && incident.plan.as_ref().is_some_and(|plan| plan.starts_after_a_crash());
    incident.evidence_taker() == peer
        && incident.evidence.is_none()
        && (incident.attempts.is_empty() || only_starts)
        && incident.wants_evidence()
}
