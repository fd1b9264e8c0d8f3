//! Chooses the hosts that run a check with `from`.

use crate::Ledger;
use protocol_documents::Check;
use protocol_types::{id::PeerId, rendezvous_hash};
use std::collections::BTreeMap;

/// One from each zone first, and the checked host last. A slice knows them only if its host is among them.
pub fn hosts_for(ledger: &Ledger, check: &Check) -> Vec<PeerId> {
    if let Some(outline) = &ledger.outline {
        return outline.viewpoints.get(&check.name).cloned().unwrap_or_default();
    }
    let Some(from) = &check.from else { return Vec::new() };
    let seed = check
        .name
        .as_str()
        .bytes()
        .fold(0_u64, |hash, byte| hash.wrapping_mul(257).wrapping_add(byte.into()));

    let is_up = |peer: PeerId| {
        ledger.roster().is_running(peer) && ledger.incidents.silence_of(peer).is_none()
    };
    let mut hosts: Vec<_> =
        ledger.roster().selected(&check.selector).filter(|(peer, _)| is_up(*peer)).collect();
    hosts.sort_by_cached_key(|(peer, _)| rendezvous_hash::weight(seed, *peer));
    let mut in_zone: BTreeMap<&str, u32> = BTreeMap::new();
    let ranked = hosts.into_iter().map(|(peer, member)| {
        if from.host.as_ref() == Some(&member.info().name) {
            return (u32::MAX, peer);
        }
        let count = in_zone.entry(member.zone()).or_default();
        *count += 1;
        (*count, peer)
    });
    let mut ranked: Vec<(u32, PeerId)> = ranked.collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().zip(0..from.hosts).map(|((_, peer), _)| peer).collect()
}
