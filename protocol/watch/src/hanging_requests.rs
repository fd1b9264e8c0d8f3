//! Finds what the requests of a silent server may wait for, apart from a lock that no one will release.
//!
//! The kernel shows the wait of a thread. It doesn't show which request the timer of an event loop belongs to.

use crate::{reason_to_ask::Sign, rules::timers::Timer};
use std::{collections::BTreeSet, time::Duration};

/// A longer sleep is no pause within a request. Programs use it to park a thread.
const SLEEP_MAX: Duration = Duration::from_secs(7_200);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wait {
    /// With the time that is left, if that is known.
    Sleep(Option<Duration>),
    Child,
    FileLock,
    /// For data on these sockets, by their inodes.
    Input(Vec<u64>),
    /// An event loop, with the inodes of all that it follows.
    Events(Vec<u64>),
    /// For example a lock. The thread may also run.
    Other,
    /// The kernel doesn't show it to this agent.
    Hidden,
}

#[derive(Debug, Clone)]
pub struct Thread {
    pub id: i32,
    /// As in `ps`.
    pub state: char,
    pub wakeups: u64,
    pub wait: Wait,
    /// `Some` if its wait ends by itself.
    pub timer: Option<Timer>,
    pub children: Vec<i32>,
}

/// The processes of a service that hold a listening socket, at one moment.
#[derive(Debug, Default)]
pub struct Waits {
    pub threads: Vec<Thread>,
    /// The inodes of the sockets with requests, and of those whose traffic the kernel doesn't show.
    pub requests: BTreeSet<u64>,
    pub opaque: BTreeSet<u64>,
    /// A worker has started another program.
    pub has_helper: bool,
    /// The calls of `write` so far, and their bytes.
    pub written: (u64, u64),
}

impl Thread {
    fn pauses(&self, usual: &BTreeSet<Timer>) -> bool {
        let is_parked = matches!(self.wait, Wait::Sleep(left) if left > Some(SLEEP_MAX));
        !is_parked && self.timer.is_some_and(|it| !usual.contains(&it))
    }
}

impl Waits {
    /// The threads that sleep or wait for a child, each with the number of its wakeups.
    pub(crate) fn blocked(&self, usual: &BTreeSet<Timer>) -> BTreeSet<(i32, Sign, u64)> {
        let sign = |it: &Thread| {
            let sleeps = matches!(it.wait, Wait::Sleep(_)) && it.pauses(usual);
            let has_child = (it.wait == Wait::Child).then_some(Sign::RunsPrograms);
            has_child.or(sleeps.then_some(Sign::WaitsForTimer))
        };
        self.threads.iter().filter_map(|it| Some((it.id, sign(it)?, it.wakeups))).collect()
    }

    fn event_loops(&self) -> impl Iterator<Item = (&Thread, &Vec<u64>)> {
        let all = self.threads.iter();
        all.filter_map(|it| if let Wait::Events(all) = &it.wait { Some((it, all)) } else { None })
    }

    /// A request that no event loop follows needs a thread.
    fn is_stuck(&self, socket: &u64) -> bool {
        self.requests.contains(socket) && self.event_loops().all(|(_, all)| !all.contains(socket))
    }

    fn has_opaque(&self, sockets: &[u64]) -> bool {
        sockets.iter().any(|it| self.opaque.contains(it))
    }

    fn has_hidden_event(&self) -> bool {
        self.event_loops().any(|(thread, all)| thread.timer.is_some() || self.has_opaque(all))
    }

    fn signs(&self, usual: &BTreeSet<Timer>) -> BTreeSet<Sign> {
        let of_waits = self.threads.iter().filter_map(|it| match &it.wait {
            Wait::FileLock => Some(Sign::WaitsForFileLock),
            Wait::Hidden => Some(Sign::HasHiddenWait),
            Wait::Input(sockets) if self.has_opaque(sockets) => Some(Sign::WaitsForServer),
            Wait::Sleep(_) | Wait::Input(_) | Wait::Events(_) | Wait::Child | Wait::Other => {
                it.pauses(usual).then_some(Sign::WaitsForTimer)
            }
        });
        of_waits.chain(self.has_helper.then_some(Sign::RunsPrograms)).collect()
    }

    /// Threads wake each other with one byte in a pipe, or with eight in an eventfd.
    fn has_written_data_since(&self, before: &Self) -> bool {
        let calls = self.written.0.saturating_sub(before.written.0);
        let bytes = self.written.1.saturating_sub(before.written.1);
        bytes > 8 * calls || !bytes.saturating_sub(calls).is_multiple_of(7)
    }
}

/// Empty if the server holds no requests, as when it closes each connection at once.
pub(crate) fn explain(looks: &[&Waits], usual: &BTreeSet<Timer>) -> BTreeSet<Sign> {
    let Some(first) = looks.first() else { return BTreeSet::new() };
    let is_stuck = first.requests.iter().any(|one| looks.iter().all(|it| it.is_stuck(one)));
    if !is_stuck && looks.iter().all(|it| it.event_loops().next().is_none()) {
        return BTreeSet::new();
    }
    let signs = Vec::from_iter(looks.iter().map(|it| it.signs(usual)));
    // Any runtime sleeps or polls for a moment.
    let is_repeated =
        |sign: &Sign| 4 * signs.iter().filter(|it| it.contains(sign)).count() > looks.len();
    let found = [
        (Sign::WritesData, looks.windows(2).any(|it| it[1].has_written_data_since(it[0]))),
        (Sign::HasHiddenWait, !is_stuck && looks.iter().any(|it| it.has_hidden_event())),
    ];
    let repeated = signs.iter().flatten().copied().filter(is_repeated);
    repeated.chain(found.into_iter().filter(|it| it.1).map(|it| it.0)).collect()
}
