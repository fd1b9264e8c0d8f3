//! Decides which incoming connections are accepted.
//!
//! There are three checks. The first one limits the number of handshakes in progress. If there are
//! many, callers must prove their address, and unknown hosts get only a part of the capacity. The
//! second check is the TLS handshake. The third one looks for the caller's key in the address book.

use crate::{
    address_book::Contact,
    connection_pool::{PooledConnection, Purpose},
    error::Close,
    identity::peer_id,
    join_server,
    own_addresses::canonical,
    remote_server,
    shared::Shared,
    stream_server,
    timing::Timing,
    tls,
};
use protocol::types::id::PeerId;
use quinn::{Connection, Incoming};
use std::sync::Arc;
use tokio::{sync::OwnedSemaphorePermit, time::timeout};

/// Maximum number of handshakes in progress.
pub(crate) const HANDSHAKES_MAX: usize = 128;

/// How many of them may come from hosts that are not in the address book.
pub(crate) const STRANGERS_MAX: usize = 64;

/// How many connections may exist per allowed handshake, without those in the pool. quinn keeps a
/// closed connection for at least a second, and each needs about 50 KiB. So a flood of failed
/// handshakes would use hundreds of megabytes.
pub(crate) const CONNECTIONS_PER_HANDSHAKE: usize = 2;

/// From this number on, every caller must prove its address first. This costs the caller a round
/// trip, and this host nothing.
const PROVE_FROM: usize = 16;

/// Accepts connections until the endpoint is closed.
pub(crate) async fn accept(shared: Arc<Shared>) {
    while let Some(incoming) = shared.endpoint.accept().await {
        admit(&shared, incoming);
    }
}

fn admit(shared: &Arc<Shared>, incoming: Incoming) {
    if incoming.local_ip().is_some_and(|ip| ip.to_canonical().is_multicast()) {
        return shared
            .beacon
            .receive(incoming, shared.endpoint.local_addr().map_or(0, |own| own.port()));
    }
    let under_way = HANDSHAKES_MAX - shared.handshakes.available_permits();
    let remote = canonical(incoming.remote_address());
    if let Some(peer) = shared.book.peer_at(remote) {
        shared.pulses.called(peer);
    }
    if under_way >= PROVE_FROM && !incoming.remote_address_validated() && incoming.may_retry() {
        shared.counters.retry_demanded.add(1);
        // Cannot fail: `may_retry` was checked above.
        drop(incoming.retry());
        return;
    }
    let member_host = shared.book.knows_host(remote.ip());
    let limit = if member_host { HANDSHAKES_MAX } else { STRANGERS_MAX };
    let unpooled = shared.endpoint.open_connections().saturating_sub(shared.links.count());
    // Members that change their voter leave closed connections behind. Thousands of those must not lock all of them out.
    let of_members = if member_host { shared.book.entries().len() / 4 } else { 0 };
    let has_room = under_way < limit && unpooled < limit * CONNECTIONS_PER_HANDSHAKE + of_members;
    let permit = Arc::clone(&shared.handshakes).try_acquire_owned().ok();
    match permit.filter(|_| has_room) {
        Some(permit) => drop(tokio::spawn(handshake(Arc::clone(shared), incoming, permit))),
        None => {
            shared.reject(
                &shared.counters.too_many_handshakes,
                remote.ip(),
                "too many handshakes are in progress",
            );
            // Sends no answer, because even that would cost work.
            incoming.ignore();
        }
    }
}

async fn handshake(shared: Arc<Shared>, incoming: Incoming, permit: OwnedSemaphorePermit) {
    let remote = canonical(incoming.remote_address());
    let connecting = match incoming.accept() {
        Ok(connecting) => connecting,
        Err(error) => return shared.reject(&shared.counters.handshake_failed, remote.ip(), error),
    };
    let connection = match timeout(Timing::of(&shared.book).handshake, connecting).await {
        Ok(Ok(connection)) => connection,
        Ok(Err(error)) => {
            return shared.reject(&shared.counters.handshake_failed, remote.ip(), error);
        }
        Err(_elapsed) => {
            return shared.reject(
                &shared.counters.handshake_timeout,
                remote.ip(),
                "it was not finished",
            );
        }
    };
    drop(permit);
    match caller(&shared, &connection).await {
        Some(Caller::Member(peer, purpose)) => {
            shared.pulses.hear(peer);
            let link = PooledConnection::new(peer, connection, purpose, false);
            // `begin` checks the address book again, and refuses a host that was removed meanwhile.
            stream_server::begin(&shared, &link);
        }
        Some(Caller::Applicant(public_key)) => {
            join_server::serve(&shared, connection, public_key).await;
        }
        Some(Caller::Operator(public_key)) => {
            remote_server::serve(shared, connection, public_key).await
        }
        None => {}
    }
}

/// A caller that is accepted, and its purpose.
#[derive(Debug)]
enum Caller {
    Member(PeerId, Purpose),
    Applicant([u8; 32]),
    /// Its key only belongs to this connection.
    Operator([u8; 32]),
}

/// Identifies a caller, or closes its connection.
async fn caller(shared: &Shared, connection: &Connection) -> Option<Caller> {
    // The handshake has verified this key, and accepts only our protocols.
    let public_key = tls::public_key(connection)?;
    let protocol = tls::protocol(connection);
    if protocol.starts_with(tls::JOIN) {
        return Some(Caller::Applicant(public_key));
    }
    if protocol.starts_with(tls::REMOTE) {
        return Some(Caller::Operator(public_key));
    }
    let (peer, remote) = (peer_id(&public_key), canonical(connection.remote_address()));
    if peer == shared.own && tls::is_own_call(connection) {
        Close::Done.close(connection);
        return None;
    } else if peer == shared.own {
        shared.reject(&shared.counters.own_name, remote.ip(), "was this host cloned?");
        Close::OwnName.close(connection);
        return None;
    }
    if !shared.knows(peer).await
        || shared.book.contact(peer).is_none_or(|known| known.public_key != public_key)
    {
        shared.reject(
            &shared.counters.not_in_roster,
            remote.ip(),
            format_args!("host {peer} is not in the mesh"),
        );
        Close::close_not_in_roster(connection, shared.handler.removed_at(peer));
        shared.handler.refused(Contact { address: remote, public_key });
        return None;
    }
    let is_probe = protocol.starts_with(tls::PROBE);
    Some(Caller::Member(peer, if is_probe { Purpose::Probe } else { Purpose::Everything }))
}
