//! Finds the processes of a service through its cgroup, and their open files.

use crate::facts::processes;
use protocol::text::of_raw_bytes;
use std::{
    fs,
    iter::successors,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// The unified hierarchy, and its places on hosts that still have version 1.
const HIERARCHIES: [&str; 3] =
    ["/sys/fs/cgroup", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified"];

/// A fork bomb must not stall a check.
const TREE_MAX: usize = 1_024;

/// The processes that belong to a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Members {
    Cgroup(String),
    /// This one and its descendants.
    Tree(i32),
    /// This one, and the others of its cgroup.
    Container(i32),
    /// The same without those that the engine has started in it later, such as a health check.
    OwnOfContainer(i32),
    One(i32),
}

impl Members {
    /// This call blocks.
    pub fn pids(&self, proc: &Path) -> Vec<i32> {
        match *self {
            Self::Cgroup(ref group) => in_cgroup(group),
            Self::Container(pid) => {
                // An engine without cgroups leaves a container in its own.
                let namespace = |pid: i32| proc.join(format!("{pid}/ns/mnt")).read_link().ok();
                let own = namespace(pid);
                around(proc, pid).into_iter().filter(|other| namespace(*other) == own).collect()
            }
            Self::OwnOfContainer(first) => {
                let all = Self::Container(first).pids(proc);
                let parent = |pid: &i32| {
                    Some(processes::stat(&proc.join(pid.to_string()))?.ppid)
                        .filter(|it| all.contains(it))
                };
                let is_own =
                    |pid: &i32| successors(Some(*pid), parent).take(TREE_MAX).any(|it| it == first);
                all.iter().copied().filter(is_own).collect()
            }
            Self::One(pid) => vec![pid],
            Self::Tree(pid) => {
                let (mut all, mut next) = (vec![pid], 0);
                while let Some(&pid) = all.get(next).filter(|_| next < TREE_MAX) {
                    let children = text(proc, pid, &format!("task/{pid}/children"));
                    all.extend(children.split_whitespace().filter_map(|it| it.parse::<i32>().ok()));
                    next += 1;
                }
                all
            }
        }
    }
}

pub fn in_cgroup(group: &str) -> Vec<i32> {
    // The root would be the whole host.
    let Some(group) = group.strip_prefix('/').filter(|group| !group.is_empty()) else {
        return Vec::new();
    };
    let mut found = HIERARCHIES.iter().map(|root| below(&Path::new(root).join(group)));
    found.find(|pids| !pids.is_empty()).unwrap_or_default()
}

/// A process, and the others of its cgroup.
pub fn around(proc: &Path, pid: i32) -> Vec<i32> {
    processes::cgroups(proc, pid)
        .iter()
        .map(|path| in_cgroup(path))
        .find(|pids| pids.contains(&pid))
        .unwrap_or_else(|| vec![pid])
}

fn below(folder: &Path) -> Vec<i32> {
    let own = match processes::read_virtual(&folder.join("cgroup.procs")) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Vec::new(),
        read => read.unwrap_or_default(),
    };
    // A folder has one link for each folder in it, and two of its own.
    let has_groups = folder.metadata().is_ok_and(|it| it.nlink() != 2);
    let entries =
        has_groups.then(|| fs::read_dir(folder)).into_iter().flatten().flatten().flatten();
    let groups = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    String::from_utf8_lossy(&own)
        .lines()
        .filter_map(|pid| pid.parse().ok())
        .chain(groups.flat_map(|group| below(&group.path())))
        .collect()
}

/// A file in the folder of a process. It is empty if the process has ended.
pub fn text(proc: &Path, pid: i32, file: &str) -> String {
    of_raw_bytes(&processes::read_virtual(&proc.join(format!("{pid}/{file}"))).unwrap_or_default())
}

pub fn open_files(proc: &Path, pid: i32) -> impl Iterator<Item = PathBuf> {
    let files = fs::read_dir(proc.join(format!("{pid}/fd"))).into_iter().flatten().flatten();
    files.filter_map(|file| fs::read_link(file.path()).ok())
}

/// The files that a process has open for writing.
pub fn written_files(proc: &Path, pid: i32) -> impl Iterator<Item = PathBuf> {
    let files = fs::read_dir(proc.join(format!("{pid}/fd"))).into_iter().flatten().flatten();
    let written =
        files.take(256).filter(|file| file.metadata().is_ok_and(|link| link.mode() & 0o200 != 0));
    written.filter_map(|file| fs::read_link(file.path()).ok())
}
