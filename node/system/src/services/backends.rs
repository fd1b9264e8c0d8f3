//! Asks HAProxy for the backends that have no server left; see "show stat" in its management guide.

use super::members;
use crate::facts::{owner::Owner, processes};
use node_disk::blocking::run_blocking;
use protocol::text::of_raw_bytes;
use protocol_watch::DownBackend;
use rustix::fs::{Mode, OFlags, ResolveFlags, open, openat2};
use std::{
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
            let mut bytes = Vec::new();
            File::open(path).ok()?.take(FILE_BYTES_MAX).read_to_end(&mut bytes).ok()?;
            Some(of_raw_bytes(&bytes))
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

pub(super) fn down_in(table: &str) -> Vec<DownBackend> {
    let rows = Vec::from_iter(table.lines().filter_map(|line| {
        let mut cells = line.split(',');
        let (group, name, sessions) = (cells.next()?, cells.next()?, cells.nth(5)?);
        let (status, address) = (cells.nth(9)?, cells.nth(55).and_then(|it| it.parse().ok()));
        Some((group, name, sessions.parse::<u64>().ok()?, address, status))
    }));
    let down = rows.chunk_by(|one, other| one.0 == other.0).filter_map(|group| {
        let [servers @ .., (name, "BACKEND", sessions, _, "DOWN")] = group else { return None };
        // Otherwise, an operator has put them all into maintenance.
        let failed = Vec::from_iter(servers.iter().filter(|(.., it)| it.starts_with("DOWN")));
        (!failed.is_empty()).then(|| DownBackend {
            name: (*name).to_owned(),
            sessions: *sessions,
            has_frontend: servers[0].1 == "FRONTEND",
            servers: failed.iter().filter_map(|(.., address, _)| *address).collect(),
        })
    });
    down.collect()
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
    fn backend_is_down_if_its_last_server_has_failed() {
        let down = |rows: &[(&str, &str)]| {
            let row = |(server, status): &(&str, &str)| {
                format!("db,{server},0,0,0,0,,4,0,0,,0,,0,0,0,0,{status},1\n")
            };
            down_in(&String::from_iter(rows.iter().map(row)))
                .pop()
                .map(|it| (it.sessions, it.has_frontend))
        };
        let listen = [("FRONTEND", "OPEN"), ("a", "DOWN 1/2"), ("BACKEND", "DOWN")];
        assert_eq!([down(&listen), down(&listen[1..])], [Some((4, true)), Some((4, false))]);
        assert_eq!(down(&[("a", "MAINT"), ("BACKEND", "DOWN")]), None);
        assert_eq!(down(&[("a", "DOWN"), ("b", "UP"), ("BACKEND", "UP")]), None);
    }

    #[test]
    fn backend_has_the_addresses_of_its_failed_servers() {
        let row = |(server, status, address)| {
            format!("db,{server},0,0,0,0,,4,0,0,,0,,0,0,0,0,{status}{}{address},\n", ",".repeat(56))
        };
        let rows =
            [("a", "DOWN", "10.0.0.7:80"), ("b", "MAINT", "10.0.0.8:80"), ("BACKEND", "DOWN", "")];
        let found = down_in(&String::from_iter(rows.map(row))).remove(0);
        assert_eq!(found.servers, ["10.0.0.7:80".parse().unwrap()]);
    }
}
