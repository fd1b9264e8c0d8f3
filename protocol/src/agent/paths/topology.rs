//! Conclusions from the paths of all hosts.

use super::facts::{self, Path};
use crate::{
    agent::context::AgentContext,
    types::{id::PeerId, time::Timestamp},
};
use std::{collections::BTreeMap, net::SocketAddr};

/// If only one voter finds a host closed, the fault may be its own.
const VOTERS_FOR_CLOSED: usize = 2;

impl AgentContext {
    pub fn path(&self, from: PeerId, to: PeerId) -> Path {
        if from == self.info.id {
            return self.paths.to(to);
        }
        self.view.paths.get(&from).and_then(|paths| paths.get(&to)).copied().unwrap_or_default()
    }

    /// Whether these hosts can't talk to each other. A connection works both ways, so the word of either is enough.
    pub fn are_apart(&self, one: PeerId, other: PeerId) -> bool {
        self.path(one, other) == Path::Missing || self.path(other, one) == Path::Missing
    }

    pub(in crate::agent) fn has_missing_paths(&self) -> bool {
        self.view.paths.values().flat_map(BTreeMap::values).any(|path| *path == Path::Missing)
    }

    /// The hosts that this one doesn't reach, or the other way round. Any host surveys these.
    pub fn doubtful_paths(&self) -> Vec<PeerId> {
        let own = self.paths.all().filter(|(_, path)| *path == Path::Missing).map(|(peer, _)| peer);
        let theirs = self.view.paths.keys().copied();
        let theirs = theirs.filter(|peer| self.path(*peer, self.info.id) == Path::Missing);
        self.watched.missed().map(|(peer, _)| peer).chain(own).chain(theirs).collect()
    }

    /// All addresses of a host: those at which voters reach it, the one in the log, and its other ones.
    pub fn addresses_of(&self, peer: PeerId) -> Vec<SocketAddr> {
        let voters = self.raft_status.voters.keys().chain(self.may_vote.iter().flatten());
        let reports = voters.filter_map(|voter| self.view.report(*voter));
        let seen = reports.filter_map(|report| facts::by_host(report, facts::ROUTES).remove(&peer));
        let listed = self.ledger.roster().member(peer).map(|member| member.info().address);
        let own = self.view.report(peer).into_iter().flat_map(|it| facts::addresses(&it.facts));
        let mut all = Vec::new();
        for address in seen.chain(listed).chain(own) {
            if !all.contains(&address) {
                all.push(address);
            }
        }
        all
    }

    /// The address of a host for people. No key checks it, so most other voters must agree on one that the log lacks.
    pub fn entrance_of(&self, peer: PeerId) -> Option<SocketAddr> {
        let others = self.raft_status.voters.keys().filter(|voter| **voter != peer);
        let route =
            |it: &PeerId| facts::by_host(self.view.report(*it)?, facts::ROUTES).remove(&peer);
        let seen = Vec::from_iter(others.map(route));
        let votes = |address| seen.iter().filter(|it| **it == Some(address)).count();
        let agreed = seen.iter().flatten().copied().find(|it| votes(*it) * 2 > seen.len());
        agreed.or(self.ledger.roster().member(peer).map(|member| member.info().address))
    }

    /// Whether the address in the log has answered this host. `None` before the first survey.
    pub fn has_answered_as_listed(&self, peer: PeerId) -> Option<bool> {
        self.paths.has_answered_as_listed(peer)
    }

    /// The addresses for a join token. The best one of each host comes first, and voters before this host.
    pub fn join_addresses(&self, without: Option<PeerId>) -> Vec<SocketAddr> {
        let mut hosts = Vec::from_iter(self.live_voters().chain([self.info.id]));
        hosts.sort_by_key(|it| (!self.raft_status.voters.contains_key(it), *it != self.info.id));
        hosts.dedup();
        hosts.retain(|peer| Some(*peer) != without);
        let ranked = hosts.iter().flat_map(|peer| self.addresses_of(*peer).into_iter().enumerate());
        let mut best = BTreeMap::new();
        for (place, (rank, address)) in ranked.enumerate() {
            best.entry(address).or_insert((rank, place));
        }
        let mut all = Vec::from_iter(best.keys().copied());
        all.sort_by_key(|address| best[address]);
        all
    }

    pub(in crate::agent) fn path_facts(&self) -> BTreeMap<String, String> {
        if self.paths.is_empty() {
            return BTreeMap::new();
        }
        let partners = self.gossiping_members().into_iter().map(|(peer, _)| peer);
        self.paths.facts(&Vec::from_iter(partners))
    }

    /// Whether the report of this host lacks what its surveys have shown since the last call.
    pub(in crate::agent) fn take_path_news(&mut self) -> bool {
        std::mem::take(&mut self.paths.has_news) && {
            let (now, report) = (self.path_facts(), self.view.report(self.info.id));
            let differs = |name| now.get(name) != report.and_then(|it| it.facts.get(name));
            differs(facts::PATHS) || differs(facts::ROUTES)
        }
    }

    fn is_live(&self, peer: PeerId) -> bool {
        self.ledger.roster().is_running(peer)
            && self.view.is_alive(peer) != Some(false)
            && !self.ledger.incidents.is_silent(peer)
    }

    pub(super) fn live_voters(&self) -> impl Iterator<Item = PeerId> {
        self.raft_status.voters.keys().copied().filter(|voter| self.is_live(*voter))
    }

    /// Since when each voter has found this host closed. One that finds all voters closed has the fault itself.
    pub(in crate::agent) fn closed_for(&self, peer: PeerId) -> impl Iterator<Item = Timestamp> {
        let closed = |from, to| {
            if let Path::Closed(since) = self.path(from, to) { Some(since) } else { None }
        };
        self.live_voters().filter_map(move |voter| {
            let since = closed(voter, peer)?;
            let mut others = self.live_voters().filter(|it| ![voter, peer].contains(it)).peekable();
            (others.peek().is_none() || others.any(|it| closed(voter, it).is_none()))
                .then_some(since)
        })
    }

    /// The hosts whose agents still talk, although nothing new gets in any more.
    pub(in crate::agent) fn closed_hosts(&self) -> BTreeMap<PeerId, Timestamp> {
        let named = self.live_voters().filter_map(|voter| self.view.paths.get(&voter));
        let closed = named.flat_map(BTreeMap::keys).filter(|peer| {
            let others = self.live_voters().filter(|it| it != *peer).count();
            self.is_live(**peer) && self.closed_for(**peer).count() >= others.min(VOTERS_FOR_CLOSED)
        });
        closed.filter_map(|peer| Some((*peer, self.closed_for(*peer).min()?))).collect()
    }

    /// A voter that reaches more hosts than this one. Only the word of hosts that may vote counts.
    pub(in crate::agent) fn better_leader(&self) -> Option<PeerId> {
        let hosts = self.has_missing_paths().then(|| self.gossiping_members())?;
        let misses = |voter: PeerId| {
            let is_missed = |peer: PeerId| {
                self.path(voter, peer) == Path::Missing
                    || (self.ledger.may_vote(peer) && self.are_apart(voter, peer))
            };
            hosts.iter().filter(|(peer, _)| self.is_live(*peer) && is_missed(*peer)).count()
        };
        let own = misses(self.info.id);
        let can_lead = |it| self.view.report(it).is_some_and(|it| it.problems().next().is_none());
        self.live_voters().find(|voter| misses(*voter) < own && can_lead(*voter))
    }

    /// A voter without which no other one reaches a majority, and two voters that would have to reach each other.
    pub(in crate::agent) fn single_point(&self) -> Option<(PeerId, [PeerId; 2])> {
        let voters = &self.raft_status.voters;
        voters.keys().find_map(|lost| {
            let left = || voters.keys().copied().filter(move |voter| voter != lost);
            let mut pairs = left().flat_map(|one| left().map(move |other| [one, other]));
            let apart = pairs.find(|[one, other]| one != other && self.are_apart(*one, *other))?;
            let reached = |one| left().filter(|other| !self.are_apart(one, *other)).count();
            left().all(|one| reached(one) * 2 <= voters.len()).then_some((*lost, apart))
        })
    }

    /// A host without a vote that reaches all voters.
    pub(in crate::agent) fn possible_voter(&self) -> Option<PeerId> {
        self.gossiping_members().into_iter().map(|(peer, _)| peer).find(|peer| {
            self.is_live(*peer)
                && !self.ledger.may_vote(*peer)
                && self.live_voters().all(|voter| !self.are_apart(voter, *peer))
        })
    }
}
