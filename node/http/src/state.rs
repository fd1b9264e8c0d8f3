//! The state that all HTTP handlers share.

use crate::{
    alert_quota::AlertQuota, auth::Authenticator, backend::Backend, body_limit::Bodies,
    commit_batcher::CommitBatcher,
};
use node_events::json_mapping::Mapping;
use parking_lot::Mutex;
use protocol::types::{alert::AlertEvent, job::JobEvent};
use std::{sync::Arc, time::Instant};
use tokio::sync::Semaphore;

/// How many surgeons can wait for an operation.
const SURGEONS_MAX: usize = 64;

pub struct Shared {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) authenticator: Authenticator,
    pub(crate) gatherer: Arc<CommitBatcher<AlertEvent>>,
    pub(crate) jobs: Arc<CommitBatcher<JobEvent>>,
    /// When this host last caught up with the leader. It has to be up to date before it says that
    /// something doesn't exist.
    pub(crate) fresh: tokio::sync::Mutex<Option<Instant>>,
    /// Limits how many surgeons can wait for an operation. This leaves connections for other
    /// clients. Further surgeons get an empty answer and ask again a few seconds later.
    pub(crate) surgeons: Semaphore,
    pub(crate) bodies: Bodies,
    pub(crate) alert_quota: Mutex<AlertQuota>,
    pub(crate) mappings: Vec<Mapping>,
}

impl Shared {
    pub(crate) fn new(
        backend: Arc<dyn Backend>,
        authenticator: Authenticator,
        mappings: Vec<Mapping>,
    ) -> Self {
        Self {
            backend,
            authenticator,
            gatherer: Arc::default(),
            jobs: Arc::default(),
            fresh: tokio::sync::Mutex::default(),
            surgeons: Semaphore::new(SURGEONS_MAX),
            bodies: Bodies::default(),
            alert_quota: Mutex::default(),
            mappings,
        }
    }
}
