//! Who can write which record, and which incident a record belongs to.

use crate::{
    Record,
    operator_command::{Action, Approval},
};
use protocol_documents::signatures::OperatorSignature;
use protocol_types::id::{IncidentId, PeerId};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Author {
    /// The founder of the mesh, as its first entry.
    Founder,
    /// Operators. Any peer can submit the record, because it contains their signatures.
    Operators,
    /// Any peer of the mesh, in its own name.
    Anyone,
    /// Only this peer, because the record is about itself.
    Peer(PeerId),
    /// The leader, in the term in which it decided.
    Leader,
}

impl Record {
    /// Who can write this record.
    ///
    /// A decision of the leader is only valid in its term. All other records are facts or signed by
    /// operators, so they stay valid in later terms.
    pub const fn author(&self) -> Author {
        match self {
            Self::Founded(_) => Author::Founder,
            Self::Ordered { .. }
            | Self::DocumentsApplied { .. }
            | Self::TrustChanged { .. }
            | Self::Proposed { .. }
            | Self::OperatorsChanged { .. } => Author::Operators,
            Self::PeerStarted { peer } => Author::Peer(peer.id),
            Self::PeerStopped { peer }
            | Self::PeerLeft { peer }
            | Self::HostPaused { peer, .. }
            | Self::HostRebooted { peer, .. } => Author::Peer(*peer),
            Self::EvidenceTaken { .. }
            | Self::Reported { .. }
            | Self::AlertEventsReceived { .. }
            | Self::JobEventsReceived { .. }
            | Self::BudgetRequested { .. }
            | Self::BudgetReturned { .. }
            | Self::SilenceCreated { .. }
            | Self::SilenceExpired { .. }
            | Self::Claimed { .. }
            | Self::ReplacementOffered { .. }
            | Self::StartedLocally(_)
            | Self::Operated { .. } => Author::Anyone,
            Self::PeerJoined { .. }
            | Self::Opened { .. }
            | Self::Assigned { .. }
            | Self::Lost { .. }
            | Self::Held { .. }
            | Self::Resolved { .. }
            | Self::HandedOver { .. }
            | Self::Called { .. }
            | Self::Notified { .. }
            | Self::Skipped { .. }
            | Self::Restarted { .. }
            | Self::CalledAgain { .. }
            | Self::Streamed { .. }
            | Self::Missed { .. }
            | Self::Forgotten { .. }
            | Self::LogKeepalive
            | Self::BudgetExpired { .. }
            | Self::Withdrawn { .. }
            | Self::PeerReplaced { .. }
            | Self::ClockCorrected { .. }
            | Self::PackagesHeld(_)
            | Self::UpdateProgressed(_)
            | Self::Announced(_)
            | Self::Narrated(_)
            | Self::Answered(_)
            | Self::Rated { .. }
            | Self::NotRebooted { .. } => Author::Leader,
        }
    }

    /// The signatures of the operators behind this record. They are not verified here.
    pub fn signatures(&self) -> Vec<&OperatorSignature> {
        if let Self::Ordered { order } = self {
            order.signatures().collect()
        } else if let Self::DocumentsApplied { bundle } = self {
            bundle.signatures.iter().collect()
        } else if let Self::TrustChanged { trust } | Self::OperatorsChanged { trust, .. } = self {
            trust.signatures.iter().collect()
        } else if let Self::Proposed { proposal } = self {
            proposal.signatures()
        } else {
            Vec::new()
        }
    }

    /// The existing incident that the record names, if any.
    pub const fn incident(&self) -> Option<IncidentId> {
        match self {
            Self::EvidenceTaken { incident, .. }
            | Self::Assigned { incident, .. }
            | Self::Reported { incident, .. }
            | Self::Lost { incident, .. }
            | Self::Held { incident, .. }
            | Self::Called { incident, .. }
            | Self::Resolved { incident, .. }
            | Self::HandedOver { incident, .. }
            | Self::Notified { incident, .. }
            | Self::Skipped { incident, .. }
            | Self::Restarted { incident, .. }
            | Self::CalledAgain { incident, .. }
            | Self::Claimed { incident, .. }
            | Self::Withdrawn { incident, .. }
            | Self::ReplacementOffered { incident, .. }
            | Self::NotRebooted { incident, .. } => Some(*incident),
            Self::Ordered { order } => match &order.order.action {
                Action::Close { incident, .. }
                | Action::Approve { incident }
                | Action::ApproveRequest { incident, .. }
                | Action::ApproveStep(Approval { incident, .. })
                | Action::Deny { incident, .. }
                | Action::ReadEvidence { incident, .. }
                | Action::Acknowledge { incident } => Some(*incident),
                Action::CreateToken(_)
                | Action::RemovePeer { .. }
                | Action::Freeze { .. }
                | Action::Unfreeze
                | Action::StartMaintenance { .. }
                | Action::EndMaintenance { .. }
                | Action::ExtendHold { .. }
                | Action::LiftHold { .. }
                | Action::RunRunbook { .. }
                | Action::Upgrade(_)
                | Action::RejectProposal { .. }
                | Action::AllowRemote { .. }
                | Action::RenameHost { .. }
                | Action::PauseRepairs { .. }
                | Action::EndAlert { .. } => None,
            },
            // An operation has a number of its own.
            Self::Operated { .. }
            | Self::BudgetRequested { .. }
            | Self::BudgetReturned { .. }
            | Self::BudgetExpired { .. }
            | Self::Founded(_)
            | Self::PeerJoined { .. }
            | Self::PeerStarted { .. }
            | Self::PeerStopped { .. }
            | Self::PeerLeft { .. }
            | Self::DocumentsApplied { .. }
            | Self::TrustChanged { .. }
            | Self::OperatorsChanged { .. }
            | Self::Proposed { .. }
            | Self::SilenceCreated { .. }
            | Self::SilenceExpired { .. }
            | Self::HostRebooted { .. }
            | Self::AlertEventsReceived { .. }
            | Self::JobEventsReceived { .. }
            | Self::Missed { .. }
            | Self::Forgotten { .. }
            | Self::LogKeepalive
            | Self::Streamed { .. }
            | Self::HostPaused { .. }
            | Self::PeerReplaced { .. }
            | Self::ClockCorrected { .. }
            | Self::StartedLocally(_)
            | Self::PackagesHeld(_)
            | Self::UpdateProgressed(_)
            | Self::Announced(_)
            | Self::Opened { .. } => None,
            Self::Answered(answer) => Some(answer.incident),
            Self::Narrated(story) => Some(story.incident),
            Self::Rated { incident, .. } => Some(*incident),
        }
    }
}
