//! The trigger of an incident as JSON.

use protocol::{
    agent::Agent,
    record::{ProbeResult, Trigger, WitnessReport},
    types::{
        id::{IncidentId, Name, PeerId},
        time::Timestamp,
    },
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TriggerView {
    /// When the problem was first seen.
    pub since: Timestamp,
    #[serde(flatten)]
    pub cause: Cause,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum Cause {
    Check {
        check: Name,
        verdict: String,
        summary: String,
    },
    /// `silence` is `agent-down`, `unreachable`, or `silent` if the host was shut down and doesn't
    /// return.
    Silent {
        silence: String,
        witnesses: Vec<WitnessRow>,
    },
    Ladder {
        ladder: Name,
        level: u32,
        failing: Vec<String>,
    },
    Operator {
        runbook: Name,
        reason: String,
    },
    Job {
        check: Name,
        job: String,
        summary: String,
    },
    /// A notifier could not deliver a notification about this incident.
    Notifier {
        notifier: Name,
        incident: IncidentId,
        detail: String,
    },
    /// The Raft group has lost this host as a voter.
    Vote {
        store_failed: bool,
    },
    /// `problem` is `silence`, `job`, `alert` or `vote`.
    Unhandled {
        problem: String,
        summary: String,
    },
    /// `zone` is set if all of its hosts are silent.
    Storm {
        hosts: Vec<String>,
        cause: String,
        zone: Option<String>,
    },
    /// Only a newer agent knows this kind.
    #[serde(other)]
    Unknown,
}

/// The result of a direct probe from another host.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WitnessRow {
    pub witness: String,
    pub seen: String,
    pub at: Timestamp,
}

pub(super) fn witnesses(agent: &Agent, witnesses: &[WitnessReport]) -> Vec<WitnessRow> {
    let row = |report: &WitnessReport| {
        let seen = match report.seen {
            ProbeResult::Reached => "reached",
            ProbeResult::Refused => "refused",
            ProbeResult::NoAnswer => "no answer",
            ProbeResult::Heard => "heard",
            ProbeResult::SelfDegraded => "abstained",
            ProbeResult::Unreachable => "not asked",
        };
        let witness = agent.ledger().roster().name(report.witness);
        WitnessRow { witness, seen: seen.to_owned(), at: report.at }
    };
    witnesses.iter().map(row).collect()
}

impl TriggerView {
    pub fn of(agent: &Agent, trigger: &Trigger) -> Self {
        let name = |peer: &PeerId| agent.ledger().roster().name(*peer);
        let cause = match trigger.clone() {
            Trigger::Check { check, verdict, summary, .. } => {
                Cause::Check { check, verdict: verdict.as_str().to_owned(), summary }
            }
            Trigger::Silent { kind, witnesses, .. } => Cause::Silent {
                silence: kind.as_str().to_owned(),
                witnesses: self::witnesses(agent, &witnesses),
            },
            Trigger::Ladder { ladder, level, failing, .. } => {
                let failing =
                    failing.iter().map(|one| format!("{} on {}", one.check, name(&one.peer)));
                Cause::Ladder { ladder, level, failing: failing.collect() }
            }
            Trigger::Operator { runbook, reason, .. } => Cause::Operator { runbook, reason },
            Trigger::Job { check, job, summary, .. } => Cause::Job { check, job, summary },
            Trigger::NotifierFailed { notifier, incident, detail, .. } => {
                Cause::Notifier { notifier, incident, detail }
            }
            Trigger::VoterLost { store_failed, .. } => Cause::Vote { store_failed },
            Trigger::Unhandled { problem, summary, .. } => {
                Cause::Unhandled { problem: problem.as_str().to_owned(), summary }
            }
            Trigger::Storm { silent, zone, cause, .. } => Cause::Storm {
                hosts: silent.iter().map(name).collect(),
                cause: cause.as_str().to_owned(),
                zone,
            },
        };
        Self { since: trigger.since(), cause }
    }

    /// The value of `kind` in JSON.
    pub const fn kind(&self) -> &'static str {
        match self.cause {
            Cause::Check { .. } => "check",
            Cause::Silent { .. } => "silent",
            Cause::Ladder { .. } => "ladder",
            Cause::Operator { .. } => "operator",
            Cause::Job { .. } => "job",
            Cause::Notifier { .. } => "notifier",
            Cause::Vote { .. } => "vote",
            Cause::Unhandled { .. } => "unhandled",
            Cause::Storm { .. } => "storm",
            Cause::Unknown => "unknown",
        }
    }

    /// A few words for a table.
    pub fn title(&self) -> String {
        match &self.cause {
            Cause::Check { check, verdict, .. } => {
                let state = match verdict.as_str() {
                    "fail" => "fails",
                    "warn" => "has a warning",
                    "unknown" => "cannot be checked",
                    other => other,
                };
                format!("{} {state}", protocol::explain::subject_of(check))
            }
            Cause::Job { job, .. } => format!("job {job}"),
            Cause::Silent { silence, .. } => silence.clone(),
            Cause::Ladder { .. }
            | Cause::Operator { .. }
            | Cause::Notifier { .. }
            | Cause::Vote { .. }
            | Cause::Unhandled { .. }
            | Cause::Storm { .. }
            | Cause::Unknown => self.kind().to_owned(),
        }
    }
}
