//! Asks the kernel for its sockets, as `ss` does. Reading `/proc/net/tcp` instead walks the
//! table of all connections, which takes milliseconds even if it is empty.

use super::sockets::Socket;
use netlink_packet_core::{NLM_F_DUMP, NLM_F_REQUEST, NetlinkMessage, NetlinkPayload};
use netlink_packet_sock_diag::{
    AF_INET, AF_INET6, IPPROTO_TCP, SockDiagMessage, TCP_SYN_SENT,
    inet::{ExtensionFlags, InetRequest, InetResponse, SocketId, StateFlags, nlas::Nla},
    unix::{self, ShowFlags, UnixRequest},
};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink, recv, send, socket_with,
};
use std::{io, net::SocketAddr};

// The offsets in `tcp_info`, see linux/tcp.h. The library's `TcpInfo` refuses the shorter one of
// kernels before Linux 5.4.
const SINCE_SENT_AT: usize = 44;
const SINCE_RECEIVED_AT: usize = 52;
const BYTES_ACKED_AT: usize = 120;
const BYTES_RECEIVED_AT: usize = 128;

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

/// Matches each socket.
const NO_COOKIE: [u8; 8] = [0xff; 8];

/// The kernel sends no larger packet.
const PACKET_BYTES_MAX: usize = 32 << 10;

/// Each socket has the number of connections that it has not accepted yet.
pub(super) fn listeners() -> io::Result<Vec<(Socket, u32)>> {
    dump_tcp(StateFlags::LISTEN, ExtensionFlags::empty(), |one| {
        Some((socket_in(one), one.header.recv_queue))
    })
}

/// The TCP sockets in any state.
pub(super) fn tcp_sockets() -> io::Result<Vec<Socket>> {
    dump_tcp(StateFlags::all(), ExtensionFlags::empty(), |one| Some(socket_in(one)))
}

/// Finds one TCP socket in constant time. Without such a connection, it is the one that listens
/// on `local`.
pub fn tcp_socket(local: SocketAddr, remote: SocketAddr) -> Option<Socket> {
    let request = SockDiagMessage::InetRequest(InetRequest {
        family: if local.is_ipv4() { AF_INET } else { AF_INET6 },
        protocol: IPPROTO_TCP,
        extensions: ExtensionFlags::empty(),
        states: StateFlags::all(),
        socket_id: SocketId {
            source_address: local.ip(),
            source_port: local.port(),
            destination_address: remote.ip(),
            destination_port: remote.port(),
            interface_id: 0,
            cookie: NO_COOKIE,
        },
    });
    let found = ask([request], NLM_F_REQUEST, |answer| {
        let SockDiagMessage::InetResponse(one) = answer else { return None };
        Some(socket_in(&one))
    });
    found.ok()?.pop()
}

/// The queues of the Unix sockets that listen, by their inodes.
pub(super) fn unix_listeners() -> io::Result<Vec<(u64, u32)>> {
    let request = SockDiagMessage::UnixRequest(UnixRequest {
        state_flags: unix::StateFlags::LISTEN,
        inode: 0,
        show_flags: ShowFlags::RQLEN,
        cookie: NO_COOKIE,
    });
    ask([request], NLM_F_REQUEST | NLM_F_DUMP, |answer| {
        let SockDiagMessage::UnixResponse(one) = answer else { return None };
        Some((one.header.inode.into(), one.number_of_pending_connection()?))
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
    dump_tcp(StateFlags::ESTABLISHED | StateFlags::SYN_SENT, ExtensionFlags::INFO, |one| {
        Some((socket_in(one), traffic_in(one)?))
    })
}

/// The TCP connections that still connect, or that were the last to send, at least so many milliseconds ago.
pub fn unanswered(millis_min: u32) -> io::Result<Vec<Socket>> {
    let all =
        traffic()?.into_iter().filter(|(_, it)| it.is_unanswered && it.since_sent >= millis_min);
    Ok(all.map(|(socket, _)| socket).collect())
}

fn traffic_in(response: &InetResponse) -> Option<Traffic> {
    if response.header.state == TCP_SYN_SENT {
        return Some(Traffic {
            since_sent: u32::MAX,
            since_received: u32::MAX,
            is_unanswered: true,
        });
    }
    let info = response
        .nlas
        .iter()
        .find_map(|it| if let Nla::TcpInfo(info) = it { Some(info) } else { None })?;
    let [sent, received] =
        [SINCE_SENT_AT, SINCE_RECEIVED_AT].map(|at| bytes_at(info, at).map(u32::from_ne_bytes));
    let [acked, got] =
        [BYTES_ACKED_AT, BYTES_RECEIVED_AT].map(|at| bytes_at(info, at).map(u64::from_ne_bytes));
    // Both times begin with the connection, whose SYN counts as a byte.
    let is_unanswered = sent < received || (got == Some(0) && acked > Some(1));
    Some(Traffic { since_sent: sent?, since_received: received?, is_unanswered })
}

fn bytes_at<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

fn socket_in(InetResponse { header, .. }: &InetResponse) -> Socket {
    let id = &header.socket_id;
    Socket {
        protocol: "tcp",
        local: SocketAddr::new(id.source_address, id.source_port),
        remote: SocketAddr::new(id.destination_address, id.destination_port),
        state: STATES.get(usize::from(header.state)).unwrap_or(&STATES[0]),
        uid: header.uid,
        inode: header.inode.into(),
    }
}

fn dump_tcp<T>(
    states: StateFlags,
    extensions: ExtensionFlags,
    read: fn(&InetResponse) -> Option<T>,
) -> io::Result<Vec<T>> {
    let families = [(AF_INET, SocketId::new_v4()), (AF_INET6, SocketId::new_v6())];
    let requests = families.map(|(family, socket_id)| {
        let (protocol, states, extensions) = (IPPROTO_TCP, states.clone(), extensions.clone());
        SockDiagMessage::InetRequest(InetRequest {
            family,
            protocol,
            extensions,
            states,
            socket_id,
        })
    });
    ask(requests, NLM_F_REQUEST | NLM_F_DUMP, |answer| {
        let SockDiagMessage::InetResponse(one) = answer else { return None };
        read(&one)
    })
}

/// Leaves out the answers for which `read` returns `None`.
fn ask<T>(
    requests: impl IntoIterator<Item = SockDiagMessage>,
    flags: u16,
    read: impl Fn(SockDiagMessage) -> Option<T>,
) -> io::Result<Vec<T>> {
    let socket = socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        Some(netlink::SOCK_DIAG),
    )?;
    let (mut all, mut packet) = (Vec::new(), vec![0; PACKET_BYTES_MAX]);
    'requests: for request in requests {
        let mut request = NetlinkMessage::from(request);
        request.header.flags = flags;
        request.finalize();
        request.serialize(&mut packet);
        send(&socket, &packet[..request.buffer_len()], SendFlags::empty())?;
        loop {
            // The kernel writes each packet before a call returns, so there is nothing to wait for.
            let (length, _) = recv(&socket, &mut packet[..], RecvFlags::DONTWAIT)?;
            let mut rest = &packet[..length];
            while !rest.is_empty() {
                let message = NetlinkMessage::deserialize(rest).map_err(io::Error::other)?;
                let length = usize::try_from(message.header.length).map_err(io::Error::other)?;
                rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
                if matches!(&message.payload, NetlinkPayload::Done(done) if done.code == 0) {
                    continue 'requests;
                }
                let NetlinkPayload::InnerMessage(answer) = message.payload else {
                    return Err(io::ErrorKind::Unsupported.into());
                };
                all.extend(read(answer));
            }
            // Only a dump ends with `Done`.
            if flags & NLM_F_DUMP == 0 {
                break;
            }
        }
    }
    Ok(all)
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
    fn one_socket_is_found_by_its_addresses() {
        // A host may have no IPv6.
        for server in ["127.0.0.1:0", "[::1]:0"].into_iter().flat_map(TcpListener::bind) {
            let address = server.local_addr().unwrap();
            let client = TcpStream::connect(address).unwrap();
            let (own, nobody) = (client.local_addr().unwrap(), SocketAddr::new(address.ip(), 0));
            let found = tcp_socket(own, address).unwrap();
            assert_eq!((found.local, found.remote, found.state), (own, address, "established"));
            assert_eq!(found.uid, rustix::process::geteuid().as_raw());
            assert_eq!(tcp_socket(address, nobody).unwrap().state, "listen");
            assert_eq!(tcp_socket(nobody, address), None);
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
                && asked == of_this_test(crate::facts::sockets::listeners(Path::new("/proc/self")))
        });
        assert!(agree && own.len() >= 300);
    }

    #[test]
    fn kernel_gives_the_same_connections_as_its_tables() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap();
        let _ends = (TcpStream::connect(address).unwrap(), server.accept().unwrap());
        let read = |proc: &str| {
            let mut all = crate::facts::sockets::read(Path::new(proc)).unwrap();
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
