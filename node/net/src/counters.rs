//! Counts refused and dropped traffic by reason. Warnings about it are rate-limited, so that the
//! log cannot be flooded from outside.

use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    fmt,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

/// Minimum time between two warnings for the same reason. Refusals in between are counted, but
/// logged only at debug level.
const TELL_EVERY: Duration = Duration::from_secs(10);

/// A counter that only increases.
#[derive(Debug)]
pub struct Counter {
    pub name: &'static str,
    total: AtomicU64,
    reported: Mutex<Option<Instant>>,
}

// Callers may rely on this, and a lock of `parking_lot` does not imply it.
impl std::panic::RefUnwindSafe for Counter {}

impl Counter {
    const fn new(name: &'static str) -> Self {
        Self { name, total: AtomicU64::new(0), reported: Mutex::new(None) }
    }

    pub fn add(&self, number: usize) {
        self.total.fetch_add(u64::try_from(number).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Counts a refusal. Logs a warning unless there was one a moment ago.
    pub fn refused(&self, who: impl fmt::Display, detail: impl fmt::Display) {
        self.add(1);
        let now = Instant::now();
        let tell = {
            let mut reported = self.reported.lock();
            let due = reported.is_none_or(|last| now.duration_since(last) >= TELL_EVERY);
            if due {
                *reported = Some(now);
            }
            due
        };
        let total = self.total.load(Ordering::Relaxed);
        if tell {
            tracing::warn!(reason = self.name, %who, %detail, total, "refused on the network");
        } else {
            tracing::debug!(reason = self.name, %who, %detail, total, "refused on the network");
        }
    }
}

macro_rules! counters {
    ($($name:ident: $what:literal,)+) => {
        #[derive(Debug)]
        pub struct Counters {
            $(#[doc = $what] pub $name: Counter,)+
        }

        impl Default for Counters {
            fn default() -> Self {
                Self { $($name: Counter::new(stringify!($name)),)+ }
            }
        }

        impl Counters {
            pub(crate) fn snapshot(&self) -> BTreeMap<&'static str, u64> {
                [$(&self.$name,)+]
                    .into_iter()
                    .map(|counter| (counter.name, counter.total.load(Ordering::Relaxed)))
                    .collect()
            }
        }
    };
}

counters! {
    bytes_received: "Bytes of received frames.",
    bytes_sent: "Bytes of sent frames.",
    cut_off: "Open connections closed because their host left the roster.",
    dial_failed: "Connections that could not be made.",
    gossip_forged: "Gossip messages with something that no honest host sends on its own.",
    gossip_unlisted: "Hosts in gossip messages that are not known as members of this cell.",
    handshake_failed: "Incoming handshakes that failed.",
    handshake_timeout: "Handshakes that were not finished in time.",
    join_misused: "Applicants that did anything other than send one request.",
    misplaced_stream: "Streams of a kind that is not allowed on their connection.",
    not_in_roster: "Callers that are not, or no longer, in the roster.",
    oversized_frame: "Frames larger than their kind allows.",
    own_name: "Callers with the same identity as this host, for example clones.",
    probe_unanswered: "Probes that were not answered because the agent cannot do its work.",
    remote_refused: "Callers from outside the mesh that did not prove to be an operator with remote access.",
    retry_demanded: "Callers that had to prove their address first.",
    slow_stream: "Streams whose message did not arrive in time.",
    too_many_connections: "Connections closed because one host had too many.",
    too_many_handshakes: "Callers ignored because too many handshakes were in progress.",
    too_many_joins: "Applicants refused because too many were served at the same time.",
    unknown_kind: "Streams of an unknown kind.",
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_counted_by_reason() {
        let counters = Counters::default();
        counters.own_name.refused("host", "detail");
        counters.own_name.refused("host", "detail");
        counters.bytes_sent.add(10);
        let snapshot = counters.snapshot();
        assert_eq!(snapshot["own_name"], 2);
        assert_eq!(snapshot["bytes_sent"], 10);
        assert_eq!(snapshot["cut_off"], 0);
    }
}
