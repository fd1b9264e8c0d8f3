//! Evidence: data that is collected before a repair destroys it, such as logs and process lists.
//!
//! Each item collects one kind of data. Operators write the commands, like those of steps. The
//! agent collects everything else itself. So this works even if the host can no longer start
//! programs.

use crate::command::Command;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The longest time that a snapshot takes.
pub const SNAPSHOT_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EvidenceItem {
    pub collect: Collect,
    pub timeout: Duration,
    pub redact: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Collect {
    Run(Command),
    /// Files, given by absolute paths.
    Files(Vec<String>),
    /// The last journal lines of a systemd unit.
    Journal {
        unit: String,
        /// Default: 200.
        lines: u32,
    },
    /// Every process with its parent, user, state, memory, age and command line.
    Processes,
    /// All TCP and UDP sockets with their state, addresses and process.
    Sockets,
    /// All file systems with their size, free bytes and free inodes.
    Filesystems,
    /// The state of the whole host: the three tables above, memory, load, logs and packages.
    Snapshot,
    /// The last lines in the log of a container.
    Container {
        /// Default: the container of the check.
        name: Option<String>,
        lines: u32,
    },
}

impl Collect {
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Run(_) => "run",
            Self::Files(_) => "files",
            Self::Journal { .. } => "journal",
            Self::Processes => "processes",
            Self::Sockets => "sockets",
            Self::Filesystems => "filesystems",
            Self::Snapshot => "snapshot",
            Self::Container { .. } => "container",
        }
    }
}
