//! Checks with `from`: a few hosts run them, and the leader compares their results.
//!
//! Every host chooses the same ones from its ledger, so no record is needed. A host without a result
//! counts for neither side.

use super::aggregate_checks::LeaderChecks;
use crate::{
    agent::{Output, Proposal, context::AgentContext, leader::proposals::PendingProposals},
    document::Check,
    record::Record,
    types::{health_report::CheckState, id::PeerId, time::Now, verdict::Verdict},
};
use std::collections::BTreeMap;

/// The combined result of the hosts that run a check.
pub(crate) struct Opinion {
    pub(crate) verdict: Verdict,
    /// The result of each host.
    pub(crate) summary: String,
    /// The result of the first host that sees it fail.
    pub(crate) first_failure: Option<String>,
    /// How many hosts see it fail, and how many run it.
    pub(crate) counts: [usize; 2],
    affected: Option<PeerId>,
}

impl AgentContext {
    /// The hosts that run a check with `from`.
    pub(crate) fn viewpoints(&self, check: &Check) -> Vec<PeerId> {
        crate::ledger::viewpoints::hosts_for(&self.ledger, check)
    }

    /// `None` for a check without `from`.
    pub(crate) fn opinion(&self, check: &Check) -> Option<Opinion> {
        let Some(from) = &check.from else { return None };
        let (roster, name) = (self.ledger.roster(), check.name.remote());
        let result = |peer: PeerId| {
            let is_heard = peer == self.info.id || self.view.is_alive(peer) != Some(false);
            let generation = roster.member(peer).filter(|_| is_heard)?.info().generation;
            self.view
                .report(peer)
                .filter(|report| report.generation == generation)?
                .checks
                .get(&name)
        };
        let hosts = self.viewpoints(check).into_iter();
        let mut results: Vec<_> =
            hosts.map(|peer| (roster.name(peer), peer, result(peer))).collect();
        results.sort_by(|left, right| left.0.cmp(&right.0));
        let verdict_of =
            |state: Option<&CheckState>| state.map_or(Verdict::Unknown, |state| state.verdict);
        let with = |verdict: Verdict| {
            results.iter().filter(move |(.., state)| verdict_of(*state) == verdict)
        };
        let [fail, warn, unknown, pass] =
            [Verdict::Fail, Verdict::Warn, Verdict::Unknown, Verdict::Pass]
                .map(|verdict| with(verdict).count());
        let agree = usize::try_from(from.agree).unwrap_or(usize::MAX);
        let mut verdict = if fail >= agree {
            Verdict::Fail
        } else if fail + warn >= agree {
            Verdict::Warn
        } else if fail + warn + unknown >= agree || pass == 0 {
            Verdict::Unknown
        } else {
            Verdict::Pass
        };
        let groups = [
            (Verdict::Fail, "fails"),
            (Verdict::Warn, "warns"),
            (Verdict::Unknown, "no result"),
            // A pass can be older than the failure.
            (Verdict::Pass, if verdict == Verdict::Fail { "no failure so far" } else { "passes" }),
        ];
        let groups = groups.into_iter().filter_map(|(verdict, word)| {
            // Hosts that say the same are named together.
            let mut by_summary: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
            for (host, _, state) in with(verdict) {
                let summary =
                    state.filter(|_| verdict != Verdict::Pass).map_or("", |state| &state.summary);
                by_summary.entry(summary).or_default().push(host);
            }
            let named = by_summary.into_iter().map(|(summary, hosts)| match summary {
                "" => hosts.join(", "),
                summary => format!("{} ({summary})", hosts.join(", ")),
            });
            let named: Vec<String> = named.collect();
            (!named.is_empty()).then(|| format!("{word} from {}", named.join(" and ")))
        });
        let mut parts: Vec<String> = groups.collect();
        if results.len() < agree {
            parts.push(format!(
                "{agree} hosts must agree, but only {} can run the check",
                results.len()
            ));
        }
        let subject =
            from.host.as_ref().and_then(|host| roster.by_name(host.as_str())).map(|(peer, _)| peer);
        if let (Some(host), None) = (&from.host, subject) {
            // The runbook must not act on the host that stands in.
            verdict = if verdict == Verdict::Pass { verdict } else { Verdict::Unknown };
            parts.push(format!("there is no host {host} to repair"));
        }
        let stand_in = with(Verdict::Fail).chain(&results).map(|(_, peer, _)| *peer).next();
        Some(Opinion {
            verdict,
            summary: parts.join("; "),
            first_failure: with(Verdict::Fail)
                .find_map(|(.., state)| Some((*state)?.summary.clone())),
            counts: [fail, results.len()],
            affected: subject.or(stand_in),
        })
    }
}

impl LeaderChecks {
    /// Judges each check with `from`, and opens an incident for each one that needs it.
    pub(super) fn compare_viewpoints(
        &mut self,
        proposals: &mut PendingProposals,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let at = context.clock.now(now);
        let before = std::mem::take(&mut self.remote);
        for check in context.ledger.documents().checks() {
            let Some(opinion) =
                context.opinion(check).filter(|_| !context.ledger.suspends(check, None, at))
            else {
                continue;
            };
            let known = before.get(&check.name);
            // Missing results do not clear a failure.
            let verdict = match (known.map(|known| known.verdict), opinion.verdict) {
                (Some(Verdict::Fail), Verdict::Unknown)
                    if context.has_open_incident_about(&check.name) =>
                {
                    Verdict::Fail
                }
                (_, verdict) => verdict,
            };
            let since =
                known.filter(|known| known.verdict == verdict).map_or(at, |known| known.since);
            let state = CheckState {
                verdict,
                since,
                summary: opinion.summary,
                verified: None,
                flapping: false,
                muted_by: None,
                unstable_since: None,
            };
            let affected = opinion
                .affected
                .and_then(|peer| Some((peer, context.ledger.roster().member(peer)?)));
            if let Some((peer, member)) = affected
                && !context.has_open_incident_about(&check.name)
                && let Some(trigger) = context.needed_for_verdict(member, &check.name, &state, at)
                && context.ledger.incidents.can_open(peer, &trigger).is_ok()
            {
                let proposal = Proposal::Open(peer, check.name.clone());
                proposals.propose(context, now, proposal, Record::Opened { peer, trigger }, out);
            }
            self.remote.insert(check.name.clone(), state);
        }
    }
}
