//! The start of a crashed service by a host that has no quorum.

use crate::attempt_report::AttemptReport;
use protocol_types::{
    id::{IncidentId, Name},
    numbered,
    time::Timestamp,
};

/// No index of the log comes near it.
const FIRST_LOCAL_ID: u64 = 1 << 62;

numbered! {
    /// The host keeps it on its disk from before the start until the log has it.
    pub struct LocalStart {
        /// The generation of the agent, and its count of such starts. It only rises.
        1 => number: (u64, u64), since LocalStarts;
        2 => check: Option<Name>, since LocalStarts;
        /// Since when the check had failed.
        3 => since: Timestamp, since LocalStarts;
        4 => summary: String, since LocalStarts;
        5 => started_at: Timestamp, since LocalStarts;
        /// `None` while the step runs.
        6 => report: Option<AttemptReport>, since LocalStarts;
        /// Whether the check has passed afterward.
        7 => is_solved: bool, since LocalStarts;
    }
}

impl LocalStart {
    /// It stands for the incident until the log gives that an ID.
    pub const fn local_id(&self) -> IncidentId {
        let (generation, count) = self.number;
        IncidentId(FIRST_LOCAL_ID | ((generation % (1 << 30)) << 32) | (count % (1 << 32)))
    }

    pub const fn is_local_id(id: IncidentId) -> bool {
        id.0 >= FIRST_LOCAL_ID
    }
}
