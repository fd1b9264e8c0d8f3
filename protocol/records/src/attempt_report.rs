//! What a worker reports about an attempt and its evidence.

use protocol_types::{id::PeerId, outcome::Outcome, time::Timestamp};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptReport {
    pub outcome: Outcome,
    pub exit_code: Option<i32>,
    /// By the worker's clock. `None` if the attempt was not started.
    pub started_at: Option<Timestamp>,
    pub finished_at: Timestamp,
    /// What the command printed to stdout and stderr, or the rule that refused the attempt. A declined step has
    /// its reason in the first line, and may quote the log of its service below.
    pub output: String,
}

/// A summary of an evidence bundle. The bundle itself is stored on the peer that collected it and
/// on its keepers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EvidenceSummary {
    /// SHA-256 of the compressed bundle. All zeros if nothing could be stored.
    pub hash: [u8; 32],
    /// Size of the compressed bundle.
    pub bytes: u64,
    pub taken_by: PeerId,
    /// Number of evidence items that failed or timed out.
    pub items_failed: u32,
    /// Other peers that have confirmed that they keep a copy.
    pub keepers: Vec<PeerId>,
}
