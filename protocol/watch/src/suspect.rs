//! The service whose restart could end a failure.

use crate::ServiceId;
use protocol_types::id::Name;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A running service, as the host knows it right before a restart.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Suspect {
    /// The search for the cause doesn't know the engine of a container. The host adds that with the facts about the run.
    pub id: ServiceId,
    pub started: Duration,
    /// It has taken a connection since its start.
    pub has_served: bool,
    /// All sites that it stands behind.
    pub sites: Vec<String>,
    /// Their server.
    pub proxy: Option<ServiceId>,
    pub is_only_backend: bool,
    /// The check of its health address or of its container's health, if that is what has failed.
    pub probe: Option<Name>,
    pub keeps_data: bool,
}
