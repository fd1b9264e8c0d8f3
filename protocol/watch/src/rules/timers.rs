//! Remembers where the threads of a server wait with a timeout while it serves.
//!
//! Runtimes have such threads for their housekeeping. A job that pauses between its steps waits at another place. So it
//! is told from a deadlock, however little each step does.

use crate::{deviation::SAMPLE_EVERY, results::Times, sample::WorkSample};
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A thread may be awake during a sample or two.
const KEPT_FOR: Duration = Duration::from_secs(35);
/// An answer right after a sample may be to a request from before it.
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);
/// A start can be computed from two clocks.
const SAME_START: Duration = Duration::from_secs(1);

/// Stands for a thread, and for the place in its stack at which it waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Timer(u32);

impl Timer {
    pub fn of(thread: i32, stack: u64) -> Self {
        Self(crate::requests::digest(&format!("{thread} {stack}")))
    }
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Timers {
    /// Each with its first and its latest sample.
    all: BTreeMap<Timer, [Timestamp; 2]>,
    /// The start of the run, and its first sample.
    run: Duration,
    began_at: Timestamp,
}

impl Timers {
    pub(crate) fn follow(&mut self, sample: &WorkSample, now: Timestamp) {
        if sample.run.started.abs_diff(self.run) > SAME_START {
            *self = Self { began_at: now, run: sample.run.started, ..Self::default() };
        }
        for timer in &sample.timers {
            self.all.entry(*timer).or_insert([now; 2])[1] = now;
        }
        self.all.retain(|_, [_, last]| now.since(*last) < KEPT_FOR);
    }

    /// `evidence` has the times of a check that asks the service. Without one, only the first sample of a run counts.
    pub(crate) fn usual(&self, evidence: Option<Times>) -> BTreeSet<Timer> {
        let is_usual = |first: Timestamp| match evidence {
            // The job of an earlier outage may have come back before its timer was forgotten.
            Some(Times { well_since, passed_at, .. }) => {
                first.plus(ANSWERED_WITHIN) <= passed_at
                    && (first >= well_since
                        || well_since.plus(KEPT_FOR + SAMPLE_EVERY) <= passed_at)
            }
            None => first == self.began_at,
        };
        self.all.iter().filter(|(_, [first, _])| is_usual(*first)).map(|(it, _)| *it).collect()
    }
}
