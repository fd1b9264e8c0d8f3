//! Reads what the threads of a process wait for, from the system calls in which they block. It stops none of them.

use super::{members::text, uptime};
use crate::system::sockets;
use nix::libc;
use std::{
    fs::{self, File},
    os::unix::fs::FileExt,
    path::Path,
    time::Duration,
};

/// A client of a database polls its socket, and perhaps a descriptor for signals.
const POLLED_MAX: u64 = 2;
const POLLFD_BYTES: u64 = 8;
/// A longer sleep is no pause within a request. Programs use it to park a thread.
const SLEEP_MAX: Duration = Duration::from_secs(7_200);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Wait {
    Sleep,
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
pub(super) struct Thread {
    pub(super) id: i32,
    /// As in `ps`.
    pub(super) state: char,
    pub(super) wakeups: u64,
    pub(super) wait: Wait,
    pub(super) has_timeout: bool,
    pub(super) children: Vec<i32>,
}

/// This call blocks.
pub(super) fn of(proc: &Path, pid: i32) -> impl Iterator<Item = Thread> {
    let entries = fs::read_dir(proc.join(format!("{pid}/task"))).into_iter().flatten().flatten();
    entries.filter_map(move |entry| {
        let id = entry.file_name().to_str()?.parse().ok()?;
        let file = |name| text(proc, pid, &format!("task/{id}/{name}"));
        let (status, call) = (file("status"), file("syscall"));
        let value = |key| status.lines().find_map(|it| it.strip_prefix(key)).map(str::trim);
        let state = value("State:")?.chars().next()?;
        let (wait, has_timeout) = match wait_in(proc, pid, &call) {
            // A suspended thread still shows its last call.
            _ if state != 'S' => (Wait::Other, false),
            Some(known) => known,
            // The name of the kernel's function needs fewer rights.
            None if file("wchan").contains("nanosleep") => (Wait::Sleep, true),
            None => (if call.is_empty() { Wait::Hidden } else { Wait::Other }, false),
        };
        Some(Thread {
            id,
            state,
            wakeups: value("voluntary_ctxt_switches:")?.parse().ok()?,
            wait,
            has_timeout,
            children: file("children")
                .split_whitespace()
                .filter_map(|it| it.parse().ok())
                .collect(),
        })
    })
}

/// `call` has the number of a system call, and its arguments. Also returns whether the wait has a timeout.
fn wait_in(proc: &Path, pid: i32, call: &str) -> Option<(Wait, bool)> {
    let mut words = call.split_whitespace();
    let number: libc::c_long = words.next()?.parse().ok()?;
    let values = words.map(|it| u64::from_str_radix(it.strip_prefix("0x")?, 16).ok());
    let arguments: [u64; 5] = *values.collect::<Option<Vec<_>>>()?.first_chunk()?;
    // A timeout is a pointer, or an `int` of milliseconds that is negative for none.
    let (has_pointer, has_millis) =
        (|at: usize| arguments[at] != 0, |at: usize| arguments[at] & (1 << 31) == 0);
    let polled =
        || polled_sockets(proc, pid, arguments[0], arguments[1]).map_or(Wait::Hidden, Wait::Input);
    let events = || Wait::Events(followed_by(proc, pid, arguments[0]));
    let sleep = |address, from: Duration| {
        let end =
            memory_at(proc, pid, address).map(|it| Duration::from_secs(u64::from_ne_bytes(it)));
        if end > Some(from + SLEEP_MAX) { (Wait::Other, false) } else { (Wait::Sleep, true) }
    };
    Some(match number {
        libc::SYS_nanosleep => sleep(arguments[0], Duration::ZERO),
        libc::SYS_clock_nanosleep => match [arguments[0], arguments[1]].map(i32::try_from) {
            [_, Ok(0)] => sleep(arguments[2], Duration::ZERO),
            [Ok(libc::CLOCK_MONOTONIC), Ok(libc::TIMER_ABSTIME)] => sleep(arguments[2], uptime()),
            _ => (Wait::Sleep, true),
        },
        libc::SYS_wait4 | libc::SYS_waitid => (Wait::Child, false),
        libc::SYS_flock | libc::SYS_fcntl => (Wait::FileLock, false),
        libc::SYS_read | libc::SYS_readv | libc::SYS_recvfrom | libc::SYS_recvmsg => {
            (Wait::Input(Vec::from_iter(socket_at(proc, pid, arguments[0]))), false)
        }
        libc::SYS_futex => (Wait::Other, has_pointer(3)),
        libc::SYS_restart_syscall => (Wait::Other, true),
        libc::SYS_pselect6 => (Wait::Other, has_pointer(4)),
        libc::SYS_ppoll => (polled(), has_pointer(2)),
        libc::SYS_epoll_pwait => (events(), has_millis(3)),
        libc::SYS_epoll_pwait2 => (events(), has_pointer(3)),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_select => (Wait::Other, has_pointer(4)),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_poll => (polled(), has_millis(2)),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_epoll_wait => (events(), has_millis(3)),
        _ => return None,
    })
}

fn socket_at(proc: &Path, pid: i32, descriptor: u64) -> Option<u64> {
    sockets::inode_of(&proc.join(format!("{pid}/fd/{descriptor}")).read_link().ok()?)
}

/// The target of a pointer among the arguments.
fn memory_at<const N: usize>(proc: &Path, pid: i32, address: u64) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    File::open(proc.join(format!("{pid}/mem"))).ok()?.read_exact_at(&mut bytes, address).ok()?;
    Some(bytes)
}

fn polled_sockets(proc: &Path, pid: i32, address: u64, count: u64) -> Option<Vec<u64>> {
    let mut found = Vec::new();
    for place in 0..count.min(POLLED_MAX) {
        let descriptor = memory_at(proc, pid, address.checked_add(place * POLLFD_BYTES)?)?;
        found.extend(socket_at(proc, pid, u32::from_ne_bytes(descriptor).into()));
    }
    Some(found)
}

fn followed_by(proc: &Path, pid: i32, epoll: u64) -> Vec<u64> {
    let about = text(proc, pid, &format!("fdinfo/{epoll}"));
    let inodes = about.split_whitespace().filter_map(|it| it.strip_prefix("ino:"));
    inodes.filter_map(|it| u64::from_str_radix(it, 16).ok()).collect()
}
