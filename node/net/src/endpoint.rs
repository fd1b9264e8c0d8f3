//! [`Net`], the QUIC endpoint of this host: requests, one-way messages, subscriptions and probes.

use crate::{
    address_book::{Book, Contact},
    authorization,
    connection_pool::{Links, PooledConnection, Purpose},
    counters::Counters,
    epoch_tag,
    error::{Close, NetError},
    frame_stream::FrameSource,
    framing,
    handler::Handler,
    icmp_probe,
    identity::{PeerKey, peer_id},
    peer_monitor::{self, MonitorEvent},
    ping_stats::PingStats,
    probe::{self, Probed},
    runtime::QuicRuntime,
    shared::{Interrupted, Shared},
    stateless_reset,
    stream_kind::StreamKind,
    tls,
};
use parking_lot::Mutex;
use protocol::{record::epoch::EpochId, types::id::PeerId};
use quinn::{AsyncUdpSocket, Endpoint, Runtime};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{Notify, Semaphore},
    time::{timeout, timeout_at},
};
use tokio_util::sync::CancellationToken;

/// Time limit for passing a one-way message to the network.
const SEND_TIME: Duration = Duration::from_secs(3);

/// How long closing waits until the other hosts are notified.
const CLOSE_TIME: Duration = Duration::from_secs(1);

/// How many times a request is tried if the other side closes the connection just before the
/// request arrives.
const ATTEMPTS: usize = 3;

pub struct NetConfig {
    /// The key of this host.
    pub key: PeerKey,
    /// The ID of the mesh.
    pub mesh: [u8; 32],
    /// The address to listen on. Port 0 chooses a free port.
    pub listen: SocketAddr,
    pub book: Arc<Book>,
    pub handler: Arc<dyn Handler>,
}

/// The network endpoint of this host. Clones share it. It runs until [`Net::close`].
#[derive(Clone)]
pub struct Net {
    pub(super) shared: Arc<Shared>,
    epoch: EpochId,
}

impl Net {
    /// Opens the endpoint and starts to answer.
    ///
    /// # Errors
    /// [`NetError::Listen`] if the address is in use, [`NetError::Tls`] if the key cannot be used.
    pub fn start(config: NetConfig) -> Result<Self, NetError> {
        Self::start_on(config, None)
    }

    /// Like [`Net::start`], but with a simulated `socket` if there is one. Then no ICMP probes are
    /// sent, because no kernel would answer them.
    ///
    /// # Errors
    /// As [`Net::start`].
    pub fn start_on(
        config: NetConfig,
        socket: Option<Arc<dyn AsyncUdpSocket>>,
    ) -> Result<Self, NetError> {
        let NetConfig { key, mesh, listen, book, handler } = config;
        let failed =
            |error: std::io::Error| NetError::Listen { address: listen, reason: error.to_string() };
        let identity = tls::TlsIdentity::new(&key, mesh)?;
        let server = identity.server()?;
        let knocks = socket.is_none();
        let beacon = crate::beacon::Beacon::new(&key, mesh)?;
        let socket = match socket {
            Some(socket) => socket,
            None => bound(listen).map_err(failed)?,
        };
        let endpoint = Endpoint::new_with_abstract_socket(
            stateless_reset::endpoint_config(&key),
            Some(server),
            socket,
            Arc::new(QuicRuntime),
        )
        .map_err(failed)?;
        let shared = Arc::new(Shared {
            own: key.peer(),
            endpoint,
            book,
            handler,
            links: Links::new(key.peer()),
            pulses: PingStats::default(),
            pongs: Notify::new(),
            probe_pongs: Notify::new(),
            round_trip: Mutex::default(),
            beacon,
            dials: Mutex::new(BTreeMap::new()),
            counters: Arc::new(Counters::default()),
            identity,
            handshakes: Arc::new(Semaphore::new(authorization::HANDSHAKES_MAX)),
            joins: Arc::new(Semaphore::new(crate::join_server::JOINS_MAX)),
            operators: Semaphore::new(crate::remote_server::OPERATORS_MAX),
            lookups: Semaphore::new(crate::shared::LOOKUPS_MAX),
            knocks,
            stop: CancellationToken::new(),
        });
        drop(tokio::spawn(authorization::accept(Arc::clone(&shared))));
        drop(tokio::spawn(crate::upkeep::run(Arc::clone(&shared))));
        Ok(Self { shared, epoch: EpochId::FIRST })
    }

    /// Names this epoch in all requests and subscriptions.
    #[must_use]
    pub fn in_epoch(self, epoch: EpochId) -> Self {
        Self { epoch, ..self }
    }

    pub const fn epoch(&self) -> EpochId {
        self.epoch
    }

    pub fn local_addr(&self) -> Result<SocketAddr, NetError> {
        self.shared.endpoint.local_addr().map_err(|_gone| NetError::Closed)
    }

    /// The number of refusals by reason, and the number of transferred bytes.
    pub fn counters(&self) -> BTreeMap<&'static str, u64> {
        self.shared.counters.snapshot()
    }

    /// The counters themselves, for messages that are refused only after they were received.
    pub fn tally(&self) -> &Counters {
        &self.shared.counters
    }

    /// Sends a request to a peer and waits for the answer. `kind` is [`StreamKind::Raft`] or
    /// [`StreamKind::Forward`].
    ///
    /// The request is repeated only if the peer certainly did not start it, because it was closing
    /// an unused connection.
    ///
    /// # Errors
    /// [`NetError`]. After [`NetError::NoAnswer`] and [`NetError::Lost`], the peer may still have
    /// executed the request.
    pub async fn request(
        &self,
        peer: PeerId,
        kind: StreamKind,
        message: &[u8],
        within: Duration,
    ) -> Result<Vec<u8>, NetError> {
        assert!(
            matches!(kind, StreamKind::Raft | StreamKind::Forward),
            "only Raft and Forward streams carry requests"
        );
        let message = &*epoch_tag::tag(self.epoch, message);
        fits(kind, message.len(), kind.request_max())?;
        let deadline = tokio::time::Instant::now() + within;
        let late = |_elapsed| NetError::NoAnswer { peer, after: within };
        let mut attempt = 1;
        loop {
            let link = timeout_at(deadline, self.shared.link(peer)).await.map_err(late)??;
            let received = link.packets_received();
            let exchange = self.shared.exchange(&link, kind, message);
            match timeout_at(deadline, exchange).await {
                Ok(Err(Interrupted::NotBegun)) if attempt < ATTEMPTS => attempt += 1,
                Ok(Err(Interrupted::NotBegun)) => {
                    let reason = "it closed every connection at once".to_owned();
                    return Err(NetError::Lost { peer, reason });
                }
                Ok(Err(Interrupted::Failed(error))) => return Err(error),
                Ok(Ok(answer)) => return Ok(answer),
                Err(elapsed) => {
                    // The peer may have restarted. If it is only busy, a new handshake would make that worse.
                    if link.packets_received() == received {
                        link.time_out(crate::timing::Timing::of(&self.shared.book).replace_after);
                    }
                    return Err(late(elapsed));
                }
            }
        }
    }

    /// Sends a [`StreamKind::Forward`] request to a host that is not in the address book. None of its
    /// own requests are answered.
    ///
    /// # Errors
    /// [`NetError`]
    pub async fn ask_stranger(
        &self,
        to: Contact,
        message: &[u8],
        within: Duration,
    ) -> Result<Vec<u8>, NetError> {
        let (peer, address) = (peer_id(&to.public_key), to.address);
        let message = &*epoch_tag::tag(self.epoch, message);
        let asking = async {
            let connection = self.shared.connect(to, tls::MEMBER).await;
            let connection = connection.map_err(|failure| NetError::Unreachable {
                peer,
                address,
                reason: failure.reason,
            })?;
            let link = PooledConnection::new(peer, connection, Purpose::Everything, true);
            let answer = self.shared.exchange(&link, StreamKind::Forward, message).await;
            Close::Done.close(&link.connection);
            answer.map_err(|failure| match failure {
                Interrupted::Failed(error) => error,
                Interrupted::NotBegun => NetError::Closed,
            })
        };
        let late = |_elapsed| NetError::NoAnswer { peer, after: within };
        timeout(within, asking).await.map_err(late)?
    }

    /// Sends a message that has no answer ([`StreamKind::Gossip`]). Returns when the message is
    /// passed to the network. It may still get lost.
    ///
    /// # Errors
    /// [`NetError`] if there is no connection to the peer.
    pub async fn send(
        &self,
        peer: PeerId,
        kind: StreamKind,
        message: Vec<u8>,
    ) -> Result<(), NetError> {
        assert!(kind.is_one_way(), "a stream with an answer needs `request`");
        fits(kind, message.len(), kind.request_max())?;
        let link = self.shared.link(peer).await?;
        let sending = async {
            let under_way = link.enter();
            let opened = link.connection.open_uni().await;
            let mut stream = opened.map_err(|error| crate::error::lost(peer, &error))?;
            framing::write_request(&mut stream, kind, &message, &self.shared.counters)
                .await
                .map_err(|error| framing::write_failed(peer, error))?;
            drop(under_way);
            Ok(())
        };
        match timeout(SEND_TIME, sending).await {
            Ok(sent) => sent,
            Err(_elapsed) => {
                link.retire();
                Err(NetError::NoAnswer { peer, after: SEND_TIME })
            }
        }
    }

    /// Subscribes to a peer's frames ([`StreamKind::Follow`]). Dropping the source ends the
    /// subscription.
    ///
    /// # Errors
    /// [`NetError`] if the request could not be sent. Whether the peer accepts it is known only at
    /// the first frame.
    pub async fn follow(&self, peer: PeerId, request: &[u8]) -> Result<FrameSource, NetError> {
        let kind = StreamKind::Follow;
        let request = &*epoch_tag::tag(self.epoch, request);
        fits(kind, request.len(), kind.request_max())?;
        let mut attempt = 1;
        loop {
            let link = self.shared.link(peer).await?;
            match timeout(SEND_TIME, self.shared.open(&link, kind, request)).await {
                Ok(Err(Interrupted::NotBegun)) if attempt < ATTEMPTS => attempt += 1,
                Ok(Err(Interrupted::NotBegun)) => {
                    let reason = "it closed every connection at once".to_owned();
                    return Err(NetError::Lost { peer, reason });
                }
                Ok(Err(Interrupted::Failed(error))) => return Err(error),
                Ok(Ok((reader, under_way))) => {
                    link.connection
                        .set_receive_window(crate::transport_config::TRANSFER_WINDOW.into());
                    return Ok(FrameSource::new(peer, reader, under_way));
                }
                Err(_elapsed) => {
                    link.retire();
                    return Err(NetError::NoAnswer { peer, after: SEND_TIME });
                }
            }
        }
    }

    /// The round trip to the most distant host with a connection, as of a few seconds ago.
    pub fn longest_round_trip(&self) -> Duration {
        *self.shared.round_trip.lock()
    }

    /// Time limits add this for each round trip. They cover 50 ms anyway, and no host can add more than 500 ms.
    pub fn extra_round_trip(&self) -> Duration {
        self.longest_round_trip()
            .saturating_sub(Duration::from_millis(50))
            .min(Duration::from_millis(500))
    }

    pub fn book(&self) -> &Book {
        &self.shared.book
    }

    /// Whether this is a member. If the book is partial, a voter is asked.
    pub async fn knows(&self, peer: PeerId) -> bool {
        self.shared.knows(peer).await
    }

    pub fn is_connected(&self, peer: PeerId) -> bool {
        self.shared.links.best(peer).is_some()
    }

    /// Connects to whichever member has this address now. Requests to it then use that connection.
    pub async fn meet(&self, address: SocketAddr) -> Option<PeerId> {
        self.shared.meet(address).await
    }

    /// Asks the members in the local network of `own` to [`meet`](Self::meet) this host.
    ///
    /// # Errors
    /// If the packet can't be sent.
    pub fn send_beacon(&self, own: SocketAddr) -> std::io::Result<()> {
        self.shared.beacon.send(own)
    }

    /// Waits for the address of a host that has sent a beacon.
    pub async fn next_beacon(&self) -> SocketAddr {
        self.shared.beacon.next().await
    }

    /// Checks whether a peer is alive, or at least its host. See [`probe`].
    pub async fn probe(&self, peer: PeerId, within: Duration) -> Probed {
        probe::probe(&self.shared, peer, within).await
    }

    /// Whether the kernel there answers a ping or a TCP connection. `None` if it can't be asked.
    pub async fn has_kernel_answered(&self, at: SocketAddr, within: Duration) -> Option<bool> {
        probe::has_kernel_answered(&self.shared, at, within).await
    }

    /// Where the packets of a connected peer come from.
    pub fn seen_at(&self, peer: PeerId) -> Option<SocketAddr> {
        self.shared.seen_at(peer)
    }

    /// The address at which the peer's agent answers a new caller. The one in the log is preferred.
    pub async fn find_entrance(
        &self,
        peer: PeerId,
        within: Duration,
    ) -> std::io::Result<Option<SocketAddr>> {
        self.shared.find_entrance(peer, within).await
    }

    /// Whether the peer's host reports that no process uses the agent's port. A frozen agent still uses it.
    pub async fn is_port_closed(&self, peer: PeerId, within: Duration) -> bool {
        probe::is_port_closed(&self.shared, peer, within).await
    }

    /// Monitors the peers in `wanted`, which may change, and reports what it observes. See
    /// [`peer_monitor`]. The rounds count from `start`, like the agent's other regular tasks.
    pub async fn watch(
        &self,
        start: Instant,
        wanted: tokio::sync::watch::Receiver<BTreeSet<PeerId>>,
        tell: tokio::sync::mpsc::Sender<MonitorEvent>,
    ) {
        peer_monitor::watch(Arc::clone(&self.shared), start, wanted, tell).await;
    }

    /// Closes every connection, notifies the other hosts and stops. Requests in progress are
    /// aborted.
    pub async fn close(&self) {
        self.shared.stop.cancel();
        let close = Close::Stopping;
        self.shared.endpoint.close(close.code(), close.reason().as_bytes());
        // Hosts that are not notified by then notice it themselves.
        drop(timeout(CLOSE_TIME, self.shared.endpoint.wait_idle()).await);
    }
}

impl fmt::Debug for Net {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Net({} at {:?})", self.shared.own, self.local_addr())
    }
}

fn bound(listen: SocketAddr) -> std::io::Result<Arc<dyn AsyncUdpSocket>> {
    let socket = crate::own_addresses::bind(listen)?;
    if let Err(error) = icmp_probe::ignored_by(&socket) {
        tracing::debug!(%error, "ICMP probes from other hosts will wake this agent");
    }
    // Many hosts can call a voter at once. The kernel uses this memory only then, and may allow less.
    socket2::SockRef::from(&socket).set_recv_buffer_size(2 << 20)?;
    QuicRuntime.wrap_udp_socket(socket)
}

fn fits(kind: StreamKind, bytes: usize, limit: usize) -> Result<(), NetError> {
    if bytes <= limit { Ok(()) } else { Err(NetError::TooLarge { kind, bytes, limit }) }
}
