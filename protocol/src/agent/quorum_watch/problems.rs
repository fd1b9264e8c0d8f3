//! Lists the problems of hosts without a quorum. No leader reports them, so the message begins with them.

use crate::{
    agent::context::AgentContext,
    types::{
        health_report::DISK_PROBLEM,
        id::{Name, PeerId},
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A start by the host itself takes less.
const FAILS_FOR: Duration = Duration::from_secs(20);
const NAMED_MAX: usize = 5;

/// A full disk breaks one check after the other, and one message is enough for all of them.
const AFTER_FULL_DISK: Duration = Duration::from_secs(600);

/// A host, and its check. `None` stands for the disk with the data of its agent.
pub(super) type ProblemKey = (Option<Name>, PeerId);

impl AgentContext {
    /// One sentence for each problem that people don't know from an incident.
    pub(super) fn problems_in(
        &self,
        group: &[PeerId],
        at: Timestamp,
    ) -> BTreeMap<ProblemKey, String> {
        let mut all = BTreeMap::new();
        for (peer, report) in
            group.iter().filter_map(|peer| Some((*peer, self.view.report(*peer)?)))
        {
            let host = || self.ledger.roster().name(peer);
            all.extend(
                report
                    .facts
                    .get(DISK_PROBLEM)
                    .map(|why| ((None, peer), format!("{}: {why}.", host()))),
            );
            let is_known = |check: &Name| {
                let mut open = self.ledger.open_incidents();
                open.any(|one| {
                    one.peer == peer && one.trigger.check() == Some(check) && one.has_notified()
                })
            };
            let failing = report.checks.iter().filter(|(check, state)| {
                state.verdict == Verdict::Fail
                    && state.muted_by.is_none()
                    && at.since(state.since) >= FAILS_FOR
                    && !is_known(check)
            });
            for (check, state) in failing {
                // The result of an item names it, and no user has chosen the name of its check.
                let is_named = check.item().is_some_and(|it| state.summary.contains(it));
                let name =
                    if is_named { String::new() } else { format!("check \"{check}\" fails: ") };
                let text = format!("{}: {name}{}.", host(), state.summary.trim_end_matches('.'));
                all.insert((Some(check.clone()), peer), text);
            }
        }
        all
    }

    /// Whether this problem can still wait, because people know that the disk of its host is full.
    pub(super) fn follows_full_disk(
        &self,
        (check, peer): &ProblemKey,
        named: &BTreeSet<ProblemKey>,
        at: Timestamp,
    ) -> bool {
        let state = check.as_ref().and_then(|check| self.view.check(*peer, check));
        named.contains(&(None, *peer))
            && state.is_some_and(|state| at.since(state.since) < AFTER_FULL_DISK)
    }
}

/// The problems as the beginning of a message. New ones come first.
pub(super) fn summary(
    problems: &BTreeMap<ProblemKey, String>,
    is_new: impl Fn(&ProblemKey) -> bool,
) -> String {
    let mut all = Vec::from_iter(problems);
    all.sort_by_key(|(key, _)| !is_new(key));
    let named: String = all.iter().take(NAMED_MAX).map(|(_, text)| format!("{text} ")).collect();
    match all.len().saturating_sub(NAMED_MAX) {
        0 => named,
        more => format!("{named}And {more} more. "),
    }
}
