//! The state of the other hosts, as reported by gossip and health reports. These are observations
//! only and never authorize an action.

use crate::{
    agent::{
        paths::facts::{self, Path},
        shared_replica::Verified,
    },
    formats::report::SignedReport,
    ledger::Ledger,
    types::{
        health_report::{CheckState, Report},
        id::{Name, PeerId},
        report::CheckDetails,
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

#[derive(Debug, Clone, Default)]
struct Seen {
    report: Option<Arc<Report>>,
    alive: Option<bool>,
    since: Timestamp,
    /// Whether gossip has ever reported this host as unheard.
    was_missed: bool,
}

#[derive(Debug, Clone, Default)]
pub struct View {
    peers: BTreeMap<PeerId, Seen>,
    /// The checks per host that do not pass, so that the leader does not have to scan all passing
    /// ones.
    ailing: BTreeMap<PeerId, BTreeSet<Name>>,
    /// The hosts with a failed probe that is not confirmed yet.
    confirming: BTreeSet<PeerId>,
    /// The hosts that gossip does not hear, so that the leader does not have to scan all others.
    unheard: BTreeSet<PeerId>,
    /// The paths that are not open, by the host that reports them.
    pub(super) paths: BTreeMap<PeerId, BTreeMap<PeerId, Path>>,
    pub(super) has_new_paths: bool,
    /// The number of rejected reports: the sender is not a member, or its signature or content is invalid.
    pub dropped: u64,
}

impl View {
    /// Accepts a report if it is newer than the known one and signed by its host.
    pub fn hear(&mut self, ledger: &Ledger, signed: SignedReport) {
        if !self.is_news(&signed.report) {
            return;
        }
        let member = ledger.roster().member(signed.report.peer);
        if member.is_some_and(|member| signed.is_by(&member.info().public_key)) {
            self.keep(Arc::new(signed.report));
        } else {
            self.dropped += 1;
        }
    }

    /// Like [`Self::hear`], for a report whose signature was already verified.
    pub(super) fn hear_verified(&mut self, ledger: &Ledger, verified: &Verified) {
        let report = verified.report();
        if !self.is_news(report) {
            return;
        }
        let member = ledger.roster().member(report.peer);
        if member.is_some_and(|member| verified.is_by(&member.info().public_key)) {
            self.keep(Arc::clone(report));
        } else {
            self.dropped += 1;
        }
    }

    fn is_news(&self, report: &Report) -> bool {
        self.report(report.peer).is_none_or(|known| report.is_newer_than(known))
    }

    pub(super) fn move_times(&mut self, moved: impl Fn(Timestamp) -> Timestamp) {
        for seen in self.peers.values_mut() {
            seen.since = moved(seen.since);
        }
    }

    pub(super) fn peers(&self) -> impl Iterator<Item = PeerId> {
        self.peers.keys().copied()
    }

    pub(super) fn forget(&mut self, peer: PeerId) {
        self.peers.remove(&peer);
        self.ailing.remove(&peer);
        self.confirming.remove(&peer);
        self.paths.remove(&peer);
        self.unheard.remove(&peer);
    }

    pub(super) fn keep(&mut self, report: Arc<Report>) {
        let ails = |(name, state): &(&Name, &CheckState)| {
            !name.is_remote() && (state.verdict != Verdict::Pass || state.unstable_since.is_some())
        };
        let ailing: BTreeSet<Name> =
            report.checks.iter().filter(ails).map(|(check, _)| check.clone()).collect();
        if ailing.is_empty() {
            self.ailing.remove(&report.peer);
        } else {
            self.ailing.insert(report.peer, ailing);
        }
        if report.details.checks.values().any(|it| it.is_confirming) {
            self.confirming.insert(report.peer);
        } else {
            self.confirming.remove(&report.peer);
        }
        let paths = Some(facts::paths(&report)).filter(|paths| !paths.is_empty());
        self.has_new_paths |= self.paths.remove(&report.peer) != paths;
        self.paths.extend(paths.map(|paths| (report.peer, paths)));
        let peer = report.peer;
        self.peers.entry(peer).or_default().report = Some(report);
    }

    /// The hosts with checks that fail, warn, flap or cannot run, with their reports and the names of
    /// these checks.
    pub fn failing_peers(&self) -> impl Iterator<Item = (PeerId, &Report, &BTreeSet<Name>)> {
        self.ailing.iter().filter_map(|(peer, checks)| Some((*peer, self.report(*peer)?, checks)))
    }

    /// The checks whose failure is not confirmed yet.
    pub fn confirming(&self) -> impl Iterator<Item = (PeerId, &Name)> {
        self.confirming.iter().flat_map(|peer| {
            self.all_details(*peer)
                .filter(|(_, it)| it.is_confirming)
                .map(|(name, _)| (*peer, name))
        })
    }

    pub(super) fn is_quiet(&self, peer: PeerId) -> bool {
        self.report(peer).is_some_and(|it| it.details.is_quiet)
    }

    /// `None` unless the host has looked for risks.
    pub(super) fn risks(&self, peer: PeerId) -> Option<&[crate::types::risk::Risk]> {
        self.report(peer)?.details.risks.as_deref()
    }

    pub fn set_liveness(&mut self, peer: PeerId, alive: bool, at: Timestamp) {
        let seen = self.peers.entry(peer).or_default();
        if seen.alive != Some(alive) {
            seen.alive = Some(alive);
            seen.since = at;
            seen.was_missed |= !alive;
            if alive {
                self.unheard.remove(&peer);
            } else {
                self.unheard.insert(peer);
            }
        }
    }

    /// The hosts that gossip does not hear.
    pub(super) fn unreachable_peers(&self) -> impl Iterator<Item = PeerId> {
        self.unheard.iter().copied()
    }

    /// Whether gossip hears this host; `None` if gossip has not reported it yet.
    pub fn is_alive(&self, peer: PeerId) -> Option<bool> {
        self.peers.get(&peer).and_then(|seen| seen.alive)
    }

    /// Since when gossip has reported the current state.
    pub fn since(&self, peer: PeerId) -> Option<Timestamp> {
        self.peers.get(&peer).filter(|seen| seen.alive.is_some()).map(|seen| seen.since)
    }

    /// Like [`Self::since`], but `None` if gossip has always heard this host. Its first report does
    /// not say how long the host has been up.
    pub fn changed(&self, peer: PeerId) -> Option<Timestamp> {
        self.since(peer).filter(|_| self.peers.get(&peer).is_some_and(|seen| seen.was_missed))
    }

    pub fn report(&self, peer: PeerId) -> Option<&Report> {
        self.peers.get(&peer).and_then(|seen| seen.report.as_deref())
    }

    pub fn check(&self, peer: PeerId, check: &Name) -> Option<&CheckState> {
        self.report(peer).and_then(|report| report.checks.get(check))
    }

    /// The further fields of [`Self::check`].
    pub fn details(&self, peer: PeerId, check: &Name) -> CheckDetails {
        let details = self.report(peer).and_then(|it| it.details.checks.get(check));
        details.cloned().unwrap_or_default()
    }

    pub(crate) fn all_details(&self, peer: PeerId) -> impl Iterator<Item = (&Name, &CheckDetails)> {
        self.report(peer).into_iter().flat_map(|it| &it.details.checks)
    }

    /// The worst known verdict of a host as a number, from 0 (all checks pass) to 3 (a check
    /// fails).
    pub fn worst_severity(&self, peer: PeerId) -> u8 {
        match self.report(peer).and_then(Report::worst) {
            Some(Verdict::Pass) | None => 0,
            Some(Verdict::Unknown) => 1,
            Some(Verdict::Warn) => 2,
            Some(Verdict::Fail) => 3,
        }
    }

    /// Whether no check of this host is known to fail.
    pub fn is_healthy(&self, peer: PeerId) -> bool {
        self.report(peer).and_then(Report::worst) != Some(Verdict::Fail)
    }
}
