//! Applies records about steps that surgeons run on agentless hosts.

use crate::{
    Ledger,
    agentless_hosts::{HANDING_OVER, hash_of},
    apply::after_attempt::{after_attempt, skip_to_next_step},
    incident::{ATTEMPT_MARGIN, Attempt, Fact},
    outcome::{Context, Effect, Outcome},
};
use protocol_records::attempt_report::AttemptReport;
use protocol_types::{id::IncidentId, refusal::Refusal, time::Timestamp};
use std::time::Duration;

impl Ledger {
    /// Checks whether a surgeon may receive this attempt now.
    pub fn claimable(
        &self,
        id: IncidentId,
        number: u32,
        at: Timestamp,
    ) -> Result<&Attempt, Refusal> {
        let incident = self.incidents.known(id)?;
        if incident.state.is_over() {
            return Err(Refusal::IncidentOver { incident: id });
        }
        let attempt = incident.in_flight().filter(|attempt| attempt.number == number);
        let Some(attempt) = attempt.filter(|_| self.agentless_hosts.has(id, number)) else {
            let why = format!("attempt {number} does not wait for a surgeon");
            return Err(Refusal::WrongState { incident: id, why });
        };
        if !self.agentless_hosts.waits(id, number) {
            return Err(Refusal::Claimed { incident: id, attempt: number });
        }
        if at > attempt.start_by {
            return Err(Refusal::TooLate { start_by: attempt.start_by });
        }
        self.check_not_frozen()?;
        self.check_brake(incident)?;
        Ok(attempt)
    }
}

pub(crate) fn claim(
    ledger: &mut Ledger,
    context: &Context,
    (id, number): (IncidentId, u32),
    operation: [u8; 32],
) -> Outcome {
    ledger.roster.known(context.by)?;
    // If the first answer was lost, the same request can be committed twice. It counts once.
    if ledger.agentless_hosts.is_claimed_by(id, number, operation) {
        return Ok(Effect::Done);
    }
    ledger.claimable(id, number, context.at)?;
    if ledger.agentless_hosts.operations.contains_key(&operation) {
        return Err(Refusal::Claimed { incident: id, attempt: number });
    }
    let incident = ledger.incidents.still_open(id)?;
    let (by, at) = (context.by, context.at);
    let limit = incident.in_flight().and_then(|attempt| incident.step(attempt.step));
    let limit = limit.map_or(Duration::ZERO, |step| step.timeout);
    if let Some(attempt) = incident.attempts.last_mut() {
        // Until now, the limit included the wait for the surgeon's request. From here on, only
        // the time to run counts.
        let until = at.plus(limit).plus(ATTEMPT_MARGIN).plus(HANDING_OVER);
        attempt.until = until.min(attempt.until);
    }
    incident.note(at, by, Fact::Claimed(number));
    if let Some(given) = ledger.agentless_hosts.given.get_mut(&(id, number)) {
        given.handed_at = Some(at);
    }
    ledger.agentless_hosts.operations.insert(operation, (id, number));
    Ok(Effect::Done)
}

pub(crate) fn operated(
    ledger: &mut Ledger,
    context: &Context,
    operation: u64,
    report: &AttemptReport,
) -> Outcome {
    let key = ledger.agentless_hosts.operations.get(&hash_of(operation)).copied();
    let (id, number) = key.ok_or(Refusal::NoSuchOperation)?;
    if !matches!(
        report.outcome,
        protocol_types::outcome::Outcome::Succeeded | protocol_types::outcome::Outcome::Failed
    ) {
        let why = "a surgeon can only report `succeeded` or `failed`".to_owned();
        return Err(Refusal::WrongState { incident: id, why });
    }
    let incident = ledger.incidents.known(id)?;
    let attempt = incident.attempts.iter().find(|attempt| attempt.number == number);
    let attempt = attempt.ok_or(Refusal::NoSuchOperation)?;
    if attempt.report.is_some() {
        // A repeated report gets the same answer as the first.
        return Ok(Effect::Done);
    }
    // The surgeon does not report a start time. The attempt cannot have started before this.
    let handed_at =
        ledger.agentless_hosts.given.get(&(id, number)).and_then(|given| given.handed_at);
    let report = AttemptReport { started_at: handed_at, ..report.clone() };
    let of_agentless_host =
        Context { position: context.position, at: context.at, by: attempt.worker };
    let outcome = ledger.incidents.report(&of_agentless_host, id, number, &report);
    ledger.incidents.index_incident(id);
    outcome
}

pub(crate) fn withdraw(
    ledger: &mut Ledger,
    context: &Context,
    (id, number): (IncidentId, u32),
    reason: &str,
) -> Outcome {
    if !ledger.agentless_hosts.waits(id, number) {
        return Err(Refusal::Claimed { incident: id, attempt: number });
    }
    let incident = ledger.incidents.still_open(id)?;
    let in_flight = incident.attempts.last_mut();
    let in_flight = in_flight.filter(|a| a.number == number && a.ended_at.is_none());
    let Some(attempt) = in_flight else {
        let why = format!("attempt {number} is not under way");
        return Err(Refusal::WrongState { incident: id, why });
    };
    let (step, part) = (attempt.step, attempt.part);
    let too_late = context.at > attempt.start_by;
    attempt.ended_at = Some(context.at);
    attempt.report = Some(AttemptReport {
        outcome: protocol_types::outcome::Outcome::Refused,
        exit_code: None,
        started_at: None,
        finished_at: context.at,
        output: reason.to_owned(),
    });
    incident.note(context.at, context.by, Fact::Withdrawn(number, reason.to_owned()));
    after_attempt(incident, (step, part), protocol_types::outcome::Outcome::Refused, context.at);
    if too_late {
        // No surgeon asked in time. The next step may be for another host.
        skip_to_next_step(incident, step, part);
    }
    Ok(Effect::Done)
}
