//! A check does not pass on a host.

use crate::trigger::description::{Properties, Wording};
use protocol_documents::{Runbook, Severity};
use protocol_types::{id::Name, time::Timestamp, verdict::Verdict};

pub(super) const fn properties(verdict: Verdict) -> Properties {
    let severity = match verdict {
        Verdict::Warn => Severity::Warning,
        Verdict::Pass | Verdict::Fail | Verdict::Unknown => Severity::Critical,
    };
    let verdict = Some(verdict.as_str());
    Properties { severity, verdict, needs_runbook: true, evidence_on_host: true }
}

pub(super) fn wording(check: &Name) -> Wording {
    Wording {
        resolved_when: format!("check \"{check}\" passes again"),
        unsolved: format!("check \"{check}\" still fails"),
    }
}

pub(super) fn text(
    host: &str,
    check: &Name,
    verdict: Verdict,
    since: Timestamp,
    summary: &str,
) -> String {
    let says = says(verdict);
    let summary = match summary.lines().next().map(str::trim) {
        Some(line) if !line.is_empty() => format!(": {line}"),
        Some(_) | None => String::new(),
    };
    format!("check \"{check}\" {says} on {host} since {since}{summary}")
}

pub const fn says(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Fail => "fails",
        Verdict::Warn => "warns",
        // It cannot run, flaps, or waits for another check.
        Verdict::Unknown => "has no clear result",
        Verdict::Pass => "passes",
    }
}

pub(super) fn is_answered_by(runbook: &Runbook, check: &Name, verdict: Verdict) -> bool {
    runbook.on.check() == Some(&check.base()) && runbook.answers(verdict)
}
