//! What a rehearsal needs to know about an incident: its cause, what each step achieved, and what people did.

use crate::{
    Ledger,
    incident::{Attempt, Fact, Incident, Reboot, Subject},
};
use protocol_documents::Step;
use protocol_formats::documents::Action;
use protocol_records::{DeliveryStatus, Trigger};
use protocol_types::{
    codec,
    id::{IncidentId, Name, PeerId},
    outcome::{Outcome, Part},
    refusal::Refusal,
    silence::Silence,
    time::Timestamp,
    verdict::Verdict,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::time::Duration;

/// These holds are a normal part of a repair.
const ROUTINE: [&str; 8] = [
    "settling",
    "awaiting-evidence",
    "attempt-under-way",
    "backoff",
    "still-starting",
    "awaiting-host",
    "awaiting-approval",
    "quiescing",
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastIncident {
    pub id: IncidentId,
    pub host: Name,
    pub cause: Cause,
    /// When the problem was first seen.
    pub since: Timestamp,
    pub opened_at: Timestamp,
    pub closed_at: Option<Timestamp>,
    pub steps: Vec<PastStep>,
    pub actions: Vec<(Timestamp, HumanAction)>,
    pub handling: Handling,
    /// An earlier step may have helped, and not the last one.
    #[serde(default)]
    pub has_unknown_credit: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    Check {
        check: Name,
        verdict: Verdict,
    },
    Job {
        check: Name,
        job: String,
    },
    /// With the hosts and checks that failed.
    Ladder {
        ladder: Name,
        failing: Vec<(Name, Name)>,
    },
    Silence(Silence),
    Shutdown,
    Storm {
        silent: Vec<Name>,
    },
    Order {
        runbook: Name,
    },
    /// A problem of the mesh itself, such as a failed notifier.
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastStep {
    pub name: String,
    /// See [`fingerprint`].
    pub fingerprint: String,
    pub attempt: u32,
    /// `None` while it runs.
    pub outcome: Option<Outcome>,
    pub took: Duration,
    pub helped: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HumanAction {
    Approve,
    Deny,
    Close,
    /// A freeze held the incident back until then.
    Unfreeze,
    /// A maintenance or a pause held the incident back until then.
    EndMaintenance,
}

/// What the mesh did about a problem.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handling {
    pub repaired_at: Option<Timestamp>,
    /// When a person was first called.
    pub notified_at: Option<Timestamp>,
    /// The code of the first rule that held the repair back.
    pub held: Option<String>,
    /// The names of the steps that ran, in order.
    pub steps: Vec<String>,
}

/// A hash of the action of a step. A step with another name is the same one; a step with another command is not.
pub fn fingerprint(step: &Step) -> String {
    let hash =
        Sha256::digest(codec::encode(&(Action::of(step), step.by, &step.privileges, step.reboot)));
    hash[..8].iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The attempts in which a step itself has started.
pub fn runs(incident: &Incident) -> impl Iterator<Item = (&Attempt, &Step)> {
    let acts = incident
        .attempts
        .iter()
        .filter(|it| it.part == Part::Act && it.outcome() != Some(Outcome::Refused));
    acts.filter_map(|attempt| Some((attempt, incident.step(attempt.step)?)))
}

/// Whether the problem ended after this attempt, before a person had to take over.
pub fn has_helped(incident: &Incident, attempt: &Attempt) -> bool {
    incident.was_repaired()
        && incident.repaired_by().is_some_and(|last| last.number == attempt.number)
}

impl Handling {
    pub fn of(incident: &Incident) -> Self {
        let calls = incident.notices.iter().filter(|notice| notice.news.is_call());
        let delivered = calls
            .filter_map(|notice| notice.done.as_ref())
            .filter(|done| done.1 == DeliveryStatus::Yes);
        let held = incident.timeline.iter().find_map(|line| {
            if let Fact::Held(refusal) = &line.fact {
                Some(refusal.word()).filter(|word| !ROUTINE.contains(word))
            } else {
                None
            }
        });
        Self {
            repaired_at: incident.closed_at.filter(|_| incident.was_repaired()),
            notified_at: delivered.map(|done| done.0).min(),
            held: held.map(str::to_owned),
            steps: runs(incident).map(|(_, step)| step.name.clone()).collect(),
        }
    }
}

impl Cause {
    /// Whether an incident is about the same thing.
    pub fn is_subject_of(&self, incident: &Incident) -> bool {
        match (self, Subject::of(&incident.trigger)) {
            (Self::Check { check: own, .. }, Subject::Check(other))
            | (Self::Job { check: own, .. }, Subject::Job(other, _))
            | (Self::Ladder { ladder: own, .. }, Subject::Ladder(other))
            | (Self::Order { runbook: own }, Subject::Operator(other)) => *own == other,
            (Self::Silence(_) | Self::Shutdown, Subject::Silence)
            | (Self::Storm { .. }, Subject::Storm) => true,
            _ => false,
        }
    }
}

impl PastIncident {
    /// `None` if its host is no longer known.
    pub fn of(ledger: &Ledger, incident: &Incident) -> Option<Self> {
        let name =
            |peer: PeerId| Some(ledger.roster().current_or_former(peer)?.info().name.clone());
        let cause = match &incident.trigger {
            Trigger::Check { check, verdict, .. } => {
                Cause::Check { check: check.clone(), verdict: *verdict }
            }
            Trigger::Job { check, job, .. } => {
                Cause::Job { check: check.clone(), job: job.clone() }
            }
            Trigger::Ladder { ladder, failing, .. } => {
                let failing =
                    failing.iter().filter_map(|it| Some((name(it.peer)?, it.check.clone())));
                Cause::Ladder { ladder: ladder.clone(), failing: failing.collect() }
            }
            Trigger::Silent { .. } if incident.trigger.is_shutdown() => Cause::Shutdown,
            Trigger::Silent { kind, .. } => Cause::Silence(*kind),
            Trigger::Storm { silent, .. } => {
                Cause::Storm { silent: silent.iter().copied().filter_map(name).collect() }
            }
            Trigger::Operator { runbook, .. } => Cause::Order { runbook: runbook.clone() },
            Trigger::NotifierFailed { .. }
            | Trigger::VoterLost { .. }
            | Trigger::Unhandled { .. } => Cause::Other,
        };
        let step = |(attempt, step): (&Attempt, &Step)| {
            let ran =
                attempt.report.as_ref().and_then(|it| Some(it.finished_at.since(it.started_at?)));
            let has_rebooted = matches!(attempt.reboot, Reboot::Seen(_));
            PastStep {
                name: step.name.clone(),
                fingerprint: fingerprint(step),
                attempt: attempt.number,
                outcome: if has_rebooted { Some(Outcome::Succeeded) } else { attempt.outcome() },
                took: ran.unwrap_or_default(),
                helped: has_helped(incident, attempt),
            }
        };
        Some(Self {
            id: incident.id,
            host: name(incident.peer)?,
            cause,
            since: incident.trigger.since().min(incident.opened_at),
            opened_at: incident.opened_at,
            closed_at: incident.closed_at,
            steps: runs(incident).map(step).collect(),
            actions: human_actions(ledger, incident),
            handling: Handling::of(incident),
            has_unknown_credit: incident.has_unknown_credit(),
        })
    }
}

fn human_actions(ledger: &Ledger, incident: &Incident) -> Vec<(Timestamp, HumanAction)> {
    // A rehearsal takes these from the documents, which a change may remove.
    let is_document = |name: &Name| ledger.documents().maintenances().any(|it| it.name == *name);
    let action = |(place, line): (usize, &crate::incident::TimelineEntry)| {
        let mut later = incident.timeline.iter().skip(place + 1);
        let goes_on = later.find(|it| matches!(it.fact, Fact::Assigned(_) | Fact::Held(_)));
        // Otherwise, the hold has outlasted the incident, or still lasts.
        let later =
            incident.closed_at.map_or(ledger.last_at().plus(Duration::from_secs(86_400)), |at| {
                at.plus(Duration::from_secs(60))
            });
        let until = goes_on.map_or(later, |it| it.at);
        [
            (matches!(line.fact, Fact::Approved(..)), line.at, HumanAction::Approve),
            (matches!(line.fact, Fact::Denied(..)), line.at, HumanAction::Deny),
            (matches!(line.fact, Fact::Closed(_)), line.at, HumanAction::Close),
            (matches!(line.fact, Fact::Held(Refusal::Frozen { .. })), until, HumanAction::Unfreeze),
            (
                matches!(&line.fact, Fact::Held(Refusal::Maintenance { name, .. }) if !is_document(name)) || matches!(line.fact, Fact::Held(Refusal::Paused { .. })),
                until,
                HumanAction::EndMaintenance,
            ),
        ]
        .into_iter()
        .find_map(|(is_it, at, action)| is_it.then_some((at, action)))
    };
    incident.timeline.iter().enumerate().filter_map(action).collect()
}
