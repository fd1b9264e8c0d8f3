//! The latest changes by operators: who did what, when, and why.

use super::members::Roster;
use crate::{
    record::{Record, operator_command::Action},
    types::{id::PeerId, time::Timestamp},
};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// How many changes are kept. A reason has at most 1,000 bytes, so they need at most about 1 MB.
const CHANGES_MAX: usize = 1_000;

/// The person behind a signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signer {
    pub key: [u8; 32],
    /// The name of the operator or the browser, or the first digits of the key.
    pub name: String,
    pub is_browser: bool,
}

word_enum! {
    pub enum ChangeKind {
        Apply = "apply",
        Approve = "approve",
        Deny = "deny",
        Acknowledge = "acknowledge",
        Close = "close",
        Freeze = "freeze",
        Unfreeze = "unfreeze",
        StartMaintenance = "start-maintenance",
        EndMaintenance = "end-maintenance",
        RunRunbook = "run-runbook",
        EndAlert = "end-alert",
        CreateToken = "create-token",
        RemoveHost = "remove-host",
        ChangeTrust = "change-trust",
        ChangeOperators = "change-operators",
        Propose = "propose",
        Reject = "reject",
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub at: Timestamp,
    pub operator: String,
    /// The host that received the command.
    pub host: PeerId,
    pub kind: ChangeKind,
    /// The incident, host, runbook, maintenance, revision or version. It can be empty.
    pub subject: String,
    pub reason: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changes(VecDeque<Change>);

impl Changes {
    pub fn newest_first(&self) -> impl Iterator<Item = &Change> {
        self.0.iter().rev()
    }

    pub(super) fn add(&mut self, change: Change) {
        if self.0.len() >= CHANGES_MAX {
            self.0.pop_front();
        }
        self.0.push_back(change);
    }
}

/// The kind, the subject and the reason of a change.
type Description<'a> = (ChangeKind, String, &'a str);

/// Describes a record of an operator. `None` for all other records.
pub(super) fn describe<'a>(record: &'a Record, roster: &Roster) -> Option<Description<'a>> {
    if let Record::Ordered { order } = record {
        Some(describe_action(&order.order.action, roster))
    } else if let Record::DocumentsApplied { bundle } = record {
        Some((ChangeKind::Apply, bundle.bundle.revision.to_string(), &bundle.bundle.message))
    } else if let Record::TrustChanged { trust } = record {
        Some((ChangeKind::ChangeTrust, trust.document.trust.version.to_string(), ""))
    } else if let Record::OperatorsChanged { trust, .. } = record {
        Some((ChangeKind::ChangeOperators, trust.document.trust.version.to_string(), ""))
    } else if let Record::Proposed { proposal } = record {
        Some((ChangeKind::Propose, proposal.id(), ""))
    } else {
        None
    }
}

fn describe_action<'a>(action: &'a Action, roster: &Roster) -> Description<'a> {
    match action {
        Action::CreateToken(_) => (ChangeKind::CreateToken, String::new(), ""),
        Action::RemovePeer { peer } => (ChangeKind::RemoveHost, roster.name(*peer), ""),
        Action::Freeze { reason } => (ChangeKind::Freeze, String::new(), reason),
        Action::Unfreeze => (ChangeKind::Unfreeze, String::new(), ""),
        Action::Close { incident, reason } => (ChangeKind::Close, incident.to_string(), reason),
        Action::Approve { incident } | Action::ApproveRequest { incident, .. } => {
            (ChangeKind::Approve, incident.to_string(), "")
        }
        Action::Deny { incident, reason } => (ChangeKind::Deny, incident.to_string(), reason),
        Action::Acknowledge { incident } => (ChangeKind::Acknowledge, incident.to_string(), ""),
        Action::StartMaintenance { name, peers, selector, reason, .. } => {
            let hosts = match peers[..] {
                [] => selector.to_string(),
                [peer] => roster.name(peer),
                _ => format!("{} hosts", peers.len()),
            };
            (ChangeKind::StartMaintenance, format!("{name} on {hosts}"), reason)
        }
        Action::EndMaintenance { name } => (ChangeKind::EndMaintenance, name.to_string(), ""),
        Action::RunRunbook { runbook, peer, reason } => {
            (ChangeKind::RunRunbook, format!("{runbook} on {}", roster.name(*peer)), reason)
        }
        Action::RejectProposal { proposal, reason } => {
            (ChangeKind::Reject, proposal.clone(), reason)
        }
        Action::EndAlert { alert, reason } => (ChangeKind::EndAlert, alert.to_string(), reason),
    }
}
