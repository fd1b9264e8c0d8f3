//! Reads what the threads of a process wait for, from the system calls in which they block. It stops none of them.

use super::{members::text, uptime};
use crate::facts::sockets;
use nix::libc;
use protocol_watch::{Thread, Timer, Wait};
use std::{
    fs::{self, File},
    io::ErrorKind,
    os::unix::fs::FileExt,
    path::Path,
    time::Duration,
};

/// A client of a database polls its socket, and perhaps a descriptor for signals.
const POLLED_MAX: u64 = 2;
const POLLFD_BYTES: u64 = 8;
/// A larger server has a thread for each client. Its housekeeping is among the oldest ones.
const SAMPLED_MAX: usize = 256;

/// The system call in which a thread blocks.
struct Call {
    number: libc::c_long,
    arguments: [u64; 6],
    stack: u64,
}

impl Call {
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let number = words.next()?.parse().ok()?;
        let values = words.map(|it| u64::from_str_radix(it.strip_prefix("0x")?, 16).ok());
        let values = values.collect::<Option<Vec<_>>>()?;
        Some(Self { number, arguments: *values.first_chunk()?, stack: *values.get(6)? })
    }

    fn timer(&self, thread: i32) -> Option<Timer> {
        // A timeout is a pointer, or an `int` of milliseconds that is negative for none.
        let has_pointer = |at: usize| self.arguments[at] != 0;
        let has_millis = |at: usize| self.arguments[at] & (1 << 31) == 0;
        let has_timeout = match self.number {
            libc::SYS_nanosleep | libc::SYS_clock_nanosleep | libc::SYS_restart_syscall => true,
            libc::SYS_futex | libc::SYS_epoll_pwait2 => has_pointer(3),
            libc::SYS_pselect6 => has_pointer(4),
            libc::SYS_ppoll => has_pointer(2),
            libc::SYS_epoll_pwait => has_millis(3),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_select => has_pointer(4),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_poll => has_millis(2),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_epoll_wait => has_millis(3),
            _ => false,
        };
        has_timeout.then(|| Timer::of(thread, self.stack))
    }

    fn wait(&self, proc: &Path, pid: i32) -> Option<Wait> {
        let [first, second, third, ..] = self.arguments;
        let polled = || polled_sockets(proc, pid, first, second).map_or(Wait::Hidden, Wait::Input);
        let events = || Wait::Events(followed_by(proc, pid, first));
        let sleep = |address, from: Duration| {
            let seconds = memory_at(proc, pid, address).map(u64::from_ne_bytes);
            Wait::Sleep(seconds.map(|it| Duration::from_secs(it).saturating_sub(from)))
        };
        Some(match self.number {
            libc::SYS_nanosleep => sleep(first, Duration::ZERO),
            libc::SYS_clock_nanosleep => match [first, second].map(i32::try_from) {
                [_, Ok(0)] => sleep(third, Duration::ZERO),
                [Ok(libc::CLOCK_MONOTONIC), Ok(libc::TIMER_ABSTIME)] => sleep(third, uptime()),
                _ => Wait::Sleep(None),
            },
            libc::SYS_wait4 | libc::SYS_waitid => Wait::Child,
            libc::SYS_flock | libc::SYS_fcntl => Wait::FileLock,
            libc::SYS_read | libc::SYS_readv | libc::SYS_recvfrom | libc::SYS_recvmsg => {
                Wait::Input(Vec::from_iter(socket_at(proc, pid, first)))
            }
            libc::SYS_ppoll => polled(),
            libc::SYS_epoll_pwait | libc::SYS_epoll_pwait2 => events(),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_poll => polled(),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_epoll_wait => events(),
            _ => return None,
        })
    }
}

fn ids(proc: &Path, pid: i32) -> impl Iterator<Item = i32> + use<> {
    let entries = fs::read_dir(proc.join(format!("{pid}/task"))).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// `None` if the kernel hides them from this agent. This call blocks.
pub(super) fn timers(proc: &Path, pids: &[i32]) -> Option<Vec<Timer>> {
    let all = pids.iter().flat_map(|pid| ids(proc, *pid).map(move |id| (pid, id)));
    let mut found = Vec::new();
    for (pid, id) in all.take(SAMPLED_MAX) {
        match fs::read_to_string(proc.join(format!("{pid}/task/{id}/syscall"))) {
            Ok(text) => found.extend(Call::parse(&text).and_then(|it| it.timer(id))),
            Err(error) if error.kind() == ErrorKind::PermissionDenied => return None,
            Err(_ended) => {}
        }
    }
    Some(found)
}

/// This call blocks.
pub(super) fn of(proc: &Path, pid: i32) -> impl Iterator<Item = Thread> {
    ids(proc, pid).filter_map(move |id| {
        let file = |name| text(proc, pid, &format!("task/{id}/{name}"));
        let (status, call) = (file("status"), file("syscall"));
        let value = |key| status.lines().find_map(|it| it.strip_prefix(key)).map(str::trim);
        let state = value("State:")?.chars().next()?;
        let (wait, timer) = match Call::parse(&call) {
            // A suspended thread still shows its last call.
            _ if state != 'S' => (Wait::Other, None),
            Some(call) => (call.wait(proc, pid).unwrap_or(Wait::Other), call.timer(id)),
            // The name of the kernel's function needs fewer rights.
            None if file("wchan").contains("nanosleep") => {
                (Wait::Sleep(None), Some(Timer::of(id, 0)))
            }
            None => (if call.is_empty() { Wait::Hidden } else { Wait::Other }, None),
        };
        Some(Thread {
            id,
            state,
            wakeups: value("voluntary_ctxt_switches:")?.parse().ok()?,
            wait,
            timer,
            children: file("children")
                .split_whitespace()
                .filter_map(|it| it.parse().ok())
                .collect(),
        })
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
