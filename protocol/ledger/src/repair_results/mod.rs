//! Remembers series of repairs: those that a host needs again and again, and those of a runbook
//! that did not help.

pub mod rules;

use crate::recent_repairs::HOUR;
use protocol_types::{
    id::{Name, PeerId},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// People are warned at this repair of a series.
pub const RECURRING_AT: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Series {
    pub(super) length: u32,
    /// When its latest repair ended.
    pub(super) latest: Timestamp,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RepairResults {
    /// The repairs that helped, each within an hour of the one before. By runbook and host.
    recurring: BTreeMap<(Name, PeerId), Series>,
    /// The repairs in a row that did not help, on any host. By runbook.
    useless: BTreeMap<Name, Series>,
}

impl RepairResults {
    /// The repairs of this runbook that did not help since the last one that did.
    pub(super) fn useless(&self, runbook: &Name) -> Option<Series> {
        self.useless.get(runbook).copied()
    }

    /// How many repairs this host has needed in a row, each within an hour of the one before.
    pub(super) fn recurring(&self, runbook: &Name, peer: PeerId, at: Timestamp) -> u32 {
        let series = self.recurring.get(&(runbook.clone(), peer));
        series.filter(|series| at.since(series.latest) < HOUR).map_or(0, |series| series.length)
    }

    /// A changed runbook starts without the results of the old one.
    pub(super) fn forget_useless(&mut self, runbook: &Name) {
        self.useless.remove(runbook);
    }
}
