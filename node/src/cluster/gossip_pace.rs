//! Slows gossip down while a large mesh is healthy.
//!
//! chitchat contacts three random hosts in each round, and each message lists all hosts. That is most
//! of the work of an idle agent, and it keeps a connection to every host open. So a host in a healthy
//! mesh only talks to a few fixed partners. Failures are detected by the monitors of each host, and
//! the first sign of one restores the full pace.
//!
//! chitchat's failure detector expects a steady pace, so this module replaces it in large meshes. A
//! host whose heartbeat is overdue is contacted directly, and counts as silent if that doesn't help.

use protocol::types::{id::PeerId, rendezvous_hash};
use std::{collections::BTreeMap, time::Duration};

/// With fewer other hosts, the full pace costs little.
const LARGE: usize = 8;

/// A random graph with three edges from each host is almost certainly connected.
const PARTNERS: usize = 3;

/// The shortest time between two exchanges in a quiet mesh. This allows one in every second round.
const QUIET_PAUSE: Duration = Duration::from_secs(3);

/// For how long a new health report is passed on in every round.
const NEWS_LAST: Duration = Duration::from_secs(5);

/// When a heartbeat is overdue.
const OVERDUE_IF_HEALTHY: Duration = Duration::from_secs(30);
const OVERDUE_IN_TROUBLE: Duration = Duration::from_secs(4);

/// For how long a host with an overdue heartbeat is contacted.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);

/// The sum of the heartbeats of all generations of a host.
pub(super) type Beat = u64;

/// All times are monotonic.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    hosts: BTreeMap<PeerId, LastBeat>,
    /// Empty at the full pace.
    partners: Vec<PeerId>,
    exchanges: usize,
    paused_until: Duration,
    news_until: Duration,
}

#[derive(Debug)]
struct LastBeat {
    beat: Beat,
    /// When it last rose. The first heartbeat proves nothing, because it can be old.
    rose_at: Option<Duration>,
    overdue_since: Option<Duration>,
}

impl Pace {
    /// Takes the newest heartbeats of the other running hosts.
    pub(super) fn observe(
        &mut self,
        me: PeerId,
        beats: &BTreeMap<PeerId, Beat>,
        is_healthy: bool,
        now: Duration,
    ) {
        if beats.len() < LARGE {
            *self = Self::default();
            return;
        }
        self.hosts.retain(|peer, _| beats.contains_key(peer));
        let patience = if is_healthy { OVERDUE_IF_HEALTHY } else { OVERDUE_IN_TROUBLE };
        for (peer, &beat) in beats {
            let first = LastBeat { beat, rose_at: None, overdue_since: None };
            let last = self.hosts.entry(*peer).or_insert(first);
            // The sum falls when chitchat forgets a generation.
            if beat > std::mem::replace(&mut last.beat, beat) {
                *last = LastBeat { beat, rose_at: Some(now), overdue_since: None };
            } else if last.rose_at.is_some_and(|at| now >= at + patience) {
                last.overdue_since.get_or_insert(now);
            }
        }
        self.partners.clear();
        if is_healthy {
            self.partners.extend(beats.keys());
            self.partners.sort_by_cached_key(|peer| rendezvous_hash::weight(me.bits(), *peer));
            self.partners.truncate(PARTNERS);
        }
    }

    /// `None` if chitchat's failure detector decides.
    pub(super) fn is_alive(&self, peer: PeerId, now: Duration) -> Option<bool> {
        let last = self.hosts.get(&peer).filter(|last| last.rose_at.is_some())?;
        Some(last.overdue_since.is_none_or(|since| now < since + ANSWER_WITHIN))
    }

    /// Whether this host has to be contacted directly.
    pub(super) fn is_overdue(&self, peer: PeerId, now: Duration) -> bool {
        let since = self.hosts.get(&peer).and_then(|last| last.overdue_since);
        since.is_some_and(|since| now < since + ANSWER_WITHIN)
    }

    /// Records that a health report has changed.
    pub(crate) fn spread_news(&mut self, now: Duration) {
        self.news_until = now + NEWS_LAST;
    }

    /// The host for an exchange that chitchat wants to start with `chosen`. `None` skips it.
    pub(super) fn route(&mut self, chosen: PeerId, now: Duration) -> Option<PeerId> {
        if self.partners.is_empty() || self.is_overdue(chosen, now) {
            return Some(chosen);
        }
        if now < self.paused_until && now >= self.news_until {
            return None;
        }
        self.paused_until = now + QUIET_PAUSE;
        self.exchanges += 1;
        Some(self.partners[self.exchanges % self.partners.len()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    const AT: fn(u64) -> Duration = Duration::from_secs;
    const HOST: fn(u64) -> PeerId = PeerId::from_random;

    /// The heartbeat of host 2 stops after the first second.
    fn observe(pace: &mut Pace, hosts: u64, is_healthy: bool, second: u64) {
        let beat = |host| (HOST(host), if host == 2 { second.min(1) } else { second });
        pace.observe(HOST(1), &(2..=hosts).map(beat).collect(), is_healthy, AT(second));
    }

    #[test]
    fn only_a_large_and_healthy_mesh_gossips_less() {
        for (hosts, is_healthy, has_news, expected) in [
            (30, true, false, (4, 3)),
            (30, true, true, (11, 3)),
            (30, false, false, (24, 24)),
            (5, true, false, (24, 24)),
        ] {
            let mut pace = Pace::default();
            observe(&mut pace, hosts, is_healthy, 0);
            if has_news {
                pace.spread_news(AT(0));
            }
            // Eight rounds with three exchanges each.
            let sent: Vec<_> =
                (0..24).filter_map(|n| pace.route(HOST(n + 2), AT(n / 3 * 2))).collect();
            assert_eq!((sent.len(), BTreeSet::from_iter(&sent).len()), expected);
        }
    }

    #[test]
    fn host_is_contacted_before_it_counts_as_silent() {
        for (is_healthy, overdue) in [(false, 5), (true, 31)] {
            let mut pace = Pace::default();
            observe(&mut pace, 30, is_healthy, 0);
            assert_eq!(pace.is_alive(HOST(2), AT(0)), None);
            for second in 1..40 {
                observe(&mut pace, 30, is_healthy, second);
                let is_contacted = (overdue..overdue + 4).contains(&second);
                assert_eq!(pace.is_overdue(HOST(2), AT(second)), is_contacted);
                assert_eq!(pace.is_alive(HOST(2), AT(second)), Some(second < overdue + 4));
                assert_eq!(pace.is_alive(HOST(3), AT(second)), Some(true));
            }
        }
    }
}
