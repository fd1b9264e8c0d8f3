//! Shortens a health report until it fits into a message. The others would drop a larger one, and
//! see no failure of this host at all.

use super::context::AgentContext;
use crate::{
    codec,
    document::Probe,
    types::{
        health_report::{CHECKS_OMITTED, CheckState, Report},
        id::Name,
        report::ReportDetails,
        verdict::Verdict,
    },
};
use std::collections::BTreeSet;

/// Gossip sends a report in Base64, in a message of at most 64 KiB that also has other entries.
const BYTES_MAX: usize = 32 << 10;

/// Room for the fact about the omitted checks, and for longer lengths.
const SPARE_BYTES: usize = 64;

impl AgentContext {
    /// The report with as much as fits.
    pub(super) fn for_sending(&self, mut report: Report) -> Report {
        let mut details = std::mem::take(&mut report.details);
        let report = self.shortened(report, &details);
        details.checks.retain(|name, _| report.checks.contains_key(name));
        Report { details, ..report }
    }

    /// Keeps as many verdicts as fit, the most important ones first. Summaries get the space that is
    /// left, in the same order.
    fn shortened(&self, mut report: Report, details: &ReportDetails) -> Report {
        // Format 9 sends details in Base64.
        let bytes_of_details = |name: &Name| {
            let sent = details.checks.get_key_value(name);
            sent.map_or(0, |check| codec::encode(&check).len() * 4 / 3)
        };
        let added: usize = details.checks.keys().map(bytes_of_details).sum();
        let of_risks = details.risks.as_ref().map_or(0, |it| codec::encode(it).len() * 4 / 3);
        let bytes_max = BYTES_MAX.saturating_sub(of_risks);
        if codec::encode(&report).len() + added <= bytes_max {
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
        let mut room = bytes_max.saturating_sub(codec::encode(&report).len() + SPARE_BYTES);
        let mut take = |bytes: usize| room.checked_sub(bytes).map(|left| room = left).is_some();
        let (mut summaries, all) = (Vec::new(), checks.len());
        for (name, mut state) in checks {
            let summary = std::mem::take(&mut state.summary);
            if take(codec::encode(&(&name, &state)).len() + bytes_of_details(&name)) {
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
