//! One message for a change that breaks several hosts.
//!
//! A deploy reaches its hosts one after the other. So the message waits a little for the next one.

use crate::{
    agent::context::AgentContext,
    ledger::incident::{Incident, Notice, NotificationKind},
    types::{shared_change::EditId, time::Timestamp, verdict::Verdict},
};
use std::{collections::BTreeSet, time::Duration};

/// The message leaves when no further host has failed for this long.
const NEXT_HOST_WITHIN: Duration = Duration::from_secs(20);
const CALL_WAITS_MAX: Duration = Duration::from_secs(90);
const ALL_CLEAR_WAITS_MAX: Duration = Duration::from_secs(300);

impl AgentContext {
    /// The change that a notification is about.
    pub(super) fn edit_of(&self, incident: &Incident, notice: &Notice) -> Option<EditId> {
        let asked = self.ledger.undo_question(incident.id).map(|(_, edit)| edit);
        if notice.news.is_call() && !incident.asks_for_undo() {
            self.details_of(incident).edit.filter(|_| asked.is_none())
        } else {
            asked
        }
    }

    /// Whether further hosts may still join this message.
    pub(super) fn awaits_more_hosts(
        &self,
        notices: &[(&Incident, &Notice)],
        at: Timestamp,
    ) -> bool {
        let Some((incident, notice)) = notices.iter().min_by_key(|(_, it)| it.due_at) else {
            return false;
        };
        let Some((edit, check)) = self.edit_of(incident, notice).zip(incident.trigger.check())
        else {
            return false;
        };
        let waited = at.since(notice.due_at);
        if !notice.news.is_call() {
            return waited < ALL_CLEAR_WAITS_MAX && self.ledger.is_undo_spreading(incident.id);
        }
        let is_reminder = notice.news == NotificationKind::Called
            && incident.notices.iter().any(|it| it.news.is_call() && it.due_at < notice.due_at);
        if is_reminder || waited >= CALL_WAITS_MAX {
            return false;
        }
        let is_fresh = notices.iter().any(|(_, it)| at.since(it.due_at) < NEXT_HOST_WITHIN);
        let reported = self
            .ledger
            .open_incidents()
            .filter(|it| it.needs_person() && self.details_of(it).edit == Some(edit));
        let reported =
            BTreeSet::from_iter(reported.chain(notices.iter().map(|it| it.0)).map(|it| it.peer));
        let mut others =
            self.ledger.roster().running().filter(|(peer, _)| !reported.contains(peer));
        others.any(|(peer, _)| {
            self.view.check(peer, check).is_some_and(|state| {
                let has_just_failed =
                    state.verdict != Verdict::Pass && at.since(state.since) < NEXT_HOST_WITHIN;
                is_fresh || has_just_failed || self.view.details(peer, check).edit == Some(edit)
            })
        })
    }
}
