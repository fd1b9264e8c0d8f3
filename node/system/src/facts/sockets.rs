//! Reads the TCP and UDP sockets from `/proc`.
//!
//! `net/unix` is parsed here, because procfs leaves out the flag of a listening socket.

use super::socket_diagnostics::STATES;
use crate::HostResult;
use procfs_core::{
    ExplicitSystemInfo, FromBufReadSI,
    net::{TcpNetEntries, TcpNetEntry},
};
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    fs,
    io::{self, BufRead, Read},
    net::SocketAddr,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};

/// Further sockets are left out, because a plugin could not handle them all.
pub(crate) const SOCKETS_MAX: usize = 50_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Socket {
    /// `tcp` or `udp`.
    pub protocol: &'static str,
    pub local: SocketAddr,
    /// All zeros if there is no remote side.
    pub remote: SocketAddr,
    /// `listen`, `established` and so on; `open` for UDP.
    pub state: &'static str,
    pub uid: u32,
    /// Connects the socket with its processes.
    #[serde(skip)]
    pub inode: u64,
}

/// Reads all sockets of the host's network namespace.
pub fn read(proc: &Path) -> HostResult<Vec<Socket>> {
    // The kernel's tables are slow for many connections, but also show other network namespaces.
    let asked = (proc == Path::new("/proc"))
        .then(super::socket_diagnostics::tcp_sockets)
        .and_then(Result::ok);
    let tables = [("tcp", "tcp"), ("tcp6", "tcp"), ("udp", "udp"), ("udp6", "udp")];
    let (has_tcp, mut sockets) = (asked.is_some(), asked.unwrap_or_default());
    for (file, protocol) in tables.into_iter().filter(|it| !has_tcp || it.1 != "tcp") {
        // Without IPv6, the kernel has no such file.
        let text = fs::read_to_string(proc.join("net").join(file)).unwrap_or_default();
        let lines = text.lines().skip(1);
        sockets.extend(lines.filter_map(entry).map(|entry| socket(protocol, &entry)));
    }
    sockets.truncate(SOCKETS_MAX);
    Ok(sockets)
}

/// The TCP sockets of the network of this thread.
pub fn connections() -> HostResult<Vec<Socket>> {
    Ok(super::socket_diagnostics::tcp_sockets()
        .map_err(|error| format!("the connections are not known: {error}"))?)
}

/// Finds one TCP connection in the kernel's table, which takes milliseconds to read.
pub fn in_table(local: SocketAddr, remote: SocketAddr) -> Option<Socket> {
    let table =
        fs::read_to_string(if local.is_ipv4() { "/proc/net/tcp" } else { "/proc/net/tcp6" });
    let is_wanted = |it: &TcpNetEntry| (it.local_address, it.remote_address) == (local, remote);
    table.ok()?.lines().filter_map(entry).find(is_wanted).map(|entry| socket("tcp", &entry))
}

/// Maps the inode of each socket to its processes, `PID/NAME`, as far as this user may see them.
pub fn holders(proc: &Path) -> BTreeMap<u64, String> {
    let mut holders: BTreeMap<u64, String> = BTreeMap::new();
    for process in super::processes::list(proc).unwrap_or_default() {
        let name = format!("{}/{}", process.pid, process.name);
        // The process belongs to another user, or has ended.
        let Ok(files) = fs::read_dir(proc.join(process.pid.to_string()).join("fd")) else {
            continue;
        };
        for target in files.flatten().filter_map(|file| fs::read_link(file.path()).ok()) {
            let Some(inode) = inode_of(&target) else { continue };
            let held = holders.entry(inode).or_default();
            if !held.split(' ').any(|known| known == name) {
                *held = format!("{held} {name}").trim_start().to_owned();
            }
        }
    }
    holders
}

/// The inodes of the sockets that accept connections to an address of this host.
pub(crate) fn listening_on(proc: &Path, address: SocketAddr) -> Vec<u64> {
    let fits = |one: &Socket| {
        one.local.port() == address.port()
            && (one.local.ip().is_unspecified() || one.local.ip().to_canonical() == address.ip())
    };
    listeners(proc).into_iter().filter(|(one, _)| fits(one)).map(|(one, _)| one.inode).collect()
}

/// The TCP sockets that listen, each with the number of connections that it has not accepted yet.
pub fn listeners(proc: &Path) -> Vec<(Socket, u32)> {
    // Any other path may show another network namespace. A kernel can also lack this interface.
    if proc == Path::new("/proc")
        && let Ok(all) = super::socket_diagnostics::listeners()
    {
        return all;
    }
    let with_queue =
        |line: String| entry(&line).map(|entry| (socket("tcp", &entry), entry.rx_queue));
    let listening = |file| {
        let lines = fs::File::open(proc.join("net").join(file))
            .into_iter()
            .flat_map(|file| io::BufReader::new(file).lines());
        // The kernel lists them first, and the rest can be long.
        let sockets = lines.map_while(Result::ok).skip(1).filter_map(with_queue);
        sockets.take_while(|(one, _)| one.state == "listen")
    };
    ["tcp", "tcp6"].into_iter().flat_map(listening).collect()
}

/// The TCP connections of some processes.
#[derive(Debug, Default)]
pub struct Connections {
    /// Those that they have opened: to other hosts, and to ports of this one.
    pub servers: BTreeSet<SocketAddr>,
    pub local_ports: BTreeSet<u16>,
    /// The number of those on their own ports.
    pub accepted: usize,
}

impl Connections {
    pub fn of(proc: &Path, pids: &[i32]) -> Self {
        let (held, mut found) =
            (BTreeSet::from_iter(pids.iter().flat_map(|pid| held_by(proc, *pid))), Self::default());
        let all = if held.is_empty() { Vec::new() } else { read(proc).unwrap_or_default() };
        let listening = all.iter().filter(|one| one.state == "listen");
        let accepting =
            BTreeMap::from_iter(listening.map(|one| (one.local.port(), held.contains(&one.inode))));
        for one in all.iter().filter(|one| one.state == "established") {
            let remote = SocketAddr::new(one.remote.ip().to_canonical(), one.remote.port());
            match accepting.get(&one.local.port()) {
                Some(is_own) => found.accepted += usize::from(*is_own),
                None if !held.contains(&one.inode) => {}
                None if remote.ip().is_loopback() || one.remote.ip() == one.local.ip() => {
                    found.local_ports.extend([remote.port()])
                }
                None => found.servers.extend([remote]),
            }
        }
        found
    }
}

/// The inodes of the Unix sockets with this path.
pub fn bound_to(proc: &Path, path: &Path) -> Vec<u64> {
    let real = fs::canonicalize(path).ok();
    let is_same = |one: &UnixSocket| {
        let bound = renamed(&one.path);
        bound.file_name() == path.file_name() && fs::canonicalize(bound).ok() == real
    };
    unix_sockets(proc).into_iter().filter(is_same).map(|one| one.inode).collect()
}

/// The Unix sockets with a path that accept connections, by their inodes.
pub fn listening_paths(proc: &Path) -> BTreeMap<u64, String> {
    bound_paths(proc)
        .into_iter()
        .filter_map(|(inode, path)| Some((inode, real_path(&path)?)))
        .collect()
}

/// Where the socket that was bound to this path is now. `/var/run` is a link to `/run`.
pub(crate) fn real_path(path: &str) -> Option<String> {
    fs::canonicalize(renamed(Path::new(path))).ok()?.into_os_string().into_string().ok()
}

/// By the inode of each listening socket: its TCP address, and the connections that it has not accepted yet.
pub(crate) type Queues = BTreeMap<u64, (Option<SocketAddr>, u32)>;

/// Unix sockets are missing for another network namespace, and on a kernel without `unix_diag`.
pub fn queues(proc: &Path) -> Queues {
    let tcp =
        listeners(proc).into_iter().map(|(one, waiting)| (one.inode, (Some(one.local), waiting)));
    let unix = (proc == Path::new("/proc")).then(super::socket_diagnostics::unix_listeners);
    tcp.chain(unix.into_iter().flatten().flatten().map(|(inode, waiting)| (inode, (None, waiting))))
        .collect()
}

/// Like [`listening_paths`], with the path that each socket had at first.
pub(crate) fn bound_paths(proc: &Path) -> BTreeMap<u64, String> {
    let all = unix_sockets(proc).into_iter().filter(|one| one.listens && one.path.is_absolute());
    all.map(|one| (one.inode, one.path.to_string_lossy().into_owned())).collect()
}

/// The inodes of the Unix sockets that have a path.
pub(crate) fn with_path(proc: &Path) -> Vec<u64> {
    unix_sockets(proc).into_iter().map(|one| one.inode).collect()
}

struct UnixSocket {
    inode: u64,
    listens: bool,
    /// An abstract name begins with `@`.
    path: PathBuf,
}

/// The Unix sockets that are bound. The path is the rest of a line, and may have spaces.
fn unix_sockets(proc: &Path) -> Vec<UnixSocket> {
    const ACCEPTS: &[u8] = b"00010000";
    let table = fs::read(proc.join("net/unix")).unwrap_or_default();
    let bound = |mut rest: &[u8]| {
        let mut fields = [b"".as_slice(); 7];
        for field in &mut fields {
            let mut parts = rest.trim_ascii_start().splitn(2, |byte| *byte == b' ');
            (*field, rest) = (parts.next()?, parts.next()?);
        }
        let [_, _, _, flags, _, _, inode] = fields;
        let inode = str::from_utf8(inode).ok()?.parse().ok()?;
        Some(UnixSocket { inode, listens: flags == ACCEPTS, path: OsStr::from_bytes(rest).into() })
    };
    table.split(|byte| *byte == b'\n').filter_map(bound).collect()
}

/// Whether a process has a socket that is bound to an address or a path.
pub fn has_address(proc: &Path, pid: i32) -> bool {
    let mut inodes = with_path(proc);
    inodes.extend(read(proc).unwrap_or_default().iter().map(|one| one.inode));
    is_held_by(proc, pid, &inodes)
}

/// The inodes of the sockets that a process has open.
pub fn held_by(proc: &Path, pid: i32) -> impl Iterator<Item = u64> {
    descriptors(proc, pid).filter_map(|it| inode_at(&it))
}

/// A server opens its sockets early, and may have many thousands of connections.
fn descriptors(proc: &Path, pid: i32) -> impl Iterator<Item = PathBuf> + use<> {
    let files = fs::read_dir(proc.join(format!("{pid}/fd"))).into_iter().flatten().flatten();
    files.take(1_024).map(|it| it.path())
}

pub(crate) fn descriptor_of(proc: &Path, pid: i32, inode: u64) -> Option<PathBuf> {
    descriptors(proc, pid).find(|it| inode_at(it) == Some(inode))
}

pub(crate) fn inode_at(descriptor: &Path) -> Option<u64> {
    inode_of(&fs::read_link(descriptor).ok()?)
}

/// `None` if this target of a file descriptor is no socket.
pub fn inode_of(target: &Path) -> Option<u64> {
    target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

/// HAProxy binds `NAME.PID.tmp`, and renames it.
fn renamed(path: &Path) -> PathBuf {
    let with_pid = path.with_extension("");
    let is_temporary = path.extension() == Some("tmp".as_ref()) && with_pid.extension().is_some();
    if is_temporary { with_pid.with_extension("") } else { path.to_owned() }
}

/// Whether a process has one of these sockets open.
pub fn is_held_by(proc: &Path, pid: i32, inodes: &[u64]) -> bool {
    held_by(proc, pid).any(|inode| inodes.contains(&inode))
}

/// Parses one line of a TCP or UDP table. Given a whole table, procfs stops at the first bad line.
fn entry(line: &str) -> Option<TcpNetEntry> {
    // Only the byte order matters for sockets.
    let system = ExplicitSystemInfo {
        boot_time_secs: 0,
        ticks_per_second: 0,
        page_size: 0,
        is_little_endian: cfg!(target_endian = "little"),
    };
    let heading = b"\n".as_slice();
    TcpNetEntries::from_buf_read(heading.chain(line.as_bytes()), &system).ok()?.0.pop()
}

fn socket(protocol: &'static str, entry: &TcpNetEntry) -> Socket {
    let state = STATES.get(usize::from(entry.state.to_u8())).unwrap_or(&STATES[0]);
    Socket {
        protocol,
        local: entry.local_address,
        remote: entry.remote_address,
        state: if protocol == "udp" { "open" } else { state },
        uid: entry.uid,
        inode: entry.inode,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;

    #[test]
    fn path_of_a_unix_socket_may_have_any_name() {
        let (folder, proc) = (tempfile::tempdir().unwrap(), Path::new("/proc/self"));
        let names: [(&[u8], &[u8]); 3] =
            [(b"my  app", b"my  app"), (b"f\xfcr", b"f\xfcr"), (b"a.sock.12.tmp", b"a.sock")];
        for (first, last) in names {
            let [first, last] = [first, last].map(|it| folder.path().join(OsStr::from_bytes(it)));
            let _listener = UnixListener::bind(&first).unwrap();
            fs::rename(&first, &last).unwrap();
            // The table can miss a socket while other tests close theirs.
            assert!((0..100).any(|_| !bound_to(proc, &last).is_empty()), "{last:?}");
            let is_listed = || bound_paths(proc).values().any(|it| *it == first.to_string_lossy());
            assert!((0..100).any(|_| is_listed()), "{first:?}");
        }
    }
}
