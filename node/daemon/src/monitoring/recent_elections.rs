//! Remembers recent elections and how far this host is behind the leader, for the self-checks.

use protocol::types::id::PeerId;
use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// How long an election is remembered.
pub(crate) const LEADERS_FOR: Duration = Duration::from_secs(600);

pub(crate) const LEADERS_MAX: usize = 1_000;

#[derive(Debug, Default)]
pub(crate) struct RecentElections {
    leader: Option<PeerId>,
    elected: VecDeque<Instant>,
    /// A log index that the leader has and this host lacks, and since when.
    lacks: Option<(u64, Instant)>,
}

impl RecentElections {
    /// Records the leader. The first leader does not count as a change, and neither does a time
    /// without one.
    pub(crate) fn note_leader(&mut self, leader: Option<PeerId>, now: Instant) {
        let Some(leader) = leader else { return };
        if self.leader.replace(leader).is_some_and(|before| before != leader) {
            self.elected.push_back(now);
            if self.elected.len() > LEADERS_MAX {
                self.elected.pop_front();
            }
        }
    }

    /// How often the leader changed within [`LEADERS_FOR`].
    pub(crate) fn changes(&self, now: Instant) -> u32 {
        let recent_elections = |at: &&Instant| now.saturating_duration_since(**at) < LEADERS_FOR;
        u32::try_from(self.elected.iter().filter(recent_elections).count()).unwrap_or(u32::MAX)
    }

    /// How many log entries this host is behind the leader, and for how long.
    pub(crate) fn behind(&mut self, own: u64, leader: u64, now: Instant) -> (u64, Duration) {
        if self.lacks.is_some_and(|(index, _)| own >= index) {
            self.lacks = None;
        }
        let entries = leader.saturating_sub(own);
        if entries == 0 {
            self.lacks = None;
            return (0, Duration::ZERO);
        }
        let (_, since) = *self.lacks.get_or_insert((leader, now));
        (entries, now.saturating_duration_since(since))
    }
}
