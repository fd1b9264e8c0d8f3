//! Opens connections to peers.
//!
//! Simultaneous requests to the same peer share one connection attempt. It continues even if the
//! first request gives up, because the next one needs the connection too.

use crate::{
    address_book::Contact,
    connection_pool::{PooledConnection, Purpose},
    error::NetError,
    shared::{Dialled, Shared},
    stream_server,
    timing::Timing,
    tls,
};
use futures::{FutureExt, future::WeakShared};
use protocol::types::id::PeerId;
use std::sync::Arc;
use tokio::time::timeout;

impl Shared {
    /// Returns an open connection to `peer`, or opens one.
    pub(crate) async fn link(self: &Arc<Self>, peer: PeerId) -> Dialled {
        if self.stop.is_cancelled() {
            return Err(NetError::Closed);
        }
        if !self.knows(peer).await {
            return Err(NetError::Unknown { peer });
        }
        if let Some(link) = self.links.best(peer) {
            return Ok(link);
        }
        let dial = {
            let mut dials = self.dials.lock();
            match dials.get(&peer).and_then(WeakShared::upgrade) {
                Some(dial) => dial,
                None => {
                    let shared = Arc::clone(self);
                    let dial = async move {
                        let dialled = shared.dial(peer).await;
                        shared.dials.lock().remove(&peer);
                        dialled
                    };
                    let dial = dial.boxed().shared();
                    if let Some(pending) = dial.downgrade() {
                        dials.insert(peer, pending);
                    }
                    drop(tokio::spawn(dial.clone()));
                    dial
                }
            }
        };
        dial.await
    }

    async fn dial(self: &Arc<Self>, peer: PeerId) -> Dialled {
        let contact = self.book.contact(peer).ok_or(NetError::Unknown { peer })?;
        let address = contact.address;
        let limit = Timing::of(&self.book).dial;
        let dialled = timeout(limit, self.connect_anywhere(peer, contact, tls::MEMBER)).await;
        let connection = match dialled {
            Ok(Ok(connection)) => connection,
            Ok(Err(ConnectFailure { reason, .. })) => {
                self.counters.dial_failed.refused(peer, &reason);
                return Err(NetError::Unreachable { peer, address, reason });
            }
            Err(_elapsed) => {
                let reason = format!("no answer within {limit:?}");
                self.counters.dial_failed.refused(peer, &reason);
                return Err(NetError::Unreachable { peer, address, reason });
            }
        };
        let link = PooledConnection::new(peer, connection, Purpose::Everything, true);
        if stream_server::begin(self, &link) { Ok(link) } else { Err(NetError::Unknown { peer }) }
    }

    /// Returns `None` if no member answers there, or if it has a connection already.
    pub(crate) async fn meet(self: &Arc<Self>, address: std::net::SocketAddr) -> Option<PeerId> {
        if self.links.has_address(address) {
            return None;
        }
        let config = self.identity.client(tls::MEMBER, None).ok()?;
        let connecting = self.endpoint.connect_with(config, address, &tls::PROCESS_NAME).ok()?;
        let connection = timeout(Timing::of(&self.book).dial, connecting).await.ok()?.ok()?;
        let key = tls::public_key(&connection)?;
        let peer = crate::identity::peer_id(&key);
        self.book.contact(peer).filter(|known| known.public_key == key && peer != self.own)?;
        stream_server::begin(
            self,
            &PooledConnection::new(peer, connection, Purpose::Everything, true),
        )
        .then_some(peer)
    }

    /// Opens a connection. Fails if another host answers.
    pub(crate) async fn connect(
        &self,
        to: Contact,
        protocol: &[u8],
    ) -> Result<quinn::Connection, ConnectFailure> {
        self.connect_from(&self.endpoint, to, protocol).await
    }

    pub(crate) async fn connect_from(
        &self,
        endpoint: &quinn::Endpoint,
        to: Contact,
        protocol: &[u8],
    ) -> Result<quinn::Connection, ConnectFailure> {
        // Hosts behind different routers can have the same address. The call would fill the own audit log.
        let is_own = |listen| crate::own_addresses::own_addresses(listen).contains(&to.address);
        if self.book.address(self.own) == Some(to.address)
            && self.endpoint.local_addr().is_ok_and(is_own)
        {
            return Err(ConnectFailure::local("this host has that address itself"));
        }
        let config = self.identity.client(protocol, Some(to.public_key));
        let config = config.map_err(ConnectFailure::local)?;
        let connecting = endpoint
            .connect_with(config, to.address, tls::SERVER_NAME)
            .map_err(ConnectFailure::local)?;
        connecting.await.map_err(|error| ConnectFailure {
            reason: error.to_string(),
            is_refused: matches!(error, quinn::ConnectionError::ConnectionClosed(close)
                if close.error_code == quinn::TransportErrorCode::CONNECTION_REFUSED),
        })
    }
}

#[derive(Debug)]
pub(crate) struct ConnectFailure {
    pub(crate) reason: String,
    /// The other endpoint has answered, but accepts no connection.
    pub(crate) is_refused: bool,
}

impl ConnectFailure {
    fn local(error: impl ToString) -> Self {
        Self { reason: error.to_string(), is_refused: false }
    }
}
