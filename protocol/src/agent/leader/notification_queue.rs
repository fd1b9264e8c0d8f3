//! The queue of notifications: which are being sent, and the retry policy with exponential backoff.

use super::notification_groups::NotificationGroups;
use crate::{
    agent::{DeliveryError, RetryAfter},
    fault_injection::{self, InjectedBug},
    record::DeliveryStatus,
    types::{
        id::IncidentId,
        time::{Now, Timestamp},
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The wait before the first retry. It doubles with each retry, up to [`AGAIN_MAX`].
pub(crate) const AGAIN: Duration = Duration::from_secs(2);

/// The longest wait between two retries.
pub(crate) const AGAIN_MAX: Duration = Duration::from_secs(300);

/// How long after its due time an undelivered notification is given up.
pub(crate) const GIVEN_UP_AFTER: Duration = Duration::from_secs(24 * 3_600);

/// The longest wait that a receiver may request.
pub(crate) const ASKED_MAX: Duration = Duration::from_secs(3_600);

/// How long a channel has to respond before the notification is sent again.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(30);

/// The maximum length of a quoted channel response, in characters.
pub(crate) const ANSWER_MAX: usize = 160;

#[derive(Debug, Clone, Default)]
pub(crate) struct Sending {
    pub(crate) due_at: Timestamp,
    pub(crate) tries: u32,
    pub(crate) again_at: Duration,
    /// The end of the notifier's quiet time, if it was quiet at the last attempt.
    pub(crate) quiet_until: Duration,
    /// Until then, a message about another problem with the same cause stands for this one.
    pub(crate) covered_until: Duration,
    /// Whether a request was sent and has no response yet.
    pub(crate) asked: bool,
    /// Whether an earlier attempt may have been delivered: it had no response, or another leader
    /// made it.
    pub(crate) maybe_delivered: bool,
    /// The final result, kept until the log contains it.
    pub(crate) result: Option<(DeliveryStatus, String)>,
    /// The error of the latest attempt, and the time of the next one.
    pub(crate) problem: Option<(String, Timestamp)>,
}

impl Sending {
    /// Records that a request is sent now.
    pub(crate) fn begin(&mut self, now: Now) {
        self.tries += 1;
        // The previous attempt had no response.
        self.maybe_delivered |= self.asked;
        self.asked = true;
        let patient = !fault_injection::is_active(InjectedBug::NoticeRepeated);
        self.again_at = now.mono + if patient { ANSWER_WITHIN } else { Duration::ZERO };
    }

    /// Records the answer of the channel, and when to try again.
    pub(crate) fn answered(
        &mut self,
        (now, at): (Now, Timestamp),
        result: Result<String, DeliveryError>,
    ) {
        self.asked = false;
        let not_taken = match result {
            Ok(detail) => {
                self.result = Some((DeliveryStatus::Yes, detail));
                return;
            }
            Err(not_taken) => not_taken,
        };
        self.maybe_delivered |= not_taken.perhaps;
        let doublings = self.tries.saturating_sub(1).min(16);
        let usual = AGAIN.saturating_mul(1 << doublings).min(AGAIN_MAX);
        let wait = match not_taken.again {
            RetryAfter::Later => Some(usual),
            RetryAfter::After(asked) => Some(usual.max(asked.min(ASKED_MAX))),
            RetryAfter::Never => None,
        };
        // The limit counts from the due time, so it is the same for each leader.
        match wait.filter(|_| at < self.due_at.plus(GIVEN_UP_AFTER)) {
            Some(wait) => {
                self.again_at = now.mono + wait;
                self.problem = Some((not_taken.why, at.plus(wait)));
            }
            None => self.result = Some((self.known(), not_taken.why)),
        }
    }

    /// The delivery status while the channel has not confirmed the notification.
    pub(crate) const fn known(&self) -> DeliveryStatus {
        if self.maybe_delivered || self.asked {
            DeliveryStatus::Unknown
        } else {
            DeliveryStatus::No
        }
    }

    /// Describes the latest error and the next retry.
    pub(crate) fn problem(&self) -> Option<String> {
        let (text, again) = self.problem.as_ref()?;
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let text: String = text.chars().take(ANSWER_MAX).collect();
        let times =
            if self.tries == 1 { "once".to_owned() } else { format!("{} times", self.tries) };
        Some(format!("{text} (tried {times}, next at {again})"))
    }
}

#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct NotificationQueue {
    pub(crate) on_their_way: BTreeMap<(IncidentId, u32), Sending>,
    /// Whether this leader has checked for due notifications before. Another leader may have sent
    /// those that it finds the first time.
    has_looked: bool,
    pub(crate) groups: NotificationGroups,
    /// Those of sent alarms, until the log has them.
    pub(super) unkept_stories: BTreeMap<IncidentId, crate::story::Story>,
}

impl NotificationQueue {
    pub(super) fn forget(&mut self) {
        *self = Self::default();
    }

    pub(super) fn next_due(&self) -> Option<Duration> {
        // A notification with a result only waits for the log, which wakes the agent itself.
        let waiting = self.on_their_way.values().filter(|sending| sending.result.is_none());
        waiting
            .map(|sending| sending.again_at.max(sending.quiet_until).max(sending.covered_until))
            .min()
    }

    pub(crate) fn look(&mut self, now: Now, due: &BTreeSet<(IncidentId, u32)>) {
        self.groups.forget_old(now.mono);
        self.on_their_way.retain(|key, _| due.contains(key));
        for key in due {
            let sending = self.on_their_way.entry(*key);
            if !self.has_looked {
                // The previous leader may still be sending it.
                let again_at = now.mono + ANSWER_WITHIN;
                sending.or_insert(Sending {
                    maybe_delivered: true,
                    again_at,
                    ..Sending::default()
                });
            }
        }
        self.has_looked = true;
    }

    /// Records the answer to a message, for all notifications that it contained.
    pub(in crate::agent) fn sent(
        &mut self,
        (now, at): (Now, Timestamp),
        key: (IncidentId, u32),
        result: &Result<String, DeliveryError>,
    ) {
        for key in self.groups.contents(key) {
            if let Some(sending) = self.on_their_way.get_mut(&key) {
                sending.answered((now, at), result.clone());
            }
        }
    }
}
