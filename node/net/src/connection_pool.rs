//! Connection pool: the open connections to each peer.
//!
//! New requests use one preferred connection per peer, and either side may have opened it. The
//! newest one is preferred, because a peer that connects again has often forgotten the old one. If
//! both sides connect at the same moment, both prefer the connection that the peer with the lower
//! id opened.
//!
//! A connection that is no longer preferred is closed when nothing is in progress on it.

use crate::{error::Close, framing, own_addresses::canonical, ping_stats::Beat};
use parking_lot::Mutex;
use protocol::types::id::PeerId;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};
use tokio::sync::Semaphore;

/// Maximum number of open connections per peer and purpose.
const LINKS_MAX: usize = 6;

/// Two connections that are opened within this time count as simultaneous.
const SAME_MOMENT: Duration = Duration::from_secs(2);

/// How long a replaced connection stays open for messages that are still on their way.
const LINGER: Duration = Duration::from_secs(3);

/// How long the connection of a probe may stay open.
const PROBE_TIME: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Everything,
    Probe,
}

#[derive(Debug)]
pub(crate) struct PooledConnection {
    pub(crate) peer: PeerId,
    pub(crate) connection: quinn::Connection,
    pub(crate) purpose: Purpose,
    dialled: bool,
    since: Instant,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    in_flight: usize,
    /// The connection was closed while nothing was in progress. Nothing new may start on it.
    shut: bool,
    retired: Option<Instant>,
    used: Instant,
    /// The first timeout since a packet has arrived, and the number of packets then.
    timed_out: Option<(Instant, u64)>,
}

impl PooledConnection {
    pub(crate) fn new(
        peer: PeerId,
        connection: quinn::Connection,
        purpose: Purpose,
        dialled: bool,
    ) -> Arc<Self> {
        let since = Instant::now();
        let state =
            State { in_flight: 0, shut: false, retired: None, used: since, timed_out: None };
        Arc::new(Self { peer, connection, purpose, dialled, since, state: Mutex::new(state) })
    }

    /// Marks a request as in progress. Returns `None` if the connection was just closed.
    pub(crate) fn enter(self: &Arc<Self>) -> Option<InFlight> {
        let mut state = self.state.lock();
        if state.shut {
            return None;
        }
        state.in_flight += 1;
        drop(state);
        Some(InFlight(Arc::clone(self)))
    }

    /// Sends a ping or its answer. It may get lost.
    pub(crate) fn beat(&self, beat: Beat) {
        self.state.lock().used = Instant::now();
        let bytes = beat.bytes().to_vec();
        if let Err(error) = self.connection.send_datagram(bytes.into()) {
            tracing::trace!(host = %self.peer, %error, "a beat was not sent");
        }
    }

    /// Prevents new requests on this connection.
    pub(crate) fn retire(&self) {
        self.state.lock().retired.get_or_insert_with(Instant::now);
    }

    /// Retires the connection if its requests have timed out for this long, and nothing has arrived.
    pub(crate) fn time_out(&self, patience: Duration) {
        let (received, mut state) = (self.packets_received(), self.state.lock());
        state.timed_out.take_if(|(_, before)| *before != received);
        if state.timed_out.get_or_insert((Instant::now(), received)).0.elapsed() >= patience {
            state.retired.get_or_insert_with(Instant::now);
        }
    }

    pub(crate) fn packets_received(&self) -> u64 {
        self.connection.stats().udp_rx.datagrams
    }

    /// The lowest one so far. Higher ones come from load, not from distance.
    fn round_trip(&self) -> Duration {
        self.connection.stats().path.min_rtt
    }

    fn is_open(&self) -> bool {
        self.connection.close_reason().is_none() && !self.state.lock().shut
    }

    fn is_retired(&self) -> bool {
        self.state.lock().retired.is_some()
    }

    /// Closes the connection if its time is over and nothing is in progress on it.
    fn close_if_done(&self, now: Instant, unused: Duration) {
        let mut state = self.state.lock();
        if state.in_flight > 0 || state.shut {
            return;
        }
        let past = |moment: Instant, span: Duration| now.duration_since(moment) >= span;
        let close = match self.purpose {
            Purpose::Probe => past(self.since, PROBE_TIME).then_some(Close::Misused),
            Purpose::Everything if state.retired.is_some_and(|since| past(since, LINGER)) => {
                Some(Close::Superseded)
            }
            Purpose::Everything => past(state.used, unused).then_some(Close::Idle),
        };
        if let Some(close) = close {
            state.shut = true;
            close.close(&self.connection);
        }
    }
}

/// Marks a request as in progress until it is dropped.
#[derive(Debug)]
pub struct InFlight(Arc<PooledConnection>);

impl Drop for InFlight {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.in_flight -= 1;
        state.used = Instant::now();
    }
}

#[derive(Debug)]
struct Entry {
    links: Vec<Arc<PooledConnection>>,
    /// Limits the memory for this peer's requests. It outlives the connections, so that
    /// reconnecting does not reset it.
    budget: Arc<Semaphore>,
}

impl Default for Entry {
    fn default() -> Self {
        Self { links: Vec::new(), budget: framing::budget() }
    }
}

/// All open connections to members.
#[derive(Debug)]
pub(crate) struct Links {
    count: AtomicUsize,
    own: PeerId,
    entries: Mutex<BTreeMap<PeerId, Entry>>,
}

impl Links {
    pub(crate) const fn new(own: PeerId) -> Self {
        Self { count: AtomicUsize::new(0), own, entries: Mutex::new(BTreeMap::new()) }
    }

    /// The connection to use for a new request to `peer`.
    pub(crate) fn best(&self, peer: PeerId) -> Option<Arc<PooledConnection>> {
        let entries = self.entries.lock();
        let usable =
            |link: &&Arc<PooledConnection>| link.purpose == Purpose::Everything && link.is_open();
        let mut links = entries.get(&peer)?.links.iter().rev().filter(usable);
        links.find(|link| !link.is_retired()).cloned()
    }

    /// Adds a connection. Returns the peer's budget, and how many older connections were closed
    /// because there were too many.
    pub(crate) fn add(&self, link: &Arc<PooledConnection>) -> (Arc<Semaphore>, usize) {
        let mut entries = self.entries.lock();
        let entry = entries.entry(link.peer).or_default();
        if link.purpose == Purpose::Everything {
            for other in entry.links.iter().filter(|other| other.purpose == link.purpose) {
                if other.is_open() && !other.is_retired() {
                    self.loser(other, link).retire();
                }
            }
        }
        entry.links.push(Arc::clone(link));
        self.count.fetch_add(1, Relaxed);
        let mut closed = 0;
        let alike = entry.links.iter().filter(|other| other.purpose == link.purpose);
        let surplus = alike.clone().count().saturating_sub(LINKS_MAX);
        for oldest in alike.take(surplus) {
            Close::TooMany.close(&oldest.connection);
            closed += 1;
        }
        (Arc::clone(&entry.budget), closed)
    }

    fn loser<'a>(
        &self,
        older: &'a PooledConnection,
        newer: &'a PooledConnection,
    ) -> &'a PooledConnection {
        let same_moment = newer.since.duration_since(older.since) < SAME_MOMENT;
        if same_moment && older.dialled != newer.dialled {
            let own_wins = self.own < older.peer;
            if older.dialled == own_wins { newer } else { older }
        } else {
            older
        }
    }

    pub(crate) fn remove(&self, link: &Arc<PooledConnection>) {
        if let Some(entry) = self.entries.lock().get_mut(&link.peer) {
            self.count.fetch_sub(
                entry.links.extract_if(.., |other| Arc::ptr_eq(other, link)).count(),
                Relaxed,
            );
        }
    }

    /// Closes the connections of all peers that are not `wanted`. Returns the peer of each closed
    /// connection.
    pub(crate) fn cut_off(&self, wanted: impl Fn(PeerId) -> bool) -> Vec<PeerId> {
        let mut cut = Vec::new();
        self.entries.lock().retain(|peer, entry| {
            if wanted(*peer) {
                return true;
            }
            for link in entry.links.iter().filter(|link| link.is_open()) {
                Close::NotInRoster.close(&link.connection);
                cut.push(*peer);
            }
            self.count.fetch_sub(entry.links.len(), Relaxed);
            false
        });
        cut
    }

    /// The round trip to the most distant host with a connection.
    pub(crate) fn longest_round_trip(&self) -> Duration {
        let entries = self.entries.lock();
        let of_peer = |entry: &Entry| entry.links.iter().map(|link| link.round_trip()).min();
        entries.values().filter_map(of_peer).max().unwrap_or_default()
    }

    pub(crate) fn has_address(&self, address: std::net::SocketAddr) -> bool {
        let entries = self.entries.lock();
        entries.values().flat_map(|entry| &entry.links).any(|link| {
            link.is_open()
                && !link.is_retired()
                && canonical(link.connection.remote_address()) == address
        })
    }

    pub(crate) fn peers(&self) -> Vec<PeerId> {
        self.entries.lock().keys().copied().collect()
    }

    /// The number of connections in the pool.
    pub(crate) fn count(&self) -> usize {
        self.count.load(Relaxed)
    }

    pub(crate) fn tidy(&self, now: Instant, unused: Duration) {
        let entries = self.entries.lock();
        for link in entries.values().flat_map(|entry| &entry.links) {
            link.close_if_done(now, unused);
        }
    }

    /// The number of open connections with a peer.
    #[cfg(test)]
    pub(crate) fn open_with(&self, peer: PeerId) -> usize {
        let entries = self.entries.lock();
        entries.get(&peer).map_or(0, |entry| entry.links.iter().filter(|l| l.is_open()).count())
    }
}
