//! Sends notifications with at-least-once delivery: the leader repeats them until the channel
//! accepts them.
//!
//! A notification is due until the log contains its result. If the leader fails between sending and
//! committing, the next leader sends it again. The receiver can recognize the duplicate by its key.

use crate::{
    agent::{
        Agent, DeliveryError, Output, Proposal,
        context::AgentContext,
        leader::{
            notification_groups::group_of, notification_queue::NotificationQueue,
            proposals::PendingProposals, shared_causes::RECOVER_WITHIN,
        },
    },
    document::Channel,
    ledger::{
        apply::incident_closing::{MISSED, OVER},
        incident::{Incident, Notice},
        overtaken::{has_later_call, later_failures},
        repair_rules::may_notify,
    },
    record::{DeliveryStatus, Record},
    story::Remark,
    types::{
        id::{IncidentId, Name},
        refusal::Refusal,
        time::Now,
    },
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The prefix of facts about undelivered notifications in the health report. The notification's key
/// follows.
const NOTICE_FACT: &str = "notice ";
/// The maximum number of undelivered notifications in a health report, to keep it small.
const REPORTED_MAX: usize = 8;
/// So many changes at one time get their own messages.
const EDITS_MAX: usize = 3;
/// A message waits this long for the log, so that it can name a new hold of a package.
const HELD_WITHIN: Duration = Duration::from_secs(10);

/// After a quiet pause, services get this long to start. Reminders and escalations wait twice as long.
const QUIET_AFTER_PAUSE: Duration = Duration::from_secs(45);

/// Repeats or escalates unacknowledged notifications, and reports repairs that are on hold.
pub(super) fn call_again(
    proposals: &mut PendingProposals,
    context: &AgentContext,
    now: Now,
    out: &mut Vec<Output>,
) {
    let at = context.clock.now(now);
    let mut due = Vec::new();
    for incident in context.ledger.open_incidents() {
        let calls = context.ledger.calls_to_come(incident, at);
        let is_held = || {
            context.is_kept_quiet(incident, at, 2 * QUIET_AFTER_PAUSE)
                || matches!(
                    may_notify(&context.ledger, incident, at),
                    Err(Refusal::Maintenance { .. })
                )
        };
        let calls = calls.into_iter().filter(|(_, due)| *due <= at && !is_held());
        due.extend(calls.map(|(notifier, _)| (incident.id, notifier)));
    }
    for (incident, notifier) in due {
        let proposal = Proposal::CallAgain(incident, notifier.clone());
        proposals.propose(context, now, proposal, Record::CalledAgain { incident, notifier }, out);
    }
}

impl NotificationQueue {
    /// The facts about undelivered notifications for this host's health report. Other hosts need
    /// them for `status`, because only the leader sends notifications.
    pub(in crate::agent) fn notification_facts(&self) -> BTreeMap<String, String> {
        let failing = self.on_their_way.iter().filter_map(|((incident, notice), sending)| {
            Some((format!("{NOTICE_FACT}{incident}/{notice}"), sending.problem()?))
        });
        failing.take(REPORTED_MAX).collect()
    }

    /// Whether a notification can be sent now. Records its result if it is no longer needed.
    fn is_ready(
        &mut self,
        proposals: &mut PendingProposals,
        context: &AgentContext,
        now: Now,
        id: IncidentId,
        notice: &Notice,
        out: &mut Vec<Output>,
    ) -> bool {
        let key = (id, notice.number);
        let objection = context.objection_to(&notice.notifier);
        let at = context.clock.now(now);
        let Some(incident) = context.ledger.incidents().get(&id) else { return false };
        let calls = |other: &Notice| other.notifier == notice.notifier && other.news.is_call();
        if !notice.news.is_call() && incident.notices_due().any(calls) {
            // The recovery message must not arrive before a pending alarm.
            return false;
        }
        let sending = self.on_their_way.entry(key).or_default();
        let notifier = context.ledger.documents().notifier(&notice.notifier);
        let waits = sending.again_at > now.mono;
        if sending.result.is_none() {
            // People must learn of a hold, which outlasts its incident.
            let is_over = incident.state.is_over()
                && notice.news.is_call()
                && (sending.tries > 0
                    || context.ledger.package_holds(at).all(|it| it.incident != id));
            let why = match notifier {
                // The incident is over, so the notification is not repeated. Wait only for a
                // pending response.
                Some(_) if is_over => {
                    let by_another = sending.tries == 0 && sending.maybe_delivered;
                    let answers = waits && (sending.asked || by_another);
                    (!answers).then_some(if sending.problem.is_some() { MISSED } else { OVER })
                }
                // PagerDuty needs the end of each of its alerts.
                Some(notifier)
                    if !sending.asked && !matches!(notifier.channel, Channel::PagerDuty { .. }) =>
                {
                    has_later_call(&context.ledger, incident, notice)
                        .then_some("not sent: it has failed again")
                }
                Some(_) => None,
                None => Some("the notifier was removed from the documents"),
            };
            sending.result = why.map(|why| (sending.known(), why.to_owned()));
            if sending.result.is_none() && (is_over || (sending.tries > 0 && waits)) {
                return false;
            }
        }
        if let Some((delivered, detail)) = sending.result.clone() {
            let record =
                Record::Notified { incident: id, notice: notice.number, delivered, detail };
            proposals.propose(context, now, Proposal::Notice(id, notice.number), record, out);
            return false;
        }
        let Some(notifier) = notifier else { return false };
        let due_at = notifier.policy.quiet_until(notice.severity(incident.severity), notice.due_at);
        sending.due_at = due_at.unwrap_or(notice.due_at);
        if let Some(until) = notifier.policy.quiet_until(notice.severity(incident.severity), at) {
            sending.quiet_until = now.mono + until.since(at);
            return false;
        }
        let fails_again =
            later_failures(&context.ledger, incident, notice).any(|it| !it.state.is_over());
        if fails_again
            || context.waits_for_outage(incident, notice, at)
            || (notice.news.is_call() && context.is_kept_quiet(incident, at, QUIET_AFTER_PAUSE))
        {
            sending.quiet_until = now.mono + crate::agent::TICK;
            return false;
        }
        if sending.tries == 0 && context.is_covered(incident, notice, at) {
            sending.covered_until = now.mono + RECOVER_WITHIN;
        }
        if now.mono < sending.covered_until {
            return false;
        }
        if let Some(why) = objection {
            sending.tries += 1;
            sending.answered((now, at), Err(DeliveryError::this_time(why)));
            return false;
        }
        true
    }

    fn put_off(&mut self, key: (IncidentId, u32), now: Now) {
        let sending = self.on_their_way.entry(key).or_default();
        sending.again_at = sending.again_at.max(now.mono + crate::agent::TICK);
    }

    /// Sends notifications. Those about the same problem share one message.
    fn send_ready(
        &mut self,
        context: &AgentContext,
        now: Now,
        ready: &[&(IncidentId, Notice)],
        out: &mut Vec<Output>,
    ) {
        let at = context.clock.now(now);
        // A notification without a group is alone in its own.
        let mut messages: BTreeMap<_, Vec<(&Incident, &Notice)>> = BTreeMap::new();
        let (mut without_copies, mut paused_with) = (BTreeSet::new(), BTreeMap::new());
        let edits = ready
            .iter()
            .filter_map(|(id, it)| context.edit_of(context.ledger.incidents().get(id)?, it));
        let has_few_edits = BTreeSet::from_iter(edits).len() <= EDITS_MAX;
        for (id, notice) in ready {
            let Some(incident) = context.ledger.incidents().get(id) else { continue };
            let Some(notifier) = context.ledger.documents().notifier(&notice.notifier) else {
                continue;
            };
            let mut group = group_of(incident, notice, notifier);
            group.iter_mut().for_each(|key| self.groups.separate_repeats(key, incident, now.mono));
            if group.as_mut().is_some_and(|key| self.groups.limit_copies(key, now.mono)) {
                without_copies.insert((*id, notice.number));
            }
            let sending = self.on_their_way.entry((*id, notice.number)).or_default();
            // A message that was not delivered is repeated without a pause.
            let new = group.as_ref().filter(|_| sending.tries == 0);
            if let Some(until) = new.and_then(|key| self.groups.waits(key, *id, now.mono)) {
                sending.again_at = until;
                continue;
            }
            // One change can make different checks fail.
            let edit = context.edit_of(incident, notice).filter(|_| has_few_edits);
            if let Some((key, edit)) = group.as_mut().zip(edit) {
                paused_with.insert((*id, notice.number), key.clone());
                key.4 = Name::parse(&format!("change-{edit}")).ok();
            }
            let alone = group.is_none().then_some((*id, notice.number));
            messages.entry((group, alone)).or_default().push((incident, notice));
        }
        for ((group, _), mut notices) in messages {
            // An approval of the latest question covers the earlier ones.
            notices.sort_by_key(|(it, _)| {
                Reverse(context.ledger.undo_question(it.id).filter(|_| it.asks_for_undo()))
            });
            let Some((first, others)) = notices.split_first() else { continue };
            let keys: Vec<(IncidentId, u32)> =
                notices.iter().map(|(incident, notice)| (incident.id, notice.number)).collect();
            let is_new =
                keys.iter().all(|key| self.on_their_way.get(key).is_none_or(|it| it.tries == 0));
            if is_new && group.is_some() && context.awaits_more_hosts(&notices, at) {
                keys.iter().for_each(|key| self.put_off(*key, now));
                continue;
            }
            for key in &keys {
                self.on_their_way.entry(*key).or_default().begin(now);
            }
            if let Some(group) = paused_with.get(&keys[0]).or(group.as_ref()) {
                self.groups.send(group, &keys, now.mono);
            }
            let Some(notifier) = context.ledger.documents().notifier(&first.1.notifier) else {
                continue;
            };
            if let Some(mut message) = context.message(*first, others, notifier, at) {
                if keys.iter().any(|key| without_copies.contains(key)) {
                    message.job_addresses.clear();
                    message.retell(notifier, |story| story.remarks.push(Remark::NoCopies));
                }
                out.push(Output::Notify { notifier: Box::new(notifier.clone()), message });
            }
        }
    }
}

impl Agent {
    pub(super) fn send_notices(&mut self, now: Now, out: &mut Vec<Output>) {
        self.log_stories(now, out);
        let due: Vec<(IncidentId, Notice)> = self
            .context
            .ledger
            .notices_due()
            .map(|(incident, notice)| (incident, notice.clone()))
            .collect();
        let wanted: BTreeSet<(IncidentId, u32)> =
            due.iter().map(|(incident, notice)| (*incident, notice.number)).collect();
        self.leader.notification_queue.look(now, &wanted);
        let mut ready = Vec::new();
        let at = self.log_now(now);
        for one in &due {
            let incident = self
                .context
                .ledger
                .incidents()
                .get(&one.0)
                .filter(|_| at.since(one.1.due_at) < HELD_WITHIN);
            if incident.is_some_and(|it| {
                self.leader.update_turns.hold_packages(&self.context, it, at).is_some()
            }) {
                self.leader.notification_queue.put_off((one.0, one.1.number), now);
            } else if self.leader.notification_queue.is_ready(
                &mut self.leader.proposals,
                &self.context,
                now,
                one.0,
                &one.1,
                out,
            ) {
                ready.push(one);
            }
        }
        self.leader.notification_queue.send_ready(&self.context, now, &ready, out);
        let reported =
            self.context.view.report(self.context.info.id).map(|own| notices_of(&own.facts));
        if reported.unwrap_or_default() != self.leader.notification_queue.notification_facts() {
            self.tell(now, out);
        }
    }
}

impl AgentContext {
    /// Describes which notifications of an incident failed, as far as this host knows. Returns
    /// `None` if none failed or an operator has acknowledged the incident.
    pub fn undelivered(&self, incident: &Incident) -> Option<String> {
        if incident.is_acknowledged() {
            return None;
        }
        let report = self.raft_status.leader.and_then(|leader| self.view.report(leader));
        // Only the latest notification of each notifier counts.
        let latest: BTreeMap<&Name, &Notice> = incident
            .notices
            .iter()
            .filter(|notice| notice.news.is_call())
            .map(|notice| (&notice.notifier, notice))
            .collect();
        let mut problems = Vec::new();
        let mut somebody = false;
        for (notifier, notice) in latest {
            let problem = match &notice.done {
                Some((_, DeliveryStatus::Yes, _)) => {
                    somebody = true;
                    continue;
                }
                Some((at, DeliveryStatus::No | DeliveryStatus::Unknown, detail)) => {
                    format!("{detail} (given up at {at})")
                }
                None => {
                    let key = format!("{NOTICE_FACT}{}/{}", incident.id, notice.number);
                    match report.and_then(|report| report.facts.get(&key)) {
                        Some(problem) => problem.clone(),
                        None => continue,
                    }
                }
            };
            problems.push(format!("notifier \"{notifier}\": {problem}"));
        }
        let whom = if somebody { "not everyone" } else { "no one" };
        (!problems.is_empty()).then(|| format!("{whom} could be notified: {}", problems.join("; ")))
    }

    /// Returns why this host must not use a notifier. A notifier that runs a program needs operator
    /// signatures that this host can verify. Another leader may be able to.
    pub(in crate::agent) fn objection_to(&self, name: &Name) -> Option<String> {
        let notifier = self.ledger.documents().notifier(name)?;
        if !notifier.is_a_way() {
            // The document was changed after the notification was created.
            return Some(format!(
                "\"{name}\" is now a route, which cannot deliver notifications itself"
            ));
        }
        if !matches!(notifier.channel, Channel::Command { .. }) {
            return None;
        }
        if self.policy.observe_only {
            return Some("observe_only is set in hearten.toml of this host".to_owned());
        }
        let signed = self.is_signed_notifier(notifier);
        (!signed).then(|| format!("not enough operators signed the program of \"{name}\""))
    }
}

fn notices_of(facts: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let reported = facts.iter().filter(|(key, _)| key.starts_with(NOTICE_FACT));
    reported.map(|(key, value)| (key.clone(), value.clone())).collect()
}
