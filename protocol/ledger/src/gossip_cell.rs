//! Chooses the hosts of a large mesh that still gossip, and always keep the whole ledger.
//!
//! Gossip costs each host more the larger the mesh is. While there is a quorum, uplinks do its work at a
//! constant cost. Without one, a few hosts in each site are enough to notify people.

use crate::Ledger;
use protocol_types::{format::Feature, id::PeerId};
use std::collections::BTreeSet;

/// With more members, a mesh is large.
pub const SMALL_MESH_MAX: usize = 128;

const PER_SITE: usize = 3;

/// Besides the hosts that may vote. Hosts choose their own labels, so sites can be many.
const OTHERS_MAX: usize = 24;

/// `None` if all hosts gossip. The oldest hosts come first, so that a join rarely changes the cell.
pub fn of(ledger: &Ledger) -> Option<BTreeSet<PeerId>> {
    if let Some(outline) = &ledger.outline {
        return Some(outline.gossip_cell.clone());
    }
    ledger.roster().members().nth(SMALL_MESH_MAX).filter(|_| ledger.has(Feature::Uplinks))?;
    let mut cell: BTreeSet<PeerId> = ledger.mesh()?.trust.voters().into_keys().collect();
    let mut ranked = BTreeSet::new();
    for hosts in &ledger.roster.topology().sites {
        let mut zones = Vec::new();
        for (joined_at, peer, zone) in hosts {
            // A host without a zone is a zone of its own.
            if (zone.is_none() || !zones.contains(zone))
                && !cell.contains(peer)
                && !ledger.incidents.is_silent(*peer)
            {
                ranked.insert((zones.len(), *joined_at, *peer));
                zones.push(*zone);
            }
            if zones.len() == PER_SITE {
                break;
            }
        }
    }
    cell.extend(ranked.into_iter().take(OTHERS_MAX).map(|(.., peer)| peer));
    Some(cell)
}
