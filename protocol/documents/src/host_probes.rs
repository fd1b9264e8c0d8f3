//! Values that the checks of the host itself have.

use crate::Thresholds;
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
pub enum LogSource {
    File(String),
    /// The journal of one unit, or of all.
    Journal(Option<String>),
}

/// Thresholds in percent, for the average over a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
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
