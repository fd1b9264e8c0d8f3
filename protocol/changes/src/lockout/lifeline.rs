//! The addresses and interfaces over which a host talks to its neighbors. A change of any other can't cut it off.

use ipnet::IpNet;
use std::{collections::BTreeSet, net::IpAddr, ops::RangeInclusive};

#[derive(Debug, Clone, Default)]
pub(super) struct Lifeline {
    /// They belong to the neighbors, the gateways, and this host.
    pub(super) addresses: BTreeSet<IpAddr>,
    pub(super) devices: BTreeSet<String>,
}

/// Reads an address, a network or a range.
pub(super) fn range_of(word: &str) -> Option<RangeInclusive<IpAddr>> {
    Some(match (word.parse::<IpNet>(), word.split_once('-').unwrap_or((word, word))) {
        (Ok(net), _) => net.network()..=net.broadcast(),
        (Err(_), (first, last)) => first.parse().ok()?..=last.parse().ok()?,
    })
}

impl Lifeline {
    /// Whether this address, network or range has one of its addresses. `None` for any other word.
    pub(super) fn is_in(&self, word: &str) -> Option<bool> {
        let range = range_of(word)?;
        Some(self.addresses.iter().any(|it| range.contains(it)))
    }

    pub(super) fn has_device(&self, pattern: &str) -> bool {
        let start = pattern.strip_suffix(['*', '+']);
        self.devices.iter().any(|it| start.map_or(it == pattern, |start| it.starts_with(start)))
    }
}
