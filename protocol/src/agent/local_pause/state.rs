//! The pauses of this host.

use crate::{
    record::pause::{Pause, PauseSource},
    types::time::Timestamp,
};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

/// A pause, and its end on the monotonic clock.
type Timed = (Pause, Duration);

#[derive(Debug, Clone, Default)]
pub(crate) struct LocalPauses {
    pub(super) active: BTreeMap<PauseSource, Timed>,
    /// The latest pause of each source, even if it is over, with its end in the log's time.
    pub(super) latest: BTreeMap<PauseSource, (Pause, Timestamp)>,
    /// Whether the latest manual pause also holds messages.
    pub(crate) is_quiet: bool,
    pub(super) count: u64,
    /// With their numbers, oldest first.
    pub(super) unlogged: VecDeque<(u64, Timed)>,
}

impl LocalPauses {
    pub(crate) fn logged(&mut self, number: u64) {
        self.unlogged.retain(|(own, _)| *own > number);
    }
}
