//! The parts of an incident: attempts, notifications and the entries of its timeline.

use protocol_documents::Severity;
use protocol_records::{DeliveryStatus, attempt_report::AttemptReport};
use protocol_types::{
    alert::AlertId,
    id::{Name, PeerId},
    outcome::{Outcome, Part},
    refusal::Refusal,
    time::Timestamp,
    word_enum,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// Within the incident, from 1.
    pub number: u32,
    /// Index of the step in the runbook, from 0.
    pub step: u32,
    pub part: Part,
    pub worker: PeerId,
    pub assigned_at: Timestamp,
    /// The Raft term in which the attempt was assigned.
    pub term: u64,
    /// The worker must not start it after this time.
    pub start_by: Timestamp,
    /// After this time, the attempt can no longer act.
    pub until: Timestamp,
    /// `None` until the worker reports the outcome.
    pub report: Option<AttemptReport>,
    /// When the log recorded its end, or gave it up.
    pub ended_at: Option<Timestamp>,
    /// The boot id of the target when the attempt was assigned.
    pub boot_id: Option<String>,
    pub reboot: Reboot,
}

/// Whether an attempt has rebooted its host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reboot {
    /// The step does not reboot the host.
    NotMeant,
    /// The host has not reported a new boot id yet.
    Awaited,
    /// The host reported this new boot id.
    Seen(String),
    /// The host did not report a new boot id in time.
    Missed,
}

impl Attempt {
    /// An attempt that a host starts without a quorum. Each step has one, and no leader assigns it.
    pub const fn local(number: u32, worker: PeerId, at: Timestamp) -> Self {
        Self {
            number,
            step: number - 1,
            part: Part::Act,
            worker,
            assigned_at: at,
            term: 0,
            start_by: at,
            until: at,
            report: None,
            ended_at: None,
            boot_id: None,
            reboot: Reboot::NotMeant,
        }
    }

    /// `None` while the attempt may still act, and `Unknown` if it was given up.
    pub fn outcome(&self) -> Option<Outcome> {
        match (&self.report, self.ended_at) {
            (Some(report), _) => Some(report.outcome.for_runbook()),
            (None, Some(_)) => Some(Outcome::Unknown),
            (None, None) => None,
        }
    }
}

/// A notification to people. It is due until its result is committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    /// Within the incident, from 1. Together with the incident's id, it lets a receiver recognize a
    /// repetition.
    pub number: u32,
    pub notifier: Name,
    pub news: NotificationKind,
    pub due_at: Timestamp,
    /// When it was delivered or given up, and the answer of the channel.
    pub done: Option<(Timestamp, DeliveryStatus, String)>,
}

word_enum! {
    pub enum NotificationKind {
        Called = "problem",
        /// The problem is gone. Sent to everyone who was notified of it.
        Resolved = "resolved",
        /// A person has to approve a step.
        Asked = "approval",
        /// A step has repaired the problem, and no one has to look.
        Repaired = "repaired",
        /// An operator closed the incident. The problem may still exist.
        Closed = "closed",
        /// A step has repaired the problem, but the host needs that again and again.
        Recurring = "recurring",
    }
}

impl NotificationKind {
    pub const fn is_call(self) -> bool {
        match self {
            Self::Called | Self::Asked => true,
            Self::Resolved | Self::Repaired | Self::Closed | Self::Recurring => false,
        }
    }

    /// Whether a person should look: at a problem, or at one that keeps coming back.
    pub const fn is_bad_news(self) -> bool {
        self.is_call() || matches!(self, Self::Recurring)
    }

    /// Whether it tells people who were notified that the incident is over.
    pub const fn is_end(self) -> bool {
        matches!(self, Self::Resolved | Self::Closed)
    }
}

impl Notice {
    /// The severity of this notification about an incident with that one.
    pub fn severity(&self, of_incident: Severity) -> Severity {
        if self.news == NotificationKind::Recurring {
            of_incident.min(Severity::Warning)
        } else {
            of_incident
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEntry {
    pub at: Timestamp,
    pub by: PeerId,
    pub fact: Fact,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fact {
    Opened,
    EvidenceTaken,
    Assigned(u32),
    /// The worker reported the outcome of this attempt.
    Reported(u32),
    /// This attempt was given up, for this reason.
    Lost(u32, String),
    Held(Refusal),
    /// A person is notified through this notifier.
    Called(Name),
    /// This notification was delivered or given up.
    Notified(u32),
    /// The problem is gone. The text says what was observed.
    Resolved(String),
    /// The reason why a person has to take over.
    HandedOver(String),
    Closed(String),
    /// The step and the operator.
    Approved(u32, String),
    /// The step, the operator and the reason.
    Denied(u32, String, String),
    Acknowledged(String),
    /// The step, and the rule that skipped it.
    Skipped(u32, Refusal),
    /// The ladder was started again from its first step.
    Restarted,
    /// The host that this attempt had to reboot is back with a new boot id.
    Rebooted(u32),
    /// The host that this attempt had to reboot did not report a new boot id in time.
    NotRebooted(u32),
    /// The surgeon of an agentless host received this attempt.
    Claimed(u32),
    /// This attempt was withdrawn before a surgeon asked for it, for this reason.
    Withdrawn(u32, String),
    /// An operator cleared an alert that made the check fail: the alert, the operator and the
    /// reason.
    AlertEnded(AlertId, String, String),
    /// This person approved the next step, but it also needs a signature from the command line.
    ApprovedInBrowser(String),
    /// The host started this attempt by itself, while the mesh had no quorum.
    StartedLocally(u32),
    /// The journal of a repair without a quorum reached the log.
    Merged,
    /// This new machine has taken the place of the host with its name.
    Replaced(PeerId),
    /// Its host has booted after a step, and no step has asked for that.
    Booted,
}

/// The approval that a step requests before it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRequest {
    /// Index of the step in the runbook, from 0.
    pub step: u32,
    pub until: Timestamp,
}
