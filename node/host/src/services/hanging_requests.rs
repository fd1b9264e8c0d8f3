//! Finds what the requests of a silent server may wait for, apart from a lock that no one will release.
//!
//! The kernel shows the wait of a thread. It doesn't show which request the timer of an event loop belongs to.

use super::{
    members::text,
    threads::{Thread, Wait},
};
use crate::system::sockets::{self, Queues, Socket};
use protocol_watch::internal::Sign;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

/// The processes that hold a listening socket, with their threads.
pub(super) type Workers = BTreeMap<i32, Vec<Thread>>;

#[derive(Default)]
pub(super) struct Waits {
    /// The sockets with requests that no event loop follows. Those need a thread.
    stuck: BTreeSet<u64>,
    has_event_loop: bool,
    /// An event loop has a timer, or a socket whose traffic the kernel doesn't show.
    has_hidden_event: bool,
    /// The threads whose wait has a timeout, each with the number of its wakeups.
    timed: BTreeSet<(i32, u64)>,
    signs: BTreeSet<Sign>,
    /// The calls of `write` so far, and their bytes.
    written: (u64, u64),
}

impl Waits {
    /// `held` has the sockets of the service, and `all` those of the host. This call blocks.
    pub(super) fn read(
        proc: &Path,
        workers: &Workers,
        held: &BTreeSet<u64>,
        queues: &Queues,
        all: &[Socket],
    ) -> Self {
        let tcp = BTreeMap::from_iter(
            all.iter().filter(|it| it.protocol == "tcp").map(|it| (it.inode, it.local.port())),
        );
        let ports = BTreeSet::from_iter(queues.keys().filter_map(|it| tcp.get(it)));
        // An accepted Unix socket has the path of its listener.
        let named = BTreeSet::from_iter(sockets::with_path(proc));
        let is_opaque =
            |it: &u64| held.contains(it) && !tcp.contains_key(it) && !named.contains(it);
        let has_request = |it: &u64| match queues.get(it) {
            Some((_, waiting)) => *waiting > 0,
            None => named.contains(it) || tcp.get(it).is_some_and(|port| ports.contains(port)),
        };
        let mut found =
            Self { stuck: held.iter().copied().filter(has_request).collect(), ..Self::default() };
        let program = |pid: &i32| proc.join(format!("{pid}/exe")).read_link().ok();
        for (pid, threads) in workers {
            let counters = text(proc, *pid, "io");
            let count = |key| counters.lines().find_map(|it| it.strip_prefix(key)?.parse().ok());
            found.written.0 += count("syscw: ").unwrap_or(0);
            found.written.1 += count("wchar: ").unwrap_or(0);
            let is_helper = |it: &i32| {
                program(it).is_some() && (!workers.contains_key(it) || program(it) != program(pid))
            };
            for thread in threads {
                found
                    .signs
                    .extend(thread.children.iter().any(is_helper).then_some(Sign::RunsPrograms));
                found.add(thread, is_opaque);
            }
        }
        found
    }

    fn add(&mut self, thread: &Thread, is_opaque: impl Fn(&u64) -> bool) {
        self.timed.extend(thread.has_timeout.then_some((thread.id, thread.wakeups)));
        self.signs.extend(match &thread.wait {
            Wait::Sleep => Some(Sign::WaitsForTimer),
            Wait::FileLock => Some(Sign::WaitsForFileLock),
            Wait::Hidden => Some(Sign::HasHiddenWait),
            Wait::Input(sockets) => sockets.iter().any(is_opaque).then_some(Sign::WaitsForServer),
            Wait::Events(followed) => {
                self.has_event_loop = true;
                self.has_hidden_event |= thread.has_timeout || followed.iter().any(is_opaque);
                for inode in followed {
                    self.stuck.remove(inode);
                }
                None
            }
            Wait::Child | Wait::Other => None,
        });
    }

    /// Threads wake each other with one byte in a pipe, or with eight in an eventfd.
    fn has_written_data_since(&self, before: &Self) -> bool {
        let calls = self.written.0.saturating_sub(before.written.0);
        let bytes = self.written.1.saturating_sub(before.written.1);
        bytes > 8 * calls || !bytes.saturating_sub(calls).is_multiple_of(7)
    }
}

/// Empty if the server holds no requests, as when it closes each connection at once.
pub(super) fn explain(looks: &[&Waits]) -> BTreeSet<Sign> {
    let (Some(first), Some(last)) = (looks.first(), looks.last()) else { return BTreeSet::new() };
    let is_stuck = first.stuck.iter().any(|one| looks.iter().all(|it| it.stuck.contains(one)));
    if !is_stuck && !looks.iter().any(|it| it.has_event_loop) {
        return BTreeSet::new();
    }
    // Any runtime sleeps or polls for a moment.
    let is_repeated =
        |sign: &Sign| 4 * looks.iter().filter(|it| it.signs.contains(sign)).count() > looks.len();
    let seen = BTreeSet::from_iter(looks.iter().flat_map(|it| it.signs.iter().copied()));
    let found = [
        (Sign::WritesData, looks.windows(2).any(|it| it[1].has_written_data_since(it[0]))),
        (Sign::HasHiddenWait, !is_stuck && looks.iter().any(|it| it.has_hidden_event)),
        (Sign::HasTimeout, !first.timed.is_disjoint(&last.timed)),
    ];
    seen.into_iter()
        .filter(is_repeated)
        .chain(found.into_iter().filter(|it| it.1).map(|it| it.0))
        .collect()
}
