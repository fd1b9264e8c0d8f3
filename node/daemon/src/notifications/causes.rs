//! Adds the cause of a failure to its message, so that no one has to log in to find it.

use crate::{cluster::peer_client, context::Daemon, outgoing};
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_changes::Diagnosis;
use node_system::{
    environment::Environment,
    process::{self, RunOptions},
};
use protocol::{
    agent::{Notification, WorkOrder},
    document::{Notifier, command::Command, error_lines},
    ledger::{incident::Incident, record_limits::OUTPUT_BYTES_MAX},
    record::attempt_report::AttemptReport,
    story::{Cause, HostFindings},
    types::{id::IncidentId, outcome::Outcome},
};
use std::time::Duration;

/// A notification waits this long for its cause.
const READ_WITHIN: Duration = Duration::from_secs(2);

/// A check needs some runs to fail, so the cause is older than the incident.
const BEFORE_INCIDENT: Duration = Duration::from_secs(180);

/// Adds what the affected host has found. Without that, it quotes the journal unless a failed step tells the cause.
pub(crate) async fn add_to_message(
    daemon: &Daemon,
    notifier: &Notifier,
    message: &mut Notification,
) {
    let incident = {
        let agent = daemon.agent();
        let is_wanted =
            message.news.is_call() && agent.ledger().documents().quotes(&message.notifier);
        agent.ledger().incidents().get(&message.incident).filter(|_| is_wanted).cloned()
    };
    if let Some(incident) = incident {
        // The log of a service doesn't say why someone has stopped it. But a change can make it end by itself.
        let details = incident
            .trigger
            .check()
            .map(|check| daemon.agent().view().details(incident.peer, check));
        if details.is_some_and(|details| details.is_stopped() && !details.can_undo) {
            return;
        }
        match Box::pin(crate::changes::diagnoses::of_incident(daemon, incident.id)).await {
            Ok(found) if found.findings.is_empty() => {}
            Ok(Diagnosis { findings, change, edit, .. }) => {
                return message
                    .retell(notifier, |story| story.add_findings(findings, &change, edit));
            }
            Err(why) => {
                tracing::info!(incident = %incident.id, %why, "the notification is sent without a diagnosis")
            }
        }
    }
    let Some(host) = daemon.agent().journal_host(message) else { return };
    let answer = if host == daemon.me {
        Ok(of_own_incident(daemon, message.incident).await)
    } else {
        peer_client::ask(daemon, host, &PeerRequest::Cause(message.incident), 2 * READ_WITHIN).await
    };
    match answer {
        // Another host can send anything, so its text is shortened again.
        Ok(PeerResponse::Text(text)) => {
            if let Some(line) = error_lines::lines(&text) {
                let quote = Cause::Logged { service: None, line };
                message.retell(notifier, |story| story.findings = HostFindings::of(quote));
            }
        }
        other => {
            tracing::info!(incident = %message.incident, error = ?other.err(), "the notification is sent without the journal")
        }
    }
}

pub(crate) async fn of_own_incident(daemon: &Daemon, id: IncidentId) -> PeerResponse {
    let found = daemon.agent().unit_of(id).map(|(incident, unit)| (incident.clone(), unit));
    let Some((incident, unit)) = found else { return PeerResponse::Text(String::new()) };
    let age = daemon.log_now().since(incident.trigger.since()) + BEFORE_INCIDENT;
    PeerResponse::Text(journal(daemon, &incident, &unit, age).await.unwrap_or_default())
}

/// Adds the journal to the output of a failed step, if `systemctl` only refers to it.
pub(crate) async fn add_to_report(
    daemon: &Daemon,
    order: &WorkOrder,
    command: &Command,
    report: &mut AttemptReport,
) {
    let unit = error_lines::unit_referred_to(&report.output)
        .filter(|_| report.outcome.for_runbook() == Outcome::Failed);
    // Output is not signed, so it must not choose the journal that leaves this host.
    let is_named = |unit: &&str| {
        let short = unit.trim_end_matches(".service");
        let is_part = |c: char| c.is_ascii_alphanumeric() || "-_.@:\\".contains(c);
        let mut words = command
            .texts()
            .chain(order.variables.values())
            .flat_map(|text| text.split(|c| !is_part(c)));
        !short.is_empty() && words.any(|word| word == *unit || word == short)
    };
    let incident = daemon.agent().ledger().incidents().get(&order.incident).cloned();
    let (Some(unit), Some(incident)) = (unit.filter(is_named), incident) else { return };
    let age = report.finished_at.since(report.started_at.unwrap_or(report.finished_at))
        + Duration::from_secs(2);
    let lines = journal(daemon, &incident, unit, age).await;
    if let Some(lines) =
        lines.filter(|lines| report.output.len() + lines.len() + 2 < OUTPUT_BYTES_MAX)
    {
        report.output = format!("{}\n{lines}\n", report.output.trim_end());
    }
}

async fn journal(
    daemon: &Daemon,
    incident: &Incident,
    unit: &str,
    age: Duration,
) -> Option<String> {
    let mask = outgoing::mask_for(daemon, vec![unit.to_owned()]).await;
    let mask = mask.and_then(|mask| outgoing::with_patterns_of(incident, mask));
    let mask = mask.inspect_err(|why| tracing::info!(why, "the journal can't be redacted")).ok()?;
    let (unit, since) = (format!("--unit={unit}"), format!("--since=-{}s", age.as_secs() + 1));
    let words = [
        "journalctl",
        "--quiet",
        "--no-pager",
        "--output=cat",
        "--reverse",
        "--lines=60",
        &unit,
        &since,
    ];
    let command = Command::Argv(words.map(str::to_owned).to_vec());
    let options = RunOptions { apart: true, ..RunOptions::new(READ_WITHIN) };
    let ran =
        process::run(&command, &Environment::default(), options, &daemon.shutdown.cancel_commands)
            .await;
    if !ran.end.is_success() {
        tracing::info!(end = %ran.end, errors = ran.errors, "the journal can't be read");
        return None;
    }
    // With --since, --lines only takes the newest ones in reverse order.
    let text = ran.output.lines().rev().collect::<Vec<_>>().join("\n");
    node_changes::last_words(&mask.redact_log(&text))
}
