//! Decides whether the problem of an incident is solved, and whether the last step had enough time
//! to solve it.

use crate::{
    agent::{
        context::AgentContext,
        failure_detector::suspicion::SuspicionTracker,
        leader::{aggregate_checks::LeaderChecks, appoint_voters, ladders, unhandled},
    },
    document::{Action, Check, Step, runbook::TIME_TO_RECOVER},
    fault_injection::{self, InjectedBug},
    ledger::incident::{Attempt, Incident, Reboot},
    record::Trigger,
    trigger,
    types::{
        document_key::{DocumentKey, DocumentKind},
        health_report::STARTING,
        id::{Name, PeerId},
        outcome::Outcome,
        refusal::Refusal,
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::time::Duration;

/// How long a silent host has to respond after its last step, in addition to the settling time.
const RETURN_GRACE: Duration = Duration::from_secs(10);

/// How long the affected host has to run its check again, in addition to the check's own run time.
pub(super) const VERIFY_GRACE: Duration = Duration::from_secs(5);

/// How long to wait after a refused attempt before the next one.
const AFTER_REFUSED_ATTEMPT: Duration = Duration::from_secs(1);

impl LeaderChecks {
    /// Returns a description if the problem is gone.
    pub(super) fn has_cleared(
        &self,
        suspicions: &SuspicionTracker,
        context: &AgentContext,
        incident: &Incident,
        at: Timestamp,
    ) -> Option<String> {
        if context.must_stay_open(incident) {
            return None;
        }
        let Some(member) = context.ledger.roster().member(incident.peer) else {
            return Some("the host is no longer a member of the mesh".to_owned());
        };
        if !incident.may_clear() {
            return None;
        }
        let succeeded = || {
            let attempt = incident.last_attempt();
            attempt.is_some_and(|attempt| attempt.outcome() == Some(Outcome::Succeeded))
        };
        if fault_injection::is_active(InjectedBug::ResolvedUnverified) && succeeded() {
            return Some("its step succeeded".to_owned());
        }
        match &incident.trigger {
            Trigger::Check { check, verdict, since, .. } => {
                let known = context.ledger.documents_for(incident.peer).check(check);
                if known.is_none_or(|check| !check.is_about(&member.info().name, &member.labels)) {
                    return Some(format!("check \"{check}\" no longer applies to this host"));
                }
                if known.is_some_and(|it| {
                    context.ledger.ignores(
                        context.ignored(&member.info().name, &member.labels),
                        check,
                        it,
                    )
                }) {
                    return Some(format!(
                        "{} is ignored now",
                        check.item().unwrap_or(check.as_str())
                    ));
                }
                let state = self.state_of(context, incident.peer, check)?;
                if let Some(reason) = context.yields_to_others(incident) {
                    return Some(reason);
                }
                // The incident only notifies people, and lasts as long as this state.
                let details = context.view.details(incident.peer, check);
                if *verdict == Verdict::Unknown
                    && details.is_left_to_others()
                    && state.verdict != Verdict::Pass
                {
                    return None;
                }
                let opened = (*verdict, *since);
                let changed = context.ledger.has_default_limits().then(|| {
                    crate::agent::leader::check_recovery::changed(check, state, opened, incident)
                });
                let has_expired_alert = if self
                    .agentless_hosts
                    .contains_key(&(incident.peer, check.clone()))
                {
                    known.is_some_and(|check| context.has_expired_alert(incident.peer, check, at))
                } else {
                    details.has_expired_alert
                };
                crate::agent::leader::check_recovery::solved(
                    check,
                    state,
                    &crate::types::report::CheckDetails { has_expired_alert, ..details.clone() },
                    opened,
                    incident,
                )
                .or(changed.flatten())
            }
            Trigger::Silent { .. } => {
                let leads = incident.peer == context.info.id;
                trigger::silence::solved(member, incident.trigger.is_shutdown(), leads)
                    .map(str::to_owned)
            }
            Trigger::Ladder { ladder, failing, .. } => {
                let well = failing.iter().all(|one| ladders::passes_since(self, context, one));
                well.then(|| format!("all failed checks of ladder \"{ladder}\" pass again"))
            }
            Trigger::Operator { check, .. } => {
                self.done_as_ordered(context, incident, check.as_ref())
            }
            Trigger::Job { check, job, since, .. } => context.job_is_well(check, job, *since),
            // A storm ends when it has been calm for long enough. This is checked earlier.
            Trigger::Storm { .. } => None,
            Trigger::NotifierFailed { notifier, .. } => {
                let key = DocumentKey { kind: DocumentKind::Notifier, name: notifier.clone() };
                let changed_by = context.ledger.documents().origin(&key);
                trigger::notifier::solved(notifier, incident.revision, changed_by)
            }
            Trigger::Unhandled { problem, .. } => {
                unhandled::is_handled(suspicions, context, incident, problem, at)
            }
            // A person has to check the disk, and then closes the incident.
            Trigger::VoterLost { store_failed: true, .. } => None,
            Trigger::VoterLost { store_failed: false, .. } => {
                appoint_voters::is_voter_replaced(suspicions, context, incident.peer, member)
            }
        }
    }

    /// Whether the order of an operator is complete: its step succeeded, and the check passes if
    /// the runbook repairs one.
    fn done_as_ordered(
        &self,
        context: &AgentContext,
        incident: &Incident,
        check: Option<&Name>,
    ) -> Option<String> {
        let attempt = incident.last_attempt()?;
        let step = incident.step(attempt.step).map_or("", |step| &step.name);
        match check {
            // A reboot can end its own step before that has reported.
            None if attempt.outcome() == Some(Outcome::Succeeded) => {
                Some(format!("step \"{step}\" succeeded, as ordered"))
            }
            None => matches!(attempt.reboot, Reboot::Seen(_))
                .then(|| "the host has rebooted, as ordered".to_owned()),
            Some(check) => {
                let state = self.state_of(context, incident.peer, check)?;
                let seen = state.verified.is_some_and(|verified| {
                    verified.incident == incident.id && verified.attempt == attempt.number
                });
                // An aggregate does not record which attempt its result verifies.
                let seen =
                    seen || self.aggregates.contains_key(check) || self.remote.contains_key(check);
                (seen && state.verdict == Verdict::Pass)
                    .then(|| format!("check \"{check}\" passes after step \"{step}\""))
            }
        }
    }
}

impl AgentContext {
    /// Whether steps of a sequence are still in effect. A check that passes does not revert them, and
    /// neither does the removal of the host.
    pub(super) fn must_stay_open(&self, incident: &Incident) -> bool {
        incident.steps_in_effect().next().is_some()
    }

    /// Whether it is known that the last step did not help, so that the next one may run.
    pub(super) fn verified(&self, incident: &Incident, at: Timestamp) -> bool {
        let Some(attempt) = incident.last_attempt() else { return true };
        let Some(ended_at) = attempt.ended_at else { return false };
        if !incident.may_clear() && attempt.outcome() != Some(Outcome::Refused) {
            // More steps or parts of this step must run before the result can be verified.
            return true;
        }
        let outcome = match attempt.reboot {
            Reboot::Seen(_) => Some(Outcome::Succeeded),
            Reboot::NotMeant | Reboot::Awaited | Reboot::Missed => attempt.outcome(),
        };
        match outcome {
            // The step did not run, so there is nothing to verify.
            Some(Outcome::Refused) => return at >= ended_at.plus(AFTER_REFUSED_ATTEMPT),
            // The check may show that the step has helped. Then no person has to decide.
            Some(Outcome::Unknown) if incident.stuck().is_some() => {
                return at >= ended_at.plus(VERIFY_GRACE)
                    && !self.awaits_first_result(incident, at);
            }
            Some(Outcome::Unknown) => return true,
            Some(Outcome::Succeeded | Outcome::Failed | Outcome::Declined | Outcome::TimedOut)
            | None => {}
        }
        if attempt.reboot == Reboot::Missed {
            // The time for the reboot is over.
            return true;
        }
        let settle = incident.step(attempt.step).and_then(|step| step.settle).unwrap_or_default();
        let recovered_at = ended_at.plus(self.ledger.time_to_recover(incident));
        // The host doesn't wait for the sender of an alert before it gives up on a step.
        if at < recovered_at && recovered_at > ended_at.plus(self.ledger.settle_after(incident)) {
            return false;
        }
        match &incident.trigger {
            Trigger::Storm { .. }
            | Trigger::NotifierFailed { .. }
            | Trigger::VoterLost { .. }
            | Trigger::Unhandled { .. } => false,
            // If the job had recovered, the incident would already be resolved.
            Trigger::Job { .. } => at >= ended_at.plus(settle).plus(VERIFY_GRACE).max(recovered_at),
            Trigger::Silent { .. } => {
                let step = incident.step(attempt.step);
                match outcome {
                    // A step that failed cannot have brought the host back.
                    Some(Outcome::Failed | Outcome::Declined | Outcome::TimedOut) => true,
                    // A host that was switched off does not come back by itself.
                    Some(Outcome::Succeeded) if step.is_some_and(Step::leaves_it_off) => {
                        at >= ended_at.plus(settle)
                    }
                    Some(Outcome::Succeeded | Outcome::Refused | Outcome::Unknown) | None => {
                        at >= ended_at.plus(settle).plus(RETURN_GRACE)
                            && (at >= recovered_at || is_switched_off(incident))
                    }
                }
            }
            Trigger::Operator { check: None, .. } => true,
            Trigger::Check { .. } | Trigger::Ladder { .. } | Trigger::Operator { .. } => {
                let checks = || incident.trigger.checks(incident.peer);
                let runs = checks().filter_map(|(peer, check)| self.ledger.check_for(peer, check));
                let runs = runs.map(time_to_pass).max().unwrap_or_default();
                at >= recovered_at.plus(runs).plus(VERIFY_GRACE)
                    || checks().any(|check| self.still_fails(incident, check, attempt))
            }
        }
    }

    /// Refuses to go on while a service of this incident is starting, or one that it depends on.
    pub(super) fn has_started(&self, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
        // The steps of a sequence may need a service that does not run.
        if !incident.may_clear() {
            return Ok(());
        }
        let starting = incident.trigger.checks(incident.peer).find_map(|(peer, check)| {
            let state = self.view.check(peer, check)?;
            let parent = state.muted_by.as_ref().filter(|it| self.view.check(peer, it).is_some());
            let cause = parent.unwrap_or(check);
            self.view
                .details(peer, cause)
                .is_starting
                .then_some((check, self.view.check(peer, cause)?))
        });
        let is_ordered =
            matches!(incident.trigger, Trigger::Operator { .. }) && incident.attempts.is_empty();
        match starting.filter(|_| !is_ordered) {
            Some((check, state)) => {
                let summary = state.summary.trim_start_matches(STARTING).to_owned();
                Err(Refusal::StillStarting { check: check.clone(), summary })
            }
            None => {
                let held =
                    incident.held.clone().filter(|_| self.parent_has_just_started(incident, at));
                held.filter(|held| matches!(held, Refusal::StillStarting { .. }))
                    .map_or(Ok(()), Err)
            }
        }
    }

    /// A unit can be active before its service answers.
    fn parent_has_just_started(&self, incident: &Incident, at: Timestamp) -> bool {
        incident.trigger.checks(incident.peer).any(|(peer, check)| {
            let parents =
                self.ledger.check_for(peer, check).into_iter().flat_map(|it| &it.depends_on);
            parents.filter_map(|parent| self.view.check(peer, parent)).any(|state| {
                state.verdict == Verdict::Pass && at < state.since.plus(TIME_TO_RECOVER)
            })
        })
    }

    /// Whether the agent of the affected host has just started, and its check has no result yet.
    pub(super) fn awaits_first_result(&self, incident: &Incident, at: Timestamp) -> bool {
        let Trigger::Check { check, .. } = &incident.trigger else { return false };
        let peer = incident.peer;
        let known = self.ledger.roster().member(peer).zip(self.ledger.check_for(peer, check));
        let Some((member, known)) = known else { return false };
        let report = self.view.report(peer).filter(|it| it.generation == member.info().generation);
        member.since > incident.opened_at
            && at < member.since.plus(known.timeout).plus(VERIFY_GRACE)
            && report.is_none_or(|report| !report.checks.contains_key(check))
    }

    /// Whether the check ran again after the settling time and still does not pass.
    fn still_fails(
        &self,
        incident: &Incident,
        (peer, check): (PeerId, &Name),
        attempt: &Attempt,
    ) -> bool {
        self.view.check(peer, check).is_some_and(|state| {
            state.verdict != Verdict::Pass
                && state.verified.is_some_and(|verified| {
                    verified.settled
                        && verified.incident == incident.id
                        && verified.attempt == attempt.number
                })
        })
    }
}

/// How long a check needs to change its verdict to `pass`: one run, and `pass_after - 1` more at
/// its interval.
pub(super) fn time_to_pass(check: &Check) -> Duration {
    let turn = check.every.max(check.timeout);
    check.timeout.saturating_add(turn.saturating_mul(check.pass_after.saturating_sub(1)))
}

/// Whether the latest step that has switched the power left the host off.
fn is_switched_off(incident: &Incident) -> bool {
    let done = incident.attempts.iter().rev().filter(|attempt| incident.succeeded(attempt));
    let mut steps = done.filter_map(|attempt| incident.step(attempt.step));
    let switches = |step: &&Step| matches!(step.action, Action::Fence(_) | Action::Wake(_));
    steps.find(switches).is_some_and(Step::leaves_it_off)
}
