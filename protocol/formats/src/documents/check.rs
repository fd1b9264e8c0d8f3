//! The stored form of a check.

use super::probe::Probe;
use protocol_documents::{Ahead, Selector, ServiceHours, Severity, Unusual};
use protocol_types::id::Name;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Check {
    pub(super) name: Name,
    pub(super) probe: Probe,
    pub(super) selector: Selector,
    pub(super) service_hours: Option<Box<ServiceHours>>,
    /// Replaces the severity that its incidents would have.
    pub(super) severity: Option<Severity>,
    pub(super) owner: Option<String>,
    #[serde(deserialize_with = "protocol_types::codec::nested")]
    pub(super) overrides: Vec<Override>,
    pub(super) every: Duration,
    pub(super) timeout: Duration,
    pub(super) fail_after: u32,
    pub(super) pass_after: u32,
    pub(super) jitter: Duration,
    pub(super) depends_on: BTreeSet<Name>,
    pub(super) flapping: bool,
    pub(super) stale_after: Duration,
    pub(super) unusual: Option<Unusual>,
    pub(super) ahead: Option<Box<Ahead>>,
}

/// A check with other values for a group of hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Override {
    pub(super) selector: Selector,
    /// The complete check. It has the same name, kind, hosts and dependencies, and no overrides.
    pub(super) check: Check,
}
