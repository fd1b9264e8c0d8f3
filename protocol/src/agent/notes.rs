//! Sends single messages that belong to no incident, and have no all-clear. They are lost if the agent stops first.

use super::{
    DeliveryError, Output,
    context::AgentContext,
    leader::{notification_facts::Content, notification_queue::Sending},
};
use crate::{
    document::Severity,
    types::{id::Name, time::Now},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A service that keeps crashing causes a separate warning.
const SAME_NOTE_AFTER: Duration = Duration::from_secs(3_600);

#[derive(Debug, Clone, Default)]
pub(super) struct Notes {
    /// By the numbers of their notifications.
    unsent: BTreeMap<u32, Note>,
    recent: BTreeMap<String, Duration>,
}

#[derive(Debug, Clone)]
struct Note {
    content: Content,
    notifier: Name,
    severity: Severity,
    sending: Sending,
}

impl Notes {
    /// Sets the number of the content. A recent note with the same `key` makes it unnecessary.
    pub(super) fn add(&mut self, context: &AgentContext, now: Now, key: &str, content: &Content) {
        self.add_for(
            context.ledger.documents().for_the_mesh(&context.labels()),
            context,
            now,
            key,
            content,
        );
    }

    /// Adds the note at the first call. Returns whether its notifiers have answered, so that the log can record it.
    pub(super) fn has_sent(&mut self, context: &AgentContext, now: Now, content: &Content) -> bool {
        let is_unsent =
            |notes: &Self| notes.unsent.values().any(|it| it.content.text == content.text);
        if is_unsent(self) {
            self.recent.insert(content.text.clone(), now.mono);
        }
        self.add(context, now, &content.text, content);
        !is_unsent(self)
    }

    pub(super) fn add_for(
        &mut self,
        notifiers: BTreeSet<Name>,
        context: &AgentContext,
        now: Now,
        key: &str,
        content: &Content,
    ) {
        self.add_with((notifiers, Severity::Warning), context, now, key, content);
    }

    /// Whether a notifier has not answered the note about this problem yet.
    pub(super) fn is_unsent(&self, problem: &str) -> bool {
        self.unsent.values().any(|it| it.content.problem == problem)
    }

    pub(super) fn add_with(
        &mut self,
        (notifiers, severity): (BTreeSet<Name>, Severity),
        context: &AgentContext,
        now: Now,
        key: &str,
        content: &Content,
    ) {
        self.recent.retain(|_, at| now.mono < *at + SAME_NOTE_AFTER);
        if self.recent.contains_key(key) {
            return;
        }
        self.recent.insert(key.to_owned(), now.mono);
        let at = context.clock.now(now);
        for notifier in notifiers {
            // Receivers recognize duplicates by the number. Alarms have those below 2^30.
            let by_time = u32::try_from((1 << 30) + at.millis() % (1 << 30)).unwrap_or_default();
            let number = self.unsent.keys().last().map_or(by_time, |last| by_time.max(last + 1));
            let sending = Sending { due_at: at, ..Sending::default() };
            self.unsent.insert(
                number,
                Note {
                    content: Content { number, ..content.clone() },
                    notifier,
                    severity,
                    sending,
                },
            );
        }
    }

    pub(super) fn send(&mut self, context: &AgentContext, now: Now, out: &mut Vec<Output>) {
        self.unsent.retain(|_, Note { content, notifier, severity, sending }| {
            let known = context.ledger.documents().notifier(notifier);
            let Some(notifier) = known.filter(|_| sending.result.is_none()) else { return false };
            let at = context.clock.now(now);
            if sending.again_at > now.mono
                || notifier.policy.quiet_until(*severity, at).is_some()
                || context.objection_to(&notifier.name).is_some()
            {
                return true;
            }
            if let Some(message) =
                context.message_of_severity(notifier, content.clone(), *severity, at)
            {
                sending.begin(now);
                out.push(Output::Notify { notifier: Box::new(notifier.clone()), message });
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
