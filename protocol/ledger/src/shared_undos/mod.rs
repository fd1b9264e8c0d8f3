//! One approval for a change that has broken several hosts.
//!
//! The approval names the change and the latest question that the person has seen. It covers the open questions about
//! that change up to this one, so its size doesn't depend on the number of hosts.

pub mod rules;

use protocol_types::{id::IncidentId, shared_change::EditId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The latest question of each incident about an undo.
pub(crate) type Questions = BTreeMap<IncidentId, Question>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Question {
    /// Its place in the log.
    index: u64,
    edit: EditId,
    step: u32,
}
