//! Finds the processes of a service through its cgroup, and their open files.

use crate::system::processes;
use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// The unified hierarchy, and its places on hosts that still have version 1.
const HIERARCHIES: [&str; 3] =
    ["/sys/fs/cgroup", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified"];

pub(crate) fn in_cgroup(group: &str) -> Vec<i32> {
    // The root would be the whole host.
    let Some(group) = group.strip_prefix('/').filter(|group| !group.is_empty()) else {
        return Vec::new();
    };
    let mut found = HIERARCHIES.iter().map(|root| below(&Path::new(root).join(group)));
    found.find(|pids| !pids.is_empty()).unwrap_or_default()
}

/// A process, and the others of its cgroup.
pub(crate) fn around(proc: &Path, pid: i32) -> Vec<i32> {
    processes::cgroups(proc, pid)
        .iter()
        .map(|path| in_cgroup(path))
        .find(|pids| pids.contains(&pid))
        .unwrap_or_else(|| vec![pid])
}

fn below(folder: &Path) -> Vec<i32> {
    let own = fs::read_to_string(folder.join("cgroup.procs")).unwrap_or_default();
    // A folder has one link for each folder in it, and two of its own.
    let has_groups = folder.metadata().is_ok_and(|it| it.nlink() != 2);
    let entries =
        has_groups.then(|| fs::read_dir(folder)).into_iter().flatten().flatten().flatten();
    let groups = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    own.lines()
        .filter_map(|pid| pid.parse().ok())
        .chain(groups.flat_map(|group| below(&group.path())))
        .collect()
}

/// A file in the folder of a process. It is empty if the process has ended.
pub(crate) fn text(proc: &Path, pid: i32, file: &str) -> String {
    String::from_utf8_lossy(&fs::read(proc.join(format!("{pid}/{file}"))).unwrap_or_default())
        .into_owned()
}

pub(crate) fn open_files(proc: &Path, pid: i32) -> impl Iterator<Item = PathBuf> {
    let files = fs::read_dir(proc.join(format!("{pid}/fd"))).into_iter().flatten().flatten();
    files.filter_map(|file| fs::read_link(file.path()).ok())
}

/// The files that a process has open for writing.
pub(crate) fn written_files(proc: &Path, pid: i32) -> impl Iterator<Item = PathBuf> {
    let files = fs::read_dir(proc.join(format!("{pid}/fd"))).into_iter().flatten().flatten();
    let written =
        files.take(256).filter(|file| file.metadata().is_ok_and(|link| link.mode() & 0o200 != 0));
    written.filter_map(|file| fs::read_link(file.path()).ok())
}
