//! Applies the results of attempts: reported by the worker, or lost.

use super::after_attempt::finish_attempt;
use crate::{
    incident::{Fact, Incident, Reboot},
    incident_store::{IncidentStore, step_on_peer},
    outcome::{Context, Effect},
    recent_repairs::Tried,
};
use protocol_formats::documents::marked_repeat;
use protocol_records::attempt_report::AttemptReport;
use protocol_types::{
    id::IncidentId,
    outcome::{Outcome, Part},
    peer_info::PeerInfo,
    refusal::{Refusal, Violation},
    time::Timestamp,
};

pub use crate::record_limits::OUTPUT_BYTES_MAX;

/// How many of the latest attempts keep their full output: 64 MiB in total at most.
pub const OUTPUTS_KEPT_MAX: usize = 1_000;

/// Older attempts keep only the beginning of their output, up to this size.
pub const OUTPUT_CUT_BYTES: usize = 1_000;

impl IncidentStore {
    pub fn report(
        &mut self,
        context: &Context,
        id: IncidentId,
        number: u32,
        report: &AttemptReport,
    ) -> Result<Effect, Refusal> {
        if report.output.len() > OUTPUT_BYTES_MAX {
            return Err(Refusal::too_large("the output", OUTPUT_BYTES_MAX));
        }
        let incident = self.known_mut(id)?;
        let over = incident.state.is_over();
        let Some(attempt) = incident.attempts.iter_mut().find(|a| a.number == number) else {
            let why = format!("there is no attempt {number}");
            return Err(Refusal::WrongState { incident: id, why });
        };
        if attempt.worker != context.by {
            let why = Violation::NotWorker;
            return Err(Refusal::NotAllowed { by: context.by, why });
        }
        if attempt.report.is_some() {
            let why = format!("the outcome of attempt {number} is known already");
            return Err(Refusal::WrongState { incident: id, why });
        }
        let given_up = attempt.ended_at.is_some();
        attempt.report = Some(report.clone());
        attempt.ended_at.get_or_insert(context.at);
        let (step, part) = (attempt.step, attempt.part);
        incident.note(context.at, context.by, Fact::Reported(number));
        // A late report about an attempt that was given up is stored. It changes the next step only
        // while a person is still being asked about this attempt, because it answers the question.
        let asked = report.outcome != Outcome::Unknown
            && matches!(
                incident.held,
                Some(Refusal::UnknownOutcome { attempt, .. }) if attempt == number
            );
        if !over && (!given_up || asked) {
            finish_attempt(incident, (step, part), report.outcome.for_runbook(), context.at);
        }
        if report.outcome != Outcome::Refused {
            self.remember(id, part, context.at, report.outcome.for_runbook());
        }
        self.keep_output(id, number);
        Ok(Effect::Done)
    }

    /// Keeps the full output of this attempt, and shortens the output of an old one. This limits
    /// the size of the ledger and of its snapshots.
    fn keep_output(&mut self, id: IncidentId, number: u32) {
        self.outputs.push_back((id, number));
        while self.outputs.len() > OUTPUTS_KEPT_MAX {
            let Some((old, number)) = self.outputs.pop_front() else { return };
            let attempts = self.all.get_mut(&old).map(|incident| &mut incident.attempts);
            let attempt = attempts.and_then(|all| all.iter_mut().find(|a| a.number == number));
            if let Some(report) = attempt.and_then(|attempt| attempt.report.as_mut()) {
                cut(&mut report.output);
            }
        }
    }

    pub(crate) fn mark_lost(
        &mut self,
        context: &Context,
        id: IncidentId,
        number: u32,
        reason: &str,
    ) -> Result<Effect, Refusal> {
        let incident = self.still_open(id)?;
        let Some(attempt) = incident.attempts.last_mut().filter(|a| a.number == number) else {
            let why = format!("attempt {number} is not the last one");
            return Err(Refusal::WrongState { incident: id, why });
        };
        if attempt.ended_at.is_some() {
            let why = format!("attempt {number} has ended");
            return Err(Refusal::WrongState { incident: id, why });
        }
        if context.at < attempt.until {
            let until = attempt.until;
            return Err(Refusal::AttemptUnderWay { incident: id, attempt: number, until });
        }
        self.give_up_attempt(context, id, reason);
        Ok(Effect::Done)
    }

    /// Ends the last attempt of an incident with an unknown outcome.
    pub(super) fn give_up_attempt(&mut self, context: &Context, id: IncidentId, reason: &str) {
        let Some(incident) = self.all.get_mut(&id) else { return };
        let Some(attempt) = incident.attempts.last_mut() else { return };
        attempt.ended_at = Some(context.at);
        let (number, step, part) = (attempt.number, attempt.step, attempt.part);
        incident.note(context.at, context.by, Fact::Lost(number, reason.to_owned()));
        finish_attempt(incident, (step, part), Outcome::Unknown, context.at);
        self.remember(id, part, context.at, Outcome::Unknown);
    }

    /// Gives up the attempts of a host whose data was restored from a copy. The host may have run
    /// them, and does not know it.
    pub(crate) fn forget_attempts_of(&mut self, context: &Context, worker: &PeerInfo) {
        let is_its = |incident: &&Incident| {
            incident.in_flight().is_some_and(|attempt| attempt.worker == worker.id)
        };
        let ids: Vec<IncidentId> = self.open_incidents().filter(is_its).map(|i| i.id).collect();
        for id in ids {
            let name = &worker.name;
            let reason = format!("the data of {name} was restored from an old copy");
            self.give_up_attempt(context, id, &reason);
            self.index_incident(id);
        }
    }

    /// An undo also acts on the host, so it starts the cooldown. It does not count as a separate
    /// try.
    fn remember(&mut self, id: IncidentId, part: Part, at: Timestamp, outcome: Outcome) {
        match part {
            Part::Act => self.remember_acting(id, at, outcome),
            Part::Undo => {
                let key = self.all.get(&id).and_then(Incident::cooldown_key);
                self.last_repair_at.extend(key.map(|key| (key, at)));
            }
            // Verification changes nothing on the host.
            Part::Verify => {}
        }
    }

    fn remember_acting(&mut self, id: IncidentId, at: Timestamp, outcome: Outcome) {
        let Some(incident) = self.all.get(&id) else { return };
        if let Some(plan) = &incident.plan {
            if incident.trigger.check().is_some_and(|check| check.item().is_some()) {
                // Items come and go, so their cooldowns must not pile up.
                self.last_repair_at.retain(|(name, ..), last| {
                    name.item().is_none()
                        || name.base() != plan.name
                        || at.since(*last) < plan.cooldown
                });
            }
            self.last_repair_at.extend(incident.cooldown_key().map(|key| (key, at)));
            let came_to_nothing = match outcome {
                Outcome::Failed | Outcome::Declined | Outcome::TimedOut | Outcome::Unknown => {
                    // A step that will be retried has not failed for good.
                    incident.not_before.is_none()
                }
                Outcome::Succeeded | Outcome::Refused => false,
            };
            if let Some(breaker) = plan.breaker.filter(|_| came_to_nothing) {
                self.memory.fail(at, &plan.name, breaker.within);
            }
            let within = marked_repeat(plan).within;
            if let Some(key) = step_on_peer(incident).filter(|_| !within.is_zero()) {
                let tried = Tried { at, incident: id, helped: false };
                self.memory.tried(key, tried, within);
            }
        }
        // After a repair for a job, the incident waits for the job, perhaps for hours. The host is
        // free in the meantime, unless it is rebooting.
        let reboots = incident.last_attempt().is_some_and(|last| last.reboot != Reboot::NotMeant);
        let is_free = incident.trigger.is_about_job() && !reboots;
        if let Some(until) = incident.settles_until().filter(|_| !is_free) {
            // A short settle time does not shorten a longer one.
            let known = self.settling.entry(incident.peer).or_insert(until);
            *known = until.max(*known);
        }
    }
}

/// Shortens an output to its first [`OUTPUT_CUT_BYTES`] bytes.
pub(super) fn cut(output: &mut String) {
    if output.len() > OUTPUT_CUT_BYTES {
        let mut end = OUTPUT_CUT_BYTES;
        while !output.is_char_boundary(end) {
            end -= 1;
        }
        output.truncate(end);
        output.push_str("\n[the rest is no longer kept]");
    }
}
