//! The addresses of this machine, and sockets for both of their families.

use nix::{ifaddrs::getifaddrs, net::if_::InterfaceFlags};
use socket2::{Domain, Socket, Type};
use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    path::Path,
};

/// Whether it can stand for one other machine, without the name of an interface.
pub(crate) fn is_routable(ip: IpAddr) -> bool {
    let is_link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local() || ip.is_broadcast(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    !(is_link_local || ip.is_loopback() || ip.is_unspecified() || ip.is_multicast())
}

/// Where other machines may reach a socket at `listen`. The first address of each interface and family comes
/// first. Bridges come last, because most of them only lead to containers.
pub fn own_addresses(listen: SocketAddr) -> Vec<SocketAddr> {
    if !listen.ip().is_unspecified() {
        return vec![listen];
    }
    let all = getifaddrs().inspect_err(|error| tracing::debug!(%error, "no addresses were read"));
    let running =
        all.into_iter().flatten().filter(|it| it.flags.contains(InterfaceFlags::IFF_RUNNING));
    let mut seen = std::collections::BTreeSet::new();
    let ranked = running.filter_map(|interface| {
        let (address, name) = (interface.address?, interface.interface_name);
        let v6 = || Some(address.as_sockaddr_in6().filter(|_| listen.is_ipv6())?.ip().into());
        let ip = address.as_sockaddr_in().map(|it| IpAddr::from(it.ip())).or_else(v6);
        let ip = ip.filter(|ip| is_routable(*ip))?;
        let is_bridge = Path::new("/sys/class/net").join(&name).join("bridge").exists();
        Some(((is_bridge, !seen.insert((name, ip.is_ipv6()))), ip))
    });
    let mut ranked = Vec::from_iter(ranked);
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, ip)| SocketAddr::new(ip, listen.port())).collect()
}

/// `[::]` stands for both families, whatever the default of the system is, and also without IPv6 in the kernel.
pub(crate) fn bind(listen: SocketAddr) -> io::Result<UdpSocket> {
    if listen.ip() != Ipv6Addr::UNSPECIFIED {
        return UdpSocket::bind(listen);
    }
    match Socket::new(Domain::IPV6, Type::DGRAM, None) {
        Err(error) if error.raw_os_error() == Some(nix::libc::EAFNOSUPPORT) => {
            UdpSocket::bind((Ipv4Addr::UNSPECIFIED, listen.port()))
        }
        socket => {
            let socket = socket?;
            socket.set_only_v6(false)?;
            socket.bind(&listen.into())?;
            Ok(socket.into())
        }
    }
}

/// A socket for both families shows an IPv4 caller with an IPv6 address.
pub(crate) const fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}
