//! ICMP probe ("knock"): sends a datagram to a port to find out whether a process still uses it.
//!
//! If the process is gone but its host is up, the host's kernel answers with ICMP "port
//! unreachable". A *connected* socket with the option `IP_RECVERR` (ip(7)) receives this error
//! within a round trip, together with its sender. The same error from a router or firewall on the
//! way does not count.

use nix::sys::socket::{
    ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt,
    sockopt::{Ipv4RecvErr, Ipv6RecvErr},
};
use socket2::{SockFilter, SockRef};
use std::{
    io::{self, IoSliceMut},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    os::fd::AsRawFd,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};
use tokio::{net::UdpSocket, time::sleep};

/// Type and code of the ICMP error "port unreachable" (RFC 792), and of the same ICMPv6 error (RFC
/// 4443).
const UNREACHABLE_V4: (u8, u8) = (3, 3);
const UNREACHABLE_V6: (u8, u8) = (1, 4);

/// The origin of a socket error (`SO_EE_ORIGIN_…` on Linux).
const ORIGIN_ICMP: u8 = 2;
const ORIGIN_ICMP6: u8 = 3;

/// The datagram that is sent. It is shorter than any QUIC packet.
const KNOCK: [u8; 1] = [0];

/// Pause after an unexpected datagram, because only a misbehaving host sends one.
const PAUSE: Duration = Duration::from_millis(200);

/// Makes the kernel drop knocks at a socket, so that they do not wake the process. A knock only
/// tests whether the socket exists. Without this filter, the agent reads and ignores them.
///
/// # Errors
/// If the kernel does not accept the filter (`SO_ATTACH_FILTER`, socket(7)).
pub(crate) fn ignored_by(socket: &std::net::UdpSocket) -> io::Result<()> {
    // Classic BPF program: drops a datagram that has the length of a knock, and accepts all others.
    const LOAD_LENGTH: u16 = 0x80;
    const JUMP_IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    const UDP_HEADER: u32 = 8;
    const KNOCK_LENGTH: u32 = UDP_HEADER + 1;
    let filter = [
        SockFilter::new(LOAD_LENGTH, 0, 0, 0),
        SockFilter::new(JUMP_IF_EQUAL, 0, 1, KNOCK_LENGTH),
        SockFilter::new(RETURN, 0, 0, 0),
        SockFilter::new(RETURN, 0, 0, u32::MAX),
    ];
    SockRef::from(socket).attach_filter(&filter)
}

/// A socket that receives the ICMP errors for what it sends to one address.
#[derive(Debug)]
pub(crate) struct IcmpProbe {
    socket: UdpSocket,
    host: IpAddr,
    /// Whether a router or a firewall has reported an error in place of the host.
    is_intercepted: AtomicBool,
}

impl IcmpProbe {
    /// Opens a socket for `address`. It sends from the address that the agent listens on, if that
    /// is a specific one.
    pub(crate) async fn new(own: IpAddr, address: SocketAddr) -> io::Result<Self> {
        let from = match address {
            SocketAddr::V4(_) if own.is_ipv4() => own,
            SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            SocketAddr::V6(_) if own.is_ipv6() => own,
            SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        let socket = UdpSocket::bind(SocketAddr::new(from, 0)).await?;
        if address.is_ipv4() {
            setsockopt(&socket, Ipv4RecvErr, &true)?;
        } else {
            setsockopt(&socket, Ipv6RecvErr, &true)?;
        }
        socket.connect(address).await?;
        Ok(Self {
            socket,
            host: address.ip().to_canonical(),
            is_intercepted: AtomicBool::new(false),
        })
    }

    /// Sends one datagram, which every QUIC endpoint ignores. An error says nothing about this
    /// datagram, because it may belong to an earlier one.
    pub(crate) async fn knock(&self) {
        // Not `try_send`: it sends nothing on a new socket that is not marked as writable yet.
        if let Err(error) = self.socket.send(&KNOCK).await {
            tracing::trace!(host = %self.host, %error, "a knock");
        }
    }

    /// Returns when the host itself has reported that no process uses the port.
    pub(crate) async fn refused(&self) {
        loop {
            if self.was_refused() {
                return;
            }
            let mut answer = [0; 1];
            if self.socket.recv(&mut answer).await.is_ok() {
                sleep(PAUSE).await;
            }
        }
    }

    /// Reads all waiting errors. Returns whether the host itself reported one of them.
    pub(crate) fn was_refused(&self) -> bool {
        let mut refused = false;
        loop {
            let mut byte = [0; 1];
            let mut parts = [IoSliceMut::new(&mut byte)];
            let mut space = nix::cmsg_space!([u8; 256]);
            let flags = MsgFlags::MSG_ERRQUEUE | MsgFlags::MSG_DONTWAIT;
            let fd = self.socket.as_raw_fd();
            let reported = recvmsg::<SockaddrStorage>(fd, &mut parts, Some(&mut space), flags);
            let Ok(reported) = reported else { return refused };
            let Ok(messages) = reported.cmsgs() else { continue };
            for message in messages {
                let by_host = self.says_so(&message);
                self.is_intercepted.fetch_or(!by_host, Ordering::Relaxed);
                refused |= by_host;
            }
        }
    }

    pub(crate) fn is_intercepted(&self) -> bool {
        self.is_intercepted.load(Ordering::Relaxed)
    }

    fn says_so(&self, message: &ControlMessageOwned) -> bool {
        #[allow(
            clippy::wildcard_enum_match_arm,
            reason = "the other kinds are many, and not errors"
        )]
        match message {
            ControlMessageOwned::Ipv4RecvErr(error, Some(by)) => {
                let by = IpAddr::from(Ipv4Addr::from(u32::from_be(by.sin_addr.s_addr)));
                error.ee_origin == ORIGIN_ICMP
                    && (error.ee_type, error.ee_code) == UNREACHABLE_V4
                    && by == self.host
            }
            ControlMessageOwned::Ipv6RecvErr(error, Some(by)) => {
                let by = IpAddr::from(Ipv6Addr::from(by.sin6_addr.s6_addr)).to_canonical();
                error.ee_origin == ORIGIN_ICMP6
                    && (error.ee_type, error.ee_code) == UNREACHABLE_V6
                    && by == self.host
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::timeout;

    const SOON: Duration = Duration::from_secs(5);

    #[tokio::test]
    async fn probe_of_an_unused_port_is_refused() {
        for any in ["127.0.0.1:0", "[::1]:0"] {
            let any: SocketAddr = any.parse().unwrap();
            // Not every host has IPv6 addresses.
            let Ok(socket) = UdpSocket::bind(any).await else { continue };
            let address = socket.local_addr().unwrap();
            let knocker = IcmpProbe::new(address.ip(), address).await.unwrap();
            knocker.knock().await;
            let taken = timeout(Duration::from_millis(100), knocker.refused()).await;
            assert!(taken.is_err(), "a process listens at {address}");
            // A connected socket refuses all other senders, and no other test can take its port.
            socket.connect(address).await.unwrap();
            knocker.knock().await;
            timeout(SOON, knocker.refused()).await.expect("the kernel says so");
            knocker.knock().await;
            timeout(SOON, knocker.refused()).await.expect("each time");
        }
    }
    #[tokio::test]
    async fn probe_datagram_does_not_reach_the_listening_process() {
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        ignored_by(&socket).unwrap();
        let knocker =
            IcmpProbe::new(Ipv4Addr::LOCALHOST.into(), socket.local_addr().unwrap()).await.unwrap();
        knocker.knock().await;
        knocker.socket.send(b"two").await.unwrap();
        let mut got = [0; 9];
        assert_eq!(socket.recv(&mut got).unwrap(), 3, "only the datagram after the knock arrives");
        socket.connect(socket.local_addr().unwrap()).unwrap();
        knocker.knock().await;
        timeout(SOON, knocker.refused()).await.expect("the kernel says so none the less");
    }
}
