//! Finds the signs of work in a series of looks at the processes of a service.

use crate::{
    hanging_requests::{self, Waits},
    healing::Stall,
    reason_to_ask::{ReasonToAsk, Sign},
    requests::Tally,
    rules::timers::Timer,
    traffic::Traffic,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

/// The timers and the error messages of a server use less than this part of a core.
const IDLE_PARTS: u32 = 50;
/// A request can arrive in two parts. An upload takes so many looks.
const UPLOAD_LOOKS_MIN: usize = 3;

/// The address of the service, and that of its client.
type Connection = (SocketAddr, SocketAddr);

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
    pub clients: BTreeSet<Connection>,
    /// Those of them that both sides have closed.
    pub finished: BTreeSet<Connection>,
    /// The open ones on which it has sent data since the look before, and those on which it has only got data.
    pub answered: BTreeSet<Connection>,
    pub receiving: BTreeSet<Connection>,
    /// It listens on a Unix socket, and on no port.
    pub has_unix_clients: bool,
    /// The servers on other hosts that it has connected to, or that have sent data.
    pub called: BTreeSet<SocketAddr>,
    /// One of its clients is on another host.
    pub has_visitor: bool,
    pub tally: Tally,
}

/// What its processes have done while the host has watched them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub observed_for: Duration,
    pub cpu_time: Duration,
    /// Each is shown by a fact of the kernel.
    pub signs: BTreeSet<Sign>,
    /// Healthy servers show these too, so they only count while requests hang.
    pub waits: BTreeSet<Sign>,
    pub traffic: Traffic,
    /// A server on another host. No one here can see whether that works.
    pub called: Option<SocketAddr>,
    #[serde(default)]
    pub has_visitors: bool,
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
        let is_upload = |it: &Connection| {
            looks.iter().filter(|look| look.receiving.contains(it)).count() >= UPLOAD_LOOKS_MIN
                && looks.iter().all(|look| !look.answered.contains(it))
        };
        let found = [
            (Sign::ReceivesFromClient, looks.iter().flat_map(|it| &it.receiving).any(is_upload)),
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
        let called = looks.iter().find_map(|it| it.called.first().copied());
        Self {
            observed_for,
            cpu_time: used.sum(),
            signs,
            waits,
            traffic: Traffic::of(looks),
            called,
            has_visitors: looks.iter().any(|it| it.has_visitor),
        }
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
            | Sign::ReceivesFromClient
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
        let traffic = (self.traffic != Traffic::Fails).then_some(ReasonToAsk::UnexplainedTraffic);
        let work = signs.chain(waits).find(counts).map(ReasonToAsk::Works);
        work.or(self.called.map(ReasonToAsk::CallsServer)).or(traffic)
    }
}
