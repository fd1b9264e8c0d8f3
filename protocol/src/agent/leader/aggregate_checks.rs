//! Aggregate checks: the leader counts how many hosts of a group pass another check.
//!
//! No host runs these checks. The leader counts again after each input, so a new leader needs no
//! earlier state. Hosts without a result count as neither passing nor failing. The verdict is
//! `unknown` while their results could change it.

use super::check_incidents::failure;
use crate::{
    agent::{Output, Proposal, context::AgentContext, leader::proposals::PendingProposals},
    document::{Check, Probe, spec::AggregateSpec},
    record::{Failing, Record, Trigger},
    types::{
        health_report::CheckState,
        id::{Name, PeerId},
        member::{Member, MemberStatus as Running},
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use std::{collections::BTreeMap, time::Duration};

/// The maximum number of failing hosts that a summary names.
const NAMED_MAX: usize = 3;

/// How many hosts of a group pass, fail or are unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Count {
    pub needed: u32,
    pub size: u32,
    /// Hosts on which the check passes or warns.
    pub passing: u32,
    pub unknown: u32,
    /// Hosts on which the check fails or that are down, by name.
    pub failing: BTreeMap<Name, PeerId>,
    /// The host that the incident is opened for. This is the first host by name that is up and
    /// fails, else the first that fails, else the first of the group.
    pub affected: Option<PeerId>,
}

/// The latest result of an aggregate check.
#[derive(Debug, Clone)]
pub(super) struct Counted {
    pub(crate) state: CheckState,
    pub(crate) affected: Option<PeerId>,
    /// The verdict of the latest count, and since when it has been the same.
    pub(crate) latest: (Verdict, Duration),
}

/// The latest results of the checks that the leader judges itself.
#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct LeaderChecks {
    pub(super) aggregates: BTreeMap<Name, Counted>,
    pub(super) agentless_hosts: BTreeMap<(PeerId, Name), CheckState>,
    /// The checks with `from`.
    pub(super) remote: BTreeMap<Name, CheckState>,
}

impl Count {
    pub const fn verdict(&self) -> Verdict {
        if self.passing >= self.needed {
            Verdict::Pass
        } else if self.passing.saturating_add(self.unknown) < self.needed {
            Verdict::Fail
        } else {
            Verdict::Unknown
        }
    }

    pub fn summary(&self) -> String {
        let Self { needed, size, passing, .. } = self;
        let mut text = format!("{passing} of {size} pass, {needed} needed");
        if !self.failing.is_empty() {
            let names: Vec<&str> =
                self.failing.keys().take(NAMED_MAX).map(|name| name.as_str()).collect();
            text = format!("{text}; not on {}", names.join(", "));
            if self.failing.len() > NAMED_MAX {
                text = format!("{text} and {} more", self.failing.len() - NAMED_MAX);
            }
        }
        if self.unknown > 0 {
            text = format!("{text}; {} not known", self.unknown);
        }
        text
    }
}

/// The state of the counted check on one host.
enum Says {
    Well,
    Ill,
    Gone,
    Nothing,
}

impl AgentContext {
    /// Counts an aggregate check with the results that this host knows; `None` for other kinds of
    /// checks.
    pub fn count_hosts(&self, check: &Check) -> Option<Count> {
        let Probe::Aggregate(AggregateSpec { check: counted, quorum, .. }) = &check.probe else {
            return None;
        };
        let meant = self.ledger.documents().check(counted)?;
        let mut count = Count::default();
        let mut group = BTreeMap::new();
        let mut there = BTreeMap::new();
        for (peer, member) in self.ledger.roster().selected(&check.selector) {
            if !meant.selector.fits(&member.labels) {
                continue;
            }
            let name = member.info().name.clone();
            count.size = count.size.saturating_add(1);
            group.insert(name.clone(), peer);
            match self.says(peer, member, counted) {
                Says::Well => count.passing = count.passing.saturating_add(1),
                Says::Nothing => count.unknown = count.unknown.saturating_add(1),
                Says::Gone => {
                    count.failing.insert(name, peer);
                }
                Says::Ill => {
                    there.insert(name.clone(), peer);
                    count.failing.insert(name, peer);
                }
            }
        }
        count.needed = quorum.of(count.size);
        let first = |peers: &BTreeMap<Name, PeerId>| peers.values().next().copied();
        count.affected = first(&there).or(first(&count.failing)).or(first(&group));
        Some(count)
    }

    fn says(&self, peer: PeerId, member: &Member, check: &Name) -> Says {
        let gone = peer != self.info.id && self.view.is_alive(peer) == Some(false);
        if gone || member.status() != Running::Running {
            return Says::Gone;
        }
        let report = self.view.report(peer);
        let current = report.filter(|report| report.generation == member.info().generation);
        match current.and_then(|report| report.checks.get(check)).map(|state| state.verdict) {
            Some(Verdict::Pass | Verdict::Warn) => Says::Well,
            Some(Verdict::Fail) => Says::Ill,
            Some(Verdict::Unknown) | None => Says::Nothing,
        }
    }

    pub(super) fn has_open_incident_about(&self, name: &Name) -> bool {
        self.ledger.open_incidents().any(
            |incident| matches!(&incident.trigger, Trigger::Check { check, .. } if check == name),
        )
    }
}

impl LeaderChecks {
    /// The state of a check on a host: from the leader's own evaluation for agentless hosts and
    /// aggregates, otherwise from the host's health report.
    pub(super) fn state_of<'a>(
        &'a self,
        context: &'a AgentContext,
        peer: PeerId,
        check: &Name,
    ) -> Option<&'a CheckState> {
        if let Some(state) = self.agentless_hosts.get(&(peer, check.clone())) {
            return Some(state);
        }
        match self.aggregates.get(check) {
            Some(counted) => Some(&counted.state),
            None => self.remote.get(check).or_else(|| context.view.check(peer, check)),
        }
    }

    /// The failing aggregate checks, each with the host that represents its group.
    pub(super) fn failing_groups(&self) -> impl Iterator<Item = Failing> {
        let all = self.aggregates.iter();
        all.filter(|(_, counted)| counted.state.verdict == Verdict::Fail).filter_map(
            |(check, counted)| {
                let (check, since) = (check.clone(), counted.state.since);
                Some(Failing { peer: counted.affected?, check, since })
            },
        )
    }

    /// Evaluates each aggregate check, and opens an incident for each failing one that has none.
    pub(super) fn count_aggregates(
        &mut self,
        proposals: &mut PendingProposals,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let at = context.clock.now(now);
        let counts: Vec<(Check, Count)> = context
            .ledger
            .documents()
            .checks()
            // `count` returns `None` for other kinds of checks, which avoids cloning thousands of
            // them each time.
            .filter_map(|check| context.count_hosts(check).map(|count| (check.clone(), count)))
            .filter(|(check, _)| !context.ledger.suspends(check, None, at))
            .collect();
        let before = std::mem::take(&mut self.aggregates);
        for (check, count) in counts {
            let known = before.get(&check.name);
            let counted = judge(&check, &count, known, (now.mono, at));
            self.aggregates.insert(check.name, counted);
        }
        let failing: Vec<(PeerId, Trigger)> = self
            .aggregates
            .iter()
            .filter(|(_, counted)| counted.state.verdict == Verdict::Fail)
            // Compare by check, not by host: another host may be the first failing one by now.
            .filter(|(name, _)| !context.has_open_incident_about(name))
            .filter_map(|(name, counted)| Some((counted.affected?, failure(name, &counted.state))))
            .filter(|(peer, trigger)| context.ledger.incidents.can_open(*peer, trigger).is_ok())
            .filter(|(peer, trigger)| {
                trigger.check().is_none_or(|check| {
                    !context.is_left_to_ladder(*peer, check, trigger.since(), at)
                })
            })
            .collect();
        for (peer, trigger) in failing {
            let Trigger::Check { check, .. } = &trigger else { continue };
            let proposal = Proposal::Open(peer, check.clone());
            proposals.propose(context, now, proposal, Record::Opened { peer, trigger }, out);
        }
    }
}

/// Turns a count into a verdict. A new verdict must last for `fail_after` or `pass_after`
/// intervals.
fn judge(
    check: &Check,
    count: &Count,
    known: Option<&Counted>,
    (mono, at): (Duration, Timestamp),
) -> Counted {
    let verdict = count.verdict();
    let since = match known.map(|known| known.latest) {
        Some((latest, since)) if latest == verdict => since,
        Some(_) | None => mono,
    };
    let turns = match verdict {
        Verdict::Pass => check.pass_after,
        Verdict::Fail | Verdict::Warn | Verdict::Unknown => check.runs_to_fail(),
    };
    let lasting = check.every.saturating_mul(turns.saturating_sub(1));
    let reported = known.map(|known| &known.state);
    let settled = match (reported.map(|state| state.verdict), verdict) {
        // Missing results do not clear a failure.
        (Some(Verdict::Fail), Verdict::Unknown) => Verdict::Fail,
        (Some(before), _) if mono.saturating_sub(since) < lasting => before,
        (None, Verdict::Fail) if !lasting.is_zero() => Verdict::Unknown,
        (Some(_) | None, _) => verdict,
    };
    let state = CheckState {
        verdict: settled,
        since: reported.filter(|state| state.verdict == settled).map_or(at, |state| state.since),
        summary: count.summary(),
        verified: None,
        flapping: false,
        muted_by: None,
        unstable_since: None,
    };
    Counted { state, affected: count.affected, latest: (verdict, since) }
}
