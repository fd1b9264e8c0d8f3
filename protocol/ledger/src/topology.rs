//! The sites, zones and cells of the running hosts.
//!
//! Cells are not stored. The hosts of a site are halved by the bits of their IDs until each part is small enough. So a
//! host that comes or goes changes only its own cell. IDs are hashes, which mixes the zones.

use protocol_types::{
    id::PeerId,
    member::{Member, MemberStatus},
    time::Timestamp,
};
use std::collections::BTreeMap;

pub const CELL_MAX: usize = 32;
/// A host needs three monitors. Smaller sites share their cells.
const CELL_MIN: usize = 4;

#[derive(Debug, Default)]
pub struct Topology {
    pub running: usize,
    pub stopped: Vec<PeerId>,
    /// The number of running hosts in each zone.
    pub(crate) zones: BTreeMap<String, usize>,
    /// The hosts of each site, oldest first, each with a number for its zone.
    pub(crate) sites: Vec<Vec<(Timestamp, PeerId, Option<usize>)>>,
    /// For each group of sites, its cells. Both the cells and their hosts are ordered by ID.
    cells: Vec<Vec<Vec<PeerId>>>,
}

/// Empty without the label `site`.
pub fn site(member: &Member) -> &str {
    member.labels.get("site").map_or("", String::as_str)
}

impl Topology {
    pub(crate) fn of<'a>(hosts: impl Iterator<Item = (PeerId, &'a Member)>) -> Self {
        let (mut topology, mut zones) = (Self::default(), BTreeMap::new());
        let mut sites: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for (peer, member) in hosts {
            if member.status() == MemberStatus::Running {
                let (zone, next) = (member.zone(), zones.len());
                let (number, count) = zones.entry(zone).or_insert((next, 0));
                *count += 1;
                topology.running += 1;
                sites.entry(site(member)).or_default().push((
                    member.joined_at,
                    peer,
                    (!zone.is_empty()).then_some(*number),
                ));
            } else if member.status() == MemberStatus::Stopped {
                topology.stopped.push(peer);
            }
        }
        let groups = sites.values().map(|hosts| hosts.iter().map(|(_, peer, _)| *peer).collect());
        let (mut groups, small): (Vec<Vec<PeerId>>, _) =
            groups.partition(|hosts: &Vec<_>| hosts.len() >= CELL_MIN);
        let mut rest = small.concat();
        if (1..CELL_MIN).contains(&rest.len()) {
            rest.extend(groups.pop().unwrap_or_default());
        }
        rest.sort_unstable();
        topology.cells = groups.iter().chain([&rest]).map(|hosts| halved(hosts)).collect();
        topology.zones =
            zones.into_iter().map(|(zone, (_, count))| (zone.to_owned(), count)).collect();
        topology.sites = sites.into_values().collect();
        topology.sites.iter_mut().for_each(|hosts| hosts.sort_unstable());
        topology
    }

    /// The hosts that monitor each other in a large mesh, including this one. Empty if it doesn't run.
    pub fn cell_of(&self, peer: PeerId) -> &[PeerId] {
        let mut candidates = self
            .cells
            .iter()
            .filter_map(|cells| cells.get(cells.partition_point(|cell| cell.last() < Some(&peer))));
        candidates.find(|cell| cell.binary_search(&peer).is_ok()).map_or(&[], Vec::as_slice)
    }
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
