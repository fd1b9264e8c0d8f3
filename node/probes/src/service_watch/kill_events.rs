//! Learns which processes a fatal signal has killed, from the kernel's process connector.
//!
//! Only a parent can fetch an exit status otherwise. The connector is missing in containers, and
//! needs `CAP_NET_ADMIN` before Linux 6.6.

use rustix::{
    net::{
        AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, bind, netlink, recv, send,
        socket_with,
    },
    process::Signal,
};
use socket2::{SockFilter, Socket};
use std::{
    collections::VecDeque,
    io,
    os::fd::OwnedFd,
    time::{Duration, Instant},
};
use tokio::{
    io::{Interest, unix::AsyncFd},
    sync::watch,
};
use tokio_util::task::AbortOnDropHandle;

/// People and programs send other signals to ask for a stop.
const FATAL: [Signal; 10] = [
    Signal::KILL,
    Signal::SEGV,
    Signal::ABORT,
    Signal::BUS,
    Signal::ILL,
    Signal::FPE,
    Signal::SYS,
    Signal::TRAP,
    Signal::XCPU,
    Signal::XFSZ,
];

/// The kernel sends the event right after it has announced the end.
const ARRIVES_WITHIN: Duration = Duration::from_millis(50);

/// After this time, another process may have the same ID.
const KEPT_FOR: Duration = Duration::from_secs(5);
const KEPT_MAX: usize = 1_024;

// See linux/cn_proc.h. The offsets are in a message with its netlink and connector headers.
const CN_IDX_PROC: u32 = 1;
const PROC_CN_MCAST_LISTEN: u32 = 1;
const PROC_EVENT_EXIT: u32 = 0x8000_0000;
const WHAT_AT: u32 = 36;
const PID_AT: u32 = 52;
const STATUS_AT: u32 = 60;

/// The events have the IDs of the first PID namespace, whose number is fixed.
const FIRST_NAMESPACE: &str = "pid:[4026531836]";

/// The part of an exit status that holds the signal.
const SIGNAL_BITS: u32 = 0x7f;

type Killed = VecDeque<(i32, Instant)>;

pub(super) struct KillEvents {
    killed: watch::Receiver<Killed>,
    _task: AbortOnDropHandle<()>,
}

pub(super) fn is_fatal(status: u32) -> bool {
    FATAL.iter().any(|signal| signal.as_raw().cast_unsigned() == status & SIGNAL_BITS)
}

impl KillEvents {
    pub(super) fn listen() -> Self {
        let (sender, killed) = watch::channel(Killed::new());
        let socket = subscribe();
        let task = tokio::spawn(async move {
            let Err(error) = async { receive(socket?, &sender).await }.await;
            tracing::info!(%error, "the kernel does not report signals, so a crash outside of systemd may need a second failed run");
        });
        Self { killed, _task: AbortOnDropHandle::new(task) }
    }

    pub(super) async fn has_killed(&self, pid: i32) -> bool {
        let mut killed = self.killed.clone();
        let arrived = killed
            .wait_for(|all| all.iter().any(|(one, at)| *one == pid && at.elapsed() < KEPT_FOR));
        tokio::time::timeout(ARRIVES_WITHIN, arrived).await.is_ok_and(|arrived| arrived.is_ok())
    }
}

fn subscribe() -> io::Result<AsyncFd<OwnedFd>> {
    if std::fs::read_link("/proc/self/ns/pid")?.as_os_str() != FIRST_NAMESPACE {
        return Err(io::Error::other("the agent runs in a container"));
    }
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = Socket::from(socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        flags,
        Some(netlink::CONNECTOR),
    )?);
    // Without this filter, every fork on the host would wake the agent. BPF reads big-endian words.
    let word = |value: u32| u32::from_be_bytes(value.to_ne_bytes());
    let (load, is_equal, has_bits, accept) = (0x20, 0x15, 0x45, 0x06);
    socket.attach_filter(&[
        SockFilter::new(load, 0, 0, WHAT_AT),
        SockFilter::new(is_equal, 0, 3, word(PROC_EVENT_EXIT)),
        SockFilter::new(load, 0, 0, STATUS_AT),
        SockFilter::new(has_bits, 0, 1, word(SIGNAL_BITS)),
        SockFilter::new(accept, 0, 0, u32::MAX),
        SockFilter::new(accept, 0, 0, 0),
    ])?;
    bind(&socket, &netlink::SocketAddrNetlink::new(0, CN_IDX_PROC))?;
    let pair = |first: u16, second: u16| [first.to_ne_bytes(), second.to_ne_bytes()].concat();
    let words =
        |words: &[u32]| words.iter().flat_map(|word| word.to_ne_bytes()).collect::<Vec<u8>>();
    // A netlink header of type NLMSG_DONE, a connector header, and the request.
    let request = [
        words(&[40]),
        pair(3, 0),
        words(&[0, 0, CN_IDX_PROC, 1, 0, 0]),
        pair(4, 0),
        words(&[PROC_CN_MCAST_LISTEN]),
    ];
    send(&socket, &request.concat(), SendFlags::empty())?;
    node_system::descriptor::readable(socket.into())
}

async fn receive(
    socket: AsyncFd<OwnedFd>,
    killed: &watch::Sender<Killed>,
) -> io::Result<std::convert::Infallible> {
    loop {
        let mut message = [0; 128];
        match socket
            .async_io(Interest::READABLE, |socket| {
                Ok(recv(socket, &mut message, RecvFlags::empty())?)
            })
            .await
        {
            // Some events were lost.
            Err(error)
                if error.raw_os_error() == Some(rustix::io::Errno::NOBUFS.raw_os_error()) =>
            {
                continue;
            }
            received => received?,
        };
        let word = |at: u32| {
            Some(u32::from_ne_bytes(*message.get(usize::try_from(at).ok()?..)?.first_chunk()?))
        };
        if let Some(pid) = word(PID_AT).filter(|_| word(STATUS_AT).is_some_and(is_fatal)) {
            killed.send_modify(|all| {
                all.retain(|(_, at)| at.elapsed() < KEPT_FOR);
                all.push_front((pid.cast_signed(), Instant::now()));
                all.truncate(KEPT_MAX);
            });
        }
    }
}
