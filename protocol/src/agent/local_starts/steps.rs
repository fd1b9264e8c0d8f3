//! Records a start, runs it, looks at its check, and sends it to the log.

use super::{LocalStarts, Phase};
use crate::{
    agent::{Agent, Output, PendingFact},
    ledger::incident::{Attempt, Incident},
    record::{Record, attempt_report::AttemptReport, local_start::LocalStart},
    types::{id::IncidentId, outcome::Outcome, time::Now, verdict::Verdict},
};
use std::time::Duration;

/// An election is shorter.
const NO_QUORUM_FOR: Duration = Duration::from_secs(3);

/// A new agent first has to find the others, and its documents may be old until then.
const NEW_AGENT_WAITS: Duration = Duration::from_secs(15);

/// A start has helped if its check passes within this time.
const PASSES_WITHIN: Duration = Duration::from_secs(30);

/// The whole list is written for each start. Beyond this length, the oldest one is missing in the log.
const UNLOGGED_MAX: usize = 1_000;
const OUTPUT_BYTES_MAX: usize = 1 << 10;

impl Agent {
    /// Takes the list that an earlier agent has saved.
    pub fn resume_local_starts(&mut self, mut starts: Vec<LocalStart>) {
        for start in &mut starts {
            start.report.get_or_insert_with(|| AttemptReport {
                outcome: Outcome::Unknown,
                exit_code: None,
                started_at: Some(start.started_at),
                finished_at: start.started_at,
                output: "the agent stopped while the step was running, so its outcome is unknown"
                    .to_owned(),
            });
        }
        self.local_starts.unlogged = starts;
    }

    /// The incident of a step that runs, whether or not the log has it.
    pub fn incident_of_step(&self, id: IncidentId) -> Option<&Incident> {
        let local = self.local_starts.current.as_ref().map(|(incident, _)| incident);
        local.filter(|incident| incident.id == id).or_else(|| self.ledger().incidents().get(&id))
    }
}

impl Agent {
    pub(in crate::agent) fn start_locally(&mut self, now: Now, out: &mut Vec<Output>) {
        let (starts, has_quorum) = (&mut self.local_starts, self.context.has_quorum());
        starts.has_had_quorum |= has_quorum;
        starts.no_quorum_since = (!has_quorum).then(|| starts.no_quorum_since.unwrap_or(now.mono));
        let wait = if starts.has_had_quorum { NO_QUORUM_FOR } else { NEW_AGENT_WAITS };
        let is_alone = starts.no_quorum_since.is_some_and(|since| now.mono >= since + wait);
        self.continue_local_start(now, out);
        self.verify_local_starts(now);
        let starts = &self.local_starts;
        if is_alone && starts.current.is_none() && !starts.is_saving && now.mono >= starts.save_at {
            self.begin_local_start(now);
        }
    }

    /// Saves the list if it has changed, and sends its oldest finished start to the log.
    pub(in crate::agent) fn record_local_starts(&mut self, now: Now, out: &mut Vec<Output>) {
        let (starts, has_quorum) = (&mut self.local_starts, self.context.has_quorum());
        if starts.is_changed && !starts.is_saving && now.mono >= starts.save_at {
            (starts.is_changed, starts.is_saving) = (false, true);
            out.push(Output::SaveLocalStarts(starts.unlogged.clone()));
        }
        let is_over = |start: &&LocalStart| {
            start.report.is_some() && !starts.verifying.contains_key(&start.number)
        };
        if let Some(start) = starts.unlogged.first().filter(is_over).filter(|_| has_quorum).cloned()
        {
            let fact = PendingFact::LocalStart(start.number);
            self.forward(now, fact, Record::StartedLocally(Box::new(start)), out);
        }
    }

    fn begin_local_start(&mut self, now: Now) {
        let number = (self.context.info.generation, self.local_starts.count + 1);
        let start = LocalStart { number, started_at: self.log_now(now), ..LocalStart::default() };
        let Some((incident, check)) = self.find_due_start(now, start.local_id()) else { return };
        let Some(state) = self.checks.state(&check) else { return };
        let (since, summary) = (state.since, state.summary.clone());
        let starts = &mut self.local_starts;
        if starts.unlogged.len() >= UNLOGGED_MAX {
            starts.unlogged.remove(0);
        }
        starts.unlogged.push(LocalStart { check: Some(check), since, summary, ..start });
        (starts.count, starts.is_changed) = (number.1, true);
        starts.current = Some((incident, Phase::Saving));
    }

    fn continue_local_start(&mut self, now: Now, out: &mut Vec<Output>) {
        let Some((incident, phase)) = self.local_starts.current.take() else { return };
        let key = (incident.id, 1);
        if phase == Phase::Saved {
            // The write may have taken long.
            let is_due =
                !self.context.has_quorum() && self.may_start_locally(now, &incident).is_ok();
            let attempt = Attempt::local(1, incident.peer, self.log_now(now));
            let Some(order) = self.context.work_order(&incident, &attempt).ok().filter(|_| is_due)
            else {
                return self.local_starts.withdraw(now);
            };
            self.worker.expect_report(key);
            out.push(Output::Execute(order));
            self.local_starts.current = Some((incident, Phase::Running));
        } else if let Some(mut report) = self.worker.reports.remove(&key) {
            report.output.truncate(report.output.floor_char_boundary(OUTPUT_BYTES_MAX));
            self.checks.run_failed_now(now.mono);
            let starts = &mut self.local_starts;
            let Some(start) = starts.unlogged.last_mut() else { return };
            starts.verifying.extend(
                (report.outcome == Outcome::Succeeded)
                    .then_some((start.number, now.mono + PASSES_WITHIN)),
            );
            (start.report, starts.is_changed) = (Some(report), true);
        } else {
            self.local_starts.current = Some((incident, phase));
        }
    }

    fn verify_local_starts(&mut self, now: Now) {
        let LocalStarts { unlogged, verifying, is_changed, .. } = &mut self.local_starts;
        verifying.retain(|number, until| {
            let Some(start) = unlogged.iter_mut().rfind(|start| start.number == *number) else {
                return false;
            };
            let state = start.check.as_ref().and_then(|check| self.checks.state(check));
            start.is_solved = state.is_some_and(|state| state.verdict == Verdict::Pass);
            *is_changed |= start.is_solved;
            !start.is_solved && now.mono < *until
        });
    }
}
