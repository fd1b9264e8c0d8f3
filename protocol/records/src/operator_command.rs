//! Signed commands of operators that are not documents, such as tokens, freeze, approvals and
//! maintenance.
//!
//! Raft decides the order, but operators authorize. No worker, voter or leader can admit or remove
//! a peer or freeze the mesh by itself. A nonce and an expiry time prevent that a command is
//! replayed.

use crate::token::TokenGrant;
use ed25519_dalek::SigningKey;
use protocol_documents::{
    Selector,
    signatures::{OperatorSignature, count_signers, sign_bytes, signature_holds},
};
use protocol_types::{
    alert::AlertId,
    codec,
    id::{IncidentId, Name, PeerId},
    operators::{Risk, Scope, Trust},
    shared_change::EditId,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, time::Duration};

/// The start of the signed bytes.
pub const CONTEXT: &[u8] = b"hearten order 1\n";

/// What an operator wants to do.
///
/// Actions are stored and sent, so add new variants only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    CreateToken(TokenGrant),
    /// The peer is no longer a member.
    RemovePeer {
        peer: PeerId,
    },
    /// No new repair starts in the whole mesh.
    Freeze {
        reason: String,
    },
    Unfreeze,
    Close {
        incident: IncidentId,
        reason: String,
    },
    /// The step that waits for approval can run.
    Approve {
        incident: IncidentId,
    },
    /// The step that waits for approval doesn't run, and the incident is handed over to a person.
    Deny {
        incident: IncidentId,
        reason: String,
    },
    Acknowledge {
        incident: IncidentId,
    },
    /// Nothing is repaired on some hosts for a while.
    StartMaintenance {
        /// Replaces an existing maintenance of the same name.
        name: Name,
        /// If empty, the selector decides.
        peers: Vec<PeerId>,
        selector: Selector,
        until: Timestamp,
        reason: String,
    },
    EndMaintenance {
        name: Name,
    },
    /// Runs a runbook without its usual trigger.
    RunRunbook {
        runbook: Name,
        peer: PeerId,
        reason: String,
    },
    /// The alert is cleared until it is reported again.
    EndAlert {
        alert: AlertId,
        reason: String,
    },
    /// `ApproveStep` as formats up to 9 sign it. `protocol_formats::orders` reads both.
    ApproveRequest {
        incident: IncidentId,
        runbook: Name,
        host: String,
        step: u32,
        until: Timestamp,
        reason: String,
    },
    RejectProposal {
        proposal: String,
        reason: String,
    },
    /// Admins can roll this binary out.
    Upgrade(Binary),
    /// An operator can use machines outside the mesh, or no longer.
    AllowRemote {
        operator: Name,
        is_allowed: bool,
    },
    /// The host writes this name into its configuration, and restarts its agent.
    RenameHost {
        peer: PeerId,
        name: Name,
    },
    /// Holds the repairs of one host. Its problems are still reported.
    PauseRepairs {
        peer: PeerId,
        /// Zero ends the pause.
        lasts: Duration,
        reason: String,
    },
    /// Only adds an entry to the audit log. The host `reader` then shows the evidence once.
    ReadEvidence {
        incident: IncidentId,
        reader: PeerId,
    },
    ApproveStep(Approval),
    /// No host tries the versions of this hold before that time.
    ExtendHold {
        hold: u64,
        until: Timestamp,
        reason: String,
    },
    LiftHold {
        hold: u64,
    },
}

/// Like [`Action::Approve`], but only for the request that the person has seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    pub incident: IncidentId,
    /// A forged ledger could give the ID of the incident to another runbook or host.
    pub runbook: Name,
    pub host: String,
    pub step: u32,
    pub until: Timestamp,
    /// It can be empty.
    pub reason: String,
    /// The digest of the difference that an undo may take back.
    pub change: Option<String>,
}

impl Approval {
    /// The change that it undoes, if it is an approval for several hosts.
    pub fn shared_edit(&self) -> Option<EditId> {
        EditId::parse(self.change.as_ref()?)
    }

    /// The change and the reason, for people.
    pub fn note(&self) -> String {
        let change = self.change.as_ref().map(|digest| format!("change {digest} "));
        (change.unwrap_or_default() + &self.reason).trim_end().to_owned()
    }
}

impl Action {
    pub const fn risk(&self) -> Risk {
        match self {
            Self::Freeze { .. }
            | Self::Deny { .. }
            | Self::Acknowledge { .. }
            | Self::ReadEvidence { .. }
            | Self::RejectProposal { .. } => Risk::Stop,
            Self::PauseRepairs { lasts, .. } if !lasts.is_zero() => Risk::Stop,
            Self::Unfreeze
            | Self::Close { .. }
            | Self::Approve { .. }
            | Self::ApproveRequest { .. }
            | Self::ApproveStep(_)
            | Self::ExtendHold { .. }
            | Self::LiftHold { .. }
            | Self::StartMaintenance { .. }
            | Self::EndMaintenance { .. }
            | Self::RunRunbook { .. }
            | Self::PauseRepairs { .. }
            | Self::EndAlert { .. } => Risk::Action,
            Self::CreateToken(_)
            | Self::Upgrade(_)
            | Self::RemovePeer { .. }
            | Self::AllowRemote { .. }
            | Self::RenameHost { .. } => Risk::Trust,
        }
    }

    /// Whether formats 4 and 5 lack it.
    pub const fn is_later(&self) -> bool {
        matches!(
            self,
            Self::AllowRemote { .. }
                | Self::RenameHost { .. }
                | Self::PauseRepairs { .. }
                | Self::ReadEvidence { .. }
        )
    }

    /// Whether the key of a browser may sign this. It may not change who is in the mesh.
    pub const fn is_for_browsers(&self) -> bool {
        match self {
            Self::Freeze { .. }
            | Self::Unfreeze
            | Self::Close { .. }
            | Self::ApproveRequest { .. }
            | Self::ApproveStep(_)
            | Self::ExtendHold { .. }
            | Self::LiftHold { .. }
            | Self::Deny { .. }
            | Self::Acknowledge { .. }
            | Self::StartMaintenance { .. }
            | Self::EndMaintenance { .. }
            | Self::PauseRepairs { .. }
            | Self::ReadEvidence { .. }
            | Self::RunRunbook { .. } => true,
            Self::CreateToken(_)
            | Self::RemovePeer { .. }
            | Self::Approve { .. }
            | Self::RejectProposal { .. }
            | Self::Upgrade(_)
            | Self::AllowRemote { .. }
            | Self::RenameHost { .. }
            | Self::EndAlert { .. } => false,
        }
    }
}

/// A build of Hearten.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binary {
    pub sha256: [u8; 32],
    pub bytes: u64,
    pub version: String,
}

impl fmt::Display for Binary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hash = data_encoding::HEXLOWER.encode(&self.sha256);
        write!(f, "version {} (SHA-256 {hash})", self.version.escape_debug())
    }
}

/// A command for one mesh. It runs once before it expires, or never.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The ID of the mesh.
    pub mesh: [u8; 32],
    /// A random number that can only be used once.
    pub nonce: u64,
    pub expires: Timestamp,
    pub action: Action,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedOrder {
    pub order: Order,
    pub signature: OperatorSignature,
    /// The signatures of reviewers, if the mesh requires more than one.
    pub reviews: Vec<OperatorSignature>,
}

impl Order {
    pub fn signed_bytes(&self) -> Vec<u8> {
        let mut bytes = CONTEXT.to_vec();
        bytes.extend(codec::encode(self));
        bytes
    }

    pub fn sign(self, key: &SigningKey) -> SignedOrder {
        let signature = sign_bytes(key, &self.signed_bytes());
        SignedOrder { order: self, signature, reviews: Vec::new() }
    }

    /// For an answer from a chat. No check of signatures accepts it.
    pub const fn unsigned(self) -> SignedOrder {
        let signature = OperatorSignature { key: [0; 32], signature: Vec::new() };
        SignedOrder { order: self, signature, reviews: Vec::new() }
    }
}

impl SignedOrder {
    pub const fn is_from_chat(&self) -> bool {
        self.signature.signature.is_empty()
    }

    pub fn signatures(&self) -> impl Iterator<Item = &OperatorSignature> {
        std::iter::once(&self.signature).chain(&self.reviews)
    }

    /// The number of different signers who may give this order for these hosts.
    pub fn valid_signatures(&self, trust: &Trust, scope: &Scope) -> u32 {
        let counts = |key: &_| trust.permits(key, self.order.action.risk().role(), scope);
        count_signers(self.signatures(), counts, &self.order.signed_bytes())
    }

    /// Whether enough operators of the whole mesh have signed exactly this command.
    pub fn is_authorised(&self, trust: &Trust) -> bool {
        self.valid_signatures(trust, &Scope::MESH) >= trust.thresholds.of(self.order.action.risk())
    }

    /// Whether enough current approvers, or one of these browsers, have signed this order. Their
    /// scopes were checked when it was given.
    pub fn has_approvers(&self, trust: &Trust, browsers: &BTreeMap<Name, [u8; 32]>) -> bool {
        let needed = trust.thresholds.actions;
        let counts = |key: &[u8; 32]| {
            trust.operator(key).is_some_and(|(_, one)| one.role >= Risk::Action.role())
                || (needed == 1 && browsers.values().any(|known| known == key))
        };
        count_signers(self.signatures(), counts, &self.order.signed_bytes()) >= needed
    }

    /// Whether the signature is valid. The caller has to check whose key it is.
    pub fn is_intact(&self) -> bool {
        signature_holds(&self.signature, &self.order.signed_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn altered_or_unauthorized_operator_command_is_rejected() {
        let key = SigningKey::from_bytes(&[1; 32]);
        let trust = Trust::of_admin;
        let order = Order {
            mesh: [1; 32],
            nonce: 7,
            expires: Timestamp::default(),
            action: Action::Unfreeze,
        };
        let signed = order.sign(&key);
        assert!(signed.is_authorised(&trust(&key)));
        assert!(!signed.is_authorised(&trust(&SigningKey::from_bytes(&[2; 32]))));
        let mut altered = signed;
        altered.order.nonce = 8;
        assert!(!altered.is_authorised(&trust(&key)));
    }
}
