//! The signed actions of operators as a hash chain: who did what, when, and why. A few actions
//! of hosts have entries without a signature, such as silences and pauses.
//!
//! The ledger only has the newest entries. Each host appends them to its audit log on disk.

use protocol_documents::signatures::OperatorSignature;
use protocol_types::{
    hash_chain::{Head, Hex, Link},
    time::Timestamp,
    word_enum,
};
use serde::{Deserialize, Serialize};
use std::{collections::VecDeque, sync::Arc};

/// How many changes the ledger keeps.
const CHANGES_MAX: usize = 1_000;

/// It keeps fewer if they are large.
const BYTES_MAX: usize = 1 << 20;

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
        Found = "found",
        Recover = "recover",
        Upgrade = "upgrade",
        CreateSilence = "create-silence",
        ExpireSilence = "expire-silence",
        Pause = "pause",
        Unpause = "unpause",
        ReplaceHost = "replace-host",
        CorrectClock = "correct-clock",
        AllowRemote = "allow-remote",
        ForbidRemote = "forbid-remote",
        RenameHost = "rename-host",
        PauseRepairs = "pause-repairs",
        UnpauseRepairs = "unpause-repairs",
        ReadEvidence = "read-evidence",
        ExtendHold = "extend-hold",
        LiftHold = "lift-hold",
        Answer = "answer",
    }
}

impl ChangeKind {
    /// Whether a host makes such a change without the signature of an operator.
    pub const fn is_unsigned(self) -> bool {
        matches!(
            self,
            Self::CreateSilence
                | Self::ExpireSilence
                | Self::Pause
                | Self::Unpause
                | Self::ReplaceHost
                | Self::CorrectClock
                | Self::Answer
        )
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NamedSignature {
    /// The owner of the key at that time.
    pub name: String,
    pub key: Hex<[u8; 32]>,
    pub signature: Hex<Vec<u8>>,
}

impl From<&NamedSignature> for OperatorSignature {
    fn from(named: &NamedSignature) -> Self {
        Self { key: named.key.0, signature: named.signature.0.clone() }
    }
}

/// Hosts keep these for good, and their hashes cover all fields. So the fields must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    pub at: Timestamp,
    /// The name of the host that received the command.
    pub host: String,
    pub kind: ChangeKind,
    /// The incident, host, runbook, maintenance, revision or version. It can be empty.
    pub subject: String,
    /// What the subject meant at that time, such as the step that was approved.
    pub detail: String,
    pub reason: String,
    /// The exact bytes that were signed.
    pub signed: Hex<Vec<u8>>,
    pub signatures: Vec<NamedSignature>,
}

impl Change {
    /// The names of all who have signed.
    pub fn operators(&self) -> String {
        if self.signatures.is_empty() {
            return "(unsigned)".to_owned();
        }
        self.signatures.iter().map(|one| one.name.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// Roughly how much memory it needs.
    pub fn size_bytes(&self) -> usize {
        let texts = self.subject.len() + self.detail.len() + self.reason.len();
        texts + self.signed.0.len() + 200 * (self.signatures.len() + 1)
    }
}

/// The end of the chain. Copies of a ledger share the entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changes {
    links: VecDeque<Arc<Link<Change>>>,
    bytes: usize,
}

impl Changes {
    pub fn newest_first(&self) -> impl Iterator<Item = &Change> {
        self.links.iter().rev().map(|link| &link.entry)
    }

    /// The entries with a higher number, oldest first.
    pub fn after(&self, number: u64) -> impl Iterator<Item = &Arc<Link<Change>>> {
        self.links.range(self.links.partition_point(|link| link.number <= number)..)
    }

    pub fn head(&self) -> Head {
        self.head_at(u64::MAX)
    }

    /// The chain as it was at this index of the Raft log. It is empty if that is too long ago.
    pub fn head_at(&self, index: u64) -> Head {
        self.links
            .iter()
            .rfind(|link| link.index <= index)
            .map(|link| link.head())
            .unwrap_or_default()
    }

    /// Whether another chain cannot come from the same Raft log, which is applied up to `index`.
    pub fn contradicts(&self, other: Head, index: u64) -> bool {
        match self.after(other.number.saturating_sub(1)).next() {
            Some(link) => link.number == other.number && link.head() != other,
            None => other.number > 0 && other.index <= index,
        }
    }

    pub(super) fn add(&mut self, index: u64, change: Change) {
        self.bytes = self.bytes.saturating_add(change.size_bytes());
        let link = Link::after(self.head(), index, change);
        while (self.links.len() >= CHANGES_MAX || self.bytes > BYTES_MAX)
            && let Some(oldest) = self.links.pop_front()
        {
            self.bytes = self.bytes.saturating_sub(oldest.entry.size_bytes());
        }
        self.links.push_back(Arc::new(link));
    }
}
