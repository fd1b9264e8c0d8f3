//! Finds the signs of work in a series of looks at the processes of a service.

use crate::{
    hanging_requests::{self, Waits},
    healing::{ReasonToAsk, Stall},
    rules::timers::Timer,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

/// The timers and the error messages of a server use less than this part of a core.
const IDLE_PARTS: u32 = 50;

/// The processes of a service at one moment.
#[derive(Debug, Default)]
pub struct Look {
    pub cpu_times: BTreeMap<i32, Duration>,
    /// The states of all threads, as in `ps`.
    pub states: BTreeSet<char>,
    pub waits: Waits,
    /// The open files that are no logs, by their inodes, each with the seconds and nanoseconds of its latest write.
    pub written: BTreeMap<u64, (i64, i64)>,
    pub signs: BTreeSet<Sign>,
    /// Since the look before it, a server has sent data, and a client has.
    pub has_talked: bool,
    pub was_asked: bool,
    /// The connections of its clients, also those that have just ended.
    pub clients: BTreeSet<(SocketAddr, SocketAddr)>,
}

/// What its processes have done while the host has watched them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    pub observed_for: Duration,
    pub cpu_time: Duration,
    /// Each is shown by a fact of the kernel.
    pub signs: BTreeSet<Sign>,
    /// Healthy servers show these too, so they only count while requests hang.
    pub waits: BTreeSet<Sign>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sign {
    Traced,
    /// It is ready to run, although it may get no processor.
    Computes,
    WaitsForServer,
    TalksToServer,
    /// It only talks to a server right after one of a few requests.
    TalksForClient,
    SendsToClient,
    WaitsForDisk,
    WritesFile,
    WaitsForTimer,
    RunsPrograms,
    WaitsForFileLock,
    WritesData,
    /// The kernel doesn't show what its requests wait for, as in an event loop.
    HasHiddenWait,
}

impl Progress {
    /// The `usual` timers are those of its housekeeping.
    pub fn of(looks: &[Look], observed_for: Duration, usual: &BTreeSet<Timer>) -> Self {
        let (Some(first), Some(last)) = (looks.first(), looks.last()) else {
            return Self::default();
        };
        let count = |state| looks.iter().filter(|it| it.states.contains(&state)).count();
        let has_written =
            |it: &Look| it.written.iter().any(|(inode, at)| first.written.get(inode) != Some(at));
        let steps = || looks.iter().zip(&looks[1..]);
        let was_asked =
            |(before, it): &(&Look, &Look)| it.was_asked || !it.clients.is_subset(&before.clients);
        // Many requests could hide a job.
        let is_for_clients = 2 * steps().filter(was_asked).count() < looks.len()
            && steps().filter(|it| it.1.has_talked).all(|it| was_asked(&it));
        let found = [
            (
                if is_for_clients { Sign::TalksForClient } else { Sign::TalksToServer },
                steps().any(|it| it.1.has_talked),
            ),
            (Sign::Traced, count('t') > 0),
            (Sign::Computes, 2 * count('R') > looks.len()),
            (Sign::WaitsForDisk, count('D') > 1),
            (Sign::WritesFile, looks.iter().any(has_written)),
            (
                Sign::RunsPrograms,
                looks.iter().any(|it| !it.cpu_times.keys().eq(first.cpu_times.keys())),
            ),
        ];
        let mut signs = BTreeSet::from_iter(found.into_iter().filter(|it| it.1).map(|it| it.0));
        signs.extend(looks.iter().flat_map(|it| &it.signs));
        let waiting = [first, last].map(|it| it.waits.blocked(usual));
        signs.extend(waiting[0].intersection(&waiting[1]).map(|it| it.1));
        let used = last.cpu_times.iter().map(|(pid, time)| {
            time.saturating_sub(first.cpu_times.get(pid).copied().unwrap_or_default())
        });
        let waits =
            hanging_requests::explain(&Vec::from_iter(looks.iter().map(|it| &it.waits)), usual);
        Self { observed_for, cpu_time: used.sum(), signs, waits }
    }

    /// A process that `is_spent` has used up its descriptors or its memory. It then often spins.
    pub fn reason_to_ask(&self, stall: Stall, is_spent: bool) -> Option<ReasonToAsk> {
        let computes = (self.cpu_time > self.observed_for / IDLE_PARTS).then_some(Sign::Computes);
        let signs = self.signs.iter().copied().chain(computes);
        let counts = |sign: &Sign| match sign {
            Sign::Computes | Sign::WaitsForTimer => !is_spent,
            // Its errors are data too, and a request can ask the database before it fails.
            Sign::SendsToClient | Sign::TalksForClient => stall == Stall::Silence,
            Sign::Traced
            | Sign::WaitsForServer
            | Sign::TalksToServer
            | Sign::WaitsForDisk
            | Sign::WritesFile
            | Sign::RunsPrograms
            | Sign::WaitsForFileLock
            | Sign::WritesData
            | Sign::HasHiddenWait => true,
        };
        let waits = self.waits.iter().copied().filter(|_| stall == Stall::Silence && !is_spent);
        signs.chain(waits).find(counts).map(ReasonToAsk::Works)
    }
}
