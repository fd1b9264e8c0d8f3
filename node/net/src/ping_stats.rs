//! Records when each peer was last heard, and estimates the packet loss on the way to it.
//!
//! A ping is a QUIC datagram of five bytes on the open connection. It is authenticated and never
//! sent again, and the other agent answers it, not its kernel. Everything else that a peer's agent
//! sends counts as a sign of life too. Transport acknowledgments do not count, because they arrive
//! even if the agent is stuck.

use parking_lot::Mutex;
use protocol::types::id::PeerId;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// Maximum number of recent pings from which the packet loss is estimated.
const HISTORY: u32 = 40;

/// A peer that can send but not receive tries to connect to one voter after the other. Each voter
/// notices an attempt at least this often.
const CALLED_WITHIN: Duration = Duration::from_secs(6);

/// The first byte of a ping, and of its answer.
const PING: u8 = 1;
const PONG: u8 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Beat {
    Ping(u32),
    Pong(u32),
}

impl Beat {
    pub(crate) fn bytes(self) -> [u8; 5] {
        let (kind, number) = match self {
            Self::Ping(number) => (PING, number),
            Self::Pong(number) => (PONG, number),
        };
        let [a, b, c, d] = number.to_be_bytes();
        [kind, a, b, c, d]
    }

    pub(crate) fn read(bytes: &[u8]) -> Option<Self> {
        let [kind, number @ ..] = <[u8; 5]>::try_from(bytes).ok()?;
        let number = u32::from_be_bytes(number);
        match kind {
            PING => Some(Self::Ping(number)),
            PONG => Some(Self::Pong(number)),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Pulse {
    heard: Option<Instant>,
    ponged: Option<Instant>,
    called: Option<Instant>,
    /// The number of the latest ping. `answered` has one bit for each of the last 64 pings.
    number: u32,
    answered: u64,
}

#[derive(Debug, Default)]
pub(crate) struct PingStats(Mutex<BTreeMap<PeerId, Pulse>>);

impl PingStats {
    /// Records that the peer's agent has sent something.
    pub(crate) fn hear(&self, peer: PeerId) {
        self.0.lock().entry(peer).or_default().heard = Some(Instant::now());
    }

    /// Records a connection attempt from exactly the peer's address and port. It is not
    /// authenticated yet, but it shows that a process uses this port.
    pub(crate) fn called(&self, peer: PeerId) {
        self.0.lock().entry(peer).or_default().called = Some(Instant::now());
    }

    /// Whether the peer's last sign of life is a recent connection attempt. A successful attempt
    /// does not count: the peer was heard after it, and its state since then is unknown.
    pub(crate) fn has_called(&self, peer: PeerId) -> bool {
        let Some(pulse) = self.0.lock().get(&peer).copied() else { return false };
        pulse.called.is_some_and(|at| {
            at.elapsed() < CALLED_WITHIN && pulse.heard.is_none_or(|heard| heard <= at)
        })
    }

    pub(crate) fn pong(&self, peer: PeerId, number: u32) {
        let now = Instant::now();
        let mut pulses = self.0.lock();
        let pulse = pulses.entry(peer).or_default();
        (pulse.heard, pulse.ponged) = (Some(now), Some(now));
        let ago = pulse.number.wrapping_sub(number);
        pulse.answered |= 1_u64.checked_shl(ago).unwrap_or(0);
    }

    /// Registers the next ping to a peer and returns its number.
    pub(crate) fn next(&self, peer: PeerId) -> u32 {
        let mut pulses = self.0.lock();
        let pulse = pulses.entry(peer).or_default();
        pulse.number = pulse.number.wrapping_add(1);
        pulse.answered <<= 1;
        pulse.number
    }

    pub(crate) fn heard(&self, peer: PeerId) -> Option<Instant> {
        self.0.lock().get(&peer).and_then(|pulse| pulse.heard)
    }

    pub(crate) fn has_ponged(&self, peer: PeerId, since: Instant) -> bool {
        self.0.lock().get(&peer).and_then(|pulse| pulse.ponged).is_some_and(|at| at >= since)
    }

    pub(crate) fn is_answered(&self, peer: PeerId) -> bool {
        self.0.lock().get(&peer).is_some_and(|pulse| pulse.answered & 1 == 1)
    }

    /// How many pings in a row may be lost before the peer counts as silent.
    pub(crate) fn allowed_losses(&self, peer: PeerId) -> u32 {
        let pulse = self.0.lock().get(&peer).copied().unwrap_or_default();
        patience(pulse.answered, pulse.number)
    }

    pub(crate) fn retain(&self, wanted: impl Fn(PeerId) -> bool) {
        self.0.lock().retain(|peer, _| wanted(*peer));
    }
}

/// Accepted probability, per ping, that a healthy peer counts as silent. A silent peer is first
/// only probed.
const MISSED_BY_CHANCE: f64 = 0.01;

/// The minimum and maximum number of pings in a row that must be lost.
const PATIENCE: (u32, u32) = (3, 12);

/// How many lost pings in a row are too unlikely to be chance (see [`MISSED_BY_CHANCE`]). The loss
/// rate is estimated from the pings before the current row of losses.
fn patience(answered: u64, sent: u32) -> u32 {
    let (least, most) = PATIENCE;
    if answered == 0 {
        return least;
    }
    let before = answered >> answered.trailing_zeros();
    let row = answered.trailing_zeros();
    let looked_at = HISTORY.min(sent.saturating_sub(row)).min(64 - row);
    let window = if looked_at >= 64 { u64::MAX } else { (1 << looked_at) - 1 };
    let came_back = (before & window).count_ones();
    let lost = 1.0 - f64::from(came_back) / f64::from(looked_at.max(1));
    (least..most)
        .find(|row| lost.powi(i32::try_from(*row).unwrap_or(i32::MAX)) <= MISSED_BY_CHANCE)
        .unwrap_or(most)
}

pub(crate) const fn row(patience: u32, every: Duration) -> Duration {
    every.saturating_mul(patience)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn higher_packet_loss_allows_more_missed_pongs() {
        assert_eq!(patience(0, 0), 3, "nothing is known yet");
        assert_eq!(patience(u64::MAX, 100), 3);
        assert_eq!(patience(u64::MAX << 20, 100), 3, "the present row does not count");
        let every_second = 0x5555_5555_5555_5555;
        assert_eq!(patience(every_second, 100), 7);
        let every_third = 0x9249_2492_4924_9249;
        assert_eq!(patience(every_third, 100), 11);
        assert_eq!(patience(0b1, 1), 3, "the first one came back");
        assert_eq!(patience(0b111 << 2, 5), 3, "three came back before the present row");
        assert_eq!(patience(1 << 63, 100), 3, "only the oldest that is remembered");
    }

    #[test]
    fn pongs_are_matched_to_their_pings() {
        let pulses = PingStats::default();
        let peer = PeerId::from_random(1);
        let began = Instant::now();
        assert!(pulses.heard(peer).is_none());
        let numbers: Vec<u32> = (0..40).map(|_| pulses.next(peer)).collect();
        assert!(!pulses.has_ponged(peer, began));
        for number in numbers.iter().filter(|number| *number % 2 == 0) {
            pulses.pong(peer, *number);
        }
        assert!(pulses.has_ponged(peer, began) && pulses.heard(peer).is_some());
        assert_eq!(pulses.allowed_losses(peer), 7, "every second one was lost");
        assert!(pulses.is_answered(peer), "the last one was");
        let last = pulses.next(peer);
        assert!(!pulses.is_answered(peer));
        pulses.pong(peer, last);
        assert!(pulses.is_answered(peer));
        pulses.pong(peer, 3_000_000_000);
        pulses.retain(|_| false);
        assert!(pulses.heard(peer).is_none());
    }

    #[test]
    fn connection_attempt_counts_until_the_host_is_heard_again() {
        let pulses = PingStats::default();
        let peer = PeerId::from_random(1);
        assert!(!pulses.has_called(peer));
        pulses.hear(peer);
        pulses.called(peer);
        assert!(pulses.has_called(peer), "nothing was heard since");
        pulses.hear(peer);
        assert!(!pulses.has_called(peer), "it got through, and what came after that is unknown");
        pulses.called(peer);
        assert!(pulses.has_called(peer));
    }

    #[test]
    fn ping_and_pong_round_trip_through_encoding() {
        for beat in [Beat::Ping(7), Beat::Pong(u32::MAX)] {
            assert_eq!(Beat::read(&beat.bytes()), Some(beat));
        }
        assert_eq!(Beat::read(&[3, 0, 0, 0, 0]), None);
        assert_eq!(Beat::read(&[1, 0, 0, 0]), None);
        assert_eq!(Beat::read(&[]), None);
    }
}
