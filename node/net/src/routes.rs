//! Finds a host that doesn't answer at its address in the log. Its key shows which other address is right.

use crate::{
    address_book::{Contact, Route},
    connection_pool::{PooledConnection, Purpose},
    dialer::ConnectFailure,
    error::Close,
    own_addresses::{bind, canonical, is_routable, own_addresses},
    probe,
    runtime::QuicRuntime,
    shared::Shared,
    timing::Timing,
    tls,
};
use futures::{StreamExt, stream::FuturesUnordered};
use protocol::types::id::PeerId;
use quinn::{Connection, Endpoint, EndpointConfig};
use std::{collections::BTreeSet, io, net::SocketAddr, pin::pin, sync::Arc, time::Duration};
use tokio::time::timeout;

impl Shared {
    /// Tries the usual address, and soon after it all others (RFC 8305). The error is that of the usual one.
    pub(crate) async fn connect_anywhere(
        &self,
        peer: PeerId,
        listed: Contact,
        protocol: &[u8],
    ) -> Result<Connection, ConnectFailure> {
        let usual = self.book.route(peer).unwrap_or(listed.address);
        let at = |address| self.connect(Contact { address, ..listed }, protocol);
        let mut first = pin!(at(usual));
        let failure = match timeout(Timing::of(&self.book).dial / 4, &mut first).await {
            Ok(Err(failure)) if !failure.is_refused => Some(failure),
            Ok(answer) => return answer,
            Err(_elapsed) => None,
        };
        let mut others = self.addresses_of(peer, listed.address);
        others.remove(&usual);
        let mut others = pin!(first_connection(others.into_iter().map(at)));
        let connection = match failure {
            Some(failure) => others.await.ok_or(failure)?,
            None => tokio::select! {
                biased;
                answer = first => return answer,
                Some(connection) = &mut others => connection,
            },
        };
        let at = canonical(connection.remote_address());
        self.book.set_route(peer, Route { listed: listed.address, at });
        Ok(connection)
    }

    /// Many machines have the same private address, so those of this one are left out.
    fn addresses_of(&self, peer: PeerId, listed: SocketAddr) -> BTreeSet<SocketAddr> {
        let mut all = BTreeSet::from_iter(self.handler.addresses_of(peer));
        all.retain(|address| *address != listed && is_routable(address.ip()));
        if !all.is_empty() {
            let own = self.endpoint.local_addr().map(own_addresses).unwrap_or_default();
            all.retain(|address| !own.contains(address));
        }
        all.extend(self.book.route(peer).into_iter().chain([listed]));
        all
    }

    /// The address of the open connection, with the port on which the peer listens.
    pub(crate) fn seen_at(&self, peer: PeerId) -> Option<SocketAddr> {
        let ip = self.links.best(peer)?.connection.remote_address().ip().to_canonical();
        Some(SocketAddr::new(ip, self.book.route(peer)?.port()))
    }

    /// Calls from a new port, because a router or a firewall lets in the answers to what the peer has sent.
    pub(crate) async fn find_entrance(
        &self,
        peer: PeerId,
        within: Duration,
    ) -> io::Result<Option<SocketAddr>> {
        let Some(listed) = self.book.contact(peer) else { return Ok(None) };
        let socket = bind(SocketAddr::new(self.endpoint.local_addr()?.ip(), 0))?;
        let from = Endpoint::new(EndpointConfig::default(), None, socket, Arc::new(QuicRuntime))?;
        let mut others = self.addresses_of(peer, listed.address);
        others.extend(self.seen_at(peer));
        let preferred = others.take(&listed.address);
        for addresses in [BTreeSet::from_iter(preferred), others] {
            let at = |address| self.connect_from(&from, Contact { address, ..listed }, tls::PROBE);
            let calling = timeout(within, first_connection(addresses.into_iter().map(at)));
            if let Ok(Some(connection)) = calling.await {
                let at = canonical(connection.remote_address());
                self.book.set_route(peer, Route { listed: listed.address, at });
                // Without an exchange, the peer would log a broken handshake.
                let link = PooledConnection::new(peer, connection, Purpose::Probe, true);
                drop(timeout(within, probe::echo(self, &link)).await);
                Close::Done.close(&link.connection);
                return Ok(Some(at));
            }
        }
        Ok(None)
    }
}

async fn first_connection(
    attempts: impl Iterator<Item = impl Future<Output = Result<Connection, ConnectFailure>>>,
) -> Option<Connection> {
    let mut attempts = FuturesUnordered::from_iter(attempts);
    loop {
        match attempts.next().await? {
            Ok(connection) => return Some(connection),
            Err(failure) => tracing::trace!(failure.reason, "one address of a host has failed"),
        }
    }
}
