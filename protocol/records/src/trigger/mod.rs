//! The causes of incidents, with one file for each: how severe they are, what people read about
//! them, and when the problem is solved.
//!
//! [`Trigger`] is the stored form of a cause. Its methods here pass the fields to the file of that
//! cause. The ledger decides whether an incident may be opened.

pub mod check;
pub mod description;
mod job;
pub mod ladder;
pub mod notifier;
mod operator;
pub mod parameters;
pub mod silence;
pub(crate) mod stored;
pub mod storm;
mod unhandled;
mod vote;

use crate::{Failing, Trigger, Unhandled, WitnessReport};
use protocol_documents::Runbook;
use protocol_types::{
    id::{Name, PeerId},
    verdict::Verdict,
};
use serde::{Deserialize, Serialize};

pub use description::{Properties, Wording, shortened};

/// The subject of an incident on its peer. All kinds of silence are the same subject.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    Check(Name),
    Silence,
    Ladder(Name),
    Operator(Name),
    /// Many peers are silent at once, as seen by this leader.
    Storm,
    /// The check, and the job that was missed or has failed.
    Job(Name, String),
    /// A notifier that does not reach its recipients.
    Notifier(Name),
    /// The host's vote in the Raft group.
    Vote,
    Unhandled(Unhandled),
}

impl Subject {
    pub fn of(trigger: &Trigger) -> Self {
        match trigger {
            Trigger::Check { check, .. } => Self::Check(check.clone()),
            Trigger::Silent { .. } => Self::Silence,
            Trigger::Ladder { ladder, .. } => Self::Ladder(ladder.clone()),
            Trigger::Operator { runbook, .. } => Self::Operator(runbook.clone()),
            Trigger::Storm { .. } => Self::Storm,
            Trigger::NotifierFailed { notifier, .. } => Self::Notifier(notifier.clone()),
            Trigger::VoterLost { .. } => Self::Vote,
            Trigger::Unhandled { problem, .. } => Self::Unhandled(problem.clone()),
            Trigger::Job { check, job, .. } => Self::Job(check.clone(), job.clone()),
        }
    }

    /// The name of the subject in notifications.
    pub fn name(&self) -> &str {
        match self {
            Self::Check(name)
            | Self::Ladder(name)
            | Self::Operator(name)
            | Self::Notifier(name) => name.as_str(),
            Self::Job(_, job) => job,
            Self::Silence => "silence",
            Self::Storm => "storm",
            Self::Vote => "vote",
            Self::Unhandled(problem) => problem.name(),
        }
    }
}

impl Trigger {
    pub const fn properties(&self) -> Properties {
        match self {
            Self::Check { verdict, .. } => check::properties(*verdict),
            Self::Silent { kind, .. } => silence::properties(*kind),
            Self::Ladder { .. } => ladder::PROPERTIES,
            Self::Operator { .. } => operator::PROPERTIES,
            Self::Storm { .. } => storm::PROPERTIES,
            Self::Job { .. } => job::PROPERTIES,
            Self::NotifierFailed { .. } => notifier::PROPERTIES,
            Self::VoterLost { .. } => vote::PROPERTIES,
            Self::Unhandled { problem, .. } => problem.properties(),
        }
    }

    pub fn wording(&self) -> Wording {
        match self {
            Self::Check { check, .. } => check::wording(check),
            Self::Silent { .. } => silence::wording(),
            Self::Ladder { ladder, .. } => ladder::wording(ladder),
            Self::Operator { check, .. } => operator::wording(check.as_ref()),
            Self::Storm { .. } => storm::wording(),
            Self::Job { job, .. } => job::wording(job),
            Self::NotifierFailed { notifier, .. } => notifier::wording(notifier),
            Self::VoterLost { store_failed, .. } => vote::wording(*store_failed),
            Self::Unhandled { problem, .. } => problem.wording(),
        }
    }

    /// Describes what opened the incident of this peer. `level` is the name of the ladder's level.
    pub fn text(
        &self,
        peer: PeerId,
        level: Option<&str>,
        name_of: impl Fn(PeerId) -> String,
    ) -> String {
        let host = name_of(peer);
        match self {
            Self::Check { check, verdict, since, summary } => {
                check::text(&host, check, *verdict, *since, summary)
            }
            Self::Silent { kind, since, .. } => {
                silence::text(&host, *kind, *since, self.is_shutdown())
            }
            Self::Ladder { ladder, level: number, failing, since } => {
                ladder::text(ladder, (*number, level), failing, *since, name_of)
            }
            Self::Operator { runbook, reason, .. } => {
                format!("an operator ordered runbook \"{runbook}\" for {host}: {reason}")
            }
            Self::Job { check, since, summary, .. } => {
                format!("check \"{check}\" fails since {since}: {summary}")
            }
            Self::NotifierFailed { notifier, incident, detail, since } => format!(
                "notifier \"{notifier}\" could not notify anyone about {incident} and gave up at {since}: {detail}"
            ),
            Self::VoterLost { store_failed, since } => vote::text(&host, *store_failed, *since),
            Self::Unhandled { problem, summary, .. } => problem.text(&host, summary),
            Self::Storm { silent, zone, cause, since } => {
                storm::text(&host, silent, (*cause, zone.as_deref()), *since, name_of)
            }
        }
    }

    /// How closely a runbook matches this trigger. `None` if it does not match.
    pub fn match_runbook(&self, runbook: &Runbook) -> Option<u8> {
        match self {
            Self::Check { check, verdict, .. } => {
                check::is_answered_by(runbook, check, *verdict).then_some(0)
            }
            Self::Job { check, .. } => {
                check::is_answered_by(runbook, check, Verdict::Fail).then_some(0)
            }
            Self::Silent { kind, .. } => silence::match_runbook(runbook, *kind),
            // The plan comes from the ladder or the operator, or there is none.
            Self::Ladder { .. }
            | Self::Operator { .. }
            | Self::Storm { .. }
            | Self::NotifierFailed { .. }
            | Self::VoterLost { .. }
            | Self::Unhandled { .. } => None,
        }
    }

    /// The failing checks of a ladder. Empty for all other triggers.
    pub fn failing(&self) -> &[Failing] {
        if let Self::Ladder { failing, .. } = self { failing } else { &[] }
    }

    /// The checks that show whether the problem is solved, for an incident of this peer.
    pub fn checks(&self, peer: PeerId) -> impl Iterator<Item = (PeerId, &Name)> {
        let own = self.check().map(|check| (peer, check));
        own.into_iter().chain(self.failing().iter().map(|one| (one.peer, &one.check)))
    }

    /// The results of the probes that confirmed that a host is silent.
    pub fn witnesses(&self) -> &[WitnessReport] {
        if let Self::Silent { witnesses, .. } = self { witnesses } else { &[] }
    }

    pub const fn is_silence(&self) -> bool {
        matches!(self, Self::Silent { .. })
    }

    pub const fn is_storm(&self) -> bool {
        matches!(self, Self::Storm { .. })
    }

    /// The job that has the problem, whether or not a check selects it.
    pub const fn job(&self) -> Option<&String> {
        if let Self::Job { job, .. } | Self::Unhandled { problem: Unhandled::Job(job), .. } = self {
            Some(job)
        } else {
            None
        }
    }

    pub const fn is_about_job(&self) -> bool {
        matches!(self, Self::Job { .. })
    }
}
