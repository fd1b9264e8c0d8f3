//! Chooses the hosts of a large mesh that still gossip.
//!
//! Gossip costs each host more the larger the mesh is. While there is a quorum, [uplinks](crate::uplink) do its work at a
//! constant cost. Without one, a few hosts in each site are enough to notify people.

use crate::{
    ledger::Ledger,
    types::{format::Feature, id::PeerId},
};
use std::collections::{BTreeMap, BTreeSet};

/// With more members, a mesh is large.
pub const SMALL_MESH_MAX: usize = 128;

const PER_SITE: usize = 3;

/// Besides the hosts that may vote. Hosts choose their own labels, so sites can be many.
const OTHERS_MAX: usize = 24;

/// `None` if all hosts gossip. The oldest hosts come first, so that a join rarely changes the cell.
pub(super) fn of(ledger: &Ledger) -> Option<BTreeSet<PeerId>> {
    ledger.roster().members().nth(SMALL_MESH_MAX).filter(|_| ledger.has(Feature::Uplinks))?;
    let mut cell: BTreeSet<PeerId> = ledger.mesh()?.trust.voters().into_keys().collect();
    let mut oldest = BTreeMap::new();
    for (peer, member) in ledger.roster().running() {
        if !cell.contains(&peer) && !ledger.incidents.is_silent(peer) {
            // A host without a zone is a zone of its own.
            let zone = (
                member.labels.get("site"),
                member.zone(),
                member.zone().is_empty().then_some(peer),
            );
            let host = (member.joined_at, peer);
            oldest.entry(zone).and_modify(|first| *first = host.min(*first)).or_insert(host);
        }
    }
    let mut sites: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for ((site, ..), host) in oldest {
        sites.entry(site).or_default().insert(host);
    }
    let ranked: BTreeSet<_> =
        sites.into_values().flat_map(|hosts| (0..PER_SITE).zip(hosts)).collect();
    cell.extend(ranked.into_iter().take(OTHERS_MAX).map(|(_, (_, peer))| peer));
    Some(cell)
}
