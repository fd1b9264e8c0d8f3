//! Sees the attempts of clients to connect to a port that no one has open.
//!
//! A raw socket gets a copy of the packets that the firewall lets in. A filter in the kernel leaves only their IPv4 header.

use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Read},
    net::{Ipv4Addr, SocketAddr},
};

/// Its clients use UDP, although its servers also listen for TCP.
const DNS: u16 = 53;
const PACKETS_MAX: usize = 256;
const HEADER_BYTES: u8 = 20;

// See linux/bpf_common.h.
const LOAD_HEADER_LENGTH: u16 = 0xb1;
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
    /// A port has no socket if the agent lacks the right for one.
    sockets: BTreeMap<u16, Option<Socket>>,
    latest_clients: BTreeSet<Ipv4Addr>,
}

impl Attempts {
    pub(super) fn watch(&mut self, ports: &BTreeSet<u16>) {
        self.sockets.retain(|port, _| ports.contains(port));
        for &port in ports {
            self.sockets.entry(port).or_insert_with(|| {
                open(port).inspect_err(|error| tracing::info!(port, %error, "the clients of a closed port can't be seen")).ok()
            });
        }
    }

    /// The address of each attempt since the last call. A stranger only counts if it returns, unlike a scanner.
    pub(super) fn take(&mut self) -> Vec<SocketAddr> {
        let (earlier, mut all) = (std::mem::take(&mut self.latest_clients), Vec::new());
        for (port, socket) in &self.sockets {
            for [from, to] in socket.iter().flat_map(packets) {
                self.latest_clients.insert(from);
                let counts = from.is_private() || from.is_loopback() || earlier.contains(&from);
                all.extend(counts.then_some(SocketAddr::from((to, *port))));
            }
        }
        all
    }
}

/// The source and the destination of each packet that waits.
fn packets(mut socket: &Socket) -> impl Iterator<Item = [Ipv4Addr; 2]> {
    let mut header = vec![0; HEADER_BYTES.into()];
    (0..PACKETS_MAX).map_while(move |_| {
        socket.read_exact(&mut header).ok()?;
        Some(header.as_chunks::<4>().0.last_chunk::<2>()?.map(Ipv4Addr::from))
    })
}

fn open(port: u16) -> io::Result<Socket> {
    let (protocol, flags) =
        if port == DNS { (Protocol::UDP, 0) } else { (Protocol::TCP, SYN | ACK) };
    let socket = Socket::new(Domain::IPV4, Type::RAW.nonblocking(), Some(protocol))?;
    socket.attach_filter(&[
        SockFilter::new(LOAD_HEADER_LENGTH, 0, 0, 0),
        SockFilter::new(LOAD_TWO_BYTES, 0, 0, PORT_AT),
        SockFilter::new(JUMP_IF_EQUAL, 0, 4, port.into()),
        SockFilter::new(LOAD_BYTE, 0, 0, FLAGS_AT),
        SockFilter::new(AND, 0, 0, flags),
        SockFilter::new(JUMP_IF_EQUAL, 0, 1, flags & SYN),
        SockFilter::new(RETURN, 0, 0, HEADER_BYTES.into()),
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
        let servers = ["127.0.0.9:0"; 2].map(|address| TcpListener::bind(address).unwrap());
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
