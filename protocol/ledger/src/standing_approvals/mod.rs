//! Lets a step run without a person if the document of its host approves it for good, and counts each use.
//!
//! The ledger can't see which service a step concerns, so the leader claims that. The worker checks it again.

pub mod rules;

use protocol_types::{healing::RepairKind, id::IncidentId, shared_change::EditId, time::Timestamp};
use serde::{Deserialize, Serialize};

/// Its service, its repair, its change, and when it was given.
type Identity = (String, RepairKind, Option<EditId>, Option<String>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Use {
    approval: Identity,
    incident: IncidentId,
    step: u32,
    at: Timestamp,
    has_helped: bool,
}
