//! Decides with whom a host of a large mesh gossips, and how often.
//!
//! chitchat contacts three random hosts in each round. In a large mesh, that keeps a connection to
//! every host open. So each host talks to a few fixed partners instead: rarely while nothing changes,
//! and once per [`TICK`] after a change. Only the leader ever contacts more than seven hosts in a tick.
//! Otherwise, an overloaded mesh would miss heartbeats, open more connections, and never recover.
//!
//! chitchat's failure detector expects a steady pace, so this module replaces it too. A host counts
//! as silent a few seconds after its heartbeat is overdue. The leader always contacts it first. The
//! monitors of a host usually detect its failure long before that.

use protocol_types::{id::PeerId, rendezvous_hash};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How often [`Pace::plan`] is called.
pub const TICK: Duration = Duration::from_secs(1);

/// With fewer other hosts, chitchat decides by itself.
pub const LARGE: usize = 8;

/// A random graph with three edges from each host is almost certainly connected.
const PARTNERS: usize = 3;

/// The number of ticks from one exchange to the next while nothing changes.
const QUIET_TICKS: usize = 4;

/// The time that a quiet host needs to contact all its partners once.
#[expect(clippy::as_conversions, reason = "`try_from` is not const")]
pub const QUIET_CYCLE: Duration = Duration::from_secs((PARTNERS * QUIET_TICKS) as u64);

/// For how long gossip is fast after a health report has changed, or a host has returned.
const NEWS_LAST: Duration = Duration::from_secs(5);

/// For how long a failure counts as recent. A large mesh always has some hosts that are down, so the
/// trouble must end while they still are.
const TROUBLE_LASTS: Duration = Duration::from_secs(30);

/// Gossip is fast while at least this many hosts have failed recently. More hosts may have failed
/// together with their monitors then. A single failure is not worth the work of all hosts.
const FAILURES_IN_TROUBLE: usize = 2;

/// When a heartbeat is overdue. The leader opens the incidents, so it is less patient.
const OVERDUE: Duration = Duration::from_secs(30);
const OVERDUE_IF_NEW: Duration = Duration::from_secs(12);
const OVERDUE_IN_TROUBLE: Duration = Duration::from_secs(8);
const OVERDUE_IN_TROUBLE_FOR_LEADER: Duration = Duration::from_secs(4);

/// How many overdue hosts are contacted in a tick. One answer usually brings the heartbeats of the
/// others too. Without answers, the leader doubles the number with each tick.
const CONTACTED: usize = 2;

/// How many silent hosts are contacted in a tick while partners are missing.
const SEARCHED: usize = 4;

/// How long a heartbeat may be overdue.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);

/// The sum of the heartbeats of all generations of a host. It is 0 for an unknown host.
pub type Beat = u64;

/// The state of the mesh, as this host sees it.
#[derive(Debug, Default)]
pub struct Situation {
    /// The newest heartbeats of the other running hosts.
    pub beats: BTreeMap<PeerId, Beat>,
    /// The hosts that are silent or suspected.
    pub suspects: BTreeSet<PeerId>,
    /// Whether the quorum is lost or the storm brake is engaged.
    pub is_emergency: bool,
    pub leads: bool,
}

/// All times are monotonic.
#[derive(Debug, Default)]
pub struct Pace {
    /// Empty in a small mesh.
    hosts: BTreeMap<PeerId, Host>,
    /// Since when each host is silent or suspected.
    suspects: BTreeMap<PeerId, Duration>,
    is_emergency: bool,
    leads: bool,
    ticks: usize,
    /// How many ticks had an exchange with a partner.
    turns: usize,
    /// The exchanges of this tick that have not started yet.
    planned: BTreeSet<PeerId>,
    trouble: std::ops::Range<Duration>,
    news_until: Duration,
}

#[derive(Debug)]
struct Host {
    beat: Beat,
    /// The first heartbeat proves nothing, because it can be old.
    has_risen: bool,
    /// When the heartbeat last rose, or when the host appeared.
    since: Duration,
    overdue_since: Option<Duration>,
}

impl Host {
    fn is_silent(&self, now: Duration) -> bool {
        // The leader contacts a new host at once, but must not give up on it any sooner.
        let is_new = !self.has_risen && now < self.since + OVERDUE_IF_NEW;
        !is_new && self.overdue_since.is_some_and(|since| now >= since + ANSWER_WITHIN)
    }
}

impl Pace {
    pub fn observe(&mut self, situation: Situation, now: Duration) {
        let Situation { beats, suspects, is_emergency, leads } = situation;
        if beats.len() < LARGE {
            *self = Self::default();
            return;
        }
        (self.is_emergency, self.leads) = (is_emergency, leads);
        self.observe_suspects(&suspects, now);
        if beats.keys().any(|peer| !self.hosts.contains_key(peer)) {
            self.news_until = now + OVERDUE_IF_NEW;
        }
        self.hosts.retain(|peer, _| beats.contains_key(peer));
        for (peer, beat) in beats {
            let fresh = |has_risen| Host { beat, has_risen, since: now, overdue_since: None };
            let host = self.hosts.entry(peer).or_insert_with(|| fresh(false));
            // The sum falls when chitchat forgets a generation.
            let before = std::mem::replace(&mut host.beat, beat);
            if before != 0 && beat > before {
                *host = fresh(true);
            }
        }
    }

    fn observe_suspects(&mut self, suspects: &BTreeSet<PeerId>, now: Duration) {
        if self.suspects.keys().any(|peer| !suspects.contains(peer)) {
            self.spread_news(now);
        }
        let has_new = suspects.iter().any(|peer| !self.suspects.contains_key(peer));
        let since = |peer: &PeerId| (*peer, self.suspects.get(peer).copied().unwrap_or(now));
        self.suspects = suspects.iter().map(since).collect();
        let recent = self.suspects.values().filter(|since| now < **since + TROUBLE_LASTS);
        if self.is_emergency || (has_new && recent.count() >= FAILURES_IN_TROUBLE) {
            let start = if self.trouble.contains(&now) { self.trouble.start } else { now };
            self.trouble = start..now + TROUBLE_LASTS;
        }
    }

    /// Whether this module is in charge.
    pub fn is_large(&self) -> bool {
        !self.hosts.is_empty()
    }

    /// Whether each host is alive. It is `None` for a new host that still has time.
    pub fn verdicts(&self, now: Duration) -> impl Iterator<Item = (PeerId, Option<bool>)> {
        self.hosts.iter().map(move |(peer, host)| {
            (*peer, if host.is_silent(now) { Some(false) } else { host.has_risen.then_some(true) })
        })
    }

    /// Records that a health report has changed.
    pub fn spread_news(&mut self, now: Duration) {
        self.news_until = self.news_until.max(now + NEWS_LAST);
    }

    /// The hosts to contact in this tick.
    pub fn plan(&mut self, me: PeerId, now: Duration) -> BTreeSet<PeerId> {
        self.ticks += 1;
        self.planned = self.contact_overdue(me, now);
        let is_fast = now < self.news_until || self.trouble.contains(&now);
        if is_fast || self.ticks.is_multiple_of(QUIET_TICKS) {
            self.turns += 1;
            self.planned.extend(self.next_partners(me, now));
        }
        self.planned.clone()
    }

    /// Whether chitchat may start an exchange with this host.
    pub fn allows(&mut self, peer: PeerId) -> bool {
        !self.is_large() || self.planned.remove(&peer)
    }

    /// One of the partners. Also one of the silent hosts that would be partners, so that the two sides
    /// of a partition find each other again.
    fn next_partners(&self, me: PeerId, now: Duration) -> Vec<PeerId> {
        let mut ranked: Vec<_> = self.hosts.iter().collect();
        ranked.sort_by_cached_key(|(peer, _)| rendezvous_hash::weight(me.bits(), **peer));
        let (mut partners, mut missed) = (Vec::new(), Vec::new());
        for (peer, host) in ranked {
            if partners.len() == PARTNERS {
                break;
            }
            if host.is_silent(now) { &mut missed } else { &mut partners }.push(*peer);
        }
        let in_turn = |hosts: &[PeerId], turn: usize| Some(hosts[turn.checked_rem(hosts.len())?]);
        // A host that is cut off with few others searches faster for them.
        let searched = if partners.len() < PARTNERS { SEARCHED } else { 1 };
        let missed = (0..searched).filter_map(|n| in_turn(&missed, self.turns * searched + n));
        missed.chain(in_turn(&partners, self.turns)).collect()
    }

    /// Marks heartbeats as overdue, and returns the hosts that get a last chance.
    fn contact_overdue(&mut self, me: PeerId, now: Duration) -> BTreeSet<PeerId> {
        let draw = |peer: &PeerId| rendezvous_hash::weight(me.bits() ^ now.as_secs(), *peer);
        let (mut marked, mut unmarked) = (Vec::new(), Vec::new());
        for (peer, host) in self.hosts.iter().filter(|(_, host)| !host.is_silent(now)) {
            if host.overdue_since.is_some() {
                marked.push(*peer);
            } else if now >= self.overdue_at(*peer, host, now) {
                unmarked.push(*peer);
            }
        }
        if self.leads {
            unmarked.sort_by_key(|peer| self.hosts[peer].since);
            unmarked.truncate(CONTACTED + marked.len());
        }
        for peer in unmarked {
            self.hosts.entry(peer).and_modify(|host| host.overdue_since = Some(now));
            marked.push(peer);
        }
        if !self.leads {
            marked.retain(|peer| !self.suspects.contains_key(peer));
            marked.sort_by_key(draw);
            marked.truncate(CONTACTED);
        }
        marked.into_iter().collect()
    }

    fn overdue_at(&self, peer: PeerId, host: &Host, now: Duration) -> Duration {
        if !host.has_risen {
            return if self.leads { host.since } else { host.since + OVERDUE_IF_NEW };
        }
        let usually = host.since + OVERDUE;
        let suspected = self.suspects.get(&peer).filter(|since| now < **since + TROUBLE_LASTS);
        let all_are_urgent = (self.leads || self.is_emergency) && self.trouble.contains(&now);
        let troubled = all_are_urgent.then_some(&self.trouble.start);
        let Some(urgent_since) = suspected.into_iter().chain(troubled).min() else {
            return usually;
        };
        // Before the trouble, heartbeats traveled slowly.
        let patience = if self.leads { OVERDUE_IN_TROUBLE_FOR_LEADER } else { OVERDUE_IN_TROUBLE };
        usually.min(host.since.max(*urgent_since) + patience)
    }
}

#[cfg(test)]
mod tests;
