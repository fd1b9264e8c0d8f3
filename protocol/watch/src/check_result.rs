//! The result of a regular run of a check.

use crate::Finding;
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckKind {
    /// It is no item of a rule, or not about a service. Its results are never changed.
    #[default]
    Written,
    /// It asks the manager of the service.
    State,
    /// It asks the service.
    Probe,
    /// It compares the service with its good state, and can find it frozen.
    Listener,
    Program,
    Work,
    Site,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CheckResult {
    pub kind: CheckKind,
    pub finding: Finding,
    /// Its unit runs, and listens on no port. The host only looks during an incident.
    #[serde(default)]
    pub has_no_port: bool,
    #[serde(default)]
    pub target: Target,
    #[serde(default)]
    pub mesh: MeshFacts,
}

/// The target of a probe. A user may have written it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    #[default]
    Other,
    Engine,
    Site,
}

/// The facts of the mesh about a check and its host.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MeshFacts {
    /// The open incident about the check.
    pub incident: Option<u64>,
    /// When that was opened, if it is about a failure.
    pub failure_opened_at: Option<Timestamp>,
    pub has_attempts: bool,
    /// The reported verdict is `fail`.
    pub is_reported: bool,
    pub has_peers: bool,
    pub is_paused: bool,
}
