//! The audit log as JSON.

use protocol::{
    audit::checkpoint::Checkpoint,
    ledger::changes::{Change, NamedSignature},
    types::{
        hash_chain::{Head, Hex},
        time::Timestamp,
    },
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AuditView {
    pub schema: u32,
    /// The newest ones that match.
    pub actions: Vec<ActionRow>,
    #[serde(default)]
    pub matching_actions: u64,
    /// Missing if the filter names an operator or an incident.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejections: Option<Vec<RejectionRow>>,
    pub warnings: Vec<String>,
}

/// A [`Change`] with its number in the audit log.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ActionRow {
    pub entry: u64,
    pub at: Timestamp,
    pub operator: String,
    pub host: String,
    pub kind: String,
    pub subject: String,
    pub detail: String,
    pub reason: String,
    pub signed: Hex<Vec<u8>>,
    pub signatures: Vec<NamedSignature>,
}

impl ActionRow {
    pub fn of(entry: u64, change: Change) -> Self {
        let (operator, kind) = (change.operators(), change.kind.as_str().to_owned());
        let Change { at, host, subject, detail, reason, signed, signatures, .. } = change;
        Self { entry, at, operator, host, kind, subject, detail, reason, signed, signatures }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RejectionRow {
    pub at: Timestamp,
    pub host: String,
    pub kind: String,
    pub caller: String,
    pub count: u64,
    pub reason: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct VerificationView {
    pub schema: u32,
    pub actions: u64,
    pub hash: Hex<[u8; 32]>,
    pub rejections: u64,
    /// Whether most voters have signed the newest entry.
    pub confirmed: bool,
    pub voters: Vec<VoterView>,
    pub problems: Vec<String>,
}

/// The newest checkpoint of a voter.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct VoterView {
    pub name: String,
    pub key: Hex<[u8; 32]>,
    pub checkpoint: Option<Checkpoint>,
    pub disagrees: bool,
}

impl VoterView {
    pub fn confirms(&self, head: Head) -> bool {
        !self.disagrees && self.checkpoint.is_some_and(|signed| signed.head.number >= head.number)
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RepairView {
    pub schema: u32,
    pub actions: u64,
    /// The folder with the replaced files.
    pub old_files: String,
}
