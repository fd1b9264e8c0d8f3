//! Notifies people if the mesh has no quorum, and again when it has one. Without a quorum, no leader
//! could do that, and no incident can be opened.
//!
//! The hosts that still reach each other need no vote for this. Each of them puts the group into the
//! same order, and the first one sends the notification. It says so in its health report. If the
//! others do not see that in time, the next one tries. The same host reports what fails later.

mod problems;
pub(crate) mod state;

use super::{
    Agent, DeliveryError, Output,
    context::AgentContext,
    leader::{notification_facts::Content, notification_queue::Sending},
};
use crate::{
    document::Severity,
    ledger::incident::NotificationKind,
    story::whole_seconds,
    trigger::description::shortened,
    types::{
        id::{Name, PeerId},
        time::{Now, Timestamp},
    },
};
use problems::ProblemKey;
use state::{FACT, LOST, Told};
use std::{collections::BTreeSet, time::Duration};

/// How long the mesh must be without a quorum before people are notified, and how long it must have
/// one again. Elections and restarts are shorter.
pub const LASTS: Duration = Duration::from_secs(60);

/// How long each host has to notify people before the next one tries.
pub const TURN: Duration = Duration::from_secs(60);

impl Agent {
    pub(super) fn watch_quorum(&mut self, now: Now, out: &mut Vec<Output>) {
        let is_lost = !self.context.has_quorum();
        let lasted = now.mono.saturating_sub(self.quorum.since(is_lost, now.mono));
        let was_reported = self.quorum.told.is_some_and(|told| told.is_lost);
        if lasted < LASTS
            || !self.context.gossips_with(self.context.info.id)
            || (!is_lost && !was_reported && self.quorum.sending.is_empty())
        {
            return;
        }
        let at = self.context.clock.now(now);
        if let Some(heard) = self.context.notice_of_others(is_lost, at, lasted)
            && self.quorum.told.is_none_or(|told| told.at < heard.at)
        {
            self.quorum.told = Some(heard);
        }
        let told = self.quorum.told;
        let me = self.context.info.id;
        if told.is_some_and(|told| told.is_lost) == is_lost {
            if told.is_some_and(|told| {
                told.by != me && self.context.view.is_alive(told.by) != Some(false)
            }) {
                self.quorum.sending.clear();
            }
            if let Some(told) = told.filter(|_| is_lost && now.mono >= self.quorum.next_look) {
                self.report_further_problems(now, told.by);
            }
        } else if self.quorum.sending.is_empty() {
            let documents = self.context.ledger.documents();
            let mut notifiers = documents.for_the_mesh(&self.context.labels());
            if !is_lost {
                notifiers
                    .retain(|name| documents.notifier(name).is_some_and(|n| n.policy.recovery));
            }
            if notifiers.is_empty() {
                self.quorum.told = None;
                return;
            }
            // The host that reported the loss also reports the end.
            let first = told.filter(|told| told.is_lost).map(|told| told.by);
            let place = |peer: PeerId| (Some(peer) != first, peer);
            let group = self.context.reachable_group(at);
            let earlier = group.iter().filter(|peer| place(**peer) < place(me)).count();
            self.quorum.turn = TURN.saturating_mul(u32::try_from(earlier).unwrap_or(u32::MAX));
            if !group.contains(&me) || lasted < LASTS.saturating_add(self.quorum.turn) {
                return;
            }
            self.begin_quorum_notices(
                now,
                notifiers,
                self.context.problems_in(&group, at).into_keys().collect(),
            );
        }
        self.send_quorum_notices(now, is_lost, out);
    }

    fn begin_quorum_notices(
        &mut self,
        now: Now,
        notifiers: BTreeSet<Name>,
        problems: BTreeSet<ProblemKey>,
    ) {
        let at = self.context.clock.now(now);
        let begin = |name| (name, Sending { due_at: at, ..Sending::default() });
        let first = u32::try_from(at.millis() / 1_000).unwrap_or_default();
        self.quorum.sending = (first..).zip(notifiers.into_iter().map(begin)).collect();
        self.quorum.named_before = std::mem::replace(&mut self.quorum.named, problems);
        self.quorum.next_look = now.mono + LASTS;
    }

    /// The host that has reported the loss sends at most one further summary per minute. If it is gone, the first
    /// of the others does, and names all problems again.
    fn report_further_problems(&mut self, now: Now, reporter: PeerId) {
        self.quorum.next_look = now.mono + super::TICK;
        let at = self.context.clock.now(now);
        let group = self.context.reachable_group(at);
        let sender = group.iter().min_by_key(|peer| (**peer != reporter, **peer));
        if sender != Some(&self.context.info.id) {
            return;
        }
        let problems: BTreeSet<_> = self.context.problems_in(&group, at).into_keys().collect();
        self.quorum.named.retain(|key| problems.contains(key));
        let named = &self.quorum.named;
        if problems.difference(named).any(|key| !self.context.follows_full_disk(key, named, at)) {
            let notifiers = self.context.ledger.documents().for_the_mesh(&self.context.labels());
            self.begin_quorum_notices(now, notifiers, problems);
        }
    }

    fn send_quorum_notices(&mut self, now: Now, is_lost: bool, out: &mut Vec<Output>) {
        let (at, outage) = (self.context.clock.now(now), self.quorum.outage());
        for (number, (name, sending)) in &mut self.quorum.sending {
            let Some(notifier) = self.context.ledger.documents().notifier(name) else {
                continue;
            };
            if sending.result.is_some() || sending.again_at > now.mono {
                continue;
            }
            if let Some(until) = notifier.policy.quiet_until(Severity::Critical, at) {
                sending.again_at = now.mono + until.since(at) + self.quorum.turn;
                continue;
            }
            if let Some(why) = self.context.objection_to(name) {
                sending.tries += 1;
                sending.answered((now, at), Err(DeliveryError::this_time(why)));
                continue;
            }
            let content =
                self.context.quorum_notice(*number, is_lost, outage, &self.quorum.named_before, at);
            if let Some(message) = self.context.message_without_incident(notifier, content, at) {
                sending.begin(now);
                out.push(Output::Notify { notifier: Box::new(notifier.clone()), message });
            }
        }
    }

    /// Records the answer to a notification about the quorum. One delivered notification is enough
    /// for the other hosts.
    pub(super) fn quorum_notice_sent(
        &mut self,
        now: Now,
        number: u32,
        result: Result<String, DeliveryError>,
        out: &mut Vec<Output>,
    ) {
        let at = self.context.clock.now(now);
        let Some((_, sending)) = self.quorum.sending.get_mut(&number) else { return };
        let is_informed = result.is_ok();
        sending.answered((now, at), result);
        if let Some((is_lost, _)) = self.quorum.state.filter(|_| is_informed) {
            self.quorum.told = Some(Told { is_lost, at, by: self.context.info.id });
            self.tell(now, out);
        }
    }
}

impl AgentContext {
    /// The hosts that this one hears, including itself, except those under maintenance.
    fn reachable_group(&self, at: Timestamp) -> Vec<PeerId> {
        let is_heard =
            |peer: PeerId| peer == self.info.id || self.view.is_alive(peer) == Some(true);
        let members = self.gossiping_members().into_iter();
        let group = members.filter(|(peer, _)| is_heard(*peer) && !self.ledger.is_muted(*peer, at));
        group.map(|(peer, _)| peer).collect()
    }

    fn starts_alone(&self, peer: PeerId) -> bool {
        let member = self.ledger.roster().member(peer).filter(|_| self.ledger.frozen().is_none());
        self.ledger.documents_for(peer).runbooks().any(|runbook| {
            runbook.starts_after_a_crash()
                && member.is_some_and(|member| runbook.selector.fits(&member.labels))
                && self.ledger.may_start_alone(peer, runbook).is_ok()
        })
    }

    /// The latest message that another host sent about this state of the quorum.
    fn notice_of_others(&self, is_lost: bool, at: Timestamp, lasted: Duration) -> Option<Told> {
        // The clocks of the hosts may differ by up to this time.
        let lasted = u64::try_from((lasted + LASTS).as_millis()).unwrap_or(u64::MAX);
        let began = Timestamp::from_millis(at.millis().saturating_sub(lasted));
        let told = |peer: PeerId| {
            let fact = self.view.report(peer)?.facts.get(FACT)?;
            let (word, at) = fact.split_once(' ')?;
            let at = Timestamp::from_millis(at.parse().ok()?);
            Some(Told { is_lost: word == LOST, at, by: peer })
        };
        let peers = self.gossiping_members().into_iter().map(|(peer, _)| peer);
        let others = peers.filter(|peer| *peer != self.info.id).filter_map(told);
        let fresh = others.filter(|told| told.is_lost == is_lost && told.at >= began);
        fresh.max_by_key(|told| told.at)
    }

    fn quorum_notice(
        &self,
        number: u32,
        is_lost: bool,
        outage: Option<Duration>,
        known: &BTreeSet<ProblemKey>,
        at: Timestamp,
    ) -> Content {
        let group = self.reachable_group(at);
        let names = shortened(group.iter().map(|peer| self.ledger.roster().name(*peer)));
        let (about, explain) = ("quorum", "hearten status".to_owned());
        if !is_lost {
            let title = format!("{names}: the mesh has a quorum again");
            let lasted = outage.map(|span| format!(" The outage lasted {}.", whole_seconds(span)));
            let text = format!("{title}. Repairs continue.{}", lasted.unwrap_or_default());
            let news = NotificationKind::Resolved;
            return Content {
                lines: None,
                number,
                news,
                about,
                problem: about.to_owned(),
                title,
                text,
                explain,
            };
        }
        let missing = self
            .ledger
            .roster()
            .running()
            .filter(|(peer, _)| self.gossips_with(*peer) && !group.contains(peer));
        let missing: Vec<String> =
            missing.map(|(_, member)| member.info().name.to_string()).collect();
        let lost = match missing.len() {
            0 => String::new(),
            1 => format!("{} is down or cut off. ", missing[0]),
            // One fault is likelier than several. The message may only arrive when the network is back.
            _ if group == [self.info.id] => {
                format!("{names} was cut off, unless all other hosts are down. ")
            }
            _ => format!("{} are down or cut off. ", shortened(missing.into_iter())),
        };
        let problems = self.problems_in(&group, at);
        let failures = problems::summary(&problems, |key| !known.contains(key));
        // The first message leads with the cause, and a later one with what is new.
        let is_first = self
            .view
            .report(self.info.id)
            .is_none_or(|own| own.facts.get(FACT).is_none_or(|it| !it.starts_with(LOST)));
        let lead = if is_first { lost + &failures } else { failures + &lost };
        let until = match self.raft_status.voters.len() {
            0 | 1 => "its only voter works again".to_owned(),
            voters => format!("{} of {voters} voters reach each other", voters / 2 + 1),
        };
        let starts = group.iter().any(|peer| self.starts_alone(*peer));
        let local = match self.ledger.reserved().next() {
            Some(_) => ", except by hosts with a budget",
            None if starts => ", except that hosts may start their crashed services",
            None => "",
        };
        let title = format!("{names}: the mesh has no quorum");
        let text = format!("{lead}{title}. Nothing is repaired until {until}{local}.");
        Content {
            lines: None,
            number,
            news: NotificationKind::Called,
            about,
            problem: about.to_owned(),
            title,
            text,
            explain,
        }
    }
}
