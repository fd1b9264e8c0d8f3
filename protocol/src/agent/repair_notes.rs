//! Notifies people of a repair that has worked, but that they should know of: it may have run a job
//! again, or loaded an edit. The host sends these notes itself, and the output of the step has the same text.

use super::{
    DeliveryError, Output,
    context::AgentContext,
    leader::{notification_facts::Content, notification_queue::Sending},
};
use crate::{
    document::Severity,
    internal::LocalStart,
    ledger::incident::NotificationKind,
    types::{
        id::{IncidentId, Name},
        time::Now,
    },
};
use std::{collections::BTreeMap, time::Duration};

/// A service that keeps crashing causes a separate warning.
const SAME_NOTE_AFTER: Duration = Duration::from_secs(3_600);

#[derive(Debug, Clone, Default)]
pub(super) struct RepairNotes {
    /// By the numbers of their notifications.
    unsent: BTreeMap<u32, RepairNote>,
    recent: BTreeMap<String, Duration>,
}

#[derive(Debug, Clone)]
struct RepairNote {
    incident: IncidentId,
    text: String,
    notifier: Name,
    sending: Sending,
}

impl RepairNotes {
    pub(super) fn add(
        &mut self,
        context: &AgentContext,
        now: Now,
        incident: IncidentId,
        text: &str,
    ) {
        self.recent.retain(|_, at| now.mono < *at + SAME_NOTE_AFTER);
        if self.recent.contains_key(text) {
            return;
        }
        self.recent.insert(text.to_owned(), now.mono);
        let at = context.clock.now(now);
        for notifier in context.ledger.documents().for_the_mesh(&context.labels()) {
            // Receivers recognize duplicates by the number. Alarms have those below 2^30.
            let by_time = u32::try_from((1 << 30) + at.millis() % (1 << 30)).unwrap_or_default();
            let number = self.unsent.keys().last().map_or(by_time, |last| by_time.max(last + 1));
            let sending = Sending { due_at: at, ..Sending::default() };
            self.unsent
                .insert(number, RepairNote { incident, text: text.to_owned(), notifier, sending });
        }
    }

    pub(super) fn send(&mut self, context: &AgentContext, now: Now, out: &mut Vec<Output>) {
        self.unsent.retain(|number, RepairNote { incident, text, notifier, sending }| {
            let known = context.ledger.documents().notifier_spec(notifier);
            let Some(notifier) = known.filter(|_| sending.result.is_none()) else { return false };
            let (host, at) = (&context.info.name, context.clock.now(now));
            if sending.again_at > now.mono
                || notifier.policy.quiet_until(Severity::Warning, at).is_some()
                || context.objection_to(&notifier.name).is_some()
            {
                return true;
            }
            let (text, explain) = if LocalStart::is_local_id(*incident) {
                (format!("{host}: {text}"), "hearten status".to_owned())
            } else {
                (
                    format!("{host}: {text} ({incident})"),
                    format!("hearten incident explain {incident}"),
                )
            };
            let content = Content {
                number: *number,
                news: NotificationKind::Repaired,
                about: "service-started",
                problem: format!("{host}/service-started/{incident}"),
                title: format!("{host}: a crashed service was started"),
                text,
                explain,
            };
            if let Some(message) = context.message_without_incident(notifier, content, at) {
                sending.begin(now);
                out.push(Output::Notify { notifier: Box::new(notifier.notifier.clone()), message });
            }
            true
        });
    }

    pub(super) fn sent(
        &mut self,
        context: &AgentContext,
        now: Now,
        number: u32,
        result: &Result<String, DeliveryError>,
    ) {
        if let Some(note) = self.unsent.get_mut(&number) {
            note.sending.answered((now, context.clock.now(now)), result.clone());
        }
    }
}
