//! Up to release 0.2.0, the wording of a summary said that a service is starting, or that an alert
//! has expired. Only this file reads it, in reports without details.

use crate::{
    ledger::Ledger,
    types::{
        alert::EXPIRED,
        health_report::{Report, STARTING},
        numbered::is_default,
        report::{CheckDetails, ReportDetails},
        verdict::Verdict,
    },
};

/// What an older release reads from a summary.
fn read(verdict: Verdict, summary: &str) -> CheckDetails {
    let mut details = CheckDetails::default();
    match verdict {
        Verdict::Unknown => details.is_starting = summary.starts_with(STARTING),
        Verdict::Pass => details.has_expired_alert = summary == EXPIRED,
        Verdict::Warn | Verdict::Fail => {}
    }
    details
}

/// The details of a run. Other kinds of checks can begin their summary with the text of a program.
fn of_run(kind: &str, verdict: Verdict, summary: &str) -> CheckDetails {
    let mut details = read(verdict, summary);
    details.is_starting &= ["http", "tcp", "process", "container", "unit"].contains(&kind);
    details.has_expired_alert &= kind == "alert";
    details
}

/// The details of a report that has none.
pub(crate) fn of_report(report: &Report, ledger: Option<&Ledger>) -> ReportDetails {
    let mut all = ReportDetails::default();
    for (name, state) in &report.checks {
        let mut details = read(state.verdict, &state.summary);
        if !is_default(&details)
            && !is_start_delay(&state.summary)
            && let Some(check) =
                ledger.and_then(|it| it.documents_for(report.peer).check(&name.base()))
        {
            details = of_run(check.probe.kind(), state.verdict, &state.summary);
        }
        if !is_default(&details) {
            all.checks.insert(name.clone(), details);
        }
    }
    all
}

/// The agent writes this for any kind of check.
fn is_start_delay(summary: &str) -> bool {
    why_starting(summary).starts_with("it has ") && summary.contains(" for its first pass;")
}

/// Whether a reader would find a state in the wording of this report.
pub(crate) fn suggests_details(report: &Report) -> bool {
    report.checks.values().any(|state| !is_default(&read(state.verdict, &state.summary)))
}

/// Puts a space before each summary in which an older host would find a state that the check lacks.
pub(crate) fn escape(report: &mut Report, details: &ReportDetails) {
    for (name, state) in &mut report.checks {
        let said = read(state.verdict, &state.summary);
        let real = details.checks.get(name).cloned().unwrap_or_default();
        if (said.is_starting && !real.is_starting)
            || (said.has_expired_alert && !real.has_expired_alert)
        {
            state.summary.insert(0, ' ');
        }
    }
}

/// The summary of a starting service, for a sentence that already says so.
pub(crate) fn why_starting(summary: &str) -> &str {
    summary.trim_start_matches(STARTING)
}
