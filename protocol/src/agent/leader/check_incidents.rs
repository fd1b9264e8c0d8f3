//! Decides which checks need an incident: those that fail, and those that a person should look at
//! because nothing else would happen.
//!
//! A check that cannot run, warns, flaps or waits for another check is not repaired at once. It
//! must not be forgotten either, so people are notified when this has lasted for a while.

use crate::{
    agent::{Output, Proposal, context::AgentContext, leader::proposals::PendingProposals},
    document::Check,
    ledger::incident::Subject,
    record::{Record, Trigger},
    types::{
        health_report::{CheckState, Report},
        id::{Name, PeerId},
        member::{Member, MemberStatus},
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use std::{cell::LazyCell, collections::BTreeSet, iter, time::Duration};

/// How long a check can warn, be unable to run, or wait for another failing check before people are
/// notified.
const NOTICED_AFTER: Duration = Duration::from_secs(600);

/// How long a check can flap before people are notified. A single disturbance counts as flapping
/// for up to 15 runs of the check.
const FLAPS_FOR: Duration = Duration::from_secs(1_800);

/// No incident is opened while so many decisions wait for the log, so that running repairs go on.
const PENDING_MAX: usize = 128;

/// Opens an incident for each check that needs one and has none. This looks at the current
/// state, not at changes, so it also works after a change of leader.
pub(super) fn open_failing_checks(
    proposals: &mut PendingProposals,
    context: &AgentContext,
    now: Now,
    out: &mut Vec<Output>,
) {
    let at = context.clock.now(now);
    let mut failing: Vec<(PeerId, Trigger)> = Vec::new();
    let missed = LazyCell::new(|| context.missed_servers());
    for (peer, report, checks) in context.view.failing_peers() {
        if proposals.under_way.len() >= PENDING_MAX || failing.len() >= PENDING_MAX {
            break;
        }
        let Some(member) = context.ledger.roster().member(peer) else { continue };
        let heard = peer == context.info.id || context.view.is_alive(peer) != Some(false);
        let is_current = report.generation == member.info().generation;
        if !heard || !is_current || member.status() != MemberStatus::Running {
            continue;
        }
        let speakers = context.speakers_on(peer, at);
        // The incidents of an outage open one by one, because each may make the next one needless.
        let is_opening = |check: &&Name| {
            proposals.under_way.contains_key(&Proposal::Open(peer, (*check).clone()))
        };
        let outage_of = |check: &Name| Some(context.outage_of(peer, check)?.number);
        let mut opening =
            BTreeSet::from_iter(checks.iter().filter(is_opening).filter_map(outage_of));
        for check in checks {
            let meant = context.ledger.documents_for(peer).check(check);
            let meant = meant.filter(|meant| {
                meant.selector.fits(&member.labels)
                    && meant.from.is_none()
                    && !context.ledger.ignores(
                        context.ignored(&member.info().name, &member.labels),
                        check,
                        meant,
                    )
            });
            let known = meant.zip(report.checks.get(check));
            let trigger = known.and_then(|(meant, state)| {
                let needed = context.needed(member, report, (check, meant), state, at);
                needed.or_else(|| context.missed_stop(member, (check, state), &missed))
            });
            let Some(trigger) = trigger else { continue };
            if context.ledger.incidents.can_open(peer, &trigger).is_ok()
                && !context.awaits_backend(peer, &trigger, at)
                && context.speaker_for(peer, &trigger, &speakers, at).is_none()
                && !context.awaits_speaker(peer, &trigger, at)
                && outage_of(check).is_none_or(|number| opening.insert(number))
            {
                failing.push((peer, trigger));
            }
        }
    }
    for (peer, trigger) in failing {
        let Trigger::Check { check, .. } = &trigger else { continue };
        let proposal = Proposal::Open(peer, check.clone());
        proposals.propose(context, now, proposal, Record::Opened { peer, trigger }, out);
    }
}

impl AgentContext {
    /// The trigger of the incident that this check needs now, if it needs one.
    fn needed(
        &self,
        member: &Member,
        report: &Report,
        (name, check): (&Name, &Check),
        state: &CheckState,
        at: Timestamp,
    ) -> Option<Trigger> {
        let lasts = |since: Timestamp| at >= since.plus(NOTICED_AFTER);
        // Another problem explains this one, and people hear of that one.
        let is_explained = || {
            let mut parents = check.depends_on.iter().filter_map(|name| report.checks.get(name));
            parents.any(|parent| parent.verdict == Verdict::Fail || parent.unstable_since.is_some())
        };
        let unclear = |since: Timestamp, summary: String| {
            let (check, verdict) = (name.clone(), Verdict::Unknown);
            Some(Trigger::Check { check, verdict, since, summary })
        };
        if state.muted_by.is_some() {
            let (cause, since) = self.unrepaired_cause(member, report, state)?;
            let is_due = state.verdict == Verdict::Fail && lasts(since) && lasts(state.since);
            let summary = format!("it depends on check \"{cause}\", which keeps failing");
            return unclear(state.since, summary).filter(|_| is_due);
        }
        if state.flapping {
            let since = state.unstable_since?;
            let is_due = at >= since.plus(FLAPS_FOR) && !is_explained();
            let (result, latest) = (state.verdict.as_str(), &state.summary);
            let summary = format!("its result changes all the time; latest: {result}: {latest}");
            return unclear(since, summary).filter(|_| is_due);
        }
        self.needed_for_verdict(member, name, state, at)
            .filter(|_| state.verdict != Verdict::Unknown || !is_explained())
    }

    /// The trigger for a verdict that is stable, and that no other check explains.
    pub(super) fn needed_for_verdict(
        &self,
        member: &Member,
        name: &Name,
        state: &CheckState,
        at: Timestamp,
    ) -> Option<Trigger> {
        let lasts = at >= state.since.plus(NOTICED_AFTER);
        let details = self.view.details(member.info().id, name);
        match state.verdict {
            Verdict::Pass => None,
            Verdict::Warn | Verdict::Fail if details.is_left_to_others() => {
                let documents = self.ledger.documents_for(member.info().id);
                let runbook = documents.runbook_for(&failure(name, state), &member.labels);
                let is_careless = runbook.is_some_and(|runbook| !runbook.respects_stops());
                // No runbook handles `unknown`.
                let verdict = if is_careless { Verdict::Unknown } else { state.verdict };
                let trigger = failure(name, &CheckState { verdict, ..state.clone() });
                let is_unclear = details.left_down.is_some() && !is_careless;
                (lasts || is_unclear || !details.is_stopped()).then_some(trigger)
            }
            Verdict::Fail if self.is_left_to_ladder(member.info().id, name, state.since, at) => {
                None
            }
            Verdict::Fail => Some(failure(name, state)),
            Verdict::Warn => {
                let trigger = failure(name, state);
                let is_repaired = self
                    .ledger
                    .documents_for(member.info().id)
                    .runbook_for(&trigger, &member.labels)
                    .is_some();
                (is_repaired || lasts).then_some(trigger)
            }
            Verdict::Unknown => {
                let why = if details.is_starting { "it is still " } else { "it cannot run: " };
                let summary = format!("{why}{}", state.summary);
                lasts.then(|| Trigger::Check {
                    check: name.clone(),
                    verdict: Verdict::Unknown,
                    since: state.since,
                    summary,
                })
            }
        }
    }

    /// The failing check that mutes this one, directly or through others, and since when it has
    /// been failing. `None` if an incident or a ladder takes care of it.
    fn unrepaired_cause<'a>(
        &self,
        member: &Member,
        report: &'a Report,
        state: &'a CheckState,
    ) -> Option<(&'a Name, Timestamp)> {
        let parent = |state: &'a CheckState| {
            let name = state.muted_by.as_ref()?;
            Some((name, report.checks.get(name)?))
        };
        let parents = iter::successors(parent(state), |(_, state)| parent(state));
        // The limit only matters if a report claims that checks mute each other.
        let (name, cause) = parents.take(report.checks.len()).last()?;
        let peer = member.info().id;
        let latest = self.ledger.incidents.latest_about(peer, Subject::Check(name.clone()));
        let is_covered = latest.is_some_and(|incident| !incident.state.is_over())
            || self.ledger.documents().ladder_for(name, &member.labels).is_some()
            || cause.unstable_since.is_some();
        (cause.verdict == Verdict::Fail && !is_covered).then_some((name, cause.since))
    }
}

pub(crate) fn failure(check: &Name, state: &CheckState) -> Trigger {
    Trigger::Check {
        check: check.clone(),
        verdict: state.verdict,
        since: state.since,
        summary: state.summary.clone(),
    }
}
