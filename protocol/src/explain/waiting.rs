//! Explains why an incident is waiting, and which rule holds it back.

use super::{
    still_in_effect,
    way_out::{reason, way_out},
};
use crate::{
    document::By,
    ledger::{
        Ledger,
        hold_back::HoldBack,
        incident::{Attempt, Fact, Incident, Notice, TimelineEntry},
        repair_rules,
    },
    record::DeliveryStatus,
    types::{
        id::PeerId,
        incident_state::IncidentState,
        outcome::Part,
        refusal::Refusal,
        time::{Timestamp, format_span},
    },
};

pub(super) const NO_QUORUM: &str =
    "the mesh has no quorum, so most repairs wait: `hearten status` shows which hosts are missing";

/// The reason why an incident does not progress now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Waiting {
    /// For programs: the code of the rule, or another fixed word.
    pub code: &'static str,
    pub rule: Option<Refusal>,
    /// The rule, or the host or person that the incident waits for.
    pub text: String,
    /// When the wait ends by itself. `None`: a person or an event has to end it.
    pub until: Option<Timestamp>,
}

/// Explains why an incident is waiting, and until when. Returns `None` if the incident is over.
/// `leader` is a leader with a quorum.
pub fn waiting(
    ledger: &Ledger,
    incident: &Incident,
    leader: Option<PeerId>,
    at: Timestamp,
) -> Option<Waiting> {
    if incident.state.is_over() {
        return None;
    }
    let event = |code, text| Some(Waiting { code, rule: None, text, until: None });
    let timed = |code, text, until| Some(Waiting { code, rule: None, text, until: Some(until) });
    if let Some(attempt) = incident.in_flight() {
        let worker = ledger.roster().name(attempt.worker);
        let number = attempt.number;
        if ledger.whole().is_some_and(|whole| whole.agentless_hosts().waits(incident.id, number)) {
            let until = attempt.start_by;
            let text = format!(
                "attempt {number} waits until {until} for {worker}'s surgeon to ask for it"
            );
            return timed("surgeon", text, until);
        }
        let text = format!(
            "attempt {number} is assigned to {worker} and may act until {}; no other host starts it before then{}",
            attempt.until,
            safe_time(incident, attempt)
        );
        return timed("attempt-under-way", text, attempt.until);
    }
    if ledger
        .cut_off()
        .is_some_and(|it| it.storm == incident.id || it.silences.contains(&incident.id))
    {
        let text = "a whole site or zone is unreachable, so neighbors wait until it answers, or until `hearten unfreeze`";
        return event("storm-brake", text.to_owned());
    }
    if incident.trigger.is_storm()
        && let Some(until) = ledger.whole().and_then(|whole| whole.calm_at())
    {
        let text = format!(
            "neighbors do not act on silent hosts until no other host has fallen silent for {}, or until `hearten unfreeze`",
            format_span(ledger.storm_calm())
        );
        return timed("storm-brake", text, until);
    }
    if incident.state == IncidentState::HandedOver
        && let Some(steps) = still_in_effect(incident)
    {
        let (called, id) = (called(incident), incident.id);
        let text = format!(
            "{called}; still in effect: {steps}; finish or revert that by hand, then run `hearten incident close {id} --reason …`"
        );
        return event("person", text);
    }
    if incident.state == IncidentState::HandedOver {
        let why = if incident.is_uncovered() { "no runbook covers this problem, and " } else { "" };
        return event(
            "person",
            format!(
                "{why}{}; it resolves by itself when {}, or with `hearten incident close {} --reason …`",
                called(incident),
                incident.trigger.wording().resolved_when,
                incident.id
            ),
        );
    }
    if let Some(until) = incident.reboot_due() {
        let text = format!("the host has to be back with another boot id by {until}");
        return timed("reboot", text, until);
    }
    let Some(leader) = leader else {
        return event("no-quorum", NO_QUORUM.to_owned());
    };
    if incident.state == IncidentState::Verifying
        && let Some(until) = incident.settles_until().filter(|until| *until > at)
    {
        let text =
            format!("the last step settles until {until}; then the trigger is checked again");
        return timed("settling", text, until);
    }
    let ended_at = incident.last_attempt().and_then(|attempt| attempt.ended_at);
    let recovered_at = ended_at.map(|at| at.plus(ledger.time_to_recover(incident)));
    if incident.state == IncidentState::Verifying
        && incident.may_clear()
        && let Some(until) = recovered_at.filter(|until| *until > at)
    {
        let text = format!(
            "the last step has until {until} to take effect; the trigger is checked meanwhile"
        );
        return timed("verifying", text, until);
    }
    let gap_ends_at =
        ledger.gap_ends_at(incident).filter(|end| at < *end && incident.held.is_none());
    if let Some(until) = gap_ends_at.filter(|_| ledger.documents().has_notifiers()) {
        let text = format!("it may be a short gap: people are notified if it lasts until {until}");
        return timed("short-gap", text, until);
    }
    match rule(ledger, incident, leader, at) {
        Some(Refusal::NoRunbook) if !ledger.documents().has_notifiers() => event(
            "no-notifier",
            "no runbook covers this problem, and there is no notifier to report it".to_owned(),
        ),
        // An approval is bound to a question in the log, so none can be given before it.
        Some(Refusal::AwaitingApproval { step, .. })
            if incident.asked.is_none_or(|asked| asked.step != step) =>
        {
            event("leader", "the next step needs an approval, but no one is asked yet".to_owned())
        }
        Some(refusal @ Refusal::Paused { until, .. }) if until <= at => Some(Waiting {
            code: refusal.word(),
            text: "the pause has ended, and its services get a moment to start".to_owned(),
            until: ends_at(&refusal),
            rule: Some(refusal),
        }),
        Some(refusal) => Some(Waiting {
            code: refusal.word(),
            text: format!(
                "{}{}",
                reason(incident, &refusal),
                way_out(ledger, incident, &refusal, at)
            ),
            until: ends_at(&refusal),
            rule: Some(refusal),
        }),
        None if incident.state == IncidentState::Verifying => {
            event("verifying", "the trigger is being checked again after the last step".to_owned())
        }
        None => {
            event("leader", "nothing holds it back: the leader acts at its next look".to_owned())
        }
    }
}

/// Returns the rule that forbids the next step now.
pub(super) fn rule(
    ledger: &Ledger,
    incident: &Incident,
    leader: PeerId,
    at: Timestamp,
) -> Option<Refusal> {
    if let Err(refusal) = HoldBack::Silence.permits(ledger, incident, at) {
        return Some(refusal);
    }
    if let Err(refusal) = ledger.check_old_hosts(incident)
        && incident.held.as_ref() == Some(&refusal)
    {
        return Some(refusal);
    }
    // While an approval is pending, only the approval matters, even if workers have fallen silent
    // since.
    if let Some(asked) = incident.asked.filter(|asked| asked.step == incident.next_step_index)
        && asked.until >= at
        && incident.held.is_some()
    {
        let (incident, step, until) = (incident.id, asked.step, asked.until);
        return Some(Refusal::AwaitingApproval { incident, step, until });
    }
    // Only the leader knows which workers it hears. Its recorded reason stands until it acts.
    if let Some(
        refusal @ (Refusal::NoWorker { .. }
        | Refusal::TwoEpochs
        | Refusal::NotAttested { .. }
        | Refusal::AwaitingHost { .. }
        | Refusal::QuorumLost { .. }
        | Refusal::StillStarting { .. }
        | Refusal::Returning { .. }
        | Refusal::UnknownOutcome { .. }
        | Refusal::AwaitingApproval { .. }
        | Refusal::Shadow { .. }),
    ) = &incident.held
    {
        return Some(refusal.clone());
    }
    let worker = match incident.next_step() {
        Some(step) if step.tells().is_some() => return ledger.whole()?.unbraked(incident).err(),
        Some(_) if incident.next_part != Part::Act => {
            incident.worker_of(incident.next_step_index).unwrap_or(incident.peer)
        }
        Some(step) => {
            let target = incident.target_of(step);
            match step.by {
                By::Affected => target,
                By::Leader => leader,
                By::Neighbor => {
                    let able = |peer: &PeerId| {
                        *peer != target
                            && !ledger.incidents.is_silent(*peer)
                            && ledger.roster().may_act_as_neighbor(incident, step, *peer)
                    };
                    match ledger.roster().running().map(|(peer, _)| peer).find(able) {
                        Some(peer) => peer,
                        None => {
                            let why = if step.is_for_some_neighbors() {
                                "no other running host may run this step".to_owned()
                            } else {
                                "no other host runs".to_owned()
                            };
                            return Some(Refusal::NoWorker { why });
                        }
                    }
                }
            }
        }
        None if incident.plan.is_some() => return ledger.whole()?.unbraked(incident).err(),
        None if incident.state == IncidentState::HandedOver => return Some(Refusal::NoRunbook),
        // People are notified unless one of these rules applies.
        None => {
            let silenced = repair_rules::may_notify(ledger, incident, at).err();
            return silenced.or(Some(Refusal::NoRunbook));
        }
    };
    ledger.assignable(incident.id, worker, leader, at).err()
}

fn called(incident: &Incident) -> &'static str {
    let reported = |notice: &Notice| matches!(notice.done, Some((_, DeliveryStatus::Yes, _)));
    let denied = |line: &TimelineEntry| matches!(line.fact, Fact::Denied(..));
    if incident.notices.iter().any(reported) || incident.timeline.iter().any(denied) {
        "a person was notified"
    } else if incident.notices_due().next().is_some() {
        "a person is being notified"
    } else {
        "a person has to look, but no one was notified"
    }
}

/// The time at which a rule stops applying by itself.
const fn ends_at(refusal: &Refusal) -> Option<Timestamp> {
    if let Refusal::CoolDown { until, .. }
    | Refusal::Settling { until }
    | Refusal::AwaitingEvidence { until }
    | Refusal::Backoff { until }
    | Refusal::PerHour { until, .. }
    | Refusal::Reserved { until, .. }
    | Refusal::Breaker { until, .. }
    | Refusal::Repeated { until, .. }
    | Refusal::Maintenance { until, .. }
    | Refusal::ServiceHours { until, .. }
    | Refusal::AwaitingApproval { until, .. }
    | Refusal::Quiescing { until, .. }
    | Refusal::SlowedDown { until, .. }
    | Refusal::Paused { until, .. }
    | Refusal::AwaitingHost { until, .. }
    | Refusal::StormBrake { until, .. }
    | Refusal::AttemptUnderWay { until, .. } = refusal
    {
        Some(*until)
    } else {
        None
    }
}

/// Explains how `attempt.until` is calculated.
fn safe_time(incident: &Incident, attempt: &Attempt) -> String {
    let start = format_span(attempt.start_by.since(attempt.assigned_at));
    match incident.step(attempt.step) {
        Some(step) => {
            let ends = attempt.until.since(attempt.start_by.plus(step.timeout));
            let (runs, ends) = (format_span(step.timeout), format_span(ends));
            format!(": {start} to start, {runs} to run, {ends} to end")
        }
        None => String::new(),
    }
}
