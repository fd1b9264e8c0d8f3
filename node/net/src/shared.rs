//! The state that all tasks of the endpoint share.

use crate::{
    address_book::Book,
    connection_pool::{Links, PooledConnection},
    counters::{Counter, Counters},
    error::{Close, NetError},
    framing::{self, Reader},
    handler::Handler,
    ping_stats::PingStats,
    stream_kind::StreamKind,
    tls,
};
use futures::future::{BoxFuture, WeakShared};
use parking_lot::Mutex;
use protocol::types::id::PeerId;
use quinn::Endpoint;
use std::{collections::BTreeMap, fmt::Display, sync::Arc};
use tokio::sync::{Notify, Semaphore};
use tokio_util::sync::CancellationToken;

/// So many hosts are looked up at once. A stranger takes its place for the whole time, which protects the voter.
pub(crate) const LOOKUPS_MAX: usize = 8;
const LOOKUP_TIME: std::time::Duration = std::time::Duration::from_secs(2);

pub(crate) struct Shared {
    pub(crate) own: PeerId,
    pub(crate) endpoint: Endpoint,
    pub(crate) book: Arc<Book>,
    pub(crate) handler: Arc<dyn Handler>,
    pub(crate) links: Links,
    pub(crate) pulses: PingStats,
    /// Notified when a ping is answered.
    pub(crate) pongs: Notify,
    /// The same for all probes in progress.
    pub(crate) probe_pongs: Notify,
    pub(crate) round_trip: Mutex<std::time::Duration>,
    pub(crate) beacon: crate::beacon::Beacon,
    pub(crate) dials: Mutex<BTreeMap<PeerId, Pending>>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) identity: tls::TlsIdentity,
    pub(crate) handshakes: Arc<Semaphore>,
    pub(crate) joins: Arc<Semaphore>,
    pub(crate) operators: Semaphore,
    pub(crate) lookups: Semaphore,
    /// Whether ICMP probes can be sent. A simulated network has no kernels that answer them.
    pub(crate) knocks: bool,
    pub(crate) stop: CancellationToken,
}

/// Why a request failed.
#[derive(Debug)]
pub(crate) enum Interrupted {
    /// The other side certainly did not start the request, so it can be sent again.
    NotBegun,
    Failed(NetError),
}

impl Shared {
    /// Whether this is a member. If the book is partial, a voter may have to say so.
    pub(crate) async fn knows(&self, peer: PeerId) -> bool {
        if self.book.is_partial() && !self.book.contains(peer) {
            let looking = async {
                let _turn = self.lookups.acquire().await;
                match self
                    .handler
                    .look_up(peer)
                    .await
                    .filter(|it| crate::identity::peer_id(&it.public_key) == peer)
                {
                    Some(contact) => self.book.add_guest(peer, contact),
                    None => std::future::pending().await,
                }
            };
            // The book shows the result.
            drop(tokio::time::timeout(LOOKUP_TIME, looking).await);
        }
        self.book.contains(peer)
    }

    /// Counts a rejected caller, and reports it for the audit log.
    pub(crate) fn reject(&self, counter: &Counter, caller: impl Display, reason: impl Display) {
        counter.refused(&caller, &reason);
        self.handler.rejected(counter.name, &caller.to_string(), &reason.to_string());
    }

    pub(crate) async fn open(
        &self,
        link: &Arc<PooledConnection>,
        kind: StreamKind,
        message: &[u8],
    ) -> Result<(Reader, crate::connection_pool::InFlight), Interrupted> {
        let under_way = link.enter().ok_or(Interrupted::NotBegun)?;
        // No stream opens on a closed connection, so nothing was sent.
        let opened = link.connection.open_bi().await;
        let (mut send, receive) = opened.map_err(|error| match Close::from_close(&error) {
            Some(close) if !close.nothing_was_begun() => {
                Interrupted::Failed(crate::error::lost(link.peer, &error))
            }
            Some(_) | None => Interrupted::NotBegun,
        })?;
        framing::write_request(&mut send, kind, message, &self.counters)
            .await
            .map_err(|error| interrupted(link, framing::write_failed(link.peer, error)))?;
        Ok((Reader::new(receive, Arc::clone(&self.counters)), under_way))
    }

    /// Sends one request on a connection and returns the answer.
    pub(crate) async fn exchange(
        &self,
        link: &Arc<PooledConnection>,
        kind: StreamKind,
        message: &[u8],
    ) -> Result<Vec<u8>, Interrupted> {
        let (mut reader, under_way) = self.open(link, kind, message).await?;
        let answer = reader.answer(kind).await;
        drop(under_way);
        match answer {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(message)) => {
                Err(Interrupted::Failed(NetError::Failed { peer: link.peer, message }))
            }
            Err(fault) => Err(interrupted(link, fault.for_caller(link.peer))),
        }
    }
}

/// Decides whether a failed request can be sent again.
pub(crate) fn interrupted(link: &PooledConnection, error: NetError) -> Interrupted {
    let close = link.connection.close_reason().and_then(|reason| Close::from_close(&reason));
    match close {
        Some(close) if close.nothing_was_begun() => Interrupted::NotBegun,
        Some(_) | None => Interrupted::Failed(error),
    }
}

pub(crate) type Dialled = Result<Arc<PooledConnection>, NetError>;

/// A connection attempt in progress. Only its task owns it, so nothing remains when the runtime is
/// gone.
pub(crate) type Pending = WeakShared<BoxFuture<'static, Dialled>>;
