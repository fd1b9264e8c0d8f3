//! Verifies the audit log.
//!
//! Every host derives the same hash chain of signed actions from the Raft log
//! ([`crate::ledger::changes`]). Three proofs protect it:
//!
//! - [`chain_check`]: the hashes reveal changed, missing and reordered entries.
//! - [`signature_check`]: the signatures of operators reveal invented entries.
//! - [`checkpoint`]: the signatures of voters reveal a chain that was computed again.
//!
//! [`rejections`] are not replicated, because strangers must not be able to write to the Raft log.
//! Each host has its own chain of them.

pub mod chain_check;
pub mod checkpoint;
pub mod rejections;
pub mod signature_check;
