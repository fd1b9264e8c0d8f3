//! Groups notifications, so that a problem on 300 hosts does not send 300 messages.
//!
//! The first notification about a problem is sent at once. Others about the same problem are
//! collected for a while, and then sent as one message. The pauses grow while there is more to
//! report.

use crate::{
    document::{Channel, Notifier, Severity},
    ledger::incident::{Incident, Notice, NotificationKind},
    record::Trigger,
    types::id::{IncidentId, Name, PeerId},
};
use std::{collections::BTreeMap, time::Duration};

/// The pause after the first message of a group.
const FIRST_PAUSE: Duration = Duration::from_secs(30);

/// The longest pause between two messages of a group. Each pause is twice as long as the one
/// before.
pub const LONGEST_PAUSE: Duration = Duration::from_secs(300);

/// The maximum number of groups with their own recipients within [`LONGEST_PAUSE`]. Requests name
/// these recipients, and must not be able to flood the mail server.
const WITH_COPIES_MAX: usize = 50;

/// What the notifications of a group have in common: the notifier, the kind, the severity, the
/// owner, the runbook or check, and the recipients that a job has named. A silent host without a
/// runbook has neither a runbook nor a check. The last part says that the same host and check
/// have just had such a message.
pub(crate) type GroupKey =
    (Name, NotificationKind, Severity, Option<String>, Option<Name>, Vec<String>, bool);

#[derive(Debug, Clone, Copy)]
struct Pause {
    until: Duration,
    length: Duration,
    /// The incident at the beginning of the latest message. Its next notification does not wait.
    incident: IncidentId,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct NotificationGroups {
    pauses: BTreeMap<GroupKey, Pause>,
    /// When each group with its own recipients was last used.
    with_copies: BTreeMap<GroupKey, Duration>,
    /// The first incident of each problem that keeps coming back, and when it was last seen.
    firsts: BTreeMap<(NotificationKind, PeerId, Option<Name>), (IncidentId, Duration)>,
    /// The notifications in each message that was sent, by the first of them.
    messages: BTreeMap<(IncidentId, u32), Vec<(IncidentId, u32)>>,
}

impl NotificationGroups {
    /// Problems that come and go get their own pauses. They must not delay the first alarm of another one.
    pub(super) fn separate_repeats(
        &mut self,
        key: &mut GroupKey,
        incident: &Incident,
        mono: Duration,
    ) {
        let problem = (key.1, incident.peer, incident.trigger.check().cloned());
        let (first, seen) = self.firsts.entry(problem).or_insert((incident.id, mono));
        // One check can have many jobs.
        key.6 = *first != incident.id
            && matches!(incident.trigger, Trigger::Check { .. } | Trigger::Silent { .. });
        *seen = mono;
    }

    /// Removes the recipients from a key if too many groups have their own. Returns whether it did.
    pub(super) fn limit_copies(&mut self, key: &mut GroupKey, mono: Duration) -> bool {
        if key.5.is_empty() {
            return false;
        }
        if self.with_copies.len() >= WITH_COPIES_MAX && !self.with_copies.contains_key(key) {
            key.5.clear();
            return true;
        }
        self.with_copies.insert(key.clone(), mono);
        false
    }

    /// When this notification may be sent, if it has to wait.
    pub(super) fn waits(&self, key: &GroupKey, id: IncidentId, mono: Duration) -> Option<Duration> {
        let pause = self.pauses.get(key)?;
        (pause.incident != id && mono < pause.until).then_some(pause.until)
    }

    /// Records that a message with these notifications is sent now.
    pub(super) fn send(&mut self, key: &GroupKey, notices: &[(IncidentId, u32)], mono: Duration) {
        let Some(first) = notices.first() else { return };
        self.messages.insert(*first, notices.to_vec());
        let before = self.pauses.get(key);
        if before.is_some_and(|before| mono < before.until) {
            return;
        }
        let length = before.map_or(FIRST_PAUSE, |before| (before.length * 2).min(LONGEST_PAUSE));
        let pause = Pause { until: mono + length, length, incident: first.0 };
        self.pauses.insert(key.clone(), pause);
    }

    /// Returns the notifications that a message contained.
    pub(super) fn contents(&mut self, first: (IncidentId, u32)) -> Vec<(IncidentId, u32)> {
        self.messages.remove(&first).unwrap_or_else(|| vec![first])
    }

    /// Forgets the groups that had nothing to report since their last pause.
    pub(super) fn forget_old(&mut self, mono: Duration) {
        self.firsts.retain(|_, (_, seen)| mono < *seen + 2 * LONGEST_PAUSE);
        self.with_copies.retain(|_, used| mono < *used + LONGEST_PAUSE);
        self.pauses.retain(|_, pause| mono < pause.until + pause.length);
    }
}

/// The group of a notification. `None` if it is always sent alone.
pub(super) fn group_of(
    incident: &Incident,
    notice: &Notice,
    notifier: &Notifier,
) -> Option<GroupKey> {
    // PagerDuty resolves each alert separately, and groups them itself.
    if matches!(notifier.channel, Channel::PagerDuty { .. }) {
        return None;
    }
    let no_check = Name::LEAST;
    let problem = match &incident.trigger {
        Trigger::Check { check, .. } | Trigger::Job { check, .. } => Some(check),
        Trigger::Silent { .. } => None,
        Trigger::Unhandled { problem, .. } if problem.has_no_host() => Some(&no_check),
        Trigger::Ladder { .. }
        | Trigger::Operator { .. }
        | Trigger::Storm { .. }
        | Trigger::NotifierFailed { .. }
        | Trigger::VoterLost { .. }
        | Trigger::Unhandled { .. } => return None,
    };
    let runbook = incident.plan.as_ref().map(|plan| &plan.name);
    let copies = if let Channel::Mail(mail) = &notifier.channel {
        mail.job_recipients(incident.job_addresses()).allowed
    } else {
        Vec::new()
    };
    let (owner, subject) = (incident.owner.clone(), runbook.or(problem).cloned());
    Some((notice.notifier.clone(), notice.news, incident.severity, owner, subject, copies, false))
}
