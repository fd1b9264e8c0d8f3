//! Alarms: problems with the data of the mesh itself. A host reports them directly and without an
//! incident, because the log may be the problem.

mod old_hosts;
pub mod state;

use super::{
    Agent, DeliveryError, Output, context::AgentContext, leader::notification_facts::Content,
};
use crate::{
    document::Severity,
    ledger::incident::NotificationKind,
    record::DeliveryStatus,
    types::{id::Name, refusal::Refusal, time::Now},
};
use state::AlarmNotice;
use std::collections::BTreeMap;

pub use state::Alarm;

impl AgentContext {
    /// The active alarms of this host, with their messages.
    pub const fn alarms(&self) -> &BTreeMap<Alarm, String> {
        &self.alarms
    }

    pub(crate) fn check_one_epoch(&self) -> Result<(), Refusal> {
        if self.alarms.contains_key(&Alarm::TwoEpochs) { Err(Refusal::TwoEpochs) } else { Ok(()) }
    }
}

impl Agent {
    /// Raises an alarm, or ends it with `None`. People are notified once while it lasts, and of its end.
    pub fn set_alarm(&mut self, alarm: Alarm, message: Option<String>) {
        if let Some(message) = message {
            self.context.alarms.insert(alarm, message);
            self.alarm_notices
                .retain(|(about, _), notice| *about != alarm || notice.ended.is_none());
        } else if let Some(text) = self.context.alarms.remove(&alarm) {
            self.alarm_notices.retain(|(about, _), notice| {
                if *about != alarm {
                    return true;
                }
                let status = notice.sending.result.as_ref().map(|(status, _)| *status);
                let may_know =
                    status.unwrap_or_else(|| notice.sending.known()) != DeliveryStatus::No;
                *notice = AlarmNotice { ended: Some(text.clone()), ..AlarmNotice::default() };
                may_know
            });
        }
    }

    /// Ends an alarm without a notification, because another host reports it from now on.
    pub fn hand_over_alarm(&mut self, alarm: Alarm) {
        if self.context.alarms.remove(&alarm).is_some() {
            self.alarm_notices.retain(|(about, _), _| *about != alarm);
        }
    }

    pub(super) fn send_alarms(&mut self, now: Now, out: &mut Vec<Output>) {
        if self.context.ledger.frozen().is_none() {
            self.set_alarm(Alarm::DataLost, None);
        }
        self.watch_old_hosts(now);
        for (alarm, text) in self.context.alarms.clone() {
            // All hosts see both epochs. A side without a leader reports its missing quorum.
            if alarm != Alarm::TwoEpochs || self.context.raft_status.leads {
                for name in self.context.ledger.documents().for_the_mesh(&self.context.labels()) {
                    out.extend(self.alarm_notice(now, alarm, &text, name));
                }
            }
        }
        let documents = self.context.ledger.documents();
        let mut ends = Vec::new();
        self.alarm_notices.retain(|(alarm, name), notice| {
            let Some(text) = &notice.ended else { return true };
            let is_due = notice.sending.result.is_none()
                && documents.notifier(name).is_some_and(|one| one.policy.recovery);
            ends.extend(is_due.then(|| (*alarm, text.clone(), name.clone())));
            is_due
        });
        for (alarm, text, name) in ends {
            out.extend(self.alarm_notice(now, alarm, &text, name));
        }
    }

    fn alarm_notice(&mut self, now: Now, alarm: Alarm, text: &str, name: Name) -> Option<Output> {
        let (context, at) = (&self.context, self.context.clock.now(now));
        let notifier = context.ledger.documents().notifier(&name)?;
        // Receivers recognize duplicates by the number, so it depends on the time.
        let unused =
            self.alarm_notices.values().filter_map(|notice| Some(notice.number? + 1)).max();
        let unused = unused.max(u32::try_from(at.millis() % (1 << 30)).ok())?;
        let AlarmNotice { number, sending, ended } =
            self.alarm_notices.entry((alarm, name)).or_default();
        if number.is_none() {
            (*number, sending.due_at) = (Some(unused), at);
        }
        if sending.result.is_some()
            || sending.again_at > now.mono
            || notifier.policy.quiet_until(Severity::Critical, at).is_some()
            || context.objection_to(&notifier.name).is_some()
        {
            return None;
        }
        let (host, about) = (&context.info.name, alarm.as_str());
        let (news, says) = match ended {
            Some(_) => (NotificationKind::Resolved, " no longer reports"),
            None => (NotificationKind::Called, ""),
        };
        let content = Content {
            lines: None,
            number: (*number)?,
            news,
            about,
            problem: if alarm.is_of_the_mesh() {
                about.to_owned()
            } else {
                format!("{host}/{about}")
            },
            title: format!("{host}{says}: {}", about.replace('-', " ")),
            text: format!("{host}{says}: {text}"),
            explain: "hearten status".to_owned(),
        };
        let message = context.message_without_incident(notifier, content, at)?;
        sending.begin(now);
        Some(Output::Notify { notifier: Box::new(notifier.clone()), message })
    }

    pub(super) fn alarm_sent(
        &mut self,
        now: Now,
        number: u32,
        result: &Result<String, DeliveryError>,
    ) {
        let mut notices = self.alarm_notices.values_mut();
        if let Some(notice) = notices.find(|notice| notice.number == Some(number)) {
            notice.sending.answered((now, self.context.clock.now(now)), result.clone());
        }
    }
}
