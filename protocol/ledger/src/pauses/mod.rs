//! The pauses that hosts have reported. A pause holds the steps for the checks of its host.

pub mod rules;

use crate::recent_repairs::HOUR;
use protocol_records::pause::{Pause, PauseSource};
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// The host runs its checks when a pause ends. Steps wait this long for the results.
pub(crate) const RECHECK_WITHIN: Duration = Duration::from_secs(3);

/// The audit log is never shortened, so a host can add only this many entries per hour.
const AUDITED_MAX: u32 = 60;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HostPauses {
    number: (u64, u64),
    /// With their ends.
    by_source: BTreeMap<PauseSource, (Pause, Timestamp)>,
    /// The start of the current hour, and its entries in the audit log.
    audited: (Timestamp, u32),
}

impl HostPauses {
    fn count_audit_entry(&mut self, at: Timestamp) -> bool {
        let (since, count) = self.audited;
        self.audited =
            if at.since(since) < HOUR { (since, count.saturating_add(1)) } else { (at, 1) };
        self.audited.1 <= AUDITED_MAX
    }
}
