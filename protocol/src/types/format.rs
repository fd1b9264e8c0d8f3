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
    pub const NEWEST: Self = Self(5);

    pub const fn has(self, feature: Feature) -> bool {
        self.0 >= feature.since().0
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

/// A behavior that all hosts must start at the same position of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    /// The ledger drops old revisions.
    BoundedHistory,
}

impl Feature {
    const fn since(self) -> Format {
        match self {
            Self::BoundedHistory => Format(5),
        }
    }
}
