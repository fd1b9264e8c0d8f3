//! What this host remembers about a lost quorum.

use super::problems::ProblemKey;
use crate::{
    agent::leader::notification_queue::Sending,
    types::{
        id::{Name, PeerId},
        time::Timestamp,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The name of the fact in the health report of the host that notified people. Its value is
/// `lost` or `back`, and the time in milliseconds.
pub(super) const FACT: &str = "quorum_notice";

pub(super) const LOST: &str = "lost";

/// What people were told last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Told {
    pub(super) is_lost: bool,
    pub(super) at: Timestamp,
    pub(super) by: PeerId,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct QuorumWatch {
    /// Whether the quorum is lost, and since when this has been so.
    pub(super) state: Option<(bool, Duration)>,
    /// When the outage began, unless that was before this agent started.
    lost_at: Option<Duration>,
    pub(super) told: Option<Told>,
    /// The notifications that this host sends, by their numbers.
    pub(super) sending: BTreeMap<u32, (Name, Sending)>,
    /// How long this host waits for those that come before it.
    pub(super) turn: Duration,
    /// The problems that a message has named, and those that the message before it had.
    pub(super) named: BTreeSet<ProblemKey>,
    pub(super) named_before: BTreeSet<ProblemKey>,
    /// When to look for further problems.
    pub(super) next_look: Duration,
}

impl QuorumWatch {
    /// Since when the state has been the same. Stops sending if it has changed.
    pub(super) fn since(&mut self, is_lost: bool, mono: Duration) -> Duration {
        match self.state {
            Some((before, since)) if before == is_lost => since,
            before => {
                // A quorum that returns only for a moment ends no outage that people know of.
                let is_known = self.told.is_some_and(|told| told.is_lost);
                if is_lost && !is_known {
                    self.lost_at = before.map(|_| mono);
                }
                self.sending.clear();
                self.named.clear();
                self.state = Some((is_lost, mono));
                mono
            }
        }
    }

    /// How long the outage has lasted, if it is over.
    pub(super) fn outage(&self) -> Option<Duration> {
        let (_, back_at) = self.state.filter(|(is_lost, _)| !is_lost)?;
        Some(back_at.saturating_sub(self.lost_at?))
    }

    /// The fact for this host's health report, if it was this host that notified people.
    pub(crate) fn fact(&self, me: PeerId) -> Option<(String, String)> {
        let told = self.told.filter(|told| told.by == me)?;
        let word = if told.is_lost { LOST } else { "back" };
        Some((FACT.to_owned(), format!("{word} {}", told.at.millis())))
    }
}
