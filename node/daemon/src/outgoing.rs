//! The places where a text of this host enters a report or the log. They take it only as [`Redacted`].

use crate::context::Daemon;
use node_system::{
    process::bounded_output::beginning,
    secrets::{Mask, passwords::Redacted},
};
use protocol::{
    agent::Input,
    document::redaction::Redaction,
    formats::attempts,
    ledger::{incident::Incident, record_limits::OUTPUT_BYTES_MAX},
    record::attempt_report::AttemptReport,
    types::{id::IncidentId, outcome::Outcome},
};
use std::collections::BTreeSet;

/// For any text. It reads the secrets again, because one may just have changed.
pub(crate) fn redacted(daemon: &Daemon, text: &str) -> Redacted {
    daemon.host.secrets.mask().redact(text)
}

/// For the log of these services, which may quote any value of their settings.
pub(crate) async fn mask_for(daemon: &Daemon, services: Vec<String>) -> Result<Mask, String> {
    let mask = daemon.host.secrets.mask();
    if services.is_empty() {
        return Ok(mask);
    }
    Ok(mask.with_passwords(
        Box::pin(daemon.host.changes.passwords(&daemon.host.facts, services)).await?,
    ))
}

/// Adds the patterns of the incident's evidence.
pub(crate) fn with_patterns_of(incident: &Incident, mask: Mask) -> Result<Mask, String> {
    let items = incident.plan.iter().flat_map(|plan| &plan.evidence);
    let patterns = BTreeSet::from_iter(items.flat_map(|item| item.redact.clone()));
    Ok(mask.with_patterns(Redaction::new(&Vec::from_iter(patterns))?))
}

/// For the output of a step, with the patterns of its runbook.
pub(crate) fn of_step(daemon: &Daemon, id: IncidentId, output: &str) -> Redacted {
    let (mask, incident) =
        (daemon.host.secrets.mask(), daemon.agent().ledger().incidents().get(&id).cloned());
    let mask = match incident {
        Some(incident) => with_patterns_of(&incident, mask),
        None => with_all_patterns(daemon, mask),
    };
    mask.unwrap_or_else(Mask::everything).redact(output)
}

/// Adds the patterns of all runbooks.
pub(crate) fn with_all_patterns(daemon: &Daemon, mask: Mask) -> Result<Mask, String> {
    let patterns = {
        let agent = daemon.agent();
        let items = agent.ledger().documents().runbooks().flat_map(|it| &it.evidence);
        BTreeSet::from_iter(items.flat_map(|item| item.redact.clone()))
    };
    Ok(mask.with_patterns(Redaction::new(&Vec::from_iter(patterns))?))
}

/// The end of a step, for the log.
pub(crate) fn finished(
    daemon: &Daemon,
    incident: IncidentId,
    attempt: u32,
    report: AttemptReport,
) -> Input {
    // No pattern may remove the marks that a script has printed.
    let report = attempts::read(report);
    let spare = if report.outcome == Outcome::Declined { attempts::MARKS_BYTES } else { 0 };
    let output = cut(&of_step(daemon, incident, &report.output), OUTPUT_BYTES_MAX - spare);
    Input::Finished { incident, attempt, report: AttemptReport { output, ..report } }
}

/// Half of a password can't be recognized, so a text is cut last.
pub(crate) fn cut(text: &Redacted, max_bytes: usize) -> String {
    beginning(text, max_bytes).to_owned()
}
