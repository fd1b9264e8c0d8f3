//! Remembers findings, so that one failure is not investigated again and again.

use node_changes::Explanation;
use protocol::types::{
    id::{IncidentId, Name},
    service_status::ServiceStatus,
};
use std::{collections::BTreeMap, time::Instant};

#[derive(Debug, Default)]
pub(crate) struct Investigated {
    pub(super) checks: parking_lot::Mutex<BTreeMap<Name, Known>>,
    /// The search for each check that has outlasted a run.
    pub(super) searches: parking_lot::Mutex<BTreeMap<Name, SlowSearch>>,
    /// When each incident was last investigated. It stays locked during an investigation.
    pub(super) incidents: tokio::sync::Mutex<BTreeMap<IncidentId, Instant>>,
    /// When an undo has last cured each check. Its own results only show that a while later.
    pub(super) cured: parking_lot::Mutex<BTreeMap<Name, Instant>>,
    /// Held while a client on another host gets its answer.
    pub(super) client_turn: tokio::sync::Mutex<()>,
}

/// With the state and the time of the run that it has outlasted.
type SlowSearch = (Option<ServiceStatus>, Instant, Search);

pub(super) type Search = tokio_util::task::AbortOnDropHandle<Result<Explanation, String>>;

#[derive(Debug, Clone)]
pub(super) struct Known {
    pub(super) began: Instant,
    pub(super) again_at: Instant,
    pub(super) status: Option<ServiceStatus>,
    pub(super) found_at: Instant,
    pub(super) found: Explanation,
}
