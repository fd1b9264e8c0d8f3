//! What the hosts answer to `hearten discover`.

use super::envelope::Row;
use node_recipes::HostReport;
use protocol::types::id::{Labels, Name};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DiscoveryRow {
    pub name: Name,
    pub labels: Labels,
    /// An error says why the host has not answered.
    pub report: Result<HostReport, String>,
}

impl Row for DiscoveryRow {
    const LIST: &str = "hosts";
}

/// A service and its hosts, for the first page of an empty mesh.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundService {
    pub name: String,
    pub summary: String,
    pub hosts: Vec<Name>,
}
