//! The state of the storm check: rounds of probes to hosts that should respond.

use crate::{
    ledger::storm_brake::Brake,
    record::ProbeResult,
    types::{id::PeerId, time::Timestamp},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long to wait for answers. A direct probe takes up to 0.6 s.
pub(crate) const ANSWERS_WITHIN: Duration = Duration::from_millis(700);

/// More probes than these can overload the leader, so that the answers come too late.
const PROBED_SAFELY: usize = 32;
const RECHECKED_AT_ONCE: usize = 8;
const UNANSWERED_RECHECKS_MAX: usize = 10;
/// This limits the delay of repairs and of the notification.
const RECHECK_FOR: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default)]
pub(crate) struct Look {
    pub(crate) ends: Duration,
    pub(crate) sample: super::storm_sample::Sample,
    pub(crate) round: u32,
    /// The hosts that were suspected when the first round started.
    pub(crate) suspects: BTreeSet<PeerId>,
    /// The hosts that have not answered yet.
    pub(crate) open: BTreeSet<PeerId>,
    /// The hosts that refused the connection: the host is up, but its agent does not listen.
    pub(crate) refused: BTreeSet<PeerId>,
    /// The hosts that answered in this round or an earlier one.
    pub(crate) reached: BTreeSet<PeerId>,
    pub(crate) rechecks: Option<Rechecks>,
}

#[derive(Debug, Clone)]
pub(crate) struct Rechecks {
    until: Duration,
    /// The rounds since a host last answered for the first time.
    unanswered: usize,
    /// The next round continues after this host.
    last: Option<PeerId>,
}

impl Look {
    /// The next few missing hosts, or `None` if they all count as silent now.
    pub(crate) fn next_recheck(&mut self, now: Duration) -> Option<BTreeSet<PeerId>> {
        let first = Rechecks { until: now + RECHECK_FOR, unanswered: 0, last: None };
        let Rechecks { until, unanswered, last } = self.rechecks.get_or_insert(first);
        if self.sample.asked.len() <= PROBED_SAFELY
            || *unanswered >= UNANSWERED_RECHECKS_MAX
            || now >= *until
        {
            return None;
        }
        let missing = self.sample.asked.difference(&self.reached).copied();
        let in_turn = missing.clone().skip_while(|peer| Some(*peer) <= *last).chain(missing);
        let next: Vec<PeerId> = in_turn.take(RECHECKED_AT_ONCE).collect();
        (*last, *unanswered) = (Some(*next.last()?), *unanswered + 1);
        Some(next.into_iter().collect())
    }
}

/// The result of a check that found no storm.
#[derive(Debug, Clone)]
pub(crate) struct NoStorm {
    pub(crate) until: Duration,
    /// The hosts that were suspected at that time and are already taken into account.
    pub(crate) known: BTreeSet<PeerId>,
}

#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct Storms {
    pub(crate) look: Option<Look>,
    pub(crate) clear: Option<NoStorm>,
    pub(crate) rests_until: Option<Duration>,
    /// The hosts that were probed and have not answered yet, and when they were first probed.
    pub(crate) owing: BTreeMap<PeerId, Duration>,
    /// The hosts in `owing` that are too late.
    pub(crate) late: BTreeSet<PeerId>,
    /// When a host last fell silent while the brake was engaged, and when this host learned of it
    /// by its monotonic clock. Kept on all hosts, not only on the leader. The log's time follows
    /// wall clocks, and a clock that jumps must not end the calm too early.
    pub(crate) calm: Option<(Timestamp, Duration)>,
}

impl Storms {
    pub(crate) fn forget(&mut self) {
        self.look = None;
        self.clear = None;
        self.rests_until = None;
        self.owing.clear();
        self.late.clear();
    }

    pub(crate) fn next_due(&self) -> Option<Duration> {
        self.look.as_ref().map(|look| look.ends).or(self.rests_until)
    }

    pub(in crate::agent) fn probed(&mut self, peer: PeerId, seen: ProbeResult) {
        if seen.is_life() {
            self.owing.remove(&peer);
            self.late.remove(&peer);
        }
        let Some(look) = &mut self.look else { return };
        match seen {
            ProbeResult::Reached | ProbeResult::Heard => {
                look.open.remove(&peer);
                look.refused.remove(&peer);
                if look.reached.insert(peer)
                    && let Some(rechecks) = &mut look.rechecks
                {
                    rechecks.unanswered = 0;
                }
            }
            ProbeResult::Refused if look.open.remove(&peer) => {
                look.refused.insert(peer);
            }
            // This may be the result of an earlier probe. Only the timeout shows that no answer
            // came.
            ProbeResult::Refused
            | ProbeResult::NoAnswer
            | ProbeResult::SelfDegraded
            | ProbeResult::Unreachable => {}
        }
    }

    /// Whether this host is late with an answer to the leader.
    pub(crate) fn has_pending_probe(&self, peer: PeerId) -> bool {
        self.late.contains(&peer)
    }

    /// Records by this host's monotonic clock since when no other host has fallen silent.
    pub(in crate::agent) fn watch(&mut self, brake: Option<&Brake>, mono: Duration) {
        self.calm = brake.map(|brake| match self.calm {
            Some((latest, since)) if latest == brake.latest => (latest, since),
            Some(_) | None => (brake.latest, mono),
        });
    }
}
