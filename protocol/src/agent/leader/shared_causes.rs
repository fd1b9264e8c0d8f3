//! Sends one message for the checks of a host that fail for the same cause, and says how far the failure reaches.
//!
//! The other notifications only wait. So a problem that outlasts its cause, or that message, is still reported.

use crate::{
    agent::context::AgentContext,
    internal::SharedCause,
    ledger::incident::{Incident, Notice, NotificationKind},
    trigger::description::shortened,
    types::{time::Timestamp, verdict::Verdict},
};
use std::time::Duration;

/// How long a message covers the other failures with its cause.
const COVERS_FOR: Duration = Duration::from_secs(600);

/// They get this long to recover after the first incident has ended.
pub(super) const RECOVER_WITHIN: Duration = Duration::from_secs(90);

impl AgentContext {
    /// Whether an earlier notification for the same people has the same cause.
    pub(super) fn is_covered(&self, incident: &Incident, notice: &Notice, at: Timestamp) -> bool {
        let is_first = |one: &Incident, notice: &Notice| {
            let mut calls =
                one.notices.iter().filter(|it| it.notifier == notice.notifier && it.news.is_call());
            calls.next().is_some_and(|first| first.number == notice.number)
        };
        let cause = self.details_of(incident).shared_cause;
        if cause.is_none() || !is_first(incident, notice) {
            return false;
        }
        // A question must not hide behind a message that offers nothing. On a full disk, no step can help.
        let needs_question =
            notice.news == NotificationKind::Asked && !matches!(cause, Some(SharedCause::Disk(_)));
        let covers = |other: &Incident, earlier: &Notice| {
            earlier.notifier == notice.notifier
                && is_first(other, earlier)
                && (earlier.due_at, other.id) < (notice.due_at, incident.id)
                && at.since(earlier.due_at) < COVERS_FOR
                && earlier.done.as_ref().is_none_or(|(_, delivered, _)| delivered.may_be())
                && (earlier.news == NotificationKind::Asked || !needs_question)
                && (other.asks_for_undo() || other.is_undoing() || !incident.asks_for_undo())
        };
        let same = self.ledger.open_incidents().filter(|other| {
            (other.peer, other.severity, &other.owner)
                == (incident.peer, incident.severity, &incident.owner)
                && self.details_of(other).shared_cause == cause
        });
        same.into_iter().any(|other| other.notices.iter().any(|earlier| covers(other, earlier)))
    }

    /// What else fails for the same cause, and whether other hosts still serve. Each sentence begins with a space.
    pub(super) fn reach_of(&self, incident: &Incident) -> String {
        let (details, mut text) = (self.details_of(incident), String::new());
        let Some((own, report)) = incident.trigger.check().zip(self.view.report(incident.peer))
        else {
            return text;
        };
        let same = report.checks.iter().filter(|(check, state)| {
            *check != own
                && state.verdict == Verdict::Fail
                && details.shared_cause.is_some()
                && self.view.details(incident.peer, check).shared_cause == details.shared_cause
        });
        let mut names = Vec::from_iter(
            same.map(|(check, _)| check.item().unwrap_or(check.as_str()).to_owned()),
        );
        names.retain(|name| Some(name.as_str()) != own.item());
        names.sort();
        names.dedup();
        if !names.is_empty() {
            text += &format!(" This also affects {}.", shortened(names.into_iter()));
        }
        if details.service.is_empty() {
            return text;
        }
        let others = self.ledger.roster().running().filter(|(peer, _)| *peer != incident.peer);
        let verdicts = others.filter_map(|(peer, member)| {
            let state = self.view.check(peer, own)?;
            let is_heard = peer == self.info.id || self.view.is_alive(peer) != Some(false);
            Some((member.info().name.to_string(), state.verdict == Verdict::Pass && is_heard))
        });
        let (passing, failing): (Vec<_>, Vec<_>) = verdicts.partition(|(_, passes)| *passes);
        if !passing.is_empty() {
            text += &format!(
                " The check still passes on {}.",
                shortened(passing.into_iter().map(|(name, _)| name))
            );
        } else if !failing.is_empty() {
            text += " It passes on no other host either.";
        }
        text
    }
}
