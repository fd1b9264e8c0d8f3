//! Lets the leader try its claim of a standing approval before it proposes a step.

use super::assignments::may_assign;
use crate::Ledger;
use protocol_documents::Step;
use protocol_types::{
    healing::RepairClaim,
    id::{IncidentId, PeerId},
    refusal::Refusal,
    time::Timestamp,
};

/// Like [`Ledger::assignable`], for a step that a standing approval may cover.
pub fn assignable_with<'a>(
    ledger: &'a Ledger,
    id: IncidentId,
    worker_and_leader: (PeerId, PeerId),
    at: Timestamp,
    claim: Option<&RepairClaim>,
) -> Result<&'a Step, Refusal> {
    may_assign(ledger, id, worker_and_leader, at, true, claim)
}
