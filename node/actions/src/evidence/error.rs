//! Why evidence cannot be stored or read.

use crate::evidence::store;
use std::{io, path::PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum EvidenceError {
    #[error("evidence at {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    /// The bytes do not match the hash.
    #[error("the evidence {what} was changed since it was taken")]
    Changed { what: String },
    #[error("the evidence is larger than {BUNDLE} bytes", BUNDLE = store::BUNDLE_MAX_BYTES)]
    TooLarge,
    #[error("the evidence cannot be compressed or decompressed: {0}")]
    Compression(io::Error),
    #[error("the evidence has {bytes} bytes: increase evidence_budget_mib in hearten.toml")]
    OverBudget { bytes: u64 },
    #[error("the agent is shutting down")]
    Stopped,
    #[error("the list of files in the evidence is invalid")]
    InvalidFileList,
    #[error("the disk is almost full, so no files are stored")]
    DiskAlmostFull,
}
