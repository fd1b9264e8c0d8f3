//! Reads the processes of a service, and the sockets on which they listen.

use super::{
    held_sockets::{HeldSockets, KEPT_MAX},
    members,
};
use crate::facts::{
    processes::{self, time_of},
    sockets::{self, Queues},
};
use protocol_watch::life::{Origin, RoleMember};
use rustix::time::{ClockId, clock_gettime};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

/// The open files of so many processes are read. A server opens its sockets and logs before it starts its workers.
const EXAMINED_MAX: usize = 16;

/// The sockets of another network namespace take milliseconds to read.
const OWN_NETWORK_EVERY: Duration = Duration::from_secs(28);

/// A later process of cron or sshd is a job or a session.
const GUESTS_AFTER: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Census {
    /// Oldest first.
    pub(super) members: Vec<(i32, RoleMember)>,
    pub(super) cpu_time: Duration,
    /// With that of the children that have ended.
    pub(super) whole_cpu_time: Duration,
    pub(super) queues: Queues,
    /// By the process, its parent, its start and its name.
    origins: BTreeMap<(i32, i32, u64, String), Origin>,
    held: HeldSockets,
    pub(super) has_own_network: bool,
}

impl Census {
    /// Returns whether it has read the open files again. This call blocks.
    pub(super) fn take(
        &mut self,
        proc: &Path,
        pids: &[i32],
        has_guests: bool,
        host: &Queues,
    ) -> bool {
        self.read_processes(proc, pids);
        let oldest = self.members.first().map(|(_, one)| one.age).unwrap_or_default();
        self.members.retain(|(_, one)| !has_guests || one.age + GUESTS_AFTER >= oldest);
        let (leaders, inodes) = (self.leaders(), Vec::from_iter(host.keys().copied()));
        let is_waiting = self.queues.values().any(|(_, waiting)| *waiting > 0);
        let every = match (self.has_own_network, is_waiting) {
            (true, true) => Duration::ZERO,
            (true, false) => OWN_NETWORK_EVERY,
            (false, _) => KEPT_MAX,
        };
        // A young server may still open its files.
        if !self.held.update(proc, &leaders, inodes, every.min(oldest / 3)) {
            self.queues
                .iter_mut()
                .for_each(|(inode, queue)| *queue = host.get(inode).copied().unwrap_or(*queue));
            return false;
        }
        let network = |folder: &Path| folder.join("ns/net").read_link().ok();
        let first = leaders.first().map(|pid| proc.join(pid.to_string()));
        let own = first.filter(|first| {
            network(first).is_some_and(|it| Some(it) != network(&proc.join("self")))
        });
        let held = &self.held.inodes;
        self.has_own_network = own.is_some();
        self.queues = own
            .filter(|_| !held.is_empty())
            .map_or_else(|| host.clone(), |folder| sockets::queues(&folder));
        self.queues.retain(|inode, _| held.contains(inode));

        true
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.queues.values().filter_map(|(address, _)| *address)
    }

    /// The processes that may have a socket or a log of their own. One member stands for its pool.
    pub(super) fn leaders(&self) -> Vec<i32> {
        let mut pools = BTreeSet::new();
        let leads = |one: &RoleMember| one.origin == Origin::Launched;
        let all = self.members.iter().filter(|(_, one)| {
            one.origin != Origin::Pause && (leads(one) || pools.insert(&one.name))
        });
        all.take(EXAMINED_MAX).map(|(pid, _)| *pid).collect()
    }

    fn read_processes(&mut self, proc: &Path, pids: &[i32]) {
        let now = Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default();
        let known = std::mem::take(&mut self.origins);
        (self.members, self.cpu_time, self.whole_cpu_time) = Default::default();
        let all = pids.iter().filter_map(|pid| processes::stat(&proc.join(pid.to_string())));
        for stat in all.filter(|stat| stat.state != 'Z' || stat.num_threads > 1) {
            let key = (stat.pid, stat.ppid, stat.starttime, stat.comm.clone());
            let parent = || Some(stat.ppid).filter(|parent| pids.contains(parent));
            let origin = known
                .get(&key)
                .copied()
                .unwrap_or_else(|| origin(proc, stat.pid, parent(), &stat.comm));
            self.origins.insert(key, origin);
            let own = time_of(stat.utime.saturating_add(stat.stime));
            let children = stat.cutime.saturating_add(stat.cstime).try_into().unwrap_or_default();
            self.cpu_time += own;
            self.whole_cpu_time += own + time_of(children);
            // In a terminal, a person has pressed Ctrl-Z.
            let (age, is_suspended) = (
                now.saturating_sub(time_of(stat.starttime)),
                stat.state == 'T' && stat.tty_nr == 0,
            );
            self.members
                .push((stat.pid, RoleMember { name: stat.comm, origin, age, is_suspended }));
        }
        self.members.sort_by_key(|(pid, one)| (Reverse(one.age), *pid));
    }
}

fn origin(proc: &Path, pid: i32, parent: Option<i32>, name: &str) -> Origin {
    let program = |pid: i32| proc.join(format!("{pid}/exe")).read_link().unwrap_or_default();
    // An upgrade can have replaced the file.
    let file =
        |path: PathBuf| Some(path.file_name()?.to_str()?.trim_end_matches(" (deleted)").to_owned());
    if name == "sleep" && !members::text(proc, pid, "cmdline").contains("inf") {
        return Origin::Pause;
    }
    let Some(parent) = parent else { return Origin::Launched };
    let (of_parent, parent_name) = (file(program(parent)), members::text(proc, parent, "comm"));
    let shells = fs::read_to_string("/etc/shells").unwrap_or_default();
    // The shell of BusyBox only has its name.
    let names = [of_parent.as_deref(), Some(parent_name.trim_end())];
    let is_script = shells
        .lines()
        .any(|shell| shell.ends_with("sh") && names.contains(&shell.rsplit('/').next()));
    // Such a manager gets here if it can't be asked, as in a container.
    let is_manager = parent_name.starts_with("supervisord") || parent_name.starts_with("PM2 ");
    if (is_script || is_manager) && parent_name.trim_end() != name {
        Origin::Launched
    } else if of_parent == file(program(pid)) {
        Origin::Pool
    } else {
        Origin::Helper
    }
}
