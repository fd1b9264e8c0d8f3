//! The version of everything that hosts exchange and store: messages, log records and snapshots.
//!
//! A release supports a range of formats, and each host announces its newest one when it starts. The
//! mesh uses the newest format that all hosts support. So two releases can run side by side.

use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Format(pub u32);

impl Format {
    /// The oldest format that this release can read and write.
    pub const OLDEST: Self = Self(4);
    /// The format of the previous release, which alone runs fully beside this one.
    pub const PREVIOUS: Self = Self(9);
    pub const NEWEST: Self = Self(10);

    /// Whether a mesh with this format has hosts from before the previous release, so that most repairs are off.
    pub const fn is_outdated(self) -> bool {
        self.0 < Self::PREVIOUS.0
    }
}

impl Default for Format {
    fn default() -> Self {
        Self::OLDEST
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
