//! The links, addresses, routes and routing rules of a host, and which of them go back after a lockout.

use super::lifeline::Lifeline;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Routing {
    pub links: BTreeMap<String, Link>,
    /// In the order of the kernel, so the primary one of a device comes first.
    pub addresses: Vec<Address>,
    /// When each leased address expires, as a time since the boot.
    pub leases: BTreeMap<IpAddr, Duration>,
    pub entries: BTreeSet<Entry>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Link {
    Down,
    NoCarrier,
    Up,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Address {
    pub device: String,
    pub ip: IpAddr,
    pub prefix: u8,
    /// The other end of a point-to-point link.
    pub peer: Option<IpAddr>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum EntryKind {
    Route,
    Rule,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Entry {
    pub kind: EntryKind,
    pub is_ipv6: bool,
    /// As `ip` takes them.
    pub words: Vec<String>,
}

impl Address {
    /// As `ip address` takes it.
    pub fn text(&self) -> String {
        let peer = self.peer.map(|it| format!(" peer {it}")).unwrap_or_default();
        format!("{}{peer}/{} dev {}", self.ip, self.prefix, self.device)
    }

    fn is_like(&self, other: &Self) -> bool {
        (&self.device, self.ip.is_ipv6()) == (&other.device, other.ip.is_ipv6())
    }
}

impl EntryKind {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Route => "route",
            Self::Rule => "rule",
        }
    }
}

impl Entry {
    /// Reads a line of `ip -oneline`. `None` for a route that only the kernel makes.
    pub fn parse(kind: EntryKind, is_ipv6: bool, line: &str) -> Option<Self> {
        let line = if kind == EntryKind::Rule {
            format!("priority {}", line.replacen(':', " ", 1))
        } else {
            line.to_owned()
        };
        let (mut all, mut words) = (line.split(['\\', ' ', '\t']), Vec::new());
        while let Some(word) = all.next() {
            match word {
                "" | "linkdown" | "dead" | "[detached]" => {}
                "expires" | "error" | "nhid" => drop(all.next()),
                _ => words.push(word.to_owned()),
            }
        }
        let entry = Self { kind, is_ipv6, words };
        let is_local = entry.after("table").eq(["local"]) || line.starts_with("fe80:");
        (!is_local).then_some(entry)
    }

    pub fn after(&self, key: &str) -> impl Iterator<Item = &str> {
        self.words.windows(2).filter(move |pair| pair[0] == key).map(|pair| pair[1].as_str())
    }

    fn concerns(&self, lifeline: &Lifeline) -> bool {
        if lifeline.addresses.iter().all(|it| it.is_ipv6() != self.is_ipv6) {
            return false;
        }
        let mut words = self.words.iter();
        match self.kind {
            // The destination can follow a type, such as `blackhole`.
            EntryKind::Route => {
                words.take(2).any(|it| it == "default" || lifeline.is_in(it) == Some(true))
            }
            EntryKind::Rule => {
                words.clone().any(|it| it == "not")
                    || words.all(|it| it != "fwmark" && lifeline.is_in(it) != Some(false))
            }
        }
    }
}

impl Routing {
    /// `addresses` are those of the neighbors, and the one that they know this host by.
    pub(super) fn lifeline(&self, addresses: &BTreeSet<IpAddr>) -> Lifeline {
        let mut found = Lifeline { addresses: addresses.clone(), devices: BTreeSet::new() };
        // A default route counts even beside a better one, because a VPN runs over it.
        for route in Vec::from_iter(self.entries.iter().filter(|it| it.concerns(&found))) {
            found.addresses.extend(route.after("via").filter_map(|it| it.parse::<IpAddr>().ok()));
            found.devices.extend(route.after("dev").map(str::to_owned));
        }
        let is_primary = |one: &&Address| {
            found.devices.contains(&one.device)
                && addresses.iter().any(|it| it.is_ipv6() == one.ip.is_ipv6())
                && self.addresses.iter().find(|it| it.is_like(one)) == Some(one)
        };
        let own = Vec::from_iter(self.addresses.iter().filter(is_primary).map(|it| it.ip));
        found.addresses.extend(own);
        found
    }

    /// A manager removes the addresses of such a link, which then looks like a local change.
    pub(super) fn has_lost_carrier(&self, now: &Self, lifeline: &Lifeline) -> bool {
        let is_switched_off = |(name, link): (&String, &Link)| {
            *link == Link::Up && now.links.get(name) == Some(&Link::Down)
        };
        let is_lost = |it: &String| {
            (self.links.get(it), now.links.get(it)) == (Some(&Link::Up), Some(&Link::NoCarrier))
        };
        // A bridge or a VLAN loses its carrier with the link below it.
        lifeline.devices.iter().any(is_lost) && !self.links.iter().any(is_switched_off)
    }

    /// From `now` back to this version. `None` if no difference can have cut the host off.
    ///
    /// An address that the neighbors don't need stays away, because another host may have taken it over.
    pub(super) fn way_back(
        &self,
        now: &Self,
        lifeline: &Lifeline,
        uptime: Duration,
    ) -> Option<Self> {
        let exists = |device: &str| now.links.contains_key(device);
        let needed = self
            .addresses
            .iter()
            .filter(|it| lifeline.addresses.contains(&it.ip) && exists(&it.device));
        let lost = Vec::from_iter(needed.filter(|it| !now.addresses.contains(it)));
        if lost.iter().any(|it| self.leases.get(&it.ip).is_some_and(|end| *end <= uptime)) {
            return None;
        }
        let mut back = now.clone();
        back.addresses.retain(|one| {
            let is_in_the_way = lost.iter().any(|it| it.is_like(one))
                || lifeline.addresses.contains(&one.ip)
                || (!lifeline.devices.contains(&one.device)
                    && lifeline.is_in(&format!("{}/{}", one.ip, one.prefix)) == Some(true));
            self.addresses.contains(one) || !is_in_the_way
        });
        back.leases.extend(lost.iter().filter_map(|it| self.leases.get_key_value(&it.ip)));
        back.addresses.splice(..0, lost.into_iter().cloned());
        back.entries.retain(|it| self.entries.contains(it) || !it.concerns(lifeline));
        let removed = Vec::from_iter(
            self.entries.difference(&now.entries).filter(|it| it.after("dev").all(exists)),
        );
        let is_down =
            lifeline.devices.iter().any(|it| exists(it) && self.links.get(it) != now.links.get(it));
        if back == *now && !is_down && !removed.iter().any(|it| it.concerns(lifeline)) {
            return None;
        }
        back.entries.extend(removed.into_iter().cloned());
        let is_own =
            |ip: &str| ip == "127.0.0.1" || back.addresses.iter().any(|it| it.ip.to_string() == ip);
        back.entries.retain(|it| {
            it.after("src").all(is_own) || (now.entries.contains(it) && self.entries.contains(it))
        });
        for (name, link) in
            back.links.iter_mut().filter(|(_, link)| is_down && **link == Link::Down)
        {
            *link = self.links.get(name).copied().unwrap_or(*link);
        }
        Some(back)
    }

    pub(super) fn lines(&self) -> impl Iterator<Item = String> {
        let down = self
            .links
            .iter()
            .filter(|(_, it)| **it == Link::Down)
            .map(|(name, _)| format!("link {name} down"));
        let addresses = self.addresses.iter().map(|it| format!("address {}", it.text()));
        down.chain(addresses).chain(
            self.entries.iter().map(|it| format!("{} {}", it.kind.as_str(), it.words.join(" "))),
        )
    }
}
