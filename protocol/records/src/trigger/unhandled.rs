//! A problem that no check or runbook would ever see.

use crate::{
    Unhandled,
    trigger::description::{Properties, Wording},
};
use protocol_documents::Severity;

impl Unhandled {
    /// The summary of [`Self::Silence`] begins with this and a colon if the host still sends. Older agents show all of it.
    pub const NOTHING_GETS_IN: &str = "nothing reaches the host";

    pub(super) const fn properties(&self) -> Properties {
        let severity =
            if matches!(self, Self::Vote) { Severity::Warning } else { Severity::Critical };
        Properties { severity, verdict: None, needs_runbook: false, evidence_on_host: false }
    }

    /// Whether the host of the incident only stands in, and has no problem itself.
    pub const fn has_no_host(&self) -> bool {
        matches!(self, Self::Job(_) | Self::Alert(_))
    }

    pub(super) fn name(&self) -> &str {
        match self {
            Self::Silence => "unconfirmed-silence",
            Self::Job(job) => job,
            Self::Alert(_) => "alert-without-host",
            Self::Vote => "vote",
        }
    }

    fn what(&self) -> String {
        match self {
            Self::Silence => "the host seems silent, but this can't be confirmed".to_owned(),
            Self::Job(job) => format!("job \"{job}\" has a problem"),
            Self::Alert(_) => "an alert names no known host".to_owned(),
            Self::Vote => "the host was replaced, and has lost its vote".to_owned(),
        }
    }

    pub(super) fn wording(&self) -> Wording {
        let resolved_when = match self {
            Self::Silence => "the host answers, or its silence is confirmed",
            Self::Job(_) => "the job checks in, or a check selects it",
            Self::Alert(_) => "the alert ends, or its host is known",
            Self::Vote => "an admin changes the voters",
        };
        Wording { resolved_when: resolved_when.to_owned(), unsolved: self.what() }
    }

    /// The problem, and its details.
    pub fn parts<'a>(&self, summary: &'a str) -> (String, &'a str) {
        match (self, summary.split_once(": ")) {
            (Self::Silence, Some((what @ Self::NOTHING_GETS_IN, rest))) => (what.to_owned(), rest),
            _ => (self.what(), summary),
        }
    }

    pub(super) fn text(&self, host: &str, summary: &str) -> String {
        let (what, details) = self.parts(summary);
        if self.has_no_host() {
            format!("{what}: {details}")
        } else {
            format!("{host}: {what}: {details}")
        }
    }
}
