//! What the hosts answer to `hearten discover`.

use super::envelope::Row;
use node_host::survey::{Survey, UNWATCHED_MAX, Unwatched};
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

/// Something on a host that no check sees.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct UnwatchedRow {
    pub host: String,
    pub what: String,
    /// The command that would cover it. Empty if there is nothing to do.
    pub command: String,
}

impl UnwatchedRow {
    pub fn all(host: &str, survey: &Survey) -> Vec<Self> {
        let all = survey.unwatched.iter().take(UNWATCHED_MAX).map(Unwatched::describe);
        all.map(|(what, command)| Self { host: host.to_owned(), what, command }).collect()
    }
}
