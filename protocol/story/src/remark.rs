//! Rare facts that people must still learn.

use crate::words::{listed, short_name};
use protocol_types::{
    healing::{Cure, EarlierOutages},
    id::IncidentId,
    text::counted,
    time::format_span,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Times are those of a clock, such as `03:15 CET`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Remark {
    Earlier(EarlierOutages),
    /// `package` is the name for `hearten hold lift`.
    PackagesHeld {
        versions: String,
        until: String,
        package: String,
    },
    UndoWasUseless {
        hosts: Vec<String>,
    },
    RunbookLacksUndo,
    StillInEffect(String),
    StandingApprovalUsed {
        spent: u32,
        times: u32,
        within: Duration,
        suspension: Option<String>,
    },
    /// The story of the first host says nothing about those that a rule holds back.
    OthersOnHold {
        hosts: Vec<String>,
        reason: String,
    },
    Unacknowledged {
        since: String,
    },
    NeighborsActAgain,
    /// A further storm has taken the place of this one.
    SeeIncident(IncidentId),
    NoCopies,
    Owner(String),
    /// The notifier was down during the whole outage.
    AlarmNotDelivered {
        began: String,
    },
}

impl Remark {
    pub(crate) fn sentence(&self, id: IncidentId) -> String {
        match self {
            Self::Earlier(EarlierOutages { count, cure }) => {
                let count = usize::try_from(*count).unwrap_or(usize::MAX).saturating_add(1);
                let end = cure.as_ref().map(|cure| match cure {
                    Cure::Restart(service) => format!("a restart of {}", short_name(service)),
                    Cure::Reload(service) => format!("a reload of {}", short_name(service)),
                    Cure::Undo => "an undo".to_owned(),
                });
                let end = end.map(|it| format!(", and last time it ended with {it}"));
                let (times, days) = (counted(count, "time"), EarlierOutages::KEPT_DAYS);
                format!("It has failed {times} in {days} days{}", end.unwrap_or_default())
            }
            Self::PackagesHeld { versions, until, package } => format!(
                "Similar hosts leave out {versions} until {until}, and then until it works; `hearten hold lift {package}` ends that"
            ),
            Self::UndoWasUseless { hosts } => {
                format!("The same undo has not helped on {}", listed(hosts))
            }
            Self::RunbookLacksUndo => {
                "This runbook has no step for an undo: see `hearten help undo`".to_owned()
            }
            Self::StillInEffect(steps) => format!("Still in effect: {steps}"),
            Self::StandingApprovalUsed { spent, times, within, suspension } => {
                let end = suspension.as_ref().map(|it| format!(". It {it}")).unwrap_or_default();
                let within = format_span(*within);
                format!("A standing approval allowed that: use {spent} of {times} in {within}{end}")
            }
            Self::OthersOnHold { hosts, reason } => {
                format!("On {}, the repair is on hold: {reason}", listed(hosts))
            }
            Self::Unacknowledged { since } => {
                format!("Not acknowledged since {since}: `hearten incident ack {id}`")
            }
            Self::NeighborsActAgain => "Neighbors repair silent hosts again".to_owned(),
            Self::SeeIncident(other) => format!("See {other}"),
            Self::NoCopies => {
                "Too many jobs name their own recipients, so these got no copy".to_owned()
            }
            Self::AlarmNotDelivered { began } => {
                format!("It began at {began}, but its alarm could not be delivered")
            }
            Self::Owner(owner) => format!("Owner: {owner}"),
        }
    }
}
