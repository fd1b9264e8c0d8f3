//! An edit among the files of a service, as its watcher knows it.

use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};

/// Stored on the host as JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    pub at: Timestamp,
    pub revokes: Revoked,
}

/// The entries of a list of logins that an edit has removed or changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Revoked {
    /// Also for any other file.
    Nothing,
    Some,
    All,
}
