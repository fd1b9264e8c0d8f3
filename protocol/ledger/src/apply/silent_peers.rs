//! Failure detection: checks whether enough witnesses confirm that a peer is silent.

use crate::{
    Ledger,
    incident::{Incident, Subject},
    incident_store::IncidentStore,
};
use protocol_records::{self as record, ProbeResult};
use protocol_types::feature::Feature;
use protocol_types::{
    fault_injection::{self, InjectedBug},
    id::PeerId,
    refusal::Refusal,
};
use std::collections::BTreeSet;

/// How many witnesses besides the leader must have been asked about a silent peer, if there are so
/// many.
pub const WITNESSES_MIN: usize = 2;

impl IncidentStore {
    /// Whether an open incident says that this peer is silent.
    pub fn is_silent(&self, peer: PeerId) -> bool {
        self.silence_of(peer).is_some() || self.silent_in_slice.contains(&peer)
    }

    pub fn silence_of(&self, peer: PeerId) -> Option<&Incident> {
        self.latest_about(peer, Subject::Silence).filter(|incident| !incident.state.is_over())
    }
}

impl Ledger {
    /// Checks whether the leader and enough witnesses confirm that a peer is silent.
    ///
    /// The leader's own probe must have failed. At least `WITNESSES_MIN` other peers must have
    /// been asked, or all of them if there are fewer. Most of those that answer must confirm the
    /// silence; before format 6, one is enough. A single sign of life refutes it. Only peers that are
    /// running and not silent themselves count as witnesses.
    ///
    /// # Errors
    /// [`Refusal::NotAttested`] with the number of witnesses that agree.
    pub fn attested(
        &self,
        peer: PeerId,
        leader: PeerId,
        witnesses: &[record::WitnessReport],
    ) -> Result<(), Refusal> {
        let is_able = |other: PeerId| {
            other != peer
                && other != leader
                && self.roster.is_running(other)
                && !self.incidents.is_silent(other)
        };
        // More of them change nothing.
        let able = self
            .roster
            .running()
            .filter(|(other, _)| is_able(*other))
            .take(witnesses.len() + WITNESSES_MIN)
            .count();
        let of_able = |wanted: fn(ProbeResult) -> bool| -> BTreeSet<PeerId> {
            witnesses
                .iter()
                .filter(|text| is_able(text.witness) && wanted(text.seen))
                .map(|text| text.witness)
                .collect()
        };
        let asked = of_able(|_| true);
        let agreeing = of_able(ProbeResult::is_silence);
        let leader_saw =
            witnesses.iter().any(|text| text.witness == leader && text.seen.is_silence());
        let alive = witnesses.iter().filter(|text| text.seen.is_life()).count();

        let to_be_asked = able.min(WITNESSES_MIN);
        let counts =
            if fault_injection::is_active(InjectedBug::WitnessCountedTwice) { 2 } else { 1 };
        let asked_enough = asked.len() * counts >= to_be_asked;
        let answering = of_able(|seen| seen != ProbeResult::Unreachable).len();
        let enough = if self.has(Feature::CertainSilence) { answering / 2 + 1 } else { 1 };
        let needed = if asked_enough { able.min(enough) } else { to_be_asked };
        if leader_saw && asked_enough && agreeing.len() >= needed && alive == 0 {
            return Ok(());
        }
        let count = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        Err(Refusal::NotAttested {
            agreeing: count(agreeing.len() + usize::from(leader_saw)),
            needed: count(needed + 1),
            alive: count(alive),
        })
    }
}
