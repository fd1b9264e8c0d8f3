//! The settings of the Raft group: timeouts, and how much log to keep.
//!
//! Before a voter stands for election, it waits `election_max` (the leader's lease) *plus* a random
//! time between `election_min` and `election_max`. With the defaults, an election starts 0.9 to 1.2
//! s after the last message from the leader. Slow disks and long distances add to that: see `delays`.

use crate::disk_hook::Disk;
use std::{sync::Arc, time::Duration};

/// The settings of the Raft group. All peers must use the same values.
#[derive(Debug, Clone)]
pub struct Options {
    /// How often an idle leader sends a heartbeat. Default: 250 ms.
    pub heartbeat: Duration,
    /// The shortest random wait before an election. Must be longer than `heartbeat`. Default: 300
    /// ms.
    pub election_min: Duration,
    /// The longest random wait before an election. Also the leader's lease, which must expire
    /// before the random wait begins. Default: 600 ms, which tolerates two lost heartbeats.
    pub election_max: Duration,
    /// How long [`propose`](crate::Consensus::propose) waits for the commit before it returns
    /// [`ProposeError::Unknown`](crate::ProposeError::Unknown). Default: 5 s.
    pub propose_timeout: Duration,
    /// The number of entries between two snapshots. Default: 5,000.
    pub snapshot_every: u64,
    /// How many entries to keep in the log although the snapshot contains them. Subscribers and
    /// members that were offline briefly then need no snapshot. Default: 1,000.
    pub keep: u64,
    /// A member that lags by more entries than this gets a snapshot. Must be at least
    /// `snapshot_every`. Default: 5,000.
    pub lag_max: u64,
    /// The timeout for sending and installing one chunk of a snapshot. Default: 10 s.
    pub snapshot_timeout: Duration,
    /// The size of one chunk of a snapshot, in bytes. Default: 1 MiB.
    pub snapshot_chunk_bytes: u64,
    /// A simulated disk between the log and the real disk. Default: none.
    pub disk: Option<Arc<dyn Disk>>,
    /// Leaves a damaged store in place, so that the caller can [`salvage`](crate::salvage) it.
    /// Default: `false`, which quarantines it.
    pub keeps_damaged_store: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(250),
            election_min: Duration::from_millis(300),
            election_max: Duration::from_millis(600),
            propose_timeout: Duration::from_secs(5),
            snapshot_every: 5_000,
            keep: 1_000,
            lag_max: 5_000,
            snapshot_timeout: Duration::from_secs(10),
            snapshot_chunk_bytes: 1 << 20,
            disk: None,
            keeps_damaged_store: false,
        }
    }
}

impl Options {
    /// How long the leader may be silent before a voter can stand for election. After this time, a
    /// follower no longer reports a quorum.
    pub fn silence_max(&self) -> Duration {
        self.election_max.saturating_add(self.election_min)
    }

    pub(crate) fn raft_config(&self) -> Result<openraft::Config, String> {
        openraft::Config {
            cluster_name: "hearten".to_owned(),
            // openraft looks at its timer only every 1.5 intervals.
            heartbeat_interval: millis(self.heartbeat * 2 / 3),
            election_timeout_min: millis(self.election_min),
            election_timeout_max: millis(self.election_max),
            install_snapshot_timeout: millis(self.snapshot_timeout),
            snapshot_policy: openraft::SnapshotPolicy::LogsSinceLast(self.snapshot_every),
            replication_lag_threshold: self.lag_max,
            snapshot_max_chunk_size: self.snapshot_chunk_bytes,
            max_in_snapshot_log_to_keep: self.keep,
            // The `election` module triggers elections; its documentation says why.
            enable_elect: false,
            ..openraft::Config::default()
        }
        .validate()
        .map_err(|error| error.to_string())
    }
}

pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
