//! What the voters of a large mesh learn from the uplinks of the other hosts.
//!
//! Each host sends one voter a heartbeat, and its report when that changes. Voters read each other's tables, so a new
//! leader has all reports already. Like gossip, a table holds observations, and authorizes nothing.

use crate::ledger::Ledger;
use crate::{agent::context::AgentContext, ledger::topology::site, types::rendezvous_hash};
use crate::{formats::report::SignedReport, types::id::PeerId};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The shortest interval: see [`heartbeat_every`].
pub const HEARTBEAT_EVERY: Duration = Duration::from_secs(5);
const HOSTS_PER_INTERVAL: usize = 4_096;
/// A table remembers the time of a heartbeat for this long. It is more than any [`suspect_after`].
const REMEMBERED_FOR: Duration = Duration::from_secs(60);
/// How long a host with a slice waits while its voter passes an entry to the leader.
pub const RELAYED_WITHIN: Duration = Duration::from_secs(20);
/// So many of the largest reports fit into one message.
const REPORTS_PER_PAGE: usize = 256;

/// It grows with the mesh, so that the voters get at most 820 heartbeats per second. Monitors find a single failure
/// anyway. It stays below the 30 s after which NAT gateways forget a connection.
pub fn heartbeat_every(ledger: &Ledger) -> Duration {
    HEARTBEAT_EVERY
        * u32::try_from(ledger.rough_size() / HOSTS_PER_INTERVAL).unwrap_or(u32::MAX).clamp(1, 4)
}

/// A host is a suspect after this long without a heartbeat. It is enough to give up a dead voter first.
pub fn suspect_after(ledger: &Ledger) -> Duration {
    heartbeat_every(ledger) * 2 + HEARTBEAT_EVERY
}

/// The hosts that may take this host's uplink, best first: those that vote and are up, then those in its own site.
pub fn preferred_voters(context: &AgentContext) -> Vec<PeerId> {
    let (ledger, me) = (context.ledger(), context.info().id);
    let site_of = |peer| ledger.roster().member(peer).map(site);
    let mut voters: Vec<PeerId> =
        context.may_vote.iter().flatten().copied().filter(|voter| *voter != me).collect();
    voters.sort_by_key(|voter| {
        (
            !context.raft_status().voters.contains_key(voter),
            ledger.incidents.is_silent(*voter) || !ledger.roster().is_running(*voter),
            site_of(*voter) != site_of(me),
            !rendezvous_hash::weight(me.bits(), *voter),
        )
    });
    voters
}

/// How far a reader has come. The default is the beginning.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    table: u64,
    change: u64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct HealthPage {
    /// How long ago each host was heard, in milliseconds.
    pub heard: Vec<(PeerId, u32)>,
    pub reports: Vec<Arc<SignedReport>>,
    pub next: Cursor,
    pub has_more: bool,
}

/// The latest heartbeat and report of each host, in the order of their changes. All times are monotonic.
#[derive(Debug, Default)]
pub struct HealthTable {
    latest: Cursor,
    changes: BTreeMap<u64, Change>,
    /// The number of the change, and until when the heartbeat is remembered.
    heartbeats: BTreeMap<PeerId, (u64, Duration)>,
    reports: BTreeMap<PeerId, (u64, Arc<SignedReport>)>,
}

#[derive(Debug, Clone, Copy)]
enum Change {
    Heartbeat(PeerId),
    Report(PeerId),
}

impl HealthTable {
    /// A reader of a table with another `id` begins again.
    pub const fn new(id: u64) -> Self {
        Self {
            latest: Cursor { table: id, change: 0 },
            changes: BTreeMap::new(),
            heartbeats: BTreeMap::new(),
            reports: BTreeMap::new(),
        }
    }

    fn replace(&mut self, old: Option<u64>, change: Change) -> u64 {
        old.and_then(|old| self.changes.remove(&old));
        self.latest.change += 1;
        self.changes.insert(self.latest.change, change);
        self.latest.change
    }

    pub fn hear(&mut self, peer: PeerId, ago: Duration, now: Duration) {
        let (old, until) =
            (self.heartbeats.get(&peer).copied(), (now + REMEMBERED_FOR).saturating_sub(ago));
        if old.is_none_or(|(_, known)| known < until) {
            let number = self.replace(old.map(|old| old.0), Change::Heartbeat(peer));
            self.heartbeats.insert(peer, (number, until));
        }
    }

    /// Ignores a report that is not newer. The agent that reads it verifies its signature.
    pub fn add_report(&mut self, signed: Arc<SignedReport>) {
        let peer = signed.report.peer;
        let old = self.reports.get(&peer);
        if old.is_none_or(|(_, known)| signed.report.is_newer_than(&known.report)) {
            let number = self.replace(old.map(|old| old.0), Change::Report(peer));
            self.reports.insert(peer, (number, signed));
        }
    }

    pub fn has_report(&self, peer: PeerId) -> bool {
        self.reports.contains_key(&peer)
    }

    /// `None` if it was never heard.
    pub fn is_alive(&self, peer: PeerId, now: Duration, suspect_after: Duration) -> Option<bool> {
        self.heartbeats.get(&peer).map(|(_, until)| now + REMEMBERED_FOR < *until + suspect_after)
    }

    pub fn retain(&mut self, is_member: impl Fn(PeerId) -> bool) {
        self.changes.retain(|_, (Change::Heartbeat(peer) | Change::Report(peer))| is_member(*peer));
        self.heartbeats.retain(|peer, _| is_member(*peer));
        self.reports.retain(|peer, _| is_member(*peer));
    }

    pub fn page(&self, after: Cursor, now: Duration) -> HealthPage {
        let first =
            if after.table == self.latest.table { after.change.saturating_add(1) } else { 0 };
        let mut page = HealthPage { next: self.latest, ..HealthPage::default() };
        for (number, change) in self.changes.range(first..) {
            match change {
                Change::Heartbeat(peer) => {
                    let ago = (now + REMEMBERED_FOR).saturating_sub(self.heartbeats[peer].1);
                    page.heard.push((*peer, u32::try_from(ago.as_millis()).unwrap_or(u32::MAX)));
                }
                Change::Report(peer) => page.reports.push(Arc::clone(&self.reports[peer].1)),
            }
            if page.reports.len() == REPORTS_PER_PAGE {
                (page.next.change, page.has_more) = (*number, true);
                break;
            }
        }
        page
    }
}
