//! The sites, zones and cells of the running hosts.
//!
//! Cells are not stored. The hosts of a site are halved by the bits of their IDs until each part is small enough. So a
//! host that comes or goes changes only its own cell. IDs are hashes, which mixes the zones.

use protocol_types::{
    id::PeerId,
    member::{Member, MemberStatus},
    time::Timestamp,
};
use std::{collections::BTreeMap, sync::OnceLock};

pub const CELL_MAX: usize = 32;
/// A host needs three monitors. Smaller sites share their cells.
const CELL_MIN: usize = 4;

/// All lists are sorted.
#[derive(Debug, Clone, Default)]
pub struct Topology {
    pub running: usize,
    pub stopped: Vec<PeerId>,
    /// The stopped hosts that have run before.
    pub shut_down: Vec<PeerId>,
    /// The running hosts of each site and zone, with the times at which they joined.
    pub(crate) zones: BTreeMap<(String, String), Vec<(Timestamp, PeerId)>>,
    sites: BTreeMap<String, Vec<PeerId>>,
    /// For each group of sites, its cells.
    cells: OnceLock<Vec<Vec<Vec<PeerId>>>>,
}

/// Empty without the label `site`.
pub fn site(member: &Member) -> &str {
    member.labels.get("site").map_or("", String::as_str)
}

impl Topology {
    /// Adds a host, or removes it. Thousands can start at once, so this visits no other host.
    pub(crate) fn set(&mut self, peer: PeerId, member: &Member, is_listed: bool) {
        if member.status() == MemberStatus::Running {
            self.running = if is_listed { self.running + 1 } else { self.running - 1 };
            let place = (site(member).to_owned(), member.zone().to_owned());
            set_in(&mut self.sites, place.0.clone(), peer, is_listed);
            set_in(&mut self.zones, place, (member.joined_at, peer), is_listed);
            self.cells = OnceLock::new();
        } else if member.status() == MemberStatus::Stopped {
            set(&mut self.stopped, peer, is_listed);
            set(&mut self.shut_down, peer, is_listed && !member.has_not_started());
        }
    }

    fn cut_cells(&self) -> Vec<Vec<Vec<PeerId>>> {
        let (mut groups, small): (Vec<_>, _) =
            self.sites.values().cloned().partition(|hosts| hosts.len() >= CELL_MIN);
        let mut rest = small.concat();
        if (1..CELL_MIN).contains(&rest.len()) {
            rest.extend(groups.pop().unwrap_or_default());
        }
        rest.sort_unstable();
        groups.iter().chain([&rest]).map(|hosts| halved(hosts)).collect()
    }

    /// The hosts that monitor each other in a large mesh, including this one. Empty if it doesn't run.
    pub fn cell_of(&self, peer: PeerId) -> &[PeerId] {
        let mut candidates =
            self.cells.get_or_init(|| self.cut_cells()).iter().filter_map(|cells| {
                cells.get(cells.partition_point(|cell| cell.last() < Some(&peer)))
            });
        candidates.find(|cell| cell.binary_search(&peer).is_ok()).map_or(&[], Vec::as_slice)
    }
}

fn set<T: Ord>(list: &mut Vec<T>, item: T, is_listed: bool) {
    match list.binary_search(&item) {
        Err(place) if is_listed => list.insert(place, item),
        Ok(place) if !is_listed => drop(list.remove(place)),
        Ok(_) | Err(_) => {}
    }
}

fn set_in<K: Ord, T: Ord>(lists: &mut BTreeMap<K, Vec<T>>, key: K, item: T, is_listed: bool) {
    let mut list = lists.remove(&key).unwrap_or_default();
    set(&mut list, item, is_listed);
    lists.extend((!list.is_empty()).then_some((key, list)));
}

fn halved(hosts: &[PeerId]) -> Vec<Vec<PeerId>> {
    if hosts.len() <= CELL_MAX {
        return vec![hosts.to_vec()];
    }
    let bit = 1 << (hosts[0].bits() ^ hosts[hosts.len() - 1].bits()).ilog2();
    let middle = hosts.partition_point(|peer| peer.bits() & bit == 0);
    let (low, high) = hosts.split_at(middle.clamp(CELL_MIN, hosts.len() - CELL_MIN));
    let mut cells = halved(low);
    cells.extend(halved(high));
    cells
}
