//! Finds the sockets on which a unit accepts connections.

use super::{
    held_sockets::{HeldSockets, KEPT_MAX},
    members, uptime,
};
use crate::{
    HostError, HostResult,
    facts::{Facts, sockets},
    managers::systemd::UnitState,
};
use nix::ifaddrs::getifaddrs;
use node_disk::blocking::run_blocking;
use parking_lot::Mutex;
use protocol::document::spec::EachSpec;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::Path,
    time::Duration,
};

/// A server opens its sockets before it starts its workers.
pub const PROCESSES_MAX: usize = 16;

/// Where the processes of a service accept connections.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listeners {
    pub tcp: BTreeSet<SocketAddr>,
    pub unix: BTreeSet<String>,
}

#[derive(Debug, Default)]
pub struct UnitSockets {
    /// Each with the number of connections that it has not accepted yet.
    pub tcp: BTreeMap<SocketAddr, u32>,
    pub unix: BTreeSet<String>,
    /// A signal has suspended its oldest process.
    pub is_suspended: bool,
}

impl UnitSockets {
    pub async fn read(facts: &Facts, unit: &UnitState, with_unix: bool) -> HostResult<Self> {
        let (proc, group) = (facts.places().proc.clone(), unit.control_group.clone());
        let all = facts.shared::<Mutex<BTreeMap<(String, bool), HeldSockets>>>();
        // A server that has just started or reloaded may still pass its sockets on.
        let kept = KEPT_MAX.min(uptime().saturating_sub(unit.state_change) / 3);
        let read = move || {
            let (pids, key) = (oldest_members(&proc, &group), (group, with_unix));
            let mut held = all.lock().remove(&key).unwrap_or_default();
            let found = Self::among(&mut held, kept, &proc, &pids, with_unix);
            let mut all = all.lock();
            all.retain(|_, other| other.is_newer_than(KEPT_MAX));
            all.insert(key, held);
            found
        };
        run_blocking(read).await.map_err(HostError::from)
    }

    pub fn of(proc: &Path, pids: &[i32], with_unix: bool) -> Self {
        Self::among(&mut HeldSockets::default(), Duration::ZERO, proc, pids, with_unix)
    }

    fn among(
        held: &mut HeldSockets,
        kept: Duration,
        proc: &Path,
        pids: &[i32],
        with_unix: bool,
    ) -> Self {
        let listening = sockets::listeners(proc);
        let paths = if with_unix { sockets::bound_paths(proc) } else { BTreeMap::new() };
        let inodes = listening.iter().map(|(one, _)| one.inode).chain(paths.keys().copied());
        held.update(proc, pids, inodes.collect(), kept);
        let (held, mut found) = (&held.inodes, Self::default());
        for (socket, waiting) in listening.into_iter().filter(|(one, _)| held.contains(&one.inode))
        {
            *found.tcp.entry(socket.local).or_default() += waiting;
        }
        let own = paths.iter().filter(|(inode, _)| held.contains(inode));
        found.unix = own.filter_map(|(_, path)| sockets::real_path(path)).collect();
        let is_suspended = |pid: &i32| members::text(proc, *pid, "status").contains("State:\tT");
        Self { is_suspended: pids.first().is_some_and(is_suspended), ..found }
    }

    /// What `tcp = "*"` stands for.
    pub fn address_for(&self, each: &EachSpec) -> Option<BoundAddress> {
        let tcp = self.tcp.keys().copied().filter(|address| is_local(address.ip())).collect();
        BoundAddress::choose(
            &each.sockets,
            &each.ports,
            &Listeners { tcp, unix: self.unix.clone() },
        )
    }

    /// Where to connect to reach this port. With `wanted`, it must be that address.
    pub(crate) fn local_address(&self, wanted: Option<IpAddr>, port: u16) -> Option<SocketAddr> {
        let reach = |socket: &SocketAddr| match (socket.ip(), wanted) {
            (own, Some(wanted)) => (own.is_unspecified() || own == wanted).then_some(wanted),
            (IpAddr::V4(Ipv4Addr::UNSPECIFIED), None) => Some(Ipv4Addr::LOCALHOST.into()),
            (IpAddr::V6(Ipv6Addr::UNSPECIFIED), None) => Some(Ipv6Addr::LOCALHOST.into()),
            (own, None) => Some(own),
        };
        let fitting = self.tcp.keys().filter(|socket| socket.port() == port).filter_map(reach);
        fitting.into_iter().find(|ip| is_local(*ip)).map(|ip| SocketAddr::new(ip, port))
    }
}

/// The processes of a unit, oldest first.
pub fn oldest_members(proc: &Path, group: &str) -> Vec<i32> {
    let mut pids = members::in_cgroup(group);
    // The start time is field 22. The name before it can contain spaces.
    let started = |pid: &i32| -> Option<u64> {
        members::text(proc, *pid, "stat").rsplit_once(") ")?.1.split(' ').nth(19)?.parse().ok()
    };
    pids.sort_by_cached_key(|pid| (started(pid).unwrap_or(u64::MAX), *pid));
    pids.truncate(PROCESSES_MAX);
    pids
}

/// A server can listen on a floating address that another host has now.
fn is_local(ip: IpAddr) -> bool {
    let ip = ip.to_canonical();
    let own = || getifaddrs().into_iter().flatten().filter_map(|interface| interface.address);
    ip.is_unspecified()
        || ip.is_loopback()
        || own().any(|own| {
            let v4 = own.as_sockaddr_in().map(|own| IpAddr::from(own.ip()));
            v4.or(own.as_sockaddr_in6().map(|own| own.ip().into())) == Some(ip)
        })
}

/// The socket of a service that a recipe asks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BoundAddress {
    Unix(String),
    Tcp { ip: String, port: u16 },
}

impl BoundAddress {
    /// A Unix socket comes first, then the usual ports in their order, then the lowest port.
    pub fn choose(sockets: &[String], ports: &[u16], listeners: &Listeners) -> Option<Self> {
        use protocol::document::spec::items::wildcard_fits;
        let fits = |path: &&String| sockets.iter().any(|pattern| wildcard_fits(pattern, path));
        if let Some(path) = listeners.unix.iter().find(fits) {
            return Some(Self::Unix(path.clone()));
        }
        let rank = |address: &&SocketAddr| {
            let usual = ports.iter().position(|port| *port == address.port());
            let is_local = address.ip().is_unspecified() || address.ip().is_loopback();
            (usual.unwrap_or(usize::MAX), address.port(), !is_local, address.is_ipv6())
        };
        let best = listeners.tcp.iter().min_by_key(rank).filter(|_| !ports.is_empty())?;
        let ip = match best.ip() {
            ip if ip.is_unspecified() && ip.is_ipv4() => "127.0.0.1".to_owned(),
            // It may accept IPv4 too, and the host may have no IPv6.
            ip if ip.is_unspecified() => "localhost".to_owned(),
            ip => ip.to_canonical().to_string(),
        };
        Some(Self::Tcp { ip, port: best.port() })
    }

    /// The address as `tcp` takes it, and its parts.
    pub fn values(&self) -> BTreeMap<&'static str, String> {
        match self {
            Self::Unix(path) => [("address", format!("unix://{path}"))].into(),
            Self::Tcp { ip, port } => {
                let host = if ip.contains(':') { format!("[{ip}]") } else { ip.clone() };
                [
                    ("address", format!("{host}:{port}")),
                    ("ip", ip.clone()),
                    ("port", port.to_string()),
                ]
                .into()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn socket_of_a_process_is_found_with_its_queue() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let _waiting = [TcpStream::connect(address).unwrap(), TcpStream::connect(address).unwrap()];
        let look = |_| {
            UnitSockets::of(Path::new("/proc"), &[std::process::id().try_into().unwrap()], false)
        };
        // The kernel can skip an entry while other sockets open and close.
        let found = (0..100).map(look).find(|it| it.tcp.contains_key(&address)).unwrap();
        assert_eq!((found.tcp.get(&address), found.is_suspended), (Some(&2), false));
    }

    #[test]
    fn address_that_another_host_has_is_never_asked() {
        let tcp = ["192.0.2.100:80", "0.0.0.0:443"].map(|address| (address.parse().unwrap(), 0));
        let sockets = UnitSockets { tcp: tcp.into(), ..UnitSockets::default() };
        assert_eq!(sockets.local_address(None, 80), None);
        assert_eq!(sockets.local_address("192.0.2.100".parse().ok(), 443), None);
        assert_eq!(sockets.local_address(None, 443), "127.0.0.1:443".parse().ok());
    }
}
