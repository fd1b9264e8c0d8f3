//! Sees the attempts of clients to connect to a port that no one has open.
//!
//! A raw socket gets a copy of the packets that the firewall lets in. A filter in the kernel drops their content.

use nix::{
    cmsg_space,
    libc::in6_pktinfo,
    sys::socket::{ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt},
};
use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    os::fd::AsRawFd,
};

/// Its clients use UDP, although its servers also listen for TCP.
const DNS: u16 = 53;
const PACKETS_MAX: usize = 256;
/// The fixed header of IPv4, from which the kernel takes the source.
const KEPT_BYTES: u32 = 20;

// See linux/bpf_common.h.
const LOAD_HEADER_LENGTH: u16 = 0xb1;
const LOAD_NO_LENGTH: u16 = 0x01;
const LOAD_TWO_BYTES: u16 = 0x48;
const LOAD_BYTE: u16 = 0x50;
const AND: u16 = 0x54;
const JUMP_IF_EQUAL: u16 = 0x15;
const RETURN: u16 = 0x06;

// See RFC 9293. UDP has its port at the same place.
const PORT_AT: u32 = 2;
const FLAGS_AT: u32 = 13;
const SYN: u32 = 0x02;
const ACK: u32 = 0x10;

#[derive(Debug, Default)]
pub(super) struct Attempts {
    /// One for each version of IP that the host has, if the agent has the right.
    sockets: BTreeMap<u16, Vec<Socket>>,
    latest_clients: BTreeSet<IpAddr>,
}

impl Attempts {
    pub(super) fn watch(&mut self, ports: &BTreeSet<u16>) {
        self.sockets.retain(|port, _| ports.contains(port));
        for &port in ports {
            self.sockets.entry(port).or_insert_with(|| {
                let opened = [Domain::IPV4, Domain::IPV6].into_iter().filter_map(|domain| {
                    open(domain, port).inspect_err(|error| tracing::info!(port, ?domain, %error, "the clients of a closed port can't be seen")).ok()
                });
                opened.collect()
            });
        }
    }

    /// The address of each attempt since the last call. A stranger only counts if it returns, unlike a scanner.
    pub(super) fn take(&mut self) -> Vec<SocketAddr> {
        let (earlier, mut all) = (std::mem::take(&mut self.latest_clients), Vec::new());
        for (port, socket) in &self.sockets {
            for [from, to] in socket.iter().flat_map(packets) {
                self.latest_clients.insert(from);
                let counts = is_local(from) || earlier.contains(&from);
                all.extend(counts.then_some(SocketAddr::from((to, *port))));
            }
        }
        all
    }
}

const fn is_local(client: IpAddr) -> bool {
    match client {
        IpAddr::V4(it) => it.is_loopback() || it.is_private(),
        IpAddr::V6(it) => it.is_loopback() || it.is_unique_local(),
    }
}

/// The source and the destination of each packet that waits.
fn packets(socket: &Socket) -> impl Iterator<Item = [IpAddr; 2]> {
    let mut control = cmsg_space!(in6_pktinfo);
    (0..PACKETS_MAX).map_while(move |_| {
        let (socket, flags) = (socket.as_raw_fd(), MsgFlags::empty());
        let packet = recvmsg::<SockaddrStorage>(socket, &mut [], Some(&mut control), flags).ok()?;
        let from = packet.address?;
        let info = packet.cmsgs().ok()?.next()?;
        if let ControlMessageOwned::Ipv4PacketInfo(to) = info {
            let to = Ipv4Addr::from(to.ipi_addr.s_addr.to_ne_bytes());
            return Some([from.as_sockaddr_in()?.ip().into(), to.into()]);
        }
        let ControlMessageOwned::Ipv6PacketInfo(to) = info else { return None };
        Some([from.as_sockaddr_in6()?.ip().into(), to.ipi6_addr.s6_addr.into()])
    })
}

fn open(domain: Domain, port: u16) -> io::Result<Socket> {
    let (protocol, flags) =
        if port == DNS { (Protocol::UDP, 0) } else { (Protocol::TCP, SYN | ACK) };
    let socket = Socket::new(domain, Type::RAW.nonblocking(), Some(protocol))?;
    // With IPv6, a packet comes without its IP header.
    let skip_header = if domain == Domain::IPV4 {
        setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?;
        LOAD_HEADER_LENGTH
    } else {
        setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?;
        LOAD_NO_LENGTH
    };
    socket.attach_filter(&[
        SockFilter::new(skip_header, 0, 0, 0),
        SockFilter::new(LOAD_TWO_BYTES, 0, 0, PORT_AT),
        SockFilter::new(JUMP_IF_EQUAL, 0, 4, port.into()),
        SockFilter::new(LOAD_BYTE, 0, 0, FLAGS_AT),
        SockFilter::new(AND, 0, 0, flags),
        SockFilter::new(JUMP_IF_EQUAL, 0, 1, flags & SYN),
        SockFilter::new(RETURN, 0, 0, KEPT_BYTES),
        SockFilter::new(RETURN, 0, 0, 0),
    ])?;
    // These have come before the filter.
    packets(&socket).for_each(drop);
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    #[ignore = "needs root"]
    fn each_connection_to_the_port_is_seen_once() {
        for address in ["127.0.0.9:0", "[::1]:0"] {
            let servers = [address; 2].map(|address| TcpListener::bind(address).unwrap());
            let [own, other] = servers.each_ref().map(|it| it.local_addr().unwrap());
            let mut attempts = Attempts::default();
            attempts.watch(&[own.port()].into());
            drop([own, other, own].map(|address| TcpStream::connect(address).unwrap()));
            assert_eq!(
                Vec::from_iter(attempts.take().into_iter().filter(|it| it.ip() == own.ip())),
                [own, own]
            );
        }
    }
}
