//! The part of a notification that says what was tried, and why the repair doesn't continue.

use super::{notification_facts::RAN_MAX, notification_text::one_line};
use crate::{
    agent::context::AgentContext,
    document::{
        Step, error_lines,
        repair::{heals_unasked, is_for_backend},
    },
    explain::{self, cause},
    ledger::{
        first_restart::has_restarted_unasked,
        incident::{Fact, Incident},
        shared_check::spec_of_others,
    },
    record::Trigger,
    types::{
        incident_state::IncidentState,
        outcome::{Outcome, Part},
        refusal::Refusal,
        time::{Timestamp, format_span},
        verdict::Verdict,
    },
};

impl AgentContext {
    /// What was tried, and why the repair does not continue. Begins with a space.
    pub(super) fn state_of_repair(
        &self,
        incident: &Incident,
        quotes: bool,
        at: Timestamp,
    ) -> String {
        if incident.trigger.is_storm() {
            let calm = format_span(self.ledger.settings().storm_calm);
            if let Trigger::Storm { silent, .. } = &incident.trigger
                && self.ledger.waits_for_silent_places()
                && !self.ledger.in_silent_places(&silent.iter().copied().collect()).is_empty()
            {
                return " If a whole site or zone is unreachable, only its line may be broken, so neighbors wait for you. `hearten unfreeze` lets them act.".to_owned();
            }
            return format!(
                " Neighbors do not act on these hosts until no other host has fallen silent for {calm}. Look for the cause; `hearten unfreeze` lets them act at once."
            );
        }
        if let Trigger::NotifierFailed { .. }
        | Trigger::VoterLost { .. }
        | Trigger::Unhandled { .. } = incident.trigger
        {
            return String::new();
        }
        if incident.is_uncovered() {
            return self.why_not_repaired(incident);
        }
        let (mut tried, left_alone) = self.tried_and_reason(incident, quotes);
        let mut has_reason = false;
        let next = if !self.persists(incident)
            && incident.is_in_rollout()
            && let Some(reason) = handed_over_because(incident)
        {
            format!(" The rollout has stopped: {reason}.")
        } else if incident.is_on_hold() {
            let waiting = explain::waiting(&self.ledger, incident, Some(self.info.id), at);
            let reason = waiting.map_or_else(String::new, |waiting| waiting.text);
            format!(" The repair is on hold: {reason}.")
        } else if let Some(
            refusal @ (Refusal::UnknownOutcome { .. } | Refusal::UndoFailed { .. }),
        ) = &incident.held
        {
            format!(" The repair has stopped: {refusal}.")
        } else {
            match incident.next_step() {
                Some(step) if incident.state != IncidentState::HandedOver => {
                    format!(" Next step: \"{}\".", step.name)
                }
                // Someone refused to approve the next step, or no one answered.
                Some(_) => handed_over_because(incident).map_or_else(String::new, |reason| {
                    format!(" The repair has stopped: {reason}.")
                }),
                None if incident.has_only_skipped_undo() => String::new(),
                None if incident.ended_half_way() => " The sequence has ended half-way.".to_owned(),
                None if self.details_of(incident).has_failed_start
                    && self.ledger.next_start_at(incident, false).is_some() =>
                {
                    " The start is tried again for six hours, unless you stop the service."
                        .to_owned()
                }
                None => match why_not_offered(incident).filter(|it| !tried.contains(*it)) {
                    Some(why) => {
                        has_reason = true;
                        // People were told that the start is tried again.
                        let was_promised = self.details_of(incident).has_failed_start;
                        let end = if was_promised { " No step is left." } else { "" };
                        format!("{end} No restart is offered, because {why}.")
                    }
                    None => " No step is left.".to_owned(),
                },
            }
        };
        // One reason against a restart is enough. That against an undo, or a step of the user, is another matter.
        let is_about_restart = last_declined(incident)
            .is_some_and(|(step, _)| step.is_built_in_repair() && !step.is_undo());
        if !(has_reason && is_about_restart) {
            tried += &left_alone;
        }
        let left =
            explain::still_in_effect(incident).map(|steps| format!(" Still in effect: {steps}."));
        let has_undo = incident.plan.iter().flat_map(|it| &it.steps).any(|step| step.is_undo());
        let undo = if self.details_of(incident).can_undo && !has_undo {
            " This runbook has no step for an undo: see `hearten help undo`."
        } else {
            ""
        };
        format!("{tried}{next}{undo}{}", left.unwrap_or_default())
    }

    /// Why an incident has no runbook. Begins with a space.
    fn why_not_repaired(&self, incident: &Incident) -> String {
        let labels = self.ledger.roster().labels_of(incident);
        if let Trigger::Check { verdict: Verdict::Unknown, .. } = incident.trigger {
            " Nothing is repaired without a clear result.".to_owned()
        } else if let Trigger::Check { verdict: Verdict::Fail, check, .. } = &incident.trigger
            && let Some(ladder) = self.ledger.documents().ladder_for(check, &labels)
        {
            format!(" Ladder \"{}\" waits for a person because of an earlier failure.", ladder.name)
        } else if self.ledger.is_recurring_gap(incident) {
            " It was silent for a moment several times within an hour: look at its network and its load.".to_owned()
        } else if incident.trigger.job().is_some()
            && spec_of_others(&self.ledger, incident).is_none()
            && self.ledger.incidents.is_silent(incident.peer)
        {
            " Its host is silent.".to_owned()
        } else if incident.trigger.is_shutdown() {
            " Hearten does not start a host that was shut down.".to_owned()
        } else {
            " Hearten has no repair for this.".to_owned()
        }
    }

    /// The latest steps, and why each one did not solve the problem. Begins with a space.
    pub(super) fn tried(&self, incident: &Incident, quotes: bool) -> String {
        let (tried, left_alone) = self.tried_and_reason(incident, quotes);
        tried + &left_alone
    }

    /// The sentence about the latest steps, and the one about why the last has done nothing.
    fn tried_and_reason(&self, incident: &Incident, quotes: bool) -> (String, String) {
        let cause = cause::of_failed_step(incident).map(|(_, cause)| cause);
        let name = |place: u32| incident.step(place).map_or("", |step| &step.name);
        let mut tried: Vec<String> = Vec::new();
        for line in &incident.timeline {
            if let Fact::Reported(number) | Fact::Lost(number, _) = &line.fact {
                tried.extend(self.attempt_in_words(incident, *number, quotes, cause.as_deref()));
            } else if let Fact::Skipped(place, refusal) = &line.fact
                && !incident.step(*place).is_some_and(|step| {
                    let details = self.details_of(incident);
                    let loops = details.status
                        == Some(crate::types::service_status::ServiceStatus::Looping);
                    let is_by_host = matches!(refusal, Refusal::LocalPolicy { .. });
                    step.is_undo()
                        || (is_by_host && details.lacks_container)
                        || (is_by_host && (heals_unasked(step) || is_for_backend(step)))
                        || (step.is_restart() && has_restarted_unasked(incident))
                        || (step.is_restart() && details.fails_visitors)
                        || (self.ledger.may_skip_start(step)
                            && (loops || details.is_broken_by_change))
                })
            {
                tried.push(format!("\"{}\" was skipped ({refusal})", name(*place)));
            }
        }
        let mut all = Vec::from_iter(tried.chunk_by(|a, b| a == b).map(|same| match same {
            [first, _, ..] => format!("{first} ({} times)", same.len()),
            _ => same.concat(),
        }));
        let latest = all.split_off(all.len().saturating_sub(RAN_MAX)).join("; ");
        let why = last_declined(incident).map(|(_, why)| why).filter(|_| quotes);
        // The message has begun with the result of the check.
        let is_said = matches!(&incident.trigger, Trigger::Check { summary, .. } if why == Some(one_line(summary)));
        let left_alone = match (latest.is_empty(), why.filter(|_| !is_said)) {
            (true, None) if is_said => " Hearten has left it alone.".to_owned(),
            (_, None) => String::new(),
            (true, Some(why)) => format!(" Hearten has left it alone, because {why}."),
            (false, Some(why)) => format!(" Hearten has done no more, because {why}."),
        };
        (if latest.is_empty() { latest } else { format!(" Tried: {latest}.") }, left_alone)
    }

    /// The message begins with `cause`, so it is not repeated.
    fn attempt_in_words(
        &self,
        incident: &Incident,
        number: u32,
        quotes: bool,
        cause: Option<&str>,
    ) -> Option<String> {
        let attempt = incident.attempts.iter().find(|attempt| attempt.number == number)?;
        let step = incident.step(attempt.step).filter(|_| attempt.part == Part::Act)?;
        let output = attempt.report.as_ref().map_or("", |report| &report.output);
        let output = cause::redacted(incident, output);
        if attempt.report.as_ref().and_then(cause::why_declined).is_some() {
            return None;
        }
        let lines = error_lines::lines(&output);
        let is_repeated = lines.is_some() && lines.as_deref() == cause;
        let output = one_line(&lines.unwrap_or(output));
        let why = |alone: &str| if output.is_empty() { alone.to_owned() } else { output.clone() };
        let ended = match attempt.outcome()? {
            // In a workflow, only all steps together solve the problem.
            Outcome::Succeeded if incident.is_staged() => "succeeded".to_owned(),
            Outcome::Succeeded => "ran, but the problem remained".to_owned(),
            Outcome::Failed if is_repeated || !quotes => "failed".to_owned(),
            Outcome::Failed | Outcome::Declined => format!("failed ({})", why("without an output")),
            Outcome::TimedOut => format!("took longer than {}", format_span(step.timeout)),
            Outcome::Refused => format!("was refused ({})", why("without a reason")),
            Outcome::Unknown => "has an unknown outcome".to_owned(),
        };
        let is_elsewhere = attempt.worker != incident.target_of(step);
        let worker = self.ledger.roster().name(attempt.worker);
        let by = if is_elsewhere { format!(" on {worker}") } else { String::new() };
        Some(format!("\"{}\"{by} {ended}", step.name))
    }
}

/// The last step that has looked at the service and has done nothing, with its reason.
fn last_declined(incident: &Incident) -> Option<(&Step, String)> {
    let acts = incident.attempts.iter().rev().filter(|it| it.part == Part::Act);
    // Why a start would not help says nothing about the undo.
    let mut own = acts.filter(|it| {
        !incident.asks_for_undo() || incident.step(it.step).is_some_and(|step| step.is_undo())
    });
    own.find_map(|it| {
        let reason = cause::why_declined(it.report.as_ref()?)?;
        Some((incident.step(it.step)?, one_line(&cause::redacted(incident, reason))))
    })
}

/// Why the last step, which asks for a start or a restart, was skipped.
fn why_not_offered(incident: &Incident) -> Option<&str> {
    let facts = incident.timeline.iter().rev().map(|line| &line.fact);
    facts.take_while(|it| !matches!(it, Fact::Assigned(_))).find_map(|fact| {
        let Fact::Skipped(place, Refusal::LocalPolicy { why }) = fact else { return None };
        let step = incident.step(*place)?;
        (step.approve.is_some() && !step.is_undo()).then_some(why.as_str())
    })
}

fn handed_over_because(incident: &Incident) -> Option<&String> {
    let mut facts = incident.timeline.iter().rev().map(|line| &line.fact);
    facts.find_map(|fact| if let Fact::HandedOver(reason) = fact { Some(reason) } else { None })
}
