//! The central guarantee: every problem is repaired, or a person is notified, or an operator has
//! silenced it, within a time that follows from the documents.
//!
//! The time starts when the problem begins, and again with each attempt to repair it. So a repair
//! can take as long as its steps need, but it cannot stop unnoticed. While the mesh itself has a
//! problem, such as a partition, the time does not start, except for a single host that is cut off.

use super::{
    Observed,
    problem::{Problem, incidents, is_quiet, is_under_maintenance, problems, shown},
};
use crate::invariants::invariant::{AgentStep, Invariant};
use protocol::{
    agent::leader::notification_groups::LONGEST_PAUSE,
    document::{Probe, Retry, Runbook, runbook::TIME_TO_RECOVER},
    ledger::{
        incident::{EVIDENCE_MARGIN, Incident},
        replacements::JOINS_WITHIN,
    },
    types::{
        incident_state::IncidentState, member::RETURNS_WITHIN, refusal::Refusal, verdict::Verdict,
    },
};
use std::{collections::BTreeMap, time::Duration};

/// How often the problems are compared with the notifications.
const LOOKS_EVERY: Duration = Duration::from_secs(1);

/// The time that does not depend on documents: the mesh detects a silent host, agrees on decisions,
/// gives up an attempt whose worker is gone, and repeats a notification that was not delivered.
const MARGIN: Duration = Duration::from_secs(90);

/// A host that is cut off, in one direction or in both, has an incident after this time.
const CUT_SEEN_WITHIN: Duration = Duration::from_secs(120);

/// How long a check can warn, or be unable to run, before this is a problem.
const NOTICED_AFTER: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct NotifiedInTime {
    next: Duration,
    /// The elections so far, and how many hosts run. If this changes, the mesh may have forgotten
    /// what it has observed.
    mesh: (u32, usize),
    /// Since when each problem has been waiting, and how many repairs were attempted by then.
    waiting: BTreeMap<Problem, (Duration, usize)>,
}

impl Invariant for NotifiedInTime {
    fn name(&self) -> &'static str {
        "every problem is repaired, reported or silenced in time"
    }

    fn after(&mut self, world: &dyn Observed, _step: &AgentStep<'_>) -> Result<(), String> {
        if world.time() < self.next {
            return Ok(());
        }
        self.next = world.time() + LOOKS_EVERY;
        let running = world.peers().iter().filter(|peer| world.runs(**peer)).count();
        let mesh = (world.elections(), running);
        if mesh != self.mesh || is_quiet(world) {
            self.mesh = mesh;
            self.waiting.clear();
        } else if !world.is_calm() {
            let lone = world.lone_host().map(Problem::Silence);
            self.waiting.retain(|problem, _| Some(problem) == lone.as_ref());
        }
        let mut before = std::mem::take(&mut self.waiting);
        for problem in problems(world) {
            let incidents: Vec<&Incident> = incidents(world, &problem).collect();
            let latest = incidents.last();
            let is_known = incidents.iter().any(|incident| is_reported(world, incident));
            let is_closed = latest.is_some_and(|latest| latest.state == IncidentState::Closed);
            if is_known || is_closed || is_under_maintenance(world, &problem) {
                continue;
            }
            // A repair that a limit holds back waits for those of other hosts.
            let is_limited = latest.and_then(|latest| latest.held.as_ref()).is_some_and(|held| {
                matches!(
                    held,
                    Refusal::BlastRadius { .. }
                        | Refusal::Share { .. }
                        | Refusal::OneAtATime { .. }
                )
            });
            let all = world.truth().incidents().values();
            let attempts = |incident: &Incident| {
                incident.attempts.len() + usize::from(incident.is_under_repair())
            };
            let attempts: usize = if is_limited {
                all.map(attempts).sum()
            } else {
                incidents.iter().copied().map(attempts).sum()
            };
            let waiting = before.remove(&problem).filter(|(_, before)| *before == attempts);
            let (since, _) = waiting.unwrap_or((world.time(), attempts));
            let plan = latest.and_then(|latest| latest.plan.as_ref());
            let is_unseen_cut =
                latest.is_none() && matches!(problem, Problem::Silence(peer) if world.runs(peer));
            let within =
                if is_unseen_cut { CUT_SEEN_WITHIN } else { within(world, &problem, plan) };
            if world.time() > since + within {
                let state = latest.map_or_else(
                    || "there is no incident".to_owned(),
                    |latest| format!("{} is {}", latest.id, latest.state.as_str()),
                );
                return Err(format!(
                    "no one was notified of {} within {within:?}: {state}",
                    shown(world, &problem)
                ));
            }
            self.waiting.insert(problem, (since, attempts));
        }
        Ok(())
    }
}

/// Whether a person knows of an open incident.
fn is_reported(world: &dyn Observed, incident: &Incident) -> bool {
    let mut calls = incident.notices.iter().filter(|notice| notice.news.is_call());
    !incident.state.is_over()
        && calls.any(|notice| world.received().contains_key(&(incident.id, notice.number)))
}

/// The longest time without an attempt to repair a problem, and without a notification.
fn within(world: &dyn Observed, problem: &Problem, plan: Option<&Runbook>) -> Duration {
    let ledger = world.truth();
    let detected = match problem {
        Problem::Check(peer, name) => {
            let fails = world.broken().get(&(*peer, name.clone())) == Some(&Verdict::Fail);
            let unclear = if fails { Duration::ZERO } else { NOTICED_AFTER };
            ledger.check_for(*peer, name).map_or(unclear, |check| {
                let runs = check.runs_to_fail().max(check.pass_after) + 1;
                let analyses = u32::from(matches!(check.probe, Probe::Plugin(_)));
                (check.every + check.jitter + check.timeout) * runs
                    + unclear
                    + check.timeout * analyses
            })
        }
        Problem::Silence(peer) if world.is_stopped(*peer) => RETURNS_WITHIN,
        Problem::Silence(_) => ledger.settings().restart_grace,
        Problem::Job(_) => Duration::ZERO,
    };
    let waits = plan.map_or(Duration::ZERO, |plan| {
        let evidence: Duration = plan.evidence.iter().map(|item| item.timeout).sum();
        let step = plan.steps.iter().map(|step| {
            let again = match step.retry {
                Retry::Times { times, backoff } => backoff * 2_u32.saturating_pow(times.min(10)),
                Retry::Until { every, .. } => every,
            };
            let parts = 1 + u32::from(step.verify.is_some()) + u32::from(step.undo.is_some());
            let joins = if step.replaces_host { JOINS_WITHIN } else { Duration::ZERO };
            step.timeout * parts
                + step.settle.unwrap_or_default().max(TIME_TO_RECOVER).max(joins)
                + again
        });
        evidence + EVIDENCE_MARGIN + step.max().unwrap_or_default()
    });
    let quiesce = ledger.documents().ladders().map(|ladder| ladder.quiesce).max();
    let notify_on_hold = ledger.settings().notify_on_hold;
    detected + waits + quiesce.unwrap_or_default() + notify_on_hold + LONGEST_PAUSE + MARGIN
}
