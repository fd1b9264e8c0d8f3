//! The cgroup (version 2) of a restricted command, below the cgroup of its supervisor.
//!
//! An unprivileged process cannot leave it, so none escapes the time limit. With the `memory` and
//! `pids` controllers, it also limits all processes together. The supervisor stays outside, so that
//! it can report that the command ran out of memory.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write},
    path::{Path, PathBuf},
};

/// Where cgroup v2 is mounted: alone, or next to version 1.
const MOUNTS: [&str; 2] = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"];

/// The systemd unit of the supervisor with this `HEARTEN_RUN` value.
pub(super) fn scope_name(run: &str) -> String {
    format!("hearten-step-{run}.scope")
}

/// Moves this process into a cgroup.
pub(super) fn enter(cgroup: &Path) -> io::Result<()> {
    write(cgroup, "cgroup.procs", "0")
}

#[derive(Debug)]
pub(super) struct Cgroup(PathBuf);

impl Cgroup {
    /// Fails if the host has no cgroup v2, or if this process may not use it.
    pub(super) fn create(run: &str) -> io::Result<Self> {
        let parent = own()?;
        // Only a cgroup without processes can pass on its controllers. Other cgroups than our scope
        // belong to other programs, and stay as they are.
        if parent.ends_with(scope_name(run)) {
            let supervisor = parent.join("supervisor");
            fs::create_dir(&supervisor)?;
            enter(&supervisor)?;
            let available = fs::read_to_string(parent.join("cgroup.controllers"))?;
            for name in available.split_whitespace().filter(|it| ["memory", "pids"].contains(it)) {
                write(&parent, "cgroup.subtree_control", &format!("+{name}"))?;
            }
        }
        let path = parent.join(node_system::process::tree::cgroup_name(run));
        fs::create_dir(&path)?;
        Ok(Self(path))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Returns whether the cgroup enforces this limit.
    pub(super) fn limit_memory(&self, bytes: u64) -> bool {
        // The file is missing if the kernel does not count swap.
        drop(write(&self.0, "memory.swap.max", "0"));
        write(&self.0, "memory.max", &bytes.to_string()).is_ok()
    }

    /// Returns whether the cgroup enforces this limit.
    pub(super) fn limit_processes(&self, count: u32) -> bool {
        write(&self.0, "pids.max", &count.to_string()).is_ok()
    }

    pub(super) fn ran_out_of_memory(&self) -> bool {
        let events = fs::read_to_string(self.0.join("memory.events")).unwrap_or_default();
        events.lines().any(|line| line.strip_prefix("oom_kill ").is_some_and(|count| count != "0"))
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        // This fails if the command has started a service, which keeps the cgroup and its limits.
        drop(fs::remove_dir(&self.0));
    }
}

fn own() -> io::Result<PathBuf> {
    let memberships = fs::read_to_string("/proc/self/cgroup")?;
    let own = memberships.lines().find_map(|line| line.strip_prefix("0::/"));
    let mount = MOUNTS.map(Path::new).into_iter().find(|it| it.join("cgroup.controllers").exists());
    let (mount, own) = mount.zip(own).ok_or(io::ErrorKind::Unsupported)?;
    Ok(mount.join(own))
}

fn write(cgroup: &Path, file: &str, value: &str) -> io::Result<()> {
    OpenOptions::new().write(true).open(cgroup.join(file))?.write_all(value.as_bytes())
}
