//! The paths and addresses in a health report. They are plain facts, so older agents pass them on.
//!
//! A host with one address, and with open paths to all others, has none of them.

use crate::types::{health_report::Report, id::PeerId, time::Timestamp};
use std::{collections::BTreeMap, fmt, net::SocketAddr, str::FromStr};

/// The addresses of the host besides the one in the log.
const ADDRESSES: &str = "addresses";

/// `ID=PATH` for each path that is not open.
pub(super) const PATHS: &str = "paths";

/// `ID=ADDRESS` for each host that accepts connections elsewhere than at its address in the log.
pub(super) const ROUTES: &str = "routes";

/// Each one makes a join token longer.
pub const ADDRESSES_MAX: usize = 8;

/// As many as gossip with each other.
const HOSTS_MAX: usize = crate::ledger::gossip_core::SMALL_MESH_MAX;

/// The way from one host to another, as of the last time when that other host was well.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Path {
    #[default]
    Open,
    /// Its agent answers, but not its kernel.
    NoPing,
    /// Since this time, its address no longer answers. Its agent still talks over another connection.
    Closed(Timestamp),
    /// Only other hosts reach it.
    Missing,
}

impl fmt::Display for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open => f.write_str("open"),
            Self::NoPing => f.write_str("no-ping"),
            Self::Closed(since) => write!(f, "closed:{}", since.millis()),
            Self::Missing => f.write_str("missing"),
        }
    }
}

impl FromStr for Path {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let since = || text.strip_prefix("closed:")?.parse().ok().map(Timestamp::from_millis);
        match text {
            "no-ping" => Ok(Self::NoPing),
            "missing" => Ok(Self::Missing),
            _ => since().map(Self::Closed).ok_or(()),
        }
    }
}

fn fact(name: &str, words: impl Iterator<Item = String>) -> Option<(String, String)> {
    let words = Vec::from_iter(words);
    (!words.is_empty()).then(|| (name.to_owned(), words.join(" ")))
}

pub fn of_addresses(addresses: impl Iterator<Item = SocketAddr>) -> Option<(String, String)> {
    fact(ADDRESSES, addresses.take(ADDRESSES_MAX).map(|address| address.to_string()))
}

pub(super) fn of_hosts<T: fmt::Display>(
    name: &str,
    values: impl Iterator<Item = (PeerId, T)>,
) -> Option<(String, String)> {
    fact(name, values.take(HOSTS_MAX).map(|(peer, value)| format!("{peer}={value}")))
}

fn words<'a>(
    facts: &'a BTreeMap<String, String>,
    name: &str,
) -> impl Iterator<Item = &'a str> + use<'a> {
    facts.get(name).into_iter().flat_map(|text| text.split(' '))
}

pub fn addresses(facts: &BTreeMap<String, String>) -> impl Iterator<Item = SocketAddr> {
    words(facts, ADDRESSES).take(ADDRESSES_MAX).filter_map(|word| word.parse().ok())
}

/// A word that this release doesn't know is skipped.
pub(super) fn by_host<T: FromStr>(report: &Report, name: &str) -> BTreeMap<PeerId, T> {
    let pairs = words(&report.facts, name).take(HOSTS_MAX).filter_map(|word| word.split_once('='));
    pairs.filter_map(|(peer, it)| Some((PeerId::parse(peer).ok()?, it.parse().ok()?))).collect()
}

pub(in crate::agent) fn paths(report: &Report) -> BTreeMap<PeerId, Path> {
    by_host(report, PATHS)
}
