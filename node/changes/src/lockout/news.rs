//! Tells whether the network may have changed, without starting a process.

use node_system::{
    network::has_legacy_tables,
    sites::ruleset::{Generation, generation},
};
use rustix::{
    io::Errno,
    net::{
        AddressFamily, RecvFlags, SocketFlags, SocketType, bind, netlink::SocketAddrNetlink, recv,
        socket_with,
    },
};
use std::{
    io,
    os::fd::OwnedFd,
    time::{Duration, Instant},
};

/// The links, and the addresses, routes and rules of both families. See linux/rtnetlink.h.
const GROUPS: u32 = 0x1 | 0x10 | 0x40 | 0x80 | 0x100 | 0x400 | 0x4_0000;
const EVENTS_MAX: usize = 4_096;

/// The kernel reports no change of the legacy iptables.
const LEGACY_EVERY: Duration = Duration::from_secs(14);

#[derive(Debug)]
pub struct News {
    routing: OwnedFd,
    generation: Option<Generation>,
    latest: Instant,
}

impl News {
    pub fn open() -> io::Result<Self> {
        let routing =
            socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, None)?;
        bind(&routing, &SocketAddrNetlink::new(0, GROUPS))?;
        Ok(Self { routing, generation: generation(), latest: Instant::now() })
    }

    /// Whether there are any since the last call.
    pub fn take(&mut self) -> bool {
        // An overflow also means that something has changed.
        let has_event = |_: &usize| {
            recv(&self.routing, &mut [0; 16][..], RecvFlags::DONTWAIT) != Err(Errno::AGAIN)
        };
        let events = (0..EVENTS_MAX).take_while(has_event).count();
        let has_news = std::mem::replace(&mut self.generation, generation()) != self.generation
            || events > 0
            || (self.latest.elapsed() >= LEGACY_EVERY
                && ["ip", "ip6"].into_iter().any(has_legacy_tables));
        if has_news {
            self.latest = Instant::now();
        }
        has_news
    }
}
