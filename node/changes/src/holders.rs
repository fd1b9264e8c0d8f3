//! Finds who holds the space, a port or the memory.

use node_disk::{
    blocking::run_blocking,
    file_names::{path_of, text_of},
};
use node_system::{
    facts::{
        Facts,
        filesystems::{self, Filesystem},
        load::memory_use,
        places::Places,
        processes::{self, Process},
        sockets,
    },
    managers::engines::listing::Containers,
    services::members,
};
use std::{
    collections::{BTreeSet, VecDeque},
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

/// A message waits for the search.
const SEARCH_WITHIN: Duration = Duration::from_millis(1_500);

/// Large files that grow are usually here.
const SEARCHED_FIRST: [&str; 7] =
    ["/var/log", "/var/backups", "/tmp", "/var/tmp", "/srv", "/home", "/root"];

/// A file that was written within this time counts [`RECENT_WEIGHT`] times.
const RECENT: Duration = Duration::from_secs(86_400);
const RECENT_WEIGHT: u64 = 20;

const MEMORY_PERCENT_MIN: u32 = 90;

pub(super) fn size(bytes: u64) -> String {
    match bytes >> 20 {
        0 => format!("{} KiB", bytes >> 10),
        mib @ 1..10_240 => format!("{mib} MiB"),
        mib => format!("{} GiB", mib >> 10),
    }
}

/// Whether services can't write there.
pub(super) fn is_full(filesystem: &Filesystem) -> bool {
    let is_full = |it: filesystems::Space| {
        (it.used_percent >= 99 && it.available_bytes < 8 << 20)
            || (it.inodes > 0 && it.inodes_used >= it.inodes)
    };
    !filesystem.read_only && filesystem.space.is_some_and(is_full)
}

pub(super) fn filesystem_of<'a>(all: &'a [Filesystem], path: &str) -> Option<&'a Filesystem> {
    all.iter().filter(|it| Path::new(path).starts_with(&it.mount)).max_by_key(|it| it.mount.len())
}

/// The unit of a process, or else the process.
pub(super) fn holder(proc: &Path, process: &Process) -> String {
    processes::unit_of(proc, process.pid)
        .unwrap_or_else(|| format!("{} (PID {})", process.name, process.pid))
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Search {
    /// With its weight and its size.
    file: Option<(u64, u64, PathBuf)>,
    /// The folder with the most entries.
    folder: Option<(usize, PathBuf)>,
    /// Of all folders that it has reached.
    entries: usize,
}

impl Search {
    /// Only the search for a large file needs the size of each.
    fn of(mount: &Path, others: &BTreeSet<PathBuf>, likely: &[PathBuf], needs_sizes: bool) -> Self {
        let is_inside = |path: &PathBuf| {
            path.starts_with(mount) && !others.iter().any(|it| path.starts_with(it))
        };
        let first: Vec<PathBuf> = likely
            .iter()
            .cloned()
            .chain(SEARCHED_FIRST.map(PathBuf::from))
            .filter(is_inside)
            .collect();
        let (began, mut found) = (Instant::now(), Self::default());
        let mut stacks = [VecDeque::from(first.clone()), VecDeque::from([mount.to_owned()])];
        while let Some(place) = stacks.iter().position(|open| !open.is_empty()) {
            let Some(folder) =
                stacks[place].pop_front().filter(|_| began.elapsed() < SEARCH_WITHIN)
            else {
                break;
            };
            let mut count = 0;
            let entries = fs::read_dir(&folder).into_iter().flatten().flatten();
            for entry in entries.take_while(|_| began.elapsed() < SEARCH_WITHIN) {
                let (Ok(kind), path) = (entry.file_type(), entry.path()) else { continue };
                count += 1;
                if !kind.is_dir() {
                    if let Some(Ok(file)) = needs_sizes.then(|| entry.metadata()) {
                        found.offer(&file, path);
                    }
                } else if !others.contains(&path)
                    && !first.contains(&path)
                    && path != Path::new("/usr")
                {
                    stacks[place].push_back(path);
                }
            }
            found.entries += count;
            found.folder = found.folder.take().max(Some((count, folder)));
        }
        found
    }

    fn offer(&mut self, file: &fs::Metadata, path: PathBuf) {
        let age = file.modified().ok().and_then(|at| SystemTime::now().duration_since(at).ok());
        let bytes = file.blocks() * 512;
        let weight = if age.is_none_or(|age| age < RECENT) {
            bytes.saturating_mul(RECENT_WEIGHT)
        } else {
            bytes
        };
        if file.is_file() && self.file.as_ref().is_none_or(|(most, ..)| weight > *most) {
            self.file = Some((weight, bytes, path));
        }
    }
}

/// Names the file that fills a file system. It begins in the `likely` folders. This call blocks.
pub(super) fn of_space(
    proc: &Path,
    all: &[Filesystem],
    full: &Filesystem,
    likely: &[PathBuf],
) -> Option<String> {
    let (space, mount) = (full.space?, &path_of(&full.mount));
    let others =
        all.iter().map(|it| path_of(&it.mount)).filter(|it| it != mount && it.starts_with(mount));
    let lacks_inodes = space.inodes_percent > space.used_percent;
    let mut search = Search::of(mount, &others.collect(), likely, !lacks_inodes);
    if lacks_inodes {
        // The search may not reach them all.
        let all = search.entries.min(space.inodes_used.try_into().unwrap_or(usize::MAX));
        let (count, folder) = search.folder.filter(|(count, _)| 2 * count > all)?;
        return Some(format!("{} has at least {count} files", folder.display()));
    }
    // This also finds a file that was deleted, or that the search has not reached.
    let mut writers = Vec::new();
    for process in processes::list(proc).unwrap_or_default() {
        for entry in fs::read_dir(proc.join(format!("{}/fd", process.pid)))
            .into_iter()
            .flatten()
            .flatten()
            .take(256)
        {
            let is_written = entry.metadata().is_ok_and(|link| link.mode() & 0o200 != 0);
            let is_here = |path: &PathBuf| {
                filesystem_of(all, &text_of(path)).is_some_and(|it| it.mount == full.mount)
            };
            if let Some(path) = entry.path().read_link().ok().filter(|it| is_written && is_here(it))
                && let Ok(file) = entry.path().metadata()
            {
                search.offer(&file, path.clone());
                writers.push((path, process.clone()));
            }
        }
    }
    // A small file explains nothing.
    let (_, bytes, path) =
        search.file.filter(|(_, bytes, _)| bytes.saturating_mul(100) >= space.used_bytes)?;
    let writer = writers.iter().find(|(open, _)| *open == path);
    let writer = writer.map(|(_, process)| format!(", and {} writes to it", holder(proc, process)));
    Some(format!("{} has {}{}", path.display(), size(bytes), writer.unwrap_or_default()))
}

/// The path of a container's log has only its ID.
pub(super) fn with_containers(text: String, all: Option<&Containers>) -> String {
    let logs =
        all.into_iter().flat_map(Containers::iter).filter(|it| !it.details.log_path.is_empty());
    let mut found =
        logs.filter_map(|it| Some((it.name(), text.strip_prefix(&it.details.log_path)?)));
    found.next().map_or_else(|| text.clone(), |(name, rest)| {
        let size = rest.split(',').next().unwrap_or(rest);
        format!("the log of the container {name}{size}; give it the log option max-size, and create it anew")
    })
}

/// Names the file that fills the file system with this path.
pub async fn what_fills_disk(path: &Path) -> Option<String> {
    let (path, proc) = (path.canonicalize().ok()?, Places::default().proc);
    let search = run_blocking(move || {
        let all = filesystems::read(&proc).ok()?;
        of_space(&proc, &all, filesystem_of(&all, &text_of(&path))?, &[])
    });
    search.await.ok().flatten()
}

/// Names another process than this unit that listens on one of these ports. This call blocks.
pub(super) fn of_port(proc: &Path, unit: &str, ports: &BTreeSet<u16>) -> Option<String> {
    let mut taken = sockets::listeners(proc);
    taken.retain(|(socket, _)| ports.contains(&socket.local.port()));
    let all = if taken.is_empty() { Vec::new() } else { processes::list(proc).ok()? };
    // systemd holds the socket of a unit that it starts on demand.
    let others = all
        .iter()
        .filter(|it| it.pid != 1 && processes::unit_of(proc, it.pid).as_deref() != Some(unit));
    others.into_iter().find_map(|process| {
        let (socket, _) = sockets::held_by(proc, process.pid)
            .find_map(|inode| taken.iter().find(|(it, _)| it.inode == inode))?;
        Some(format!("{} holds port {} of {unit}", holder(proc, process), socket.local.port()))
    })
}

/// The largest process, if the host has little memory left.
pub(super) async fn of_memory(facts: &Facts) -> Option<String> {
    memory_use(facts).ok().filter(|(used, _)| *used >= MEMORY_PERCENT_MIN)?;
    let (all, proc) = (facts.processes().await, &facts.places().proc);
    let largest = all.as_ref().as_ref().ok()?.iter().max_by_key(|process| process.rss_bytes)?;
    let is_alive = !members::text(proc, largest.pid, "stat").is_empty();
    is_alive.then(|| {
        format!("memory is short, and {} uses {}", holder(proc, largest), size(largest.rss_bytes))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_that_grows_is_named_before_a_larger_old_one_and_other_mounts_are_left_out() {
        let folder = tempfile::tempdir().unwrap();
        let top = folder.path();
        fs::create_dir_all(top.join("mounted")).unwrap();
        for (name, kib) in [("old.img", 400), ("debug.log", 100), ("mounted/large", 900)] {
            fs::write(top.join(name), vec![1; kib << 10]).unwrap();
        }
        let old = fs::File::options().write(true).open(top.join("old.img")).unwrap();
        old.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let (.., path) = Search::of(top, &[top.join("mounted")].into(), &[], true).file.unwrap();
        assert_eq!(path, top.join("debug.log"));
    }

    #[tokio::test]
    async fn largest_process_is_only_named_if_memory_is_short() {
        for (available, is_named) in [(50, true), (500, false)] {
            let (proc, pid) = (tempfile::tempdir().unwrap(), std::process::id().to_string());
            let text = format!("MemTotal: 1000 kB\nMemAvailable: {available} kB\n");
            fs::write(proc.path().join("meminfo"), text).unwrap();
            for name in [&pid, "self", "uptime", "stat"] {
                std::os::unix::fs::symlink(Path::new("/proc").join(name), proc.path().join(name))
                    .unwrap();
            }
            let facts = Facts::of(Places { proc: proc.path().into(), ..Places::default() });
            let found = of_memory(&facts).await;
            assert_eq!(found.is_some(), is_named, "{found:?}");
            assert!(
                found
                    .is_none_or(|it| it.starts_with("memory is short, and ") && it.ends_with("iB"))
            );
        }
    }

    #[test]
    fn holder_of_a_port_is_named() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let found = of_port(Path::new("/proc"), "shop.service", &[port].into()).unwrap();
        assert!(found.ends_with(&format!(" holds port {port} of shop.service")), "{found}");
        assert_eq!(of_port(Path::new("/proc"), "shop.service", &BTreeSet::new()), None);
    }
}
