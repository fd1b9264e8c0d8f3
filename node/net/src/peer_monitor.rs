//! Monitors a few peers closely, to detect failures quickly: it sends ICMP probes ("knocks") to
//! their hosts and pings to their agents.
//!
//! The next knock detects a crashed agent, and a few unanswered pings detect a host that is gone.
//! Pings are rare while they are answered, and become frequent after the first one that is not.
//!
//! The result is only a suspicion, which is reported to the agent. If this host itself was delayed,
//! it reports nothing until it has caught up.

use crate::timing::Timing;
use crate::{
    icmp_probe::IcmpProbe,
    ping_stats::{self, Beat},
    shared::Shared,
};
use protocol::{record::ProbeResult, types::id::PeerId};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{
    sync::{Notify, mpsc, watch},
    task::JoinHandle,
    time::sleep_until,
};

/// Time between two knocks, and the shortest time between an unanswered ping and the next one. A
/// knock is cheap, because the other host's kernel handles it (see `icmp_probe::ignored_by`).
const ROUND: Duration = Duration::from_millis(100);

/// Upper limit for the time that an answer may take, even if the peer is far away.
const ANSWER_MAX: Duration = Duration::from_millis(500);

/// After a refusal, only one in five knocks is sent. The host's kernel answers six times and then
/// once a second, and other hosts need its answers too.
const KNOCKS_SKIPPED: u32 = 5;

/// How long to wait for the first sign of life from a peer.
const FIRST_WITHIN: Duration = Duration::from_secs(3);

/// How late a round may be. If it is later, silence during this time does not count.
const LATE: Duration = Duration::from_millis(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MonitorEvent {
    /// The new state of a monitored peer.
    Ward(PeerId, ProbeResult),
    /// The monitoring itself was late by this much.
    Late(Duration),
}

struct WatchedPeer {
    /// Silence before this moment does not count.
    since: Instant,
    /// The last result, and when it was determined.
    reported: ProbeResult,
    reported_at: Instant,
    /// When the last ping was sent, and how long its answer may take.
    pinged: Option<Instant>,
    answer_within: Duration,
    refused: Arc<AtomicBool>,
    knocker: Option<Arc<IcmpProbe>>,
    listener: Option<JoinHandle<()>>,
    address: Option<std::net::SocketAddr>,
}

impl Drop for WatchedPeer {
    fn drop(&mut self) {
        if let Some(listener) = self.listener.take() {
            listener.abort();
        }
    }
}

/// Monitors the peers in `wanted` until the endpoint is closed or the receiver is gone.
pub(crate) async fn watch(
    shared: Arc<Shared>,
    start: Instant,
    mut wanted: watch::Receiver<BTreeSet<PeerId>>,
    tell: mpsc::Sender<MonitorEvent>,
) {
    let mut watched: BTreeMap<PeerId, WatchedPeer> = BTreeMap::new();
    let refusals = Arc::new(Notify::new());
    let mut round: u32 = 0;
    let mut last = Instant::now();
    loop {
        let waits = watched.iter().any(|(peer, watched_peer)| watched_peer.waits(&shared, *peer));
        let due = if waits {
            last + ROUND
        } else {
            next_multiple(start, Timing::of(&shared.book).knock_every, last)
        };
        let is_round = tokio::select! {
            () = shared.stop.cancelled() => return,
            () = refusals.notified() => false,
            // The early round is not needed if this was the last missing answer.
            () = shared.pongs.notified(), if waits => continue,
            () = sleep_until(due.into()) => true,
        };
        let now = Instant::now();
        if is_round {
            let late = now.duration_since(due);
            // All peers are pinged in the same round, so that their answers arrive together.
            let pings_all = now >= next_multiple(start, Timing::of(&shared.book).ping_every, last);
            last = now;
            if late > LATE {
                for watched_peer in watched.values_mut() {
                    watched_peer.since = now;
                }
                if tell.send(MonitorEvent::Late(late)).await.is_err() {
                    return;
                }
            }
            round = round.wrapping_add(1);
            let peers = wanted.borrow_and_update().clone();
            watched.retain(|peer, _| peers.contains(peer));
            for peer in peers {
                let watched_peer = watched.entry(peer).or_insert_with(|| WatchedPeer::new(now));
                watched_peer.knock(&shared, peer, round, &refusals).await;
                watched_peer.ping(&shared, peer, pings_all, now);
            }
        }
        for (peer, watched_peer) in &mut watched {
            if let Some(seen) = watched_peer.look(&shared, *peer, now)
                && tell.send(MonitorEvent::Ward(*peer, seen)).await.is_err()
            {
                return;
            }
        }
    }
}

/// The first moment after `after` that is a multiple of `period` away from `start`.
fn next_multiple(start: Instant, period: Duration, after: Instant) -> Instant {
    let passed = after.duration_since(start).as_nanos() % period.as_nanos();
    after + (period - Duration::from_nanos_u128(passed))
}

impl WatchedPeer {
    fn new(now: Instant) -> Self {
        Self {
            since: now,
            reported: ProbeResult::Reached,
            reported_at: now,
            pinged: None,
            answer_within: ROUND,
            refused: Arc::default(),
            knocker: None,
            listener: None,
            address: None,
        }
    }

    async fn knock(&mut self, shared: &Shared, peer: PeerId, round: u32, refusals: &Arc<Notify>) {
        let address = shared.book.route(peer);
        if address != self.address || self.knocker.is_none() {
            self.address = address;
            self.listen(shared, address, refusals).await;
        }
        let rarely = self.reported == ProbeResult::Refused && !round.is_multiple_of(KNOCKS_SKIPPED);
        if let Some(knocker) = self.knocker.as_ref().filter(|_| !rarely) {
            knocker.knock().await;
        }
    }

    /// Starts to listen for ICMP errors from the host at this address.
    async fn listen(
        &mut self,
        shared: &Shared,
        address: Option<std::net::SocketAddr>,
        refusals: &Arc<Notify>,
    ) {
        if let Some(listener) = self.listener.take() {
            listener.abort();
        }
        self.knocker = None;
        if !shared.knocks {
            return;
        }
        let (Some(address), Ok(own)) = (address, shared.endpoint.local_addr()) else { return };
        let knocker = match IcmpProbe::new(own.ip(), address).await {
            Ok(knocker) => Arc::new(knocker),
            Err(error) => {
                tracing::debug!(%address, %error, "cannot knock");
                return;
            }
        };
        self.knocker = Some(Arc::clone(&knocker));
        let (refused, refusals) = (Arc::clone(&self.refused), Arc::clone(refusals));
        self.listener = Some(tokio::spawn(async move {
            loop {
                knocker.refused().await;
                refused.store(true, Ordering::Relaxed);
                refusals.notify_one();
            }
        }));
    }

    /// Returns the peer's state if it has changed.
    fn look(&mut self, shared: &Shared, peer: PeerId, now: Instant) -> Option<ProbeResult> {
        let heard = shared.pulses.heard(peer);
        let refused = self.refused.swap(false, Ordering::Relaxed);
        let heard_again = heard.is_some_and(|heard| heard > self.reported_at);
        let seen = if refused {
            ProbeResult::Refused
        } else if self.reported.is_silence() && heard_again {
            ProbeResult::Reached
        } else if self.reported.is_silence() {
            return None;
        } else {
            let quiet_since = heard.map_or(self.since, |heard| heard.max(self.since));
            let borne = match heard {
                Some(_) => {
                    let row =
                        ping_stats::row(shared.pulses.allowed_losses(peer), self.answer_within);
                    Timing::of(&shared.book).ping_every + row
                }
                None => FIRST_WITHIN,
            };
            if now.duration_since(quiet_since) <= borne {
                return None;
            }
            ProbeResult::NoAnswer
        };
        let is_news = seen != self.reported;
        self.reported = seen;
        self.reported_at = now;
        is_news.then_some(seen)
    }

    /// Whether the last ping to a live peer is still unanswered.
    fn waits(&self, shared: &Shared, peer: PeerId) -> bool {
        !self.reported.is_silence() && !shared.pulses.is_answered(peer)
    }

    /// Pings the peer if it is time. If there is no open connection, opens one for the next ping.
    fn ping(&mut self, shared: &Arc<Shared>, peer: PeerId, pings_all: bool, now: Instant) {
        let is_due = match self.pinged {
            None => true,
            Some(_) if shared.pulses.is_answered(peer) => pings_all,
            // Rounds are not exact, so a ping may be sent up to half a round early.
            Some(pinged) => now.duration_since(pinged) + ROUND / 2 >= self.answer_within,
        };
        if !is_due {
            return;
        }
        self.pinged = Some(now);
        match shared.links.best(peer) {
            Some(link) => {
                self.answer_within = (link.connection.rtt() * 2).clamp(ROUND, ANSWER_MAX);
                link.beat(Beat::Ping(shared.pulses.next(peer)));
            }
            None => {
                let shared = Arc::clone(shared);
                drop(tokio::spawn(async move {
                    if let Err(error) = shared.link(peer).await {
                        tracing::trace!(host = %peer, %error, "could not connect to a monitored peer");
                    }
                }));
            }
        }
    }
}
