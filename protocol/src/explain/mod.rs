//! Explains an incident in plain text: what triggered it, what was done, and why nothing happens
//! now.
//!
//! "Why did it not act?" must always have an answer, even if the rule that applies is too
//! short-lived to be logged. So this module evaluates the rules again, with the same functions that
//! the leader uses.

pub mod account;
pub mod cause;
pub mod dry_run;
pub mod power;
mod waiting;
mod way_out;
pub mod why_not;

pub use waiting::{Waiting, waiting};

use crate::{
    document::{Action, Document, OnUnknown},
    ledger::{
        Ledger,
        incident::{Attempt, Fact, Incident, Reboot, TimelineEntry},
    },
    record::{DeliveryStatus, Trigger},
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{Name, PeerId},
        incident_state::IncidentState,
        outcome::{Outcome, Part},
        time::{Timestamp, format_span},
    },
};
use std::time::Duration;

/// An event in the story of an incident, or a fact about its current state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sentence {
    /// `None` for a fact about the current state.
    pub at: Option<Timestamp>,
    /// A sentence without the final period.
    pub text: String,
}

/// What users call the thing that a check watches: its site or other item, or else the check itself.
pub fn subject_of(check: &Name) -> &str {
    let item = check.item().unwrap_or(check.as_str());
    item.split_once("://").map_or(item, |(_, site)| site.trim_end_matches('/'))
}

pub const fn fact_name(fact: &Fact) -> &'static str {
    match fact {
        Fact::Opened => "opened",
        Fact::EvidenceTaken => "evidence-taken",
        Fact::Assigned(_) => "assigned",
        Fact::Reported(_) => "reported",
        Fact::Lost(..) => "lost",
        Fact::Held(_) => "held",
        Fact::Called(_) => "notifying",
        Fact::Notified(_) => "notified",
        Fact::Resolved(_) => "resolved",
        Fact::HandedOver(_) => "handed-over",
        Fact::Closed(_) => "closed",
        Fact::Approved(..) => "approved",
        Fact::Denied(..) => "denied",
        Fact::Acknowledged(_) => "acknowledged",
        Fact::Skipped(..) => "skipped",
        Fact::ApprovedInBrowser(_) => "approved-in-browser",
        Fact::StartedLocally(_) => "started-locally",
        Fact::Merged => "merged",
        Fact::Replaced(_) => "replaced",
        Fact::Restarted => "restarted",
        Fact::Rebooted(_) | Fact::Booted => "rebooted",
        Fact::NotRebooted(_) => "not-rebooted",
        Fact::Claimed(_) => "claimed",
        Fact::Withdrawn(..) => "withdrawn",
        Fact::AlertEnded(..) => "alert-ended",
    }
}

/// The steps of an unfinished sequence that have changed something. `None` if there are none.
pub fn still_in_effect(incident: &Incident) -> Option<String> {
    let steps: Vec<String> =
        incident.steps_in_effect().map(|step| format!("\"{}\"", step.name)).collect();
    (!steps.is_empty()).then(|| steps.join(", "))
}

/// Describes what opened an incident of this peer.
pub fn signal(ledger: &Ledger, peer: PeerId, trigger: &Trigger) -> String {
    let level = if let Trigger::Ladder { ladder, level, .. } = trigger {
        ledger.documents().ladder(ladder).and_then(|ladder| ladder.level(*level))
    } else {
        None
    };
    let level = level.map(|level| level.name.as_str());
    trigger.text(peer, level, |peer| ledger.roster().name(peer))
}

pub fn line(ledger: &Ledger, incident: &Incident, line: &TimelineEntry) -> String {
    match &line.fact {
        Fact::Opened => signal(ledger, incident.peer, &incident.trigger),
        Fact::EvidenceTaken => evidence(ledger, incident),
        Fact::Assigned(number) => match attempt(incident, *number) {
            Some(attempt) => format!(
                "attempt {number}: {}step {} is assigned to {}, which must start it by {}",
                part(attempt.part),
                step(incident, attempt.step),
                ledger.roster().name(attempt.worker),
                attempt.start_by,
            ),
            None => format!("attempt {number} is assigned to a host"),
        },
        Fact::Reported(number) => outcome(ledger, incident, *number),
        Fact::Lost(number, reason) => {
            format!("attempt {number} is given up, its outcome is unknown: {reason}")
        }
        Fact::Held(refusal) => format!("on hold: {}", way_out::reason(incident, refusal)),
        Fact::Called(notifier) => format!("notifier \"{notifier}\" is to notify a person"),
        Fact::Notified(number) => notified(incident, *number),
        Fact::Resolved(trigger) => format!("resolved: {trigger}"),
        Fact::HandedOver(reason) => format!("handed over to a person: {reason}"),
        Fact::Closed(reason) => format!("closed by an operator: {reason}"),
        Fact::Approved(place, by) if by == crate::ledger::standing_approvals::rules::STANDING_APPROVER => {
            format!("step {} is allowed by {by}", step(incident, *place))
        }
        // Only those who have answered from a chat have a space in their names.
        Fact::Approved(place, by) if by.contains(' ') => {
            format!("step {} is approved by {by}", step(incident, *place))
        }
        Fact::Denied(place, by, _) if by.contains(' ') => {
            format!("step {} is denied by {by}", step(incident, *place))
        }
        Fact::Approved(place, operator) => {
            format!("step {} is approved by operator {operator}", step(incident, *place))
        }
        Fact::Denied(place, operator, reason) => {
            format!("step {} is denied by operator {operator}: {reason}", step(incident, *place))
        }
        Fact::ApprovedInBrowser(name) if incident.next_step().is_some_and(|step| step.names_offer()) => format!(
            "{name} approved in a browser; the step also needs the command in `hearten incident explain {}`",
            incident.id
        ),
        Fact::ApprovedInBrowser(name) => format!(
            "{name} approved in a browser; the step also needs `hearten approve {}`",
            incident.id
        ),
        Fact::Acknowledged(operator) => format!("acknowledged by operator {operator}"),
        Fact::AlertEnded(alert, operator, reason) => {
            format!("alert {alert} is cleared by operator {operator}: {reason}")
        }
        Fact::Skipped(place, crate::types::refusal::Refusal::LocalPolicy { why })
            if incident.step(*place).is_some_and(|step| step.is_built_in_repair()) =>
        {
            format!("step {} is skipped: {why}", step(incident, *place))
        }
        Fact::Skipped(place, refusal) => {
            format!("step {} is skipped: {refusal}", step(incident, *place))
        }
        Fact::StartedLocally(number) => format!(
            "attempt {number}: {} starts step {} without a quorum",
            ledger.roster().name(line.by),
            step(incident, number.saturating_sub(1)),
        ),
                Fact::Replaced(host) => {
            format!("a new machine has joined as {}, and the old key is revoked", ledger.roster().name(*host))
        }
Fact::Merged if incident.state == IncidentState::Closed => {
            "closed: the check did not pass after the repair without a quorum; a new incident follows if it still fails".to_owned()
        }
        Fact::Merged => "the quorum is back, and the host has reported this repair".to_owned(),
        Fact::Restarted if incident.returns_to_undo(line) => "a change was found that can be undone".to_owned(),
        Fact::Restarted if incident.ladder().is_none() => "the start is tried again".to_owned(),
        Fact::Restarted => "the ladder is started again from its first step".to_owned(),
        Fact::Booted => "its host has booted, which no step has asked for".to_owned(),
        Fact::Rebooted(number) | Fact::NotRebooted(number) => reboot(ledger, incident, *number),
        Fact::Claimed(number) => {
            let worker = attempt(incident, *number).map(|a| ledger.roster().name(a.worker));
            format!(
                "attempt {number} is handed by {} to the surgeon of {}",
                ledger.roster().name(line.by),
                worker.unwrap_or_default()
            )
        }
        Fact::Withdrawn(number, reason) => {
            format!("attempt {number} is withdrawn before it started: {reason}")
        }
    }
}

/// A prefix for the name of the step. Empty for the step's main action.
const fn part(part: Part) -> &'static str {
    match part {
        Part::Act => "",
        Part::Verify => "the verification of ",
        Part::Undo => "the undoing of ",
    }
}

/// The whole story of an incident, starting with its trigger. For an open incident, the last
/// sentence says why nothing happens now.
pub fn narrative(
    ledger: &Ledger,
    incident: &Incident,
    leader: Option<PeerId>,
    at: Timestamp,
) -> Vec<Sentence> {
    let mut narrative = Vec::new();
    for entry in &incident.timeline {
        let mut text = line(ledger, incident, entry);
        if entry.fact == Fact::Opened {
            let by = ledger.roster().name(entry.by);
            text = format!("{text}; {by} opened {}", incident.id);
        }
        narrative.push(Sentence { at: Some(entry.at), text });
        if entry.fact == Fact::Opened {
            narrative.extend(incident.trigger.witnesses().iter().map(|report| {
                let text = report.text(&ledger.roster().name(report.witness));
                Sentence { at: Some(report.at), text }
            }));
            narrative.push(Sentence { at: None, text: plan(incident) });
        }
    }
    narrative.extend(overtaken(ledger, incident));
    narrative.extend(present(ledger, incident, leader, at).map(|text| Sentence { at: None, text }));
    narrative
}

/// Why nothing happens now. `None` if the incident is over.
fn present(
    ledger: &Ledger,
    incident: &Incident,
    leader: Option<PeerId>,
    at: Timestamp,
) -> Option<String> {
    Some(match waiting(ledger, incident, leader, at)? {
        Waiting { text, until: Some(until), .. } if until > at => {
            format!("now: {text} ({} left)", format_span(whole_seconds(until.since(at))))
        }
        waiting => format!("now: {}", waiting.text),
    })
}

fn whole_seconds(span: Duration) -> Duration {
    // Rounded up, so that a rule that still applies never shows "0s left".
    Duration::from_secs(span.as_secs().saturating_add(u64::from(span.subsec_nanos() > 0)))
}

fn attempt(incident: &Incident, number: u32) -> Option<&Attempt> {
    incident.attempts.iter().find(|attempt| attempt.number == number)
}

fn step(incident: &Incident, place: u32) -> String {
    match incident.step(place) {
        Some(step) => format!("\"{}\"", step.name),
        None => format!("{}", place.saturating_add(1)),
    }
}

fn outcome(ledger: &Ledger, incident: &Incident, number: u32) -> String {
    let Some((attempt, report)) =
        attempt(incident, number).and_then(|attempt| Some((attempt, attempt.report.as_ref()?)))
    else {
        return format!("attempt {number} has ended");
    };
    let worker = ledger.roster().name(attempt.worker);
    let step = step(incident, attempt.step);
    let took = report.started_at.map_or_else(String::new, |started| {
        format!(" after {}", format_span(report.finished_at.since(started)))
    });
    let first_line = report.output.lines().find(|line| !line.trim().is_empty()).unwrap_or("");
    let message =
        |text: String| if first_line.is_empty() { text } else { format!("{text}: {first_line}") };
    match report.outcome {
        Outcome::Succeeded => {
            let text = format!("step {step} succeeded on {worker}{took}");
            let action = incident.step(attempt.step).map(|step| &step.action);
            // For these steps, the output is the power state that was observed.
            if matches!(action, Some(Action::Fence(_) | Action::Wake(_))) {
                message(text)
            } else {
                text
            }
        }
        Outcome::Failed | Outcome::Declined if let Some(reason) = cause::why_declined(report) => {
            format!("step {step} did nothing on {worker}, because {reason}")
        }
        Outcome::Failed | Outcome::Declined => {
            let code =
                report.exit_code.map_or_else(String::new, |code| format!(" with code {code}"));
            message(format!("step {step} failed on {worker}{code}{took}"))
        }
        Outcome::TimedOut => {
            message(format!("step {step} timed out on {worker} and was killed{took}"))
        }
        Outcome::Refused => message(format!("{worker} refused step {step}")),
        Outcome::Unknown => message(format!("the outcome of step {step} on {worker} is unknown")),
    }
}

/// Describes the result of a reboot, which is judged by the host's boot id.
fn reboot(ledger: &Ledger, incident: &Incident, number: u32) -> String {
    let Some(attempt) = attempt(incident, number) else {
        return format!("attempt {number} was supposed to reboot the host");
    };
    let target = incident.step(attempt.step).map_or(incident.peer, |step| incident.target_of(step));
    let host = ledger.roster().name(target);
    let before = attempt.boot_id.as_deref().unwrap_or("not known");
    match &attempt.reboot {
        Reboot::Seen(after) => {
            format!("{host} is back with another boot id: {before} -> {after}")
        }
        Reboot::Awaited | Reboot::Missed | Reboot::NotMeant => format!(
            "{host} did not come back with another boot id in time (it was {before}), so no reboot is confirmed"
        ),
    }
}

fn evidence(ledger: &Ledger, incident: &Incident) -> String {
    match &incident.evidence {
        Some(evidence) => {
            let failed = match evidence.items_failed {
                0 => String::new(),
                failed => format!("; {failed} of its steps failed"),
            };
            if evidence.bytes == 0 {
                return format!("evidence could not be stored{failed}");
            }
            let mut on = vec![ledger.roster().name(evidence.taken_by)];
            on.extend(evidence.keepers.iter().map(|peer| ledger.roster().name(*peer)));
            let on = on.join(", ");
            format!("evidence is taken: {} bytes, kept on {on}{failed}", evidence.bytes)
        }
        None => "evidence is taken".to_owned(),
    }
}

fn notified(incident: &Incident, number: u32) -> String {
    let Some(notice) = incident.notices.iter().find(|notice| notice.number == number) else {
        return format!("notification {number} is finished");
    };
    match &notice.done {
        Some((_, DeliveryStatus::Yes, detail)) => {
            format!("notifier \"{}\" delivered notification {number}: {detail}", notice.notifier)
        }
        Some((_, DeliveryStatus::Unknown, detail)) => {
            format!(
                "notifier \"{}\" may have delivered notification {number}: {detail}",
                notice.notifier
            )
        }
        Some((_, DeliveryStatus::No, detail)) => {
            format!(
                "notifier \"{}\" did not deliver notification {number}: {detail}",
                notice.notifier
            )
        }
        None => format!("notification {number} is due"),
    }
}

fn plan(incident: &Incident) -> String {
    let Some(plan) = &incident.plan else {
        if incident.trigger.is_storm() {
            return "people are notified, and neighbors do not act on silent hosts while the storm lasts".to_owned();
        }
        return "no runbook answers this trigger".to_owned();
    };
    let steps: Vec<String> = plan.steps.iter().map(|step| format!("\"{}\"", step.name)).collect();
    let unknown = match plan.on_unknown {
        OnUnknown::Ask => "if an outcome is unknown, a person decides",
        OnUnknown::Retry => "if an outcome is unknown, the step is tried again",
    };
    format!(
        "runbook \"{}\" of revision {} answers with {}; {unknown}",
        plan.name,
        incident.revision,
        steps.join(", then ")
    )
}

/// Reports that the runbook has changed since the incident was opened.
fn overtaken(ledger: &Ledger, incident: &Incident) -> Option<Sentence> {
    // The plan of a ladder combines several runbooks for the hosts at that time. It cannot be
    // compared with one document.
    let of_ladder = incident.ladder().is_some();
    let plan = incident.plan.as_ref().filter(|_| !incident.state.is_over() && !of_ladder)?;
    let key = DocumentKey { kind: DocumentKind::Runbook, name: plan.name.clone() };
    let becomes = match ledger.documents().documents().get(&key) {
        Some(Document::Runbook(current)) if current.to_plan() == *plan => return None,
        Some(_) => "says something else",
        None => "is gone",
    };
    let (ran, current) = (incident.revision, ledger.documents().revision());
    let text = format!(
        "it runs by revision {ran}; the mesh is at revision {current}, where runbook \"{}\" {becomes}: this repair finishes with the old version",
        plan.name
    );
    Some(Sentence { at: None, text })
}
