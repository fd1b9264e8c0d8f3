//! The searches for causes that are under way. The watcher has their results.

use node_changes::Explanation;
use protocol::types::{id::Name, service_status::ServiceStatus};
use std::{collections::BTreeMap, time::Instant};

#[derive(Debug, Default)]
pub(crate) struct Investigated {
    /// The search for each check that has outlasted a run.
    pub(super) searches: parking_lot::Mutex<BTreeMap<Name, SlowSearch>>,
    /// Held during the investigation of an incident.
    pub(super) incident_turn: tokio::sync::Mutex<()>,
    /// Held while a client on another host gets its answer.
    pub(super) client_turn: tokio::sync::Mutex<()>,
}

/// With the state and the time of the run that it has outlasted.
type SlowSearch = (Option<ServiceStatus>, Instant, Search);
pub(super) type Search = tokio_util::task::AbortOnDropHandle<Result<Explanation, String>>;
