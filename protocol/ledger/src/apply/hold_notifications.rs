//! Notifies people if a rule keeps a repair on hold for a long time.
//!
//! The repair continues by itself as soon as the rule permits it. But a person may have to act. For
//! example, someone has forgotten to unfreeze the mesh, or no host can run the step.

use super::notification_routing::CALLS_MAX;
use crate::{
    Ledger,
    apply::notification_routing,
    incident::{Fact, Incident, Notice},
    repair_rules,
};
use protocol_documents::repair::{heals_unasked, needs_finding};
use protocol_types::feature::Feature;
use protocol_types::{id::Name, incident_state::IncidentState, refusal::Refusal, time::Timestamp};
use std::{collections::BTreeSet, time::Duration};

/// It must not be zero, or a notification would seem to be older than its hold.
const QUESTION_WAITS: Duration = Duration::from_secs(5);

/// The notifiers that have to report now that this repair is on hold. Each one reports it once,
/// until the next attempt.
pub(crate) fn recipients_of_hold(
    ledger: &Ledger,
    incident: &Incident,
    at: Timestamp,
) -> BTreeSet<Name> {
    // The maintenance of a host does not silence the problems of others.
    let is_for_others = || crate::shared_check::spec_of_others(ledger, incident).is_some();
    let since = incident.on_hold_since(false);
    let since = since.or_else(|| incident.on_hold_since(true).filter(|_| is_for_others()));
    let Some(since) = since else { return BTreeSet::new() };
    let usual = ledger.settings().notify_on_hold;
    let wait = if only_asks(ledger, incident) { usual.min(QUESTION_WAITS) } else { usual };
    if at < since.plus(wait)
        || incident.awaits_approval(at)
        || is_covered_by_silence(ledger, incident)
    {
        return BTreeSet::new();
    }
    let mut notifiers = notification_routing::recipients(ledger, incident.id);
    notifiers.retain(|name| {
        let own = incident.notices.iter().filter(|notice| notice.notifier == *name);
        let calls: Vec<&Notice> = own.filter(|notice| notice.news.is_call()).collect();
        calls.len() < CALLS_MAX && calls.iter().all(|call| call.due_at <= since)
    });
    if notifiers.is_empty() || repair_rules::may_notify(ledger, incident, at).is_err() {
        return BTreeSet::new();
    }
    notifiers
}

/// Whether a pause or a freeze holds back nothing but a question about a site. No repair is to be waited for.
fn only_asks(ledger: &Ledger, incident: &Incident) -> bool {
    ledger.has(Feature::Changes)
        && matches!(incident.held, Some(Refusal::Paused { .. } | Refusal::Frozen { .. }))
        && incident.plan.as_ref().is_some_and(|plan| plan.steps.iter().all(needs_finding))
        && incident.next_step().is_some_and(|step| !heals_unasked(step))
}

/// Whether the host of this incident is silent. Then the incident about its silence notifies
/// people, and its checks do not.
fn is_covered_by_silence(ledger: &Ledger, incident: &Incident) -> bool {
    let is_silence = incident.trigger.is_silence();
    !is_silence && ledger.incidents.is_silent(incident.peer)
}

impl Incident {
    /// Whether a rule keeps the next step from running, and not only for a moment.
    pub fn is_on_hold(&self) -> bool {
        self.on_hold_since(true).is_some()
    }

    /// Since when rules have kept the next step from running. `maintenance` says whether
    /// maintenance counts as such a rule.
    fn on_hold_since(&self, maintenance: bool) -> Option<Timestamp> {
        if self.plan.is_none() || self.state != IncidentState::Waiting {
            return None;
        }
        self.held.as_ref().filter(|held| is_hold(held, maintenance))?;
        let lines = self.timeline.iter().rev();
        let lines = lines.take_while(|line| continues_hold(&line.fact, maintenance));
        lines.filter(|line| matches!(line.fact, Fact::Held(_))).last().map(|line| line.at)
    }

    /// Whether a person was asked to approve the next step, and can still answer.
    fn awaits_approval(&self, at: Timestamp) -> bool {
        self.asked.is_some_and(|asked| asked.step == self.next_step_index && asked.until >= at)
    }
}

/// Whether this refusal puts a repair on hold without notifying anyone.
const fn is_hold(refusal: &Refusal, maintenance: bool) -> bool {
    let is_reported = matches!(
        refusal,
        Refusal::AwaitingApproval { .. }
            | Refusal::UnknownOutcome { .. }
            | Refusal::UndoFailed { .. }
            | Refusal::StormBrake { .. }
    );
    // The runbook itself waits, and says for how long.
    let is_short = matches!(
        refusal,
        Refusal::AwaitingEvidence { .. }
            | Refusal::Settling { .. }
            | Refusal::AttemptUnderWay { .. }
            | Refusal::Backoff { .. }
            | Refusal::PeerNotRunning
            | Refusal::AwaitingHost { .. }
    );
    let is_silenced = matches!(refusal, Refusal::Maintenance { .. }) && !maintenance;
    !is_reported && !is_short && !is_silenced
}

/// Whether a hold that began before this fact continues after it.
const fn continues_hold(fact: &Fact, maintenance: bool) -> bool {
    if let Fact::Held(refusal) = fact {
        return is_hold(refusal, maintenance);
    }
    matches!(
        fact,
        Fact::EvidenceTaken
            | Fact::Called(_)
            | Fact::Notified(_)
            | Fact::Acknowledged(_)
            | Fact::AlertEnded(..)
    )
}
