//! The versions of packages that have broken a host. Similar hosts leave them out for a while.
//!
//! A hold rests on the word of one host, and may delay a security update. So it is reported. After its
//! time, it lasts until its versions have worked on that host, and an operator is asked each day.

pub mod rules;

use protocol_records::updates::HoldReview;
use protocol_types::{
    id::{IncidentId, PeerId},
    numbered,
    shared_change::Packages,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

pub const HOLD_LASTS: Duration = Duration::from_secs(72 * 3_600);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackageHold {
    /// The index of its record.
    pub number: u64,
    pub incident: IncidentId,
    pub peer: PeerId,
    /// The name of that host, which a slice may lack.
    pub host: String,
    /// It is for the hosts that run this service. If that is empty, it is for all.
    pub service: String,
    pub packages: Packages,
    pub since: Timestamp,
    pub until: Timestamp,
}

impl PackageHold {
    pub fn name(&self) -> String {
        protocol_formats::orders::name_of_hold(self.number).to_string()
    }
}

numbered! {
    /// Each slice contains it too, so each change is sent to all hosts.
    pub(crate) struct HoldStore {
        /// Oldest first, with those that have ended lately.
        1 => holds: Vec<PackageHold>, since SharedChanges;
        /// The holds that don't end by themselves, by their numbers.
        2 => reviews: BTreeMap<u64, HoldReview>, since LastingGuards;
    }
}
