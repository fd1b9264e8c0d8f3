//! Finds out whether a firewall that shuts the neighbors out still lets an admin in. It may then be meant.
//!
//! An admin comes over another interface or address of the host, or from an address that a rule allows by name.

use super::{
    ipsets,
    lifeline::{Lifeline, range_of},
    network::Network,
    packet::Packet,
    routing::{Address, Link},
    rule::Rule,
    tables::Tables,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

const SOURCES_MAX: usize = 64;
const ADDRESSES_MAX: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeviceKind {
    /// Only containers and guests are behind it.
    OfGuests,
    /// It only works while its own packets pass the firewall.
    Tunnel,
}

pub(super) struct Login<'a> {
    pub(super) good: &'a Tables,
    pub(super) now: &'a Network,
    pub(super) lifeline: &'a Lifeline,
    pub(super) devices: &'a BTreeMap<String, DeviceKind>,
    pub(super) port: u16,
    /// The host still gets answers to its own calls.
    pub(super) gets_answers: bool,
}

impl Login<'_> {
    pub(super) fn is_possible(&self) -> bool {
        let (routing, tables, lifeline) =
            (&self.now.routing, &self.now.tables, &self.lifeline.addresses);
        let others = lifeline.iter().filter(|ip| routing.addresses.iter().all(|it| it.ip != **ip));
        let usual = routing.addresses.iter().filter(|it| lifeline.contains(&it.ip));
        let neighbors = Vec::from_iter(
            usual.flat_map(|own| others.clone().filter_map(|ip| self.packet(own, *ip))),
        );
        let passes_udp =
            |it: &Packet<'_>| self.is_answered(Packet { protocol: "udp", port: None, ..*it });
        let is_usable = |own: &&Address| {
            routing.links.get(&own.device) == Some(&Link::Up)
                && match self.devices.get(&own.device) {
                    Some(DeviceKind::OfGuests) => false,
                    Some(DeviceKind::Tunnel) => {
                        self.gets_answers || neighbors.iter().any(passes_udp)
                    }
                    None => true,
                }
        };
        // The neighbors don't get in. So a way that seems open for them too proves nothing.
        let closed =
            Vec::from_iter(neighbors.iter().map(|it| (it, it.exits(tables).unwrap_or_default())));
        let has_own_way = |admin: Packet<'_>| {
            self.is_answered(admin)
                && admin.exits(tables).into_iter().flatten().any(|exit @ (table, _, rule)| {
                    closed.iter().any(|(it, exits)| {
                        !exits.contains(&exit) && (rule.is_some() || it.is_seen_by(table))
                    })
                })
        };
        let named = self.named_sources();
        routing.addresses.iter().filter(is_usable).take(ADDRESSES_MAX).any(|own| {
            let beside = Some(own.peer.unwrap_or(own.ip)).filter(|it| !lifeline.contains(it));
            named
                .iter()
                .copied()
                .chain(beside)
                .filter_map(|ip| self.packet(own, ip))
                .any(has_own_way)
        })
    }

    fn packet<'a>(&self, own: &'a Address, other: IpAddr) -> Option<Packet<'a>> {
        let packet = Packet {
            device: &own.device,
            own: own.ip,
            other,
            protocol: "tcp",
            port: Some(self.port),
            is_reply: false,
        };
        (own.ip.is_ipv6() == other.is_ipv6()).then_some(packet)
    }

    fn is_answered(&self, packet: Packet<'_>) -> bool {
        [false, true]
            .into_iter()
            .all(|is_reply| Packet { is_reply, ..packet }.exits(&self.now.tables).is_some())
    }

    fn named_sources(&self) -> BTreeSet<IpAddr> {
        let (mut all, port) = (BTreeSet::new(), self.port.to_string());
        for (id, table) in &self.now.tables {
            for line in
                table.parts.iter().filter(|it| it.chain().is_some()).flat_map(|it| &it.lines)
            {
                let rule = Rule::new(line);
                if rule.drops() != rule.has(&["!", "!="]) {
                    continue;
                }
                let is_old = || {
                    self.good
                        .get(id)
                        .is_some_and(|old| old.parts.iter().any(|it| it.lines.contains(line)))
                };
                let sources = rule
                    .0
                    .iter()
                    .skip_while(|it| !["saddr", "-s", "--src-range", "--match-set"].contains(it));
                let words = sources.flat_map(|word| {
                    let set = word
                        .strip_prefix('@')
                        .and_then(|it| Some(&table.part(&format!("set {it}"))?.lines));
                    let members = set
                        .or_else(|| ipsets::members(&self.now.tables, word))
                        .into_iter()
                        .flatten();
                    members.filter_map(|it| it.split(' ').next()).chain([*word])
                });
                let ranges =
                    words.filter(|it| self.lifeline.is_in(it) == Some(false)).filter_map(range_of);
                let is_remote = |ip: &IpAddr| match ip {
                    _ if ip.is_loopback() || ip.is_multicast() => false,
                    // An old rule for all ports of a private network is usually about containers.
                    IpAddr::V4(ip) => !ip.is_private() || rule.has(&[&port]) || !is_old(),
                    IpAddr::V6(ip) => !ip.is_unicast_link_local(),
                };
                let room = SOURCES_MAX - all.len();
                all.extend(ranges.map(|it| *it.end()).filter(is_remote).take(room.min(2)));
            }
        }
        all
    }
}
