//! Says why a step has failed, or has done nothing.

use crate::{
    document::{error_lines::lines, redaction::Redaction},
    formats::attempts::Declined,
    ledger::incident::{Attempt, Incident},
    record::AttemptReport,
    types::outcome::{Outcome, Part},
};

/// The reason why a step of `hearten repair` has done nothing.
pub fn why_declined(report: &AttemptReport) -> Option<&str> {
    Declined::of(report).map(|it| it.reason).filter(|it| !it.is_empty())
}

/// Redacts a text like the evidence of this incident.
pub fn redacted(incident: &Incident, text: &str) -> String {
    if text.is_empty() {
        return String::new();
    }
    let items = incident.plan.iter().flat_map(|plan| &plan.evidence);
    let mut patterns: Vec<String> = items.flat_map(|item| item.redact.clone()).collect();
    patterns.sort_unstable();
    patterns.dedup();
    Redaction::new(&patterns)
        .map_or_else(|why| format!("left out: {why}"), |redaction| redaction.apply(text))
}

/// The latest step, if it has failed and its output says why.
pub fn of_failed_step(incident: &Incident) -> Option<(&Attempt, String)> {
    // The step of a neighbor doesn't say why a host is silent.
    let mut ended = incident.attempts.iter().rev().filter(|_| !incident.trigger.is_silence());
    let attempt = ended.find(|attempt| attempt.part != Part::Undo && attempt.report.is_some())?;
    let report =
        attempt.report.as_ref().filter(|report| report.outcome.for_runbook() == Outcome::Failed)?;
    // The reason why a step has done nothing is not that of the failure.
    let output = Declined::of(report).map_or(Some(report.output.as_str()), |it| it.log)?;
    Some((attempt, lines(&redacted(incident, output))?))
}
