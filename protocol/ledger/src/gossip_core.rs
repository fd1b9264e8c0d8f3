//! The gossip core: the hosts of a large mesh that still gossip, and always keep the whole ledger.
//!
//! Gossip costs each host more the larger the mesh is. While there is a quorum, uplinks do its work at a
//! constant cost. Without one, a few hosts in each site are enough to notify people.

use crate::Ledger;
use protocol_types::feature::Feature;
use protocol_types::id::PeerId;
use std::collections::{BTreeMap, BTreeSet};

/// With more members, a mesh is large. It must be a power of two.
pub const SMALL_MESH_MAX: usize = 128;

const PER_SITE: usize = 3;
/// Per zone. While a zone fails, not all of its hosts must become the oldest one in turn.
const CANDIDATES_MAX: usize = 8;

/// Besides the hosts that may vote. Hosts choose their own labels, so sites can be many.
const OTHERS_MAX: usize = 24;

/// `None` if all hosts gossip. The oldest hosts come first, so that a join rarely changes the core.
pub fn of(ledger: &Ledger) -> Option<BTreeSet<PeerId>> {
    if let Some(outline) = &ledger.outline {
        return Some(outline.gossip_core.clone());
    }
    (ledger.rough_size() > SMALL_MESH_MAX && ledger.has(Feature::Uplinks)).then_some(())?;
    let mut core: BTreeSet<PeerId> = ledger.mesh()?.trust.voters().into_keys().collect();
    let mut sites: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for ((site, zone), hosts) in &ledger.roster.topology().zones {
        let oldest = hosts.iter().filter(|(_, peer)| !core.contains(peer)).take(CANDIDATES_MAX);
        let up = oldest.filter(|(_, peer)| !ledger.incidents.is_silent(*peer));
        sites
            .entry(site)
            .or_default()
            .extend(up.take(if zone.is_empty() { PER_SITE } else { 1 }).copied());
    }
    let ranked: BTreeSet<_> =
        sites.values().flat_map(|hosts| hosts.iter().take(PER_SITE).enumerate()).collect();
    core.extend(ranked.into_iter().take(OTHERS_MAX).map(|(_, (_, peer))| peer));
    Some(core)
}
