//! Lets a host that has lost its mesh announce its address in the local network.
//!
//! The beacon is the first packet of a QUIC connection, sent to all hosts of the link. So it needs no other port, and no
//! router passes it on. It proves nothing: the receiver calls back, and TLS shows who is there.

use crate::{error::NetError, identity::PeerKey, runtime::QuicRuntime, tls};
use quinn::{ClientConfig, ConnectionId, Endpoint, EndpointConfig, Incoming};
use sha2::{Digest, Sha256};
use std::{
    io,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    sync::Arc,
    time::Duration,
};
use tokio::sync::{Mutex, mpsc};

/// Every IPv4 host is in this group (RFC 1112).
const ALL_HOSTS: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 1);

/// Further beacons are dropped. Their senders repeat them.
const WAITING_MAX: usize = 64;

/// Enough to send the packet, and too short to repeat it.
const SENT_WITHIN: Duration = Duration::from_millis(100);

pub(crate) struct Beacon {
    config: ClientConfig,
    mesh: [u8; 32],
    sender: mpsc::Sender<SocketAddr>,
    heard: Mutex<mpsc::Receiver<SocketAddr>>,
}

impl Beacon {
    pub(crate) fn new(key: &PeerKey, mesh: [u8; 32]) -> Result<Self, NetError> {
        // The packet can be read by anyone, so it must not contain the ID of the mesh.
        let config = tls::TlsIdentity::new(key, [0; 32])?.client(tls::PROBE, None)?;
        let (sender, heard) = mpsc::channel(WAITING_MAX);
        Ok(Self { config, mesh, sender, heard: Mutex::new(heard) })
    }

    /// Only a host that knows the mesh can compute it, and it is useless from another address.
    fn tag(&self, sender: SocketAddr) -> ConnectionId {
        ConnectionId::new(
            &Sha256::new().chain_update(self.mesh).chain_update(sender.to_string()).finalize()
                [..16],
        )
    }

    /// It reaches the agents with the same port.
    pub(crate) fn send(&self, own: SocketAddr) -> io::Result<()> {
        if !own.is_ipv4() {
            return Ok(());
        }
        // The source address chooses the interface.
        let socket = UdpSocket::bind((own.ip(), 0))?;
        socket.set_multicast_loop_v4(false)?;
        let endpoint =
            Endpoint::new(EndpointConfig::default(), None, socket, Arc::new(QuicRuntime))?;
        let (mut config, tag) = (self.config.clone(), self.tag(own));
        config.initial_dst_cid_provider(Arc::new(move || tag));
        let connecting =
            endpoint.connect_with(config, (ALL_HOSTS, own.port()).into(), tls::SERVER_NAME);
        drop(tokio::spawn(tokio::time::timeout(
            SENT_WITHIN,
            connecting.map_err(io::Error::other)?,
        )));
        Ok(())
    }

    pub(crate) fn receive(&self, incoming: Incoming, port: u16) {
        let sender = SocketAddr::new(incoming.remote_address().ip().to_canonical(), port);
        if incoming.orig_dst_cid() == self.tag(sender) && self.sender.try_send(sender).is_err() {
            tracing::trace!(%sender, "too many beacons are waiting");
        }
        incoming.ignore();
    }

    pub(crate) async fn next(&self) -> SocketAddr {
        self.heard
            .lock()
            .await
            .recv()
            .await
            .unwrap_or_else(|| unreachable!("this value has a sender"))
    }
}
