//! The part of the ledger that formats 4 and 5 lack.

use protocol_records::operator_command::SignedOrder;
use protocol_types::id::{Name, PeerId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The state that format 6 adds. It stays empty in older formats. Further state goes
/// into `NewState`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LaterState {
    pub(super) results: crate::repair_results::RepairResults,
    pub(super) pauses: BTreeMap<PeerId, crate::pauses::HostPauses>,
    /// By the host that is replaced.
    pub(super) replacements: BTreeMap<PeerId, crate::replacements::Replacement>,
    pub(super) correction: Option<crate::clock_correction::Correction>,
    /// The index of the record with which the mesh reached format 6.
    pub(super) since_index: u64,
    pub(super) history_growth: crate::history_size::Growth,
    /// The operators who may call from outside the mesh.
    pub(super) remote_operators: BTreeSet<Name>,
    /// The orders that hosts have not carried out yet.
    pub(super) renames: BTreeMap<PeerId, SignedOrder>,
}
