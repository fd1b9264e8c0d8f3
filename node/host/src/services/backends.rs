//! Asks HAProxy for the backends that have no server left; see "show stat" in its management guide.

use super::members;
use crate::system::{owner::Owner, processes};
use node_disk::blocking::run_blocking;
use rustix::fs::{Mode, OFlags, ResolveFlags, open, openat2};
use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read},
    os::fd::AsRawFd,
    path::{Path, PathBuf},
    time::Duration,
};

const ANSWER_WITHIN: Duration = Duration::from_secs(3);
const FILE_BYTES_MAX: u64 = 4 << 20;
const FILES_MAX: usize = 4;

#[derive(Debug)]
pub(super) struct Proxy {
    owner: Owner,
    /// The files of its container.
    root: Option<PathBuf>,
    socket: PathBuf,
    request: &'static str,
}

/// The backends that are down.
#[derive(Debug, Default)]
pub(super) struct Backends(BTreeMap<String, Down>);

#[derive(Debug)]
struct Down {
    sessions: u64,
    /// Since when clients need it. The idle half of a blue-green pair gets none.
    needed_since: Option<Duration>,
    is_accepted: bool,
}

impl Proxy {
    /// Finds the socket of the master, or else a `stats socket`. This call blocks.
    pub(super) fn of(proc: &Path, pid: i32) -> Option<Self> {
        let root = processes::is_in_container(proc, pid).then(|| proc.join(format!("{pid}/root")));
        let owner = Owner::of(proc, pid).filter(|it| it.uid == 0 || root.is_some())?;
        let command = members::text(proc, pid, "cmdline");
        let words = Vec::from_iter(command.split('\0'));
        let values =
            |option| words.windows(2).filter(move |pair| pair[0] == option).map(|pair| pair[1]);
        if let Some(path) = values("-S").find(|path| path.starts_with('/')) {
            let socket = path.split(',').next()?.into();
            return Some(Self { owner, root, socket, request: "@1 show stat; quit\n" });
        }
        let read = |path: &str| {
            let (place, path) = locate(root.as_deref(), Path::new(path)).ok()?;
            place
                .metadata()
                .ok()
                .filter(|it| it.is_file() && (1..FILE_BYTES_MAX).contains(&it.len()))?;
            io::read_to_string(File::open(path).ok()?.take(FILE_BYTES_MAX)).ok()
        };
        let text = String::from_iter(values("-f").take(FILES_MAX).filter_map(read));
        let socket =
            text.lines().find_map(|line| match Vec::from_iter(line.split_whitespace())[..] {
                ["stats", "socket", path, ..] if path.starts_with('/') => Some(path.into()),
                _ => None,
            })?;
        Some(Self { owner, root, socket, request: "show stat\n" })
    }

    pub(super) async fn table(&self) -> io::Result<String> {
        let (root, socket) = (self.root.clone(), self.socket.clone());
        let ask = async {
            let (_place, path) = run_blocking(move || locate(root.as_deref(), &socket))
                .await
                .map_err(io::Error::other)??;
            self.owner.ask(&path, self.request).await
        };
        tokio::time::timeout(ANSWER_WITHIN, ask).await?
    }
}

/// Returns a descriptor, and a path that is valid while that is open. No link can lead out of the `root` of a container.
fn locate(root: Option<&Path>, path: &Path) -> io::Result<(File, PathBuf)> {
    let (flags, mode) = (OFlags::PATH | OFlags::CLOEXEC, Mode::empty());
    let place = match root {
        Some(root) => openat2(
            open(root, flags, mode)?,
            path,
            flags,
            mode,
            ResolveFlags::IN_ROOT | ResolveFlags::NO_MAGICLINKS,
        )?,
        None => open(path, flags, mode)?,
    };
    let path = format!("/proc/self/fd/{}", place.as_raw_fd());
    Ok((place.into(), path.into()))
}

impl Backends {
    pub(super) fn record(&mut self, table: &str, now: Duration) {
        let rows = Vec::from_iter(table.lines().filter_map(|line| {
            let mut cells = line.split(',');
            Some((cells.next()?, cells.next()?, cells.nth(5)?.parse::<u64>().ok()?, cells.nth(9)?))
        }));
        let mut known = std::mem::take(&mut self.0);
        for group in rows.chunk_by(|one, other| one.0 == other.0) {
            let [servers @ .., (name, "BACKEND", sessions, "DOWN")] = group else { continue };
            // Otherwise, an operator has put them all into maintenance.
            if servers.iter().any(|(.., status)| status.starts_with("DOWN")) {
                let mut down = known.remove(*name).unwrap_or(Down {
                    sessions: *sessions,
                    needed_since: None,
                    is_accepted: false,
                });
                let is_needed = *sessions > down.sessions || servers[0].1 == "FRONTEND";
                (down.needed_since, down.sessions) =
                    (down.needed_since.or(is_needed.then_some(now)), *sessions);
                self.0.insert((*name).to_owned(), down);
            }
        }
    }

    /// The one that clients have missed for the longest time.
    pub(super) fn first_missed(&self) -> Option<(Duration, &str)> {
        let open = self.0.iter().filter(|(_, down)| !down.is_accepted);
        open.filter_map(|(name, down)| Some((down.needed_since?, name.as_str()))).min()
    }

    pub(super) fn accept(&mut self) {
        self.0.values_mut().for_each(|down| down.is_accepted = true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_of_a_container_stays_inside() {
        let root = tempfile::tempdir().unwrap();
        let file = root.path().join("file");
        std::fs::write(&file, "").unwrap();
        let found = [(Path::new("/file"), "inner"), (&file, "outer")].map(|(target, link)| {
            std::os::unix::fs::symlink(target, root.path().join(link)).unwrap();
            locate(Some(root.path()), Path::new(link)).is_ok()
        });
        assert_eq!(found, [true, false]);
    }

    #[test]
    fn backend_is_missed_only_if_clients_need_it() {
        let is_missed = |rows: &[(&str, &str)], sessions: [u32; 2]| {
            let mut backends = Backends::default();
            for count in sessions {
                let row = |(server, status): &(&str, &str)| {
                    format!("db,{server},0,0,0,0,,{count},0,0,,0,,0,0,0,0,{status},1\n")
                };
                backends.record(&String::from_iter(rows.iter().map(row)), Duration::ZERO);
            }
            backends.first_missed().is_some()
        };
        let listen = [("FRONTEND", "OPEN"), ("a", "DOWN 1/2"), ("BACKEND", "DOWN")];
        assert!(is_missed(&listen, [4, 4]) && is_missed(&listen[1..], [4, 5]));
        assert!(!is_missed(&listen[1..], [4, 4]));
        assert!(!is_missed(&[("a", "MAINT"), ("BACKEND", "DOWN")], [4, 5]));
        assert!(!is_missed(&[("a", "DOWN"), ("b", "UP"), ("BACKEND", "UP")], [4, 5]));
    }
}
