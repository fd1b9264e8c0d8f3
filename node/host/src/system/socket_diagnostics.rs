//! Asks the kernel for its sockets, as `ss` does. Reading `/proc/net/tcp` instead walks the
//! table of all connections, which takes milliseconds even if it is empty.

use super::sockets::Socket;
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink, recv, send, socket_with,
};
use std::{
    io,
    net::{IpAddr, SocketAddr},
};

// See linux/netlink.h and linux/inet_diag.h.
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLMSG_DONE: u16 = 3;
const NLM_F_REQUEST_DUMP: u16 = 0x301;
const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const IPPROTO_TCP: u8 = 6;
const TCP_LISTEN: u32 = 10;
const HEADER_BYTES: usize = 16;

// The offsets in `inet_diag_msg`.
const PORT_AT: usize = 4;
const ADDRESS_AT: usize = 8;
const QUEUE_AT: usize = 56;
const UID_AT: usize = 64;
const INODE_AT: usize = 68;
const REMOTE_PORT_AT: usize = 6;
const REMOTE_AT: usize = 24;
const ATTRIBUTES_AT: usize = 72;

// The attribute with a `tcp_info`, and the offsets in it. See linux/tcp.h.
const INET_DIAG_INFO: u16 = 2;
const SINCE_SENT_AT: usize = 44;
const SINCE_RECEIVED_AT: usize = 52;
const BYTES_ACKED_AT: usize = 120;
const BYTES_RECEIVED_AT: usize = 128;
const TCP_ESTABLISHED: u8 = 1;
const TCP_SYN_SENT: u8 = 2;
/// By their numbers in the kernel.
pub(super) const STATES: [&str; 12] = [
    "unknown",
    "established",
    "syn_sent",
    "syn_received",
    "fin_wait_1",
    "fin_wait_2",
    "time_wait",
    "closed",
    "close_wait",
    "last_ack",
    "listen",
    "closing",
];

// See linux/unix_diag.h. The length of the queue is the first attribute.
const AF_UNIX: u8 = 1;
const UDIAG_SHOW_RQLEN: u32 = 0x10;
const UNIX_INODE_AT: usize = 4;
const UNIX_QUEUE_AT: usize = 20;

/// The kernel sends no larger packet.
const PACKET_BYTES_MAX: usize = 32 << 10;

/// Each socket has the number of connections that it has not accepted yet.
pub(super) fn listeners() -> io::Result<Vec<(Socket, u32)>> {
    dump(
        &[AF_INET, AF_INET6]
            .map(|family| request([family, IPPROTO_TCP, 0], 1 << TCP_LISTEN, &[0; 48])),
        socket_in,
    )
}

/// The TCP sockets in any state.
pub(super) fn tcp_sockets() -> io::Result<Vec<Socket>> {
    let states = (1 << STATES.len()) - 1;
    let ask = |family| request([family, IPPROTO_TCP, 0], states, &[0; 48]);
    dump(&[AF_INET, AF_INET6].map(ask), |body| Some(socket_in(body)?.0))
}

/// The queues of the Unix sockets that listen, by their inodes.
pub(super) fn unix_listeners() -> io::Result<Vec<(u64, u32)>> {
    let rest = [0, UDIAG_SHOW_RQLEN, 0, 0].map(u32::to_ne_bytes).concat();
    dump(&[request([AF_UNIX, 0, 0], 1 << TCP_LISTEN, &rest)], |body| {
        let number = |at| bytes_at(body, at).map(u32::from_ne_bytes);
        Some((number(UNIX_INODE_AT)?.into(), number(UNIX_QUEUE_AT)?))
    })
}

/// The latest data on a TCP connection. The times are milliseconds, and begin with the connection.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Traffic {
    pub(crate) since_sent: u32,
    pub(crate) since_received: u32,
    /// It still connects, or was the last to send.
    pub(crate) is_unanswered: bool,
}

/// The TCP connections that are open, or still connect.
pub(crate) fn traffic() -> io::Result<Vec<(Socket, Traffic)>> {
    let states = 1 << TCP_ESTABLISHED | 1 << TCP_SYN_SENT;
    let ask = |family| request([family, IPPROTO_TCP, 1 << (INET_DIAG_INFO - 1)], states, &[0; 48]);
    let all = dump(&[AF_INET, AF_INET6].map(ask), |body| {
        Some(socket_in(body).map(|(socket, _)| socket).zip(traffic_in(body)))
    })?;
    Ok(all.into_iter().flatten().collect())
}

/// The TCP connections that still connect, or that were the last to send, at least so many milliseconds ago.
pub(crate) fn unanswered(millis_min: u32) -> io::Result<Vec<Socket>> {
    let all =
        traffic()?.into_iter().filter(|(_, it)| it.is_unanswered && it.since_sent >= millis_min);
    Ok(all.map(|(socket, _)| socket).collect())
}

fn traffic_in(body: &[u8]) -> Option<Traffic> {
    if *body.get(1)? == TCP_SYN_SENT {
        return Some(Traffic {
            since_sent: u32::MAX,
            since_received: u32::MAX,
            is_unanswered: true,
        });
    }
    let mut rest = body.get(ATTRIBUTES_AT..)?;
    while u16::from_ne_bytes(bytes_at(rest, 2)?) != INET_DIAG_INFO {
        rest = rest.get(
            usize::from(u16::from_ne_bytes(bytes_at(rest, 0)?)).max(4).next_multiple_of(4)..,
        )?;
    }
    let info = rest.get(4..)?;
    let [sent, received] =
        [SINCE_SENT_AT, SINCE_RECEIVED_AT].map(|at| bytes_at(info, at).map(u32::from_ne_bytes));
    let [acked, got] =
        [BYTES_ACKED_AT, BYTES_RECEIVED_AT].map(|at| bytes_at(info, at).map(u64::from_ne_bytes));
    // Both times begin with the connection, whose SYN counts as a byte.
    let is_unanswered = sent < received || (got == Some(0) && acked > Some(1));
    Some(Traffic { since_sent: sent?, since_received: received?, is_unanswered })
}

fn dump<T>(requests: &[Vec<u8>], read: fn(&[u8]) -> Option<T>) -> io::Result<Vec<T>> {
    let socket = socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        Some(netlink::SOCK_DIAG),
    )?;
    let (mut all, mut packet) = (Vec::new(), vec![0; PACKET_BYTES_MAX]);
    for request in requests {
        send(&socket, request, SendFlags::empty())?;
        loop {
            // The kernel writes each packet before a call returns, so there is nothing to wait for.
            let (length, _) = recv(&socket, &mut packet[..], RecvFlags::DONTWAIT)?;
            if add_sockets(&packet[..length], read, &mut all).ok_or(io::ErrorKind::Unsupported)? {
                break;
            }
        }
    }
    Ok(all)
}

fn request([family, protocol, extensions]: [u8; 3], states: u32, rest: &[u8]) -> Vec<u8> {
    let length = u32::try_from(HEADER_BYTES + 8 + rest.len()).unwrap_or(u32::MAX);
    let parts: [&[u8]; 7] = [
        &length.to_ne_bytes(),
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST_DUMP.to_ne_bytes(),
        &[0; 8],
        &[family, protocol, extensions, 0],
        &states.to_ne_bytes(),
        rest,
    ];
    parts.concat()
}

fn bytes_at<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

/// Returns whether this was the last packet, or `None` for an error.
fn add_sockets<T>(
    mut packet: &[u8],
    read: fn(&[u8]) -> Option<T>,
    all: &mut Vec<T>,
) -> Option<bool> {
    while !packet.is_empty() {
        let length = usize::try_from(u32::from_ne_bytes(bytes_at(packet, 0)?)).ok()?;
        let body = packet.get(HEADER_BYTES..length)?;
        match u16::from_ne_bytes(bytes_at(packet, 4)?) {
            SOCK_DIAG_BY_FAMILY => all.push(read(body)?),
            NLMSG_DONE if bytes_at(body, 0)? == [0; 4] => return Some(true),
            _ => return None,
        }
        packet = packet.get(length.next_multiple_of(4)..).unwrap_or_default();
    }
    Some(false)
}

fn socket_in(body: &[u8]) -> Option<(Socket, u32)> {
    let number = |at| bytes_at(body, at).map(u32::from_ne_bytes);
    let address = |ip_at, port_at| {
        let ip: IpAddr = match *body.first()? {
            AF_INET => bytes_at::<4>(body, ip_at)?.into(),
            _ => bytes_at::<16>(body, ip_at)?.into(),
        };
        Some(SocketAddr::new(ip, u16::from_be_bytes(bytes_at(body, port_at)?)))
    };
    let socket = Socket {
        protocol: "tcp",
        local: address(ADDRESS_AT, PORT_AT)?,
        remote: address(REMOTE_AT, REMOTE_PORT_AT)?,
        state: STATES.get(usize::from(*body.get(1)?)).unwrap_or(&STATES[0]),
        uid: number(UID_AT)?,
        inode: number(INODE_AT)?.into(),
    };
    Some((socket, number(QUEUE_AT)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        net::{TcpListener, TcpStream},
        path::Path,
    };

    #[test]
    fn connection_is_unanswered_from_its_request_to_the_answer() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(server.local_addr().unwrap()).unwrap();
        let (accepted, address) = server.accept().unwrap();
        let becomes = |waits| {
            (0..100_000)
                .any(|_| unanswered(0).unwrap().iter().any(|it| it.local == address) == waits)
        };
        assert!(becomes(false));
        for (mut side, waits) in [(&client, true), (&accepted, false)] {
            io::Write::write_all(&mut side, b"text").unwrap();
            assert!(becomes(waits));
        }
    }

    #[test]
    fn kernel_gives_the_same_sockets_as_its_tables() {
        // They need several packets. A host may have no IPv6.
        let addresses = ["127.0.0.1:0"; 300].into_iter().chain(["[::1]:0"]);
        let own: Vec<_> = addresses.filter_map(|address| TcpListener::bind(address).ok()).collect();
        let addresses: Vec<_> = own.iter().map(|one| one.local_addr().unwrap()).collect();
        let _waiting = TcpStream::connect(addresses[0]).unwrap();
        let of_this_test = |mut all: Vec<(Socket, u32)>| {
            all.retain(|(one, _)| addresses.contains(&one.local));
            all.sort_by_key(|(one, _)| one.local);
            all.dedup();
            all
        };
        // Either list can miss a socket while other tests close theirs.
        let agree = (0..100).any(|_| {
            let asked = of_this_test(listeners().unwrap());
            asked.len() == own.len()
                && asked.iter().any(|(one, waiting)| (one.local, *waiting) == (addresses[0], 1))
                && asked == of_this_test(crate::system::sockets::listeners(Path::new("/proc/self")))
        });
        assert!(agree && own.len() >= 300);
    }

    #[test]
    fn kernel_gives_the_same_connections_as_its_tables() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap();
        let _ends = (TcpStream::connect(address).unwrap(), server.accept().unwrap());
        let read = |proc: &str| {
            let mut all = crate::system::sockets::read(Path::new(proc)).unwrap();
            all.retain(|one| {
                one.inode != 0
                    && one.protocol == "tcp"
                    && [one.local, one.remote].contains(&address)
            });
            all.sort_by_key(|one| one.inode);
            all
        };
        assert!(
            (0..100)
                .map(|_| read("/proc"))
                .any(|asked| asked.len() == 3 && asked == read("/proc/self"))
        );
    }
}
