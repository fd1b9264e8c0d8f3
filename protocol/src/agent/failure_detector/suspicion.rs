//! The leader's state about suspected hosts, and the answers of their witnesses.

use crate::{
    record::{ProbeResult, Trigger},
    types::{id::PeerId, refusal::Refusal, silence::Silence, time::Timestamp},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long to wait for answers. The probe of a witness takes up to 0.6 s.
pub(crate) const ANSWERS_WITHIN: Duration = Duration::from_millis(900);

/// How long the result of a round is good enough to cut the power of a host.
const FRESH_FOR: Duration = Duration::from_secs(1);

/// The result of a round with witnesses in which the agent did not answer.
#[derive(Debug, Clone)]
pub(crate) enum RoundResult {
    Silent(Silence),
    Unconfirmed(Refusal),
}

#[derive(Debug, Clone)]
pub(crate) struct WitnessRound {
    pub(crate) since: Timestamp,
    pub(crate) ends: Duration,
    /// The other voters that have not answered yet. A host behind NAT is reached only over the connection that it has
    /// opened to one of them. They become witnesses if they see a sign of life.
    pub(crate) voters: BTreeSet<PeerId>,
    /// Otherwise, only the leader probes, to see whether a silent host is back.
    pub(crate) has_witnesses: bool,
    pub(crate) asked: BTreeSet<PeerId>,
    /// The answer of each witness; `None` if the witness could not be reached.
    pub(crate) answers: BTreeMap<PeerId, Option<(ProbeResult, Timestamp)>>,
}

impl WitnessRound {
    /// Whether more answers cannot change the result:
    ///
    /// - all witnesses have answered,
    /// - one of them saw a sign of life, or
    /// - the leader and most witnesses got "connection refused".
    pub(crate) fn is_decided(&self, leader: PeerId) -> bool {
        let text = |wanted: fn(ProbeResult) -> bool| {
            self.answers.values().flatten().filter(|(seen, _)| wanted(*seen)).count()
        };
        let is_refusal = |seen: ProbeResult| seen == ProbeResult::Refused;
        let leader_refused =
            self.answers.get(&leader).copied().flatten().is_some_and(|(seen, _)| is_refusal(seen));
        let witnesses = self.asked.len() - usize::from(self.asked.contains(&leader));
        let others = text(is_refusal) - usize::from(leader_refused);
        let silent = text(ProbeResult::is_silence);
        let all_refused = silent == text(is_refusal);
        (self.asked.iter().all(|asked| self.answers.contains_key(asked))
            && (self.voters.is_empty() || text(is_refusal) > 0))
            || text(ProbeResult::is_life) > 0
            || (leader_refused && all_refused && others > 0 && others * 2 > witnesses)
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Suspicion {
    pub(crate) since: Timestamp,
    pub(crate) holds_until: Duration,
}

/// The confirmations in progress and the reports that cause them.
#[derive(Debug, Clone, Default)]
pub struct SuspicionTracker {
    pub(crate) looks: BTreeMap<PeerId, WitnessRound>,
    /// The first host that had to wait for its round, because too many were in progress.
    pub(crate) next_in_line: Option<PeerId>,
    pub(crate) again_at: BTreeMap<PeerId, Duration>,
    pub(crate) suspected: BTreeMap<PeerId, Suspicion>,
    /// Silent hosts that a monitoring host hears again.
    pub(crate) answering: BTreeMap<PeerId, Duration>,
    /// The latest result about each host in question, and when its round ended.
    pub(crate) results: BTreeMap<PeerId, (Duration, RoundResult)>,
    /// Since when each suspected host has neither answered nor been confirmed silent.
    pub(crate) unconfirmed: BTreeMap<PeerId, Duration>,
    /// The unconfirmed hosts that still send.
    pub(crate) deaf: BTreeSet<PeerId>,
}

impl SuspicionTracker {
    pub(in crate::agent) fn forget(&mut self) {
        *self = Self::default();
    }

    /// Discards the confirmations in progress, because this agent does not trust its observations.
    pub(in crate::agent) fn discard(&mut self) {
        self.looks.clear();
    }

    pub(in crate::agent) fn fresh_result(
        &self,
        peer: PeerId,
        mono: Duration,
    ) -> Option<&RoundResult> {
        self.results
            .get(&peer)
            .filter(|(ended, _)| mono < *ended + FRESH_FOR)
            .map(|(_, result)| result)
    }

    /// Whether a suspected host is being probed by witnesses.
    pub(in crate::agent) fn is_looking(&self) -> bool {
        self.looks.values().any(|look| look.asked.len() > 1)
    }

    /// Whether a monitoring host hears this silent host again.
    pub(in crate::agent) fn is_answering(&self, peer: PeerId) -> bool {
        self.answering.contains_key(&peer)
    }

    pub(in crate::agent) fn next_due(&self) -> Option<Duration> {
        let looks = self.looks.values().map(|look| look.ends);
        looks.chain(self.again_at.values().copied()).min()
    }

    pub(in crate::agent) fn testify(
        &mut self,
        peer: PeerId,
        witness: PeerId,
        seen: Option<ProbeResult>,
        at: Timestamp,
    ) {
        let Some(look) = self.looks.get_mut(&peer) else { return };
        if look.voters.remove(&witness) && seen.is_some_and(ProbeResult::is_life) {
            look.asked.insert(witness);
        }
        if look.asked.contains(&witness) {
            look.answers.insert(witness, seen.map(|seen| (seen, at)));
        }
    }
}

pub(in crate::agent) enum Finding {
    /// The host is confirmed silent. The trigger opens the incident.
    Attested(Trigger),
    /// The host answered a probe. If it has an open incident about silence, it is back.
    Answered,
}
