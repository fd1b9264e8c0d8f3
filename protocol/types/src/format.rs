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
    pub const NEWEST: Self = Self(9);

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
    /// Snapshots contain the state that the features below need.
    SnapshotOfFormat6,
    /// Services get time to start after a step, after a boot, and while systemd starts them.
    TimeToStart,
    /// The default limits repair dead services one at a time, however few hosts are healthy.
    OneAtATime,
    /// Most witnesses have to confirm a silence, and the host is probed again before it is fenced.
    CertainSilence,
    /// People learn of recurring repairs, of sequences that end half-way, and of problems that no
    /// check handles.
    NoHiddenFailure,
    /// Steps have the umask 022 or their own, and can replace their host.
    StepOptions,
    /// A host can pause its own repairs.
    LocalPause,
    /// The time of the log follows the clocks of the voters back.
    ClockCorrection,
    /// Documents can have all schedules of cron and systemd, and more keys for checks and alerts.
    MoreForms,
    /// A job is missed even if too little is known to learn its deadline. Pings end runs and pauses
    /// as at Healthchecks.
    JobRules,
    /// The ledger drops old incidents when they take too many bytes.
    HistoryBytes,
    /// Checks run when their service ends, and can cover many items.
    ServiceEvents,
    /// Operators can work from machines outside the mesh, rename and pause hosts, and read evidence in a
    /// browser. A canary rollout waits for all checks of a host.
    FleetCommands,
    /// In a large mesh, most hosts report to a voter instead of gossiping.
    Uplinks,
}

impl Feature {
    const fn since(self) -> Format {
        match self {
            Self::BoundedHistory => Format(5),
            Self::SnapshotOfFormat6
            | Self::TimeToStart
            | Self::OneAtATime
            | Self::CertainSilence
            | Self::NoHiddenFailure
            | Self::StepOptions
            | Self::LocalPause
            | Self::ClockCorrection
            | Self::MoreForms
            | Self::JobRules
            | Self::HistoryBytes
            | Self::ServiceEvents
            | Self::FleetCommands
            | Self::Uplinks => Format(6),
        }
    }
}
