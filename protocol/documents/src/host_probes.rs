//! The settings of checks of the host itself that need format 6.

use crate::{Pattern, TextMatch, Thresholds};
use protocol_types::word_enum;
use serde::{Deserialize, Serialize};
use std::time::Duration;

word_enum! {
    /// The meaning of the exit codes of a command.
    pub enum ExitCodes {
        /// 0 passes, 1 warns, 2 fails, and all others are unknown.
        Plugin = "plugin",
        /// 0 passes, and all others fail.
        Plain = "plain",
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ContainerProbe {
    pub name: String,
    /// Default: the usual sockets of Docker and Podman.
    pub socket: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProcessOptions {
    pub pidfile: Option<String>,
    /// Processes in containers don't count.
    pub is_host_only: bool,
    pub includes_children: bool,
    /// In percent of one core.
    pub cpu_percent: Thresholds,
    pub memory_kib: Thresholds,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DiskOptions {
    pub must_be_mounted: bool,
    pub must_be_writable: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FileOptions {
    pub max_bytes: Option<u64>,
    pub contains: Option<TextMatch>,
    pub not_contains: Option<TextMatch>,
    pub owner: Option<String>,
    pub group: Option<String>,
    pub mode: Option<u32>,
    pub sha256: Option<[u8; 32]>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LogProbe {
    pub source: LogSource,
    pub matches: Pattern,
    pub ignore: Option<Pattern>,
    /// So many lines must match `within` a period.
    pub count: u32,
    pub within: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogSource {
    File(String),
    /// The journal of one unit, or of all.
    Journal(Option<String>),
}

/// Thresholds in percent, for the average over a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Average {
    pub percent: Thresholds,
    pub over: Duration,
}

word_enum! {
    /// A part of the processors' time, as in `top`.
    pub enum CpuTime {
        Busy = "busy",
        User = "user",
        System = "system",
        Iowait = "iowait",
        Steal = "steal",
    }
}

/// Limits the items that a pattern covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ItemRules {
    pub except: Vec<String>,
    pub max: u32,
}
