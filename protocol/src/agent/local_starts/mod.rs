//! Starts the crashed services of this host while it has no quorum, for as long as that lasts.
//!
//! Each start is on the disk before it runs, and stays there until the log has it. No agent ever continues the
//! start of an earlier one, so none runs twice. `rules` says when a start is due, and `steps` carries it out.

mod rules;
mod steps;

use crate::{
    ledger::incident::Incident,
    record::local_start::LocalStart,
    types::{
        id::Name,
        time::{Now, Timestamp},
    },
};
use std::{collections::BTreeMap, time::Duration};

/// The pauses after a start was withdrawn, and after a failed write.
const DECIDE_AGAIN: Duration = Duration::from_secs(1);
const SAVE_AGAIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default)]
pub(super) struct LocalStarts {
    /// Oldest first.
    unlogged: Vec<LocalStart>,
    /// The last of them, until it has its report.
    current: Option<(Incident, Phase)>,
    /// Until when the starts with these numbers wait for their checks.
    verifying: BTreeMap<(u64, u64), Duration>,
    /// The checks that were found failing during maintenance, each with the beginning of that failure.
    worked_on: BTreeMap<Name, Timestamp>,
    is_changed: bool,
    is_saving: bool,
    save_at: Duration,
    count: u64,
    no_quorum_since: Option<Duration>,
    has_had_quorum: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Saving,
    Saved,
    Running,
}

impl LocalStarts {
    /// Whether it runs a start for the problem of this incident.
    pub(super) fn is_starting(&self, other: &Incident) -> bool {
        let running = self.current.as_ref().filter(|(_, phase)| *phase == Phase::Running);
        running.is_some_and(|(own, _)| {
            (own.peer, own.trigger.check()) == (other.peer, other.trigger.check())
        })
    }

    /// Drops the current start, which has not run.
    fn withdraw(&mut self, now: Now) {
        self.unlogged.pop();
        (self.current, self.is_changed, self.save_at) = (None, true, now.mono + DECIDE_AGAIN);
    }

    pub(super) fn saved(&mut self, now: Now, result: &Result<(), String>) {
        self.is_saving = false;
        match (&mut self.current, result) {
            (Some((_, phase @ Phase::Saving)), Ok(())) => *phase = Phase::Saved,
            (Some((_, Phase::Saving)), Err(_)) => self.withdraw(now),
            (Some(_) | None, _) => {}
        }
        if result.is_err() {
            (self.is_changed, self.save_at) = (true, now.mono + SAVE_AGAIN);
        }
    }

    /// The log has answered. It only refuses what it has already, or will never accept.
    pub(super) fn logged(&mut self, number: (u64, u64)) {
        self.is_changed |= self.unlogged.extract_if(.., |start| start.number == number).count() > 0;
    }
}
