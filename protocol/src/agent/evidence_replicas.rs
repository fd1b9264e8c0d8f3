//! Chooses the hosts that keep copies of an incident's evidence, so that it survives the host that
//! collected it.
//!
//! Hosts in other zones come first, because hosts in one zone may fail together. Hashing spreads
//! the load, so that no host stores the evidence of all others.

use crate::{
    ledger::{
        Ledger,
        incident::{CANDIDATES_MAX, Incident},
    },
    types::{id::PeerId, rendezvous_hash},
};
use std::cmp::Reverse;

/// The number of copies on other hosts.
pub const KEEPERS: usize = 2;

/// The hosts that may keep copies of the evidence that `taker` collects, best first. Only running
/// hosts that may vote and are not silent qualify. The affected host is excluded, because it may be
/// reinstalled next.
pub fn keepers(ledger: &Ledger, incident: &Incident, taker: PeerId) -> Vec<PeerId> {
    let roster = ledger.roster();
    let zone = |peer| roster.member(peer).map_or("", |member| member.zone());
    let (near, ill) = (zone(taker), zone(incident.peer));
    let mut candidates: Vec<(u8, Reverse<u64>, PeerId)> = roster
        .running()
        .filter(|(peer, _)| {
            *peer != taker && *peer != incident.peer && !ledger.incidents.is_silent(*peer)
        })
        .filter(|(peer, _)| ledger.may_vote(*peer))
        .map(|(peer, member)| {
            // Without zones, all hosts count as equally close.
            let beside = u8::from(member.zone() == near) + u8::from(member.zone() == ill);
            (beside, Reverse(rendezvous_hash::weight(incident.id.0, peer)), peer)
        })
        .collect();
    candidates.sort_unstable();
    candidates.into_iter().map(|(_, _, peer)| peer).take(CANDIDATES_MAX).collect()
}
