//! Shared replicas: simulations with many agents apply each entry and verify each report only once.

use crate::{
    formats::report::SignedReport,
    ledger::{Ledger, outcome::Effect},
    record::{Entry, Position},
    types::health_report::Report,
};
use std::sync::Arc;

/// Applies a log entry, or skips an internal entry of Raft.
pub(super) fn apply(
    ledger: &mut Ledger,
    position: Position,
    entry: Option<&Entry>,
) -> crate::ledger::outcome::Outcome {
    match entry {
        Some(entry) => ledger.apply(position, entry),
        None => {
            ledger.skip(position);
            Ok(Effect::Done)
        }
    }
}

/// A health report whose signature was verified with this key.
#[derive(Debug, Clone)]
pub struct Verified {
    report: Arc<Report>,
    public_key: [u8; 32],
}

impl Verified {
    /// Verifies a report. Returns `None` if the signature does not match.
    pub fn new(signed: SignedReport, public_key: [u8; 32]) -> Option<Self> {
        let good = signed.is_by(&public_key);
        good.then(|| Self { report: Arc::new(signed.report), public_key })
    }

    pub const fn report(&self) -> &Arc<Report> {
        &self.report
    }

    pub(super) fn is_by(&self, public_key: &[u8; 32]) -> bool {
        self.public_key == *public_key
    }
}
