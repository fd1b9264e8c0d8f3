//! Tells a flood from the visitors who pile up before a server that hangs.
//!
//! Those arrive at their usual rate, and a proxy in front brings them all from one address. So a flood needs a few
//! addresses that are new, or far more arrivals than usual.

use protocol_types::{text::counted, time::Timestamp};
use serde::{Deserialize, Serialize};
use std::{cmp::Reverse, collections::BTreeMap, fmt, net::IpAddr, time::Duration};

const HOUR: Duration = Duration::from_secs(3_600);
pub const BLOCKED_FOR: Duration = HOUR;

const CONNECTIONS_MIN: usize = 20;
/// A browser opens fewer at once.
const OF_ONE_CLIENT_MIN: usize = 10;
const CULPRITS_MAX: usize = 8;
/// New connections in a second, and how many times the usual number that must be.
const RATE_MIN: u64 = 10;
const TIMES_USUAL: u64 = 5;
/// An address that has been around for so long may be a busy proxy.
const KNOWN_AFTER: Duration = Duration::from_secs(900);
const KEPT_FOR: Duration = HOUR.saturating_mul(7 * 24);
const ADDRESSES_MAX: usize = 2_000;

/// One that a server of this host has accepted from outside the mesh.
#[derive(Debug, Clone, Copy)]
pub struct Connection {
    pub client: IpAddr,
    pub port: u16,
    /// The kernel keeps a closed one for a minute.
    pub is_open: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flood {
    pub port: u16,
    connections: usize,
    /// The few new addresses that have most of them, with that number. Empty if there are many.
    pub culprits: Vec<IpAddr>,
    of_culprits: usize,
    addresses: usize,
    /// New connections in a second: now, and usually.
    rates: [u64; 2],
}

#[derive(Debug, Clone, Copy)]
struct Client {
    first_seen: Timestamp,
    last_seen: Timestamp,
    /// In how many samples it has had few connections.
    modest_samples: u8,
}

/// The usual traffic of a host. It is not stored, so no address reaches the disk.
#[derive(Debug, Default)]
pub struct Visitors {
    clients: BTreeMap<IpAddr, Client>,
    /// The time of the first sample.
    began: Option<Timestamp>,
    /// The latest two counts of all connections that the kernel has accepted.
    accepted: Vec<(Timestamp, u64)>,
    /// The highest rate from each of these times on. The first one is that of the first samples alone.
    rates: Vec<(Timestamp, u64)>,
    blocked: BTreeMap<(IpAddr, u16), Timestamp>,
}

fn open_by_client<'a>(all: impl Iterator<Item = &'a Connection>) -> BTreeMap<IpAddr, usize> {
    let mut counts = BTreeMap::new();
    all.for_each(|it| *counts.entry(it.client).or_default() += usize::from(it.is_open));
    counts
}

impl Visitors {
    pub fn note(&mut self, now: Timestamp, all: &[Connection], accepted: u64) {
        self.began.get_or_insert(now);
        for (address, open) in open_by_client(all.iter()) {
            let new = Client { first_seen: now, last_seen: now, modest_samples: 0 };
            let client = self.clients.entry(address).or_insert(new);
            client.last_seen = now;
            client.modest_samples =
                client.modest_samples.saturating_add((open < OF_ONE_CLIENT_MIN).into());
        }
        // A proxy is there all the time, so it stays.
        let age_max = if self.clients.len() > ADDRESSES_MAX { KNOWN_AFTER / 3 } else { KEPT_FOR };
        self.clients.retain(|_, it| now.since(it.last_seen) < age_max);
        if let Some(rate) = self.rate(now, accepted) {
            let is_first = self.rates.len() == 1;
            match self.rates.last_mut().filter(|(at, _)| !is_first && now.since(*at) < HOUR) {
                Some((_, peak)) => *peak = rate.max(*peak),
                None => self.rates.push((now, rate)),
            }
        }
        self.rates.retain(|(at, _)| now.since(*at) < KEPT_FOR);
        self.accepted = Vec::from_iter(self.accepted.pop().into_iter().chain([(now, accepted)]));
        self.blocked.retain(|_, until| now < *until);
    }

    pub fn note_block(&mut self, flood: &Flood, now: Timestamp) {
        self.blocked
            .extend(flood.culprits.iter().map(|it| ((*it, flood.port), now.plus(BLOCKED_FOR))));
    }

    fn rate(&self, now: Timestamp, accepted: u64) -> Option<u64> {
        let (at, before) = self.accepted.iter().rfind(|(at, _)| now.since(*at).as_secs() >= 5)?;
        Some(accepted.saturating_sub(*before) / now.since(*at).as_secs())
    }

    /// The last hours may belong to the flood.
    fn usual_rate(&self, now: Timestamp) -> Option<u64> {
        let earlier = self.rates.iter().filter(|(at, _)| now.since(*at) >= 3 * HOUR);
        earlier.chain(self.rates.first()).map(|(_, rate)| *rate).max()
    }

    fn is_ordinary(&self, address: IpAddr, now: Timestamp) -> bool {
        self.clients.get(&address).is_some_and(|it| {
            it.modest_samples >= 2
                || Some(it.first_seen) == self.began
                || now.since(it.first_seen) >= KNOWN_AFTER
        })
    }

    /// The flood on the busiest port among these connections.
    pub fn flood(&self, now: Timestamp, all: &[Connection], accepted: u64) -> Option<Flood> {
        self.began?;
        let is_blocked = |it: &Connection| self.blocked.contains_key(&(it.client, it.port));
        let open = Vec::from_iter(all.iter().filter(|it| it.is_open && !is_blocked(it)));
        let mut ports = BTreeMap::<u16, usize>::new();
        open.iter().for_each(|it| *ports.entry(it.port).or_default() += 1);
        let (port, connections) = ports.into_iter().max_by_key(|it| it.1)?;
        let clients = open_by_client(open.into_iter().filter(|it| it.port == port));
        let mut heavy = Vec::from_iter(clients.iter().filter(|(address, count)| {
            **count >= OF_ONE_CLIENT_MIN && !self.is_ordinary(**address, now)
        }));
        heavy.sort_by_key(|(_, count)| Reverse(**count));
        let of_culprits: usize = heavy.iter().map(|(_, count)| **count).sum();
        let is_by_few = heavy.len() <= CULPRITS_MAX && 3 * of_culprits >= 2 * connections;
        let mut culprits = Vec::from_iter(heavy.iter().filter(|_| is_by_few).map(|it| *it.0));
        culprits.sort();
        let rates = [self.rate(now, accepted), self.usual_rate(now)];
        let is_by_many =
            matches!(rates, [Some(rate), Some(usual)] if rate >= RATE_MIN.max(TIMES_USUAL * usual));
        (connections >= CONNECTIONS_MIN && (is_by_few || is_by_many)).then(|| Flood {
            port,
            connections,
            culprits,
            of_culprits,
            addresses: clients.len(),
            rates: rates.map(Option::unwrap_or_default),
        })
    }
}

impl Flood {
    pub fn named_culprits(&self) -> String {
        Vec::from_iter(self.culprits.iter().map(IpAddr::to_string)).join(", ")
    }
}

impl fmt::Display for Flood {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { port, connections, of_culprits, rates: [rate, usual], .. } = self;
        if self.culprits.is_empty() {
            let (usual, clients) = (usual.max(&1), counted(self.addresses, "client"));
            return write!(
                f,
                "A flood of traffic on port {port}: {rate} new connections a second, usually up to {usual}, from {clients}"
            );
        }
        let clients = self.named_culprits();
        write!(
            f,
            "A flood of traffic on port {port}: {of_culprits} of {connections} connections come from {clients}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Timestamp {
        Timestamp::from_millis(1_000 * second)
    }

    /// For each address, its open connections.
    fn connections(all: impl IntoIterator<Item = (u8, usize)>) -> Vec<Connection> {
        let one = |host| Connection { client: [192, 0, 2, host].into(), port: 80, is_open: true };
        all.into_iter().flat_map(|(host, count)| vec![one(host); count]).collect()
    }

    /// The host has accepted two connections in each second. The address 1 came later than the first sample.
    fn after_a_quiet_minute() -> Visitors {
        let mut visitors = Visitors::default();
        for second in [0, 20, 40, 60] {
            visitors.note(at(second), &connections([(1, usize::from(second > 0))]), 2 * second);
        }
        visitors
    }

    #[test]
    fn new_client_with_most_connections_is_named_until_it_is_blocked() {
        let (mut visitors, all) = (after_a_quiet_minute(), connections([(1, 5), (9, 150)]));
        visitors.note(at(80), &all, 310);
        let flood = visitors.flood(at(90), &all, 330).unwrap();
        assert!(flood.to_string().ends_with("150 of 155 connections come from 192.0.2.9"));
        visitors.note_block(&flood, at(91));
        assert_eq!(visitors.flood(at(92), &all, 334), None);
    }

    #[test]
    fn visitors_who_wait_for_a_hanging_server_are_no_flood() {
        let visitors = after_a_quiet_minute();
        assert_eq!(visitors.flood(at(120), &connections([(1, 120)]), 240), None, "a proxy");
        assert_eq!(visitors.flood(at(120), &connections((2..122).map(|it| (it, 1))), 240), None);
        assert_eq!(Visitors::default().flood(at(0), &connections([(9, 150)]), 0), None);
    }

    #[test]
    fn flood_from_many_or_through_a_proxy_has_no_culprits() {
        for all in [connections((2..200).map(|it| (it, 2))), connections([(1, 396)])] {
            let flood = after_a_quiet_minute().flood(at(70), &all, 1_120).unwrap();
            assert!(flood.culprits.is_empty());
            assert!(flood.to_string().contains("100 new connections a second, usually up to 2"));
        }
    }
}
