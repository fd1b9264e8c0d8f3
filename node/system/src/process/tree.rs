//! Finds and ends all processes that a command has started.
//!
//! A process group is not enough: a child can leave it with `setsid`, and its parent can exit. So
//! this module searches `/proc`. A process belongs to the command if
//!
//! - its environment contains the command's random `HEARTEN_RUN` value, which is inherited and so
//!   survives `setsid` and a double fork, or
//! - it is in the command's cgroup, if there is one, or
//! - its parent belongs to the command, which also finds a process with an empty environment, or
//! - it was found before, or is in a session that such a process leads.
//!
//! Signals are sent through pidfds, after a comparison of the start time. So they never hit another
//! process that has reused the PID. The command's own process is not reaped before that, so its
//! PID, session and group cannot be reused.
//!
//! Without a cgroup, a process can escape if it empties its environment, leaves the session *and*
//! loses its parent, all before the first search. A script does this only on purpose, and an operator
//! has signed the script.

use node_disk::file_names::read_with_names;
use procfs_core::FromRead;
use rustix::{
    io::Errno,
    process::{
        Pid, PidfdFlags, Signal, kill_process, kill_process_group, pidfd_open, pidfd_send_signal,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    thread,
    time::{Duration, Instant},
};

/// The variable that marks a command's processes.
pub(crate) const MARKER: &str = "HEARTEN_RUN";

/// The pause between two searches while processes are still alive. It is short, because a killed
/// process is gone within a few milliseconds.
const PAUSE: Duration = Duration::from_millis(5);

/// How many searches in a row must find nothing. A process that is just starting may show no
/// environment for a moment.
const EMPTY_LOOKS: u32 = 2;

#[derive(Debug)]
pub struct Tree {
    /// The command's own process, if it is a child of this process and not reaped yet. Its process
    /// group then cannot belong to another command.
    root: Option<Pid>,
    /// Older processes cannot belong to this command. In clock ticks since the start of the host.
    since: u64,
    /// `HEARTEN_RUN=<random>`.
    marker: Vec<u8>,
    cgroup: String,
    /// All processes that were ever found: their PIDs and start times.
    known: BTreeMap<i32, u64>,
    sessions: BTreeSet<i32>,
}

/// The fields of `/proc/<pid>/stat` that are needed here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Stat {
    pid: i32,
    dead: bool,
    parent: i32,
    session: i32,
    started: u64,
}

impl Tree {
    /// The tree of a command that was just started with this `HEARTEN_RUN` value and is not reaped
    /// yet.
    pub fn new(root: Pid, run: &str) -> Self {
        let raw = root.as_raw_nonzero().get();
        // If this fails, there is no `/proc`, and only the process group can be signaled.
        let since = read_stat(raw).map_or(0, |stat| stat.started);
        Self {
            root: Some(root),
            since,
            marker: format!("{MARKER}={run}").into_bytes(),
            cgroup: cgroup_name(run),
            known: BTreeMap::from([(raw, since)]),
            sessions: BTreeSet::from([raw]),
        }
    }

    /// The tree of a command that another process has started, or will start, with this
    /// `HEARTEN_RUN` value.
    pub(crate) fn of_run(run: &str) -> Self {
        Self {
            root: None,
            since: 0,
            marker: format!("{MARKER}={run}").into_bytes(),
            cgroup: cgroup_name(run),
            known: BTreeMap::new(),
            sessions: BTreeSet::new(),
        }
    }

    /// The PID and the start time of the command's own process.
    pub fn root(&self) -> Option<(i32, u64)> {
        Some((self.root?.as_raw_nonzero().get(), self.since))
    }

    /// The PIDs of all processes that are still alive.
    pub fn alive(&mut self) -> Vec<i32> {
        let stats = self.young_enough();
        let mut members: BTreeSet<i32> = stats
            .iter()
            .filter(|stat| {
                self.known.get(&stat.pid) == Some(&stat.started)
                    || self.sessions.contains(&stat.session)
                    || bears(stat.pid, &self.marker)
                    || is_in_cgroup(stat.pid, &self.cgroup)
            })
            .map(|stat| stat.pid)
            .collect();
        loop {
            let before = members.len();
            let children = stats.iter().filter(|stat| members.contains(&stat.parent));
            let children: Vec<i32> = children.map(|stat| stat.pid).collect();
            members.extend(children);
            if members.len() == before {
                break;
            }
        }
        let found = || stats.iter().filter(|stat| members.contains(&stat.pid));
        for stat in found() {
            self.known.insert(stat.pid, stat.started);
            if stat.session == stat.pid {
                self.sessions.insert(stat.session);
            }
        }
        found().filter(|stat| !stat.dead).map(|stat| stat.pid).collect()
    }

    /// Sends a signal to all processes that are still alive, and returns their PIDs.
    fn signal(&mut self, signal: Signal) -> Vec<i32> {
        // Search first. Once a parent is dead, a child with an empty environment can no longer be
        // found.
        let alive = self.alive();
        // A second SIGTERM would run a script's trap twice. A second SIGKILL does no harm, and
        // killing the whole group at once also catches processes that keep forking. Without
        // `/proc`, only the group is known.
        if (signal == Signal::KILL || alive.is_empty())
            && let Some(root) = self.root
            && let Err(error) = kill_process_group(root, signal)
            && error != Errno::SRCH
        {
            tracing::debug!(?signal, %error, "the process group of a command could not be signaled");
        }
        for &pid in &alive {
            self.signal_one(pid, signal);
        }
        alive
    }

    /// Asks all processes to end, and returns their PIDs.
    pub(super) fn terminate(&mut self) -> Vec<i32> {
        let asked = self.signal(Signal::TERM);
        // A stopped process must continue before it can react to SIGTERM.
        self.signal(Signal::CONT);
        asked
    }

    /// The command's own process was reaped, so its process group is no longer signaled: another
    /// process may have reused its ID.
    pub(super) const fn forget_root(&mut self) {
        self.root = None;
    }

    /// Sends SIGKILL until no process is left or the time is up. Returns how many processes got it,
    /// and the survivors. Blocks the thread.
    pub fn kill(&mut self, within: Duration) -> (usize, Vec<i32>) {
        let start = Instant::now();
        let (mut killed, mut empty_looks) = (BTreeSet::new(), 0);
        loop {
            let alive = self.signal(Signal::KILL);
            empty_looks = if alive.is_empty() { empty_looks + 1 } else { 0 };
            killed.extend(alive);
            if empty_looks == EMPTY_LOOKS {
                return (killed.len(), Vec::new());
            }
            if start.elapsed() >= within {
                return (killed.len(), self.alive());
            }
            thread::sleep(PAUSE);
        }
    }

    fn signal_one(&self, pid: i32, signal: Signal) {
        let Some(target) = Pid::from_raw(pid) else { return };
        let started = self.known.get(&pid).copied();
        // While the pidfd is open, the start time shows whether this is still the same process.
        let handle = pidfd_open(target, PidfdFlags::empty());
        if read_stat(pid).map(|stat| stat.started) != started {
            return;
        }
        let sent = match handle {
            Ok(handle) => pidfd_send_signal(handle, signal),
            // The kernel is old or no file descriptor is free, so use the PID.
            Err(_no_handle) => kill_process(target, signal),
        };
        if let Err(error) = sent
            && error != Errno::SRCH
        {
            tracing::warn!(pid, ?signal, %error, "a process of a command could not be signaled");
        }
    }

    fn young_enough(&self) -> Vec<Stat> {
        let Ok(entries) = fs::read_dir("/proc") else { return Vec::new() };
        entries
            .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
            .filter_map(read_stat)
            .filter(|stat| stat.started >= self.since)
            .collect()
    }
}

/// Whether the process with this PID and start time is still alive.
pub(crate) fn lives(pid: i32, started: u64) -> bool {
    read_stat(pid).is_some_and(|stat| stat.started == started && !stat.dead)
}

/// The start time of the process with this PID, in clock ticks.
#[cfg(test)]
pub fn started(pid: i32) -> Option<u64> {
    read_stat(pid).map(|stat| stat.started)
}

/// Whether the initial environment of the process contains this entry.
fn bears(pid: i32, entry: &[u8]) -> bool {
    let environment = fs::read(Path::new("/proc").join(pid.to_string()).join("environ"));
    environment.is_ok_and(|bytes| bytes.split(|&byte| byte == 0).any(|found| found == entry))
}

/// The name of the cgroup of the command with this `HEARTEN_RUN` value.
pub fn cgroup_name(run: &str) -> String {
    format!("hearten-command-{run}")
}

fn is_in_cgroup(pid: i32, name: &str) -> bool {
    read_with_names(format!("/proc/{pid}/cgroup")).is_ok_and(|paths| paths.contains(name))
}

fn read_stat(pid: i32) -> Option<Stat> {
    let bytes = fs::read(Path::new("/proc").join(pid.to_string()).join("stat")).ok()?;
    parse_stat(pid, &String::from_utf8_lossy(&bytes))
}

fn parse_stat(pid: i32, line: &str) -> Option<Stat> {
    let stat = procfs_core::process::Stat::from_read(line.as_bytes()).ok()?;
    let dead = matches!(stat.state, 'Z' | 'X' | 'x');
    Some(Stat { pid, dead, parent: stat.ppid, session: stat.session, started: stat.starttime })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_stat_is_parsed_despite_parentheses_in_the_process_name() {
        let line = "77 (a) b (c)) S 5 77 70 0 -1 4194560 1 0 0 0 0 0 0 0 20 0 1 0 123456 9 9 \
                    0 0 0 0 0 0 0 0 0 0 0 0 0";
        let stat = parse_stat(77, line).unwrap();
        let expected = Stat { pid: 77, dead: false, parent: 5, session: 70, started: 123_456 };
        assert_eq!(stat, expected);
        assert!(parse_stat(77, &line.replace(" S ", " Z ")).unwrap().dead);
        assert_eq!(parse_stat(77, "77 (cut off) S 5"), None);
    }
}
