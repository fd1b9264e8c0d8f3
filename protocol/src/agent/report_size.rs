//! Shortens a health report until it fits into a message. The others would drop a larger one, and
//! see no failure of this host at all.

use super::context::AgentContext;
use crate::{
    codec,
    document::Probe,
    types::{
        health_report::{CHECKS_OMITTED, CheckState, Report},
        id::Name,
        verdict::Verdict,
    },
};
use std::collections::BTreeSet;

/// Gossip sends a report in Base64, in a message of at most 64 KiB that also has other entries.
const BYTES_MAX: usize = 32 << 10;

/// Room for the fact about the omitted checks, and for longer lengths.
const SPARE_BYTES: usize = 64;

impl AgentContext {
    /// Keeps as many verdicts as fit, the most important ones first. Summaries get the space that is
    /// left, in the same order.
    pub(super) fn shortened(&self, mut report: Report) -> Report {
        if codec::encode(&report).len() <= BYTES_MAX {
            return report;
        }
        let mut checks: Vec<(Name, CheckState)> =
            std::mem::take(&mut report.checks).into_iter().collect();
        let awaited = self.awaited_checks();
        checks.sort_by_key(|(name, state)| {
            match (state.verdict, awaited.contains(name) || name.is_remote()) {
                (Verdict::Fail, _) => 0,
                (_, true) => 1,
                (Verdict::Warn | Verdict::Unknown, false) => 2,
                (Verdict::Pass, false) => 3,
            }
        });
        let mut room = BYTES_MAX.saturating_sub(codec::encode(&report).len() + SPARE_BYTES);
        let mut take = |bytes: usize| room.checked_sub(bytes).map(|left| room = left).is_some();
        let (mut summaries, all) = (Vec::new(), checks.len());
        for (name, mut state) in checks {
            // The beginning of this summary is part of the verdict.
            let summary = if state.is_starting() {
                String::new()
            } else {
                std::mem::take(&mut state.summary)
            };
            if take(codec::encode(&(&name, &state)).len()) {
                summaries.push((name.clone(), summary));
                report.checks.insert(name, state);
            }
        }
        for (name, summary) in summaries {
            if let Some(state) = report.checks.get_mut(&name)
                && take(summary.len())
            {
                state.summary.push_str(&summary);
            }
        }
        if report.checks.len() < all {
            report.facts.insert(CHECKS_OMITTED.to_owned(), (all - report.checks.len()).to_string());
        }
        report
    }

    /// The checks whose passes the leader needs: to resolve an incident, or to count a group.
    fn awaited_checks(&self) -> BTreeSet<&Name> {
        let open = self
            .ledger
            .open_incidents()
            .flat_map(|incident| incident.trigger.checks(incident.peer));
        let counted = self.ledger.documents().checks().filter_map(|check| {
            if let Probe::Aggregate(group) = &check.probe { Some(&group.check) } else { None }
        });
        open.filter(|(peer, _)| *peer == self.info.id)
            .map(|(_, check)| check)
            .chain(counted)
            .collect()
    }
}
