//! `hearten incident` and `hearten explain`: what is wrong, what was done about it, and why nothing
//! is being done now.

use super::{
    arguments::ExplainOptions,
    format::{
        self, age,
        table::{self, Cell, cells},
    },
    session::Session,
};
use node_api::{
    Failure, Query,
    views::{AttemptRow, ExplanationView, IncidentRow, IncidentView, WhyNotView},
};
use protocol::types::time::Timestamp;

/// A remark below the row of an incident.
pub(super) fn note(text: &str) -> String {
    table::flowed(text, "  ", 2, Some(table::COLUMNS))
}

/// A heading, and one line for each incident.
pub(super) fn rows(incidents: &[IncidentRow]) -> String {
    table::narrow(incidents.iter().map(row), "no incidents")
}

fn row(incident: &IncidentRow) -> Vec<Cell> {
    let tried = incident.attempts.len();
    let age = age::ago(incident.opened_at, age::now());
    cells!(incident: id, state, host, what = incident.effect, age = age, tried = tried, runbook)
}

pub(super) fn incident(IncidentView { row, evidence, timeline, .. }: &IncidentView) -> String {
    let IncidentRow { id, host, state, .. } = row;
    let mut shown = format!("{id} on {host}: {}, {state}\n", table::one_line(&row.trigger.title()));
    shown.push_str(&table::lines(cells!(row: waiting_for, failed_notification, severity, owner, runbook, opened_at, closed_at)));
    if let Some(evidence) = evidence {
        shown.push_str(&table::lines(cells!(evidence: taken_by, keepers)));
    }
    for AttemptRow { number, step, worker, outcome, exit_code, output, .. } in &row.attempts {
        let (step, outcome) = (table::one_line(step), outcome.as_deref().unwrap_or("under way"));
        let code = exit_code.map(|code| format!(", exit code {code}"));
        shown.push_str(&format!(
            "\nattempt {number}: step \"{step}\" on {worker}: {outcome}{}\n{}",
            code.unwrap_or_default(),
            table::indented(output.as_deref().unwrap_or_default(), "  | ")
        ));
    }
    let lines = timeline.iter().map(|one| line(one.at, &format!("{:<12}", one.by), &one.text));
    shown + "\n" + &lines.collect::<String>()
}

pub(super) fn explanation(
    ExplanationView { id, state, effect, cause, sentences, account, .. }: &ExplanationView,
) -> String {
    let width = format::terminal_width();
    let told = if account.is_empty() { sentences } else { account };
    let lines = told.iter().map(|one| sentence(one.at, &age::with_local_times(&one.text), width));
    let lines: String = lines.collect();
    let cause = cause.as_ref().map(|cause| super::changes::cause(*id, cause)).unwrap_or_default();
    format!("{id} is {state}\n{}\n{cause}{lines}", table::flowed(effect, "", 2, width))
}

/// `hearten explain`
pub(super) fn why_not(session: &Session, options: ExplainOptions) -> Result<(), Failure> {
    let ExplainOptions { check, host: peer, shown } = options;
    session.show(Query::WhyNot { check, peer }, shown, |answer: &WhyNotView| {
        let text = table::text(&answer.text);
        match answer.until.map(|until| until.to_string()) {
            Some(until) if !text.contains(&until) => format!("{text} (until {until})\n"),
            Some(_) | None => format!("{text}\n"),
        }
    })?;
    Ok(())
}

/// A sentence with its time, in whole seconds.
fn sentence(at: Option<Timestamp>, text: &str, width: Option<usize>) -> String {
    let at = at.map(|at| at.to_string()).unwrap_or_default();
    let at = at.split_once('.').map_or_else(|| at.clone(), |(seconds, _)| format!("{seconds}Z"));
    let column = format!("{at:<22}");
    table::flowed(text, &column, column.len(), width)
}

/// An entry of the timeline.
fn line(at: Timestamp, by: &str, text: &str) -> String {
    format!("{at:<26}{by}{}\n", table::text(&text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn time_column_has_no_milliseconds() {
        let at: Timestamp = serde_json::from_value(json!("2026-11-21T02:00:00.123Z")).unwrap();
        assert_eq!(sentence(Some(at), "it fails", None), "2026-11-21T02:00:00Z  it fails\n");
    }

    #[test]
    fn incident_is_shown_with_the_output_of_its_attempts() {
        let answer = json!({
            "id": "INC-42", "state": "resolved", "host": "web-1", "runbook": "restart-web",
            "trigger": { "kind": "check", "check": "sites:http://shop.example/", "verdict": "fail", "summary": "",
                         "since": "2026-11-21T02:00:00Z" },
            "schema": 1, "severity": "critical", "has_evidence": false, "revision": 1, "notifications": [],
            "opened_at": "2026-11-21T02:00:00.000Z", "closed_at": null, "waiting_for": null,
            "attempts": [{
                "number": 1, "step": "restart", "worker": "web-1", "outcome": "failed",
                "helped": false, "assigned_at": "2026-11-21T02:00:00Z", "until": "2026-11-21T02:05:00Z",
                "exit_code": 3, "output": "no unit\n\u{1b}[2Jgone\n",
            }],
            "timeline": [{
                "at": "2026-11-21T02:00:00.000Z", "event": "opened", "by": "db-1",
                "text": "check \"web-alive\" fails",
            }],
        });
        let shown = incident(&node_api::views::envelope::read(&answer).unwrap());
        assert!(shown.starts_with("INC-42 on web-1: shop.example fails, resolved\n"), "{shown}");
        assert!(shown.contains("attempt 1: step \"restart\" on web-1: failed, exit code 3\n"));
        assert!(shown.contains("  | no unit\n") && !shown.contains('\u{1b}'), "{shown}");
        assert!(shown.ends_with("db-1        check \"web-alive\" fails\n"), "{shown}");
    }
}
