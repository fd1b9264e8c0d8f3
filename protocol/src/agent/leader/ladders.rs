//! Opens incidents for ladders, after their checks have failed for the ladder's `quiesce` time.

use crate::{
    agent::{
        Output, Proposal,
        context::AgentContext,
        leader::{aggregate_checks::LeaderChecks, proposals::PendingProposals},
    },
    document::Step,
    ledger::incident::Incident,
    record::{Failing, Record, Trigger},
    types::{
        health_report::CheckState,
        id::{IncidentId, Name, PeerId},
        incident_state::IncidentState,
        member::MemberStatus as Running,
        outcome::Part,
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use std::{collections::BTreeMap, time::Duration};

/// How far the clock of a host, which dates its failures, may be ahead of the log.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(3_600);

/// How long a ladder may have been running when a host falls silent.
const REBUILD_MAX: Duration = Duration::from_secs(86_400);

#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct FailingLadders {
    /// Since when checks of each ladder have been failing.
    pub(super) ladders: BTreeMap<Name, Timestamp>,
}

impl AgentContext {
    /// Whether a ladder takes care of this failure, so that it needs no incident of its own. A ladder
    /// that waits for a person does not take care of failures that began later.
    pub(super) fn is_left_to_ladder(
        &self,
        peer: PeerId,
        check: &Name,
        since: Timestamp,
        at: Timestamp,
    ) -> bool {
        let member = self.ledger.roster().member(peer);
        let ladder =
            member.and_then(|member| self.ledger.documents().ladder_for(check, &member.labels));
        let Some(ladder) = ladder else { return false };
        let Some(open) = self.ledger.incidents.open_on_ladder(&ladder.name) else { return true };
        let is_stuck = open.state == IncidentState::HandedOver
            || (open.state == IncidentState::Waiting && !open.notices.is_empty());
        !is_stuck
            || at < since.plus(ladder.quiesce)
            || open.trigger.checks(open.peer).any(|known| known == (peer, check))
    }

    /// The finished incident of the same ladder that has already run the first step for this silent host.
    pub(super) fn rebuilt_by(&self, silence: &Incident) -> Option<IncidentId> {
        let (ladder, _) = silence
            .ladder()
            .filter(|_| silence.trigger.is_silence() && silence.attempts.is_empty())?;
        let first = silence.next_step()?;
        let level = |step: &Step| step.level.as_ref().map(|level| level.number);
        let has_rebuilt = |other: &&Incident| {
            other.ladder().is_some_and(|(its, _)| its == ladder)
                && (other.state.is_over() || other.state == IncidentState::HandedOver)
                && other.attempts.iter().any(|attempt| {
                    attempt.assigned_at >= silence.opened_at
                        && attempt.part == Part::Act
                        && other.succeeded(attempt)
                        && other.step(attempt.step).is_some_and(|step| {
                            level(step) == level(first) && other.target_of(step) == silence.peer
                        })
                })
        };
        let newest_first = self.ledger.incidents().values().rev();
        let mut recent =
            newest_first.take_while(|one| one.opened_at.plus(REBUILD_MAX) >= silence.opened_at);
        recent.find(has_rebuilt).map(|other| other.id)
    }

    /// Removes the failures whose incident an operator has closed. These checks have to pass once before
    /// they start the ladder again.
    fn without_closed(&self, mut failing: Vec<Failing>) -> Vec<Failing> {
        let Some(earliest) = failing.iter().map(|one| one.since).min() else { return failing };
        let newest_first = self.ledger.incidents().values().rev();
        let recent = newest_first.take_while(|one| one.opened_at.plus(CLOCK_SKEW_MAX) >= earliest);
        for closed in recent.filter(|incident| incident.state == IncidentState::Closed) {
            failing.retain(|one| !closed.trigger.failing().contains(one));
        }
        failing
    }
}

impl FailingLadders {
    /// Opens an incident for each ladder whose checks have failed for its `quiesce` time. Each
    /// ladder has at most one open incident.
    pub(super) fn open_ladders(
        &mut self,
        proposals: &mut PendingProposals,
        leader_checks: &LeaderChecks,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let at = context.clock.now(now);
        let mut due: Vec<(Name, PeerId, Trigger)> = Vec::new();
        let mut failing_now = BTreeMap::new();
        for ladder in context.ledger.documents().ladders() {
            let failing = context.without_closed(failing_on(leader_checks, context, ladder));
            if failing.is_empty() {
                continue;
            }
            // A repair of one level makes checks of others fail, so they get time to recover.
            let is_repaired = context.ledger.incidents.open_on_ladder(&ladder.name).is_some();
            let since = self.ladders.get(&ladder.name).filter(|_| !is_repaired);
            let since = since.copied().unwrap_or(at);
            failing_now.insert(ladder.name.clone(), since);
            let widest = failing.iter().filter_map(|one| ladder.level_of(&one.check)).min();
            let Some(level) = widest.filter(|_| at >= since.plus(ladder.quiesce)) else { continue };
            if is_repaired {
                continue;
            }
            // The incident is opened for a host whose check needs the widest level.
            let needs = |one: &&Failing| ladder.level_of(&one.check) == Some(level);
            let Some(peer) = failing.iter().find(needs).map(|one| one.peer) else { continue };
            let trigger = Trigger::Ladder { ladder: ladder.name.clone(), level, failing, since };
            if context.ledger.incidents.can_open(peer, &trigger).is_ok() {
                due.push((ladder.name.clone(), peer, trigger));
            }
        }
        self.ladders = failing_now;
        for (ladder, peer, trigger) in due {
            let record = Record::Opened { peer, trigger };
            proposals.propose(context, now, Proposal::OpenLadder(ladder), record, out);
        }
    }

    /// Whether a silent host has to wait because checks of its ladder have just failed. They may
    /// need a higher level, which is then repaired first. The host waits for at most one more
    /// `quiesce` time, because the checks may fail again and again.
    pub(super) fn waits_for_checks(
        &self,
        context: &AgentContext,
        incident: &Incident,
        at: Timestamp,
    ) -> bool {
        let Trigger::Silent { since: silent, .. } = &incident.trigger else { return false };
        let ladder = incident.ladder().filter(|_| incident.attempts.is_empty());
        let ladder = ladder.and_then(|(ladder, _)| context.ledger.documents().ladder(ladder));
        ladder.is_some_and(|ladder| {
            let failing = self.ladders.get(&ladder.name);
            failing.is_some_and(|failing| at < failing.plus(ladder.quiesce))
                && at < silent.plus(ladder.quiesce.saturating_mul(2))
        })
    }
}

/// Whether a check of a ladder passes again or no longer applies to its host.
pub(super) fn passes_since(
    leader_checks: &LeaderChecks,
    context: &AgentContext,
    one: &Failing,
) -> bool {
    let member = context.ledger.roster().member(one.peer);
    let known = context.ledger.documents().check(&one.check);
    let meant =
        member.zip(known).is_some_and(|(member, check)| check.selector.fits(&member.labels));
    !meant
        || leader_checks
            .state_of(context, one.peer, &one.check)
            .is_some_and(|state| state.verdict == Verdict::Pass && state.since > one.since)
}

fn failing_on(
    leader_checks: &LeaderChecks,
    context: &AgentContext,
    ladder: &crate::document::Ladder,
) -> Vec<Failing> {
    let mut failing = Vec::new();
    for (peer, report, checks) in context.view.failing_peers() {
        let Some(member) = context.ledger.roster().member(peer) else { continue };
        let labels = &member.labels;
        let current = report.generation == member.info().generation
            && member.status() == Running::Running
            && ladder.selector.fits(labels);
        for check in checks.iter().filter(|_| current) {
            let known = context.ledger.documents().check(check);
            let meant = known.is_some_and(|known| known.selector.fits(labels));
            let fails = |s: &&CheckState| s.verdict == Verdict::Fail && !s.is_left_alone();
            let state = report.checks.get(check).filter(fails);
            if let Some(state) = state.filter(|_| meant && ladder.level_of(check).is_some()) {
                failing.push(Failing { peer, check: check.clone(), since: state.since });
            }
        }
    }
    failing.extend(leader_checks.failing_groups().filter(|one| {
        let member = context.ledger.roster().member(one.peer);
        ladder.level_of(&one.check).is_some()
            && member.is_some_and(|member| ladder.selector.fits(&member.labels))
    }));
    failing
}
