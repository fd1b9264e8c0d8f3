//! Probes a peer once: is its agent alive, or at least its host?
//!
//! Five attempts run at the same time:
//!
//! - eight bytes on the open connection, which the agent sends back (an echo)
//! - pings on the same connection
//! - an echo on a new connection
//! - an ICMP probe ("knock", see `icmp_probe`)
//! - an echo request and a TCP connection to the kernel (see `kernel_probe`)
//!
//! One answer from the agent is enough for [`Probed::Reached`]. If the process is gone but its host
//! is up, the host's kernel reports it within a millisecond. If that report is rationed or
//! filtered, or the agent is frozen, the kernel's other answers tell this from an unreachable host.

use crate::timing::Timing;
use crate::{
    address_book::Contact,
    connection_pool::{PooledConnection, Purpose},
    dialer::ConnectFailure,
    error::Close,
    icmp_probe::IcmpProbe,
    kernel_probe,
    ping_stats::Beat,
    shared::Shared,
    stream_kind::StreamKind,
    tls,
};
use futures::FutureExt;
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

/// How long to wait for the agent before its kernel is asked as well.
const AGENT_FIRST: Duration = Duration::from_millis(60);

/// Time between two pings on the open connection. Even with high packet loss, one of many gets an
/// answer.
const PING_EVERY: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Probed {
    Reached {
        /// The duration of the echo, without opening a connection.
        round_trip: Duration,
    },
    /// The host is alive, but its agent is gone, frozen, or refuses connections.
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
    let address = shared.book.route(peer).unwrap_or(contact.address);
    let knocker = knocker(shared, address).await;
    let (has_echoed, has_reset) = (AtomicBool::new(false), AtomicBool::new(false));
    let outcome = async {
        let echoes = async {
            let echo = echoes(shared, peer, contact, &refused_once).await;
            if echo.is_none() && shared.knocks && !refused_once.load(Ordering::Relaxed) {
                // The agent is not there, or it cannot do its work. Its kernel may still answer.
                std::future::pending::<()>().await;
            }
            echo
        };
        // A slow agent gets all the time, so an answer of its kernel does not end the probe.
        let kernel = async {
            ask_kernel(shared, address, &has_echoed, &has_reset).await;
            std::future::pending::<()>().await;
        };
        tokio::select! {
            biased;
            echo = echoes => echo,
            () = pinged(shared, peer, started) => Some(started.elapsed()),
            () = knock(knocker.as_ref(), &refused_once) => None,
            () = kernel => None,
        }
    };
    let round_trip = timeout(within, outcome).await.unwrap_or_default();
    // A firewall that rejects the knock causes the same error for TCP as a reset does.
    let is_intercepted = knocker.as_ref().is_some_and(IcmpProbe::is_intercepted);
    let is_alive = refused_once.into_inner()
        || has_echoed.into_inner()
        || (has_reset.into_inner() && !is_intercepted);
    let probed = match round_trip {
        Some(round_trip) => Probed::Reached { round_trip },
        None if is_alive => Probed::Refused,
        None => Probed::NoAnswer,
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

/// Whether a probe would tell a frozen agent on this host from a dead host.
pub(crate) async fn has_kernel_answered(
    shared: &Shared,
    address: SocketAddr,
    within: Duration,
) -> Option<bool> {
    let own = shared.endpoint.local_addr().ok().filter(|_| shared.knocks)?;
    let answer = async {
        tokio::select! {
            () = kernel_probe::echoes(address.ip()) => {}
            () = kernel_probe::resets(own.ip(), address) => {}
        }
    };
    Some(timeout(within, answer).await.is_ok())
}

pub(crate) async fn is_port_closed(shared: &Shared, peer: PeerId, within: Duration) -> bool {
    let Some(address) = shared.book.route(peer) else { return false };
    let Some(knocker) = knocker(shared, address).await else { return false };
    knocker.knock().await;
    timeout(within, knocker.refused()).await.is_ok()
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
    let patience =
        if open.is_some() { Timing::of(&shared.book).open_first } else { Duration::ZERO };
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
    let connection = match Box::pin(shared.connect_anywhere(peer, contact, tls::PROBE)).await {
        Ok(connection) => connection,
        Err(ConnectFailure { reason, is_refused }) => {
            tracing::debug!(host = %peer, address = %contact.address, reason, "a probe could not connect");
            // The host of an agent that is shutting down is alive, and must not be fenced.
            refused.fetch_or(is_refused, Ordering::Relaxed);
            return None;
        }
    };
    let link = PooledConnection::new(peer, connection, Purpose::Probe, true);
    let echo = echo(shared, &link).await;
    Close::Done.close(&link.connection);
    echo
}

/// Measures how long eight random bytes take to come back.
pub(crate) async fn echo(shared: &Shared, link: &Arc<PooledConnection>) -> Option<Duration> {
    let nonce: [u8; 8] = rand::random();
    let started = Instant::now();
    let answer = shared.exchange(link, StreamKind::Probe, &nonce).await.ok()?;
    (answer == nonce).then(|| started.elapsed())
}

/// Records the answers of the kernel. It is asked only if the agent does not answer at once.
async fn ask_kernel(shared: &Shared, address: SocketAddr, echoed: &AtomicBool, reset: &AtomicBool) {
    let Some(own) = shared.endpoint.local_addr().ok().filter(|_| shared.knocks) else { return };
    sleep(AGENT_FIRST).await;
    tokio::join!(
        kernel_probe::echoes(address.ip()).map(|()| echoed.store(true, Ordering::Relaxed)),
        kernel_probe::resets(own.ip(), address).map(|()| reset.store(true, Ordering::Relaxed)),
    );
}

async fn knocker(shared: &Shared, address: SocketAddr) -> Option<IcmpProbe> {
    let own = shared.endpoint.local_addr().ok().filter(|_| shared.knocks)?;
    let knocker = IcmpProbe::new(own.ip(), address).await;
    knocker.inspect_err(|error| tracing::debug!(%address, %error, "cannot knock")).ok()
}

/// Returns a moment after the host has reported that no process uses the port.
async fn knock(knocker: Option<&IcmpProbe>, refused_once: &AtomicBool) {
    let Some(knocker) = knocker else { return std::future::pending().await };
    loop {
        knocker.knock().await;
        if timeout(KNOCK_EVERY, knocker.refused()).await.is_ok() {
            refused_once.store(true, Ordering::Relaxed);
            sleep(CONFIRM_AFTER).await;
            knocker.knock().await;
            let confirmed = timeout(CONFIRM_WITHIN, knocker.refused()).await.is_ok();
            tracing::trace!(?knocker, confirmed, "its host reports that no process uses the port");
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
            let pong = shared.probe_pongs.notified();
            if shared.pulses.has_ponged(peer, started) {
                return;
            }
            if timeout(again.saturating_duration_since(Instant::now()), pong).await.is_err() {
                break;
            }
        }
    }
}
