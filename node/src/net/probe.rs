//! Probes a peer once: is its agent alive, or at least its host?
//!
//! Four attempts run at the same time:
//!
//! - eight bytes on the open connection, which the agent sends back (an echo)
//! - pings on the same connection
//! - an echo on a new connection
//! - an ICMP probe ("knock", see `icmp_probe`)
//!
//! One answer from the agent is enough for [`Probed::Reached`]. If the process is gone but its host
//! is up, the host's kernel reports it within a millisecond. This tells a crashed agent from an
//! unreachable host.

use super::{
    address_book::Contact,
    connection_pool::{PooledConnection, Purpose},
    error::Close,
    icmp_probe::IcmpProbe,
    ping_stats::Beat,
    stream_kind::StreamKind,
    tls,
};
use crate::net::shared::Shared;
use protocol::types::id::PeerId;
use std::{
    net::SocketAddr,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::time::{sleep, timeout};

/// After a refusal, the host is asked once more, because its agent may just be restarting.
const CONFIRM_AFTER: Duration = Duration::from_millis(30);

/// How long to wait for the second refusal. Linux sends each host six of them, then one per second,
/// and other datagrams to the closed port use them up too. So a missing refusal proves nothing. It
/// is enough that no sign of life arrives in this time.
const CONFIRM_WITHIN: Duration = Duration::from_millis(30);

/// How often the ICMP probe is repeated while there is no answer.
const KNOCK_EVERY: Duration = Duration::from_millis(200);

/// How long to wait for the open connection before a new one is tried as well.
const OPEN_FIRST: Duration = Duration::from_millis(60);

/// Time between two pings on the open connection. Even with high packet loss, one of many gets an
/// answer.
const PING_EVERY: Duration = Duration::from_millis(50);

/// How often to check whether a ping was answered.
const PONG_LOOK: Duration = Duration::from_millis(5);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Probed {
    Reached {
        /// The duration of the echo, without opening a connection.
        round_trip: Duration,
    },
    /// The host is alive, but no process uses the port, or the agent refuses connections.
    Refused,
    /// No valid answer arrived.
    NoAnswer,
    /// The peer was not reached, but it sent something itself meanwhile.
    Heard,
}

pub(crate) async fn probe(shared: &Arc<Shared>, peer: PeerId, within: Duration) -> Probed {
    let Some(contact) = shared.book.contact(peer) else {
        return Probed::NoAnswer;
    };
    let refused_once = AtomicBool::new(false);
    let started = Instant::now();
    let outcome = async {
        let mut echoes = pin!(echoes(shared, peer, contact, &refused_once));
        let mut pinged = pin!(pinged(shared, peer, started));
        let mut knock = pin!(knock(shared, contact.address, &refused_once));
        tokio::select! {
            biased;
            echo = &mut echoes => match echo {
                Some(round_trip) => Probed::Reached { round_trip },
                None if refused_once.load(Ordering::Relaxed) => Probed::Refused,
                // Both echoes failed: this peer's agent is not there, or it cannot do its work.
                None => Probed::NoAnswer,
            },
            () = &mut pinged => Probed::Reached { round_trip: started.elapsed() },
            () = &mut knock => Probed::Refused,
        }
    };
    let probed = match timeout(within, outcome).await {
        Ok(probed) => probed,
        // The host may send a refusal only once a second, and no echo arrived in all this time.
        Err(_elapsed) if refused_once.load(Ordering::Relaxed) => Probed::Refused,
        Err(_elapsed) => Probed::NoAnswer,
    };
    // A peer that has sent something itself is alive, even if it cannot be reached. An attacker
    // could forge a connection attempt, and so prevent the repair of a silent host. This is
    // accepted, because such an attacker has easier ways to do that.
    let heard = shared.pulses.heard(peer).is_some_and(|heard| heard >= started)
        || shared.pulses.has_called(peer);
    match probed {
        Probed::Refused | Probed::NoAnswer if heard => Probed::Heard,
        Probed::Reached { .. } | Probed::Refused | Probed::NoAnswer | Probed::Heard => probed,
    }
}

/// Returns the first echo on either connection, or `None` if both fail.
async fn echoes(
    shared: &Arc<Shared>,
    peer: PeerId,
    contact: Contact,
    refused: &AtomicBool,
) -> Option<Duration> {
    let open = shared.links.best(peer);
    let mut on_open = pin!(async {
        match &open {
            Some(link) => echo(shared, link).await,
            None => None,
        }
    });
    // An open connection answers within a round trip, and saves the handshake.
    let patience = if open.is_some() { OPEN_FIRST } else { Duration::ZERO };
    let mut on_new = pin!(async {
        sleep(patience).await;
        on_new_connection(shared, peer, contact, refused).await
    });
    tokio::select! {
        Some(round_trip) = &mut on_open => Some(round_trip),
        Some(round_trip) = &mut on_new => Some(round_trip),
        else => None,
    }
}

async fn on_new_connection(
    shared: &Arc<Shared>,
    peer: PeerId,
    contact: Contact,
    refused: &AtomicBool,
) -> Option<Duration> {
    let connection = match shared.connect(contact, tls::PROBE).await {
        Ok(connection) => connection,
        Err(reason) => {
            tracing::debug!(host = %peer, address = %contact.address, reason, "a probe could not connect");
            // The host of an agent that is shutting down is alive, and must not be fenced.
            let refusal = quinn::TransportErrorCode::CONNECTION_REFUSED.to_string();
            refused.fetch_or(reason.contains(&refusal), Ordering::Relaxed);
            return None;
        }
    };
    let link = PooledConnection::new(peer, connection, Purpose::Probe, true);
    let echo = echo(shared, &link).await;
    Close::Done.close(&link.connection);
    echo
}

/// Measures how long eight random bytes take to come back.
async fn echo(shared: &Shared, link: &Arc<PooledConnection>) -> Option<Duration> {
    let nonce: [u8; 8] = rand::random();
    let started = Instant::now();
    let answer = shared.exchange(link, StreamKind::Probe, &nonce).await.ok()?;
    (answer == nonce).then(|| started.elapsed())
}

/// Returns a moment after the host has reported that no process uses the port.
async fn knock(shared: &Shared, address: SocketAddr, refused_once: &AtomicBool) {
    if !shared.knocks {
        return std::future::pending().await;
    }
    let knocker = match shared.endpoint.local_addr() {
        Ok(own) => IcmpProbe::new(own.ip(), address).await,
        Err(error) => Err(error),
    };
    let knocker = match knocker {
        Ok(knocker) => knocker,
        Err(error) => {
            tracing::debug!(%address, %error, "cannot knock");
            return std::future::pending().await;
        }
    };
    loop {
        knocker.knock().await;
        if timeout(KNOCK_EVERY, knocker.refused()).await.is_ok() {
            refused_once.store(true, Ordering::Relaxed);
            sleep(CONFIRM_AFTER).await;
            knocker.knock().await;
            let confirmed = timeout(CONFIRM_WITHIN, knocker.refused()).await.is_ok();
            tracing::trace!(%address, confirmed, "its host reports that no process uses the port");
            return;
        }
    }
}

/// Returns when a ping on the open connection is answered.
async fn pinged(shared: &Shared, peer: PeerId, started: Instant) {
    loop {
        if let Some(link) = shared.links.best(peer) {
            link.beat(Beat::Ping(shared.pulses.next(peer)));
        }
        let again = Instant::now() + PING_EVERY;
        while Instant::now() < again {
            if shared.pulses.has_ponged(peer, started) {
                return;
            }
            sleep(PONG_LOOK).await;
        }
    }
}
