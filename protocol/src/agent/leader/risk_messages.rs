//! Says each risk once, and once more when it is near. Hosts with the same risk share a message.

use super::{
    announcing::{Key, RiskMessages},
    notification_facts::Content,
};
use crate::{
    agent::{
        Agent, Output, Proposal,
        context::AgentContext,
        risks::{HostRisk, known_risks},
    },
    document::{Channel, Severity},
    ledger::{
        announcements::{SAID_RISKS_MAX, notifiers_for, said_risks},
        incident::NotificationKind,
    },
    record::{Record, announcement::Announcement},
    story::RiskStory,
    trigger::description::shortened,
    types::{
        id::{Labels, Name},
        time::Now,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const LOOK_EVERY: Duration = Duration::from_secs(5);
/// Hosts find the same fault within this time.
const COLLECTED_FOR: Duration = Duration::from_secs(20);
/// A restarted agent has found its risks again by then.
const GONE_AFTER: Duration = Duration::from_secs(900);
/// More risks at one time share a message.
const MESSAGES_MAX: usize = 2;
const RISKS_PER_RECORD: usize = 1_000;

/// The notifiers for a message that wakes no one. A pager only gets what is near.
pub(super) fn recipients(
    context: &AgentContext,
    labels: &Labels,
    is_near: bool,
) -> (BTreeSet<Name>, Severity) {
    let severity = if is_near { Severity::Warning } else { Severity::Info };
    let mut names = notifiers_for(&context.ledger, labels, severity);
    names.retain(|name| {
        let notifier = context.ledger.documents().notifier(name);
        is_near || notifier.is_some_and(|it| !matches!(it.channel, Channel::PagerDuty { .. }))
    });
    (names, severity)
}

impl Agent {
    pub(super) fn announce_risks(&mut self, now: Now, out: &mut Vec<Output>) {
        let state = &mut self.leader.risk_messages;
        // The log of an outdated mesh can't remember what was said.
        if now.mono < state.due || self.context.ledger.format().is_outdated() {
            return;
        }
        state.due = now.mono + LOOK_EVERY;
        let (context, said) = (&self.context, said_risks(&self.context.ledger));
        let is_said =
            |key: &Key, is_near: bool| said.get(key).is_some_and(|was_near| *was_near >= is_near);
        state.unlogged.retain(|key, (is_near, _)| !is_said(key, *is_near));
        let (risks, mut news) = (known_risks(context), BTreeMap::<_, Vec<&HostRisk>>::new());
        let room = SAID_RISKS_MAX.saturating_sub(said.len() + state.unlogged.len());
        let is_news = |it: &&HostRisk| {
            let key = (it.peer, it.risk.id);
            !is_said(&key, it.risk.is_near)
                && state.unlogged.get(&key).is_none_or(|(was_near, _)| it.risk.is_near && !was_near)
        };
        for one in risks.iter().filter(is_news).take(room) {
            let Some(member) = context.ledger.roster().member(one.peer) else { continue };
            let people = recipients(context, &member.labels, one.risk.is_near);
            let is_muted = context.ledger.is_muted(one.peer, context.clock.now(now));
            if !people.0.is_empty() && !is_muted {
                news.entry(people).or_default().push(one);
            }
        }
        state.news_since = state.news_since.or(Some(now.mono)).filter(|_| !news.is_empty());
        if state.news_since.take_if(|at| now.mono >= *at + COLLECTED_FOR).is_some() {
            for (people, risks) in news {
                for (content, risks) in messages(&risks) {
                    let key = format!("{people:?} {}", content.text);
                    self.notes.add_with(people.clone(), context, now, &key, &content);
                    let told = |it: &&HostRisk| {
                        ((it.peer, it.risk.id), (it.risk.is_near, content.problem.clone()))
                    };
                    state.unlogged.extend(risks.iter().map(told));
                }
            }
        }
        let sent = state.unlogged.iter().filter(|(_, (_, problem))| !self.notes.is_unsent(problem));
        let sent = sent.map(|((peer, id), (is_near, _))| (*peer, *id, *is_near));
        let said = Vec::from_iter(sent.take(RISKS_PER_RECORD));
        let gone = state.gone(context, now);
        if !(said.is_empty() && gone.is_empty()) {
            let told = Announcement { said, gone, begins_week: false };
            let record = Record::Announced(told.into());
            self.leader.proposals.propose(context, now, Proposal::Risks, record, out);
        }
    }
}

impl RiskMessages {
    /// Only a host that has looked can say that a risk is gone.
    fn gone(&mut self, context: &AgentContext, now: Now) -> Vec<Key> {
        let is_absent = |(peer, id): &&Key| {
            context.ledger.roster().member(*peer).is_none()
                || context.view.risks(*peer).is_some_and(|all| all.iter().all(|it| it.id != *id))
        };
        let absent = said_risks(&context.ledger).keys().filter(is_absent);
        let since = |key: &Key| (*key, self.absent_since.get(key).copied().unwrap_or(now.mono));
        self.absent_since = absent.map(since).collect();
        let gone = self.absent_since.iter().filter(|(_, at)| now.mono >= **at + GONE_AFTER);
        gone.map(|(key, _)| *key).take(RISKS_PER_RECORD).collect()
    }
}

/// Such as `shop won't survive its next restart on web-1, web-2`. All have the same risk.
pub(super) fn headline(same: &[&HostRisk]) -> String {
    format!("{} on {}", same[0].risk.effect, shortened(same.iter().map(|it| it.host.clone())))
}

pub(super) fn groups<'a, 'b>(sorted: &'a [&'b HostRisk]) -> Vec<&'a [&'b HostRisk]> {
    sorted.chunk_by(|a, b| a.risk.id == b.risk.id).collect()
}

/// Each with the risks that it covers.
fn messages<'a, 'b>(risks: &'a [&'b HostRisk]) -> Vec<(Content, &'a [&'b HostRisk])> {
    let content = |first: &HostRisk, (title, text), lines| Content {
        number: 0,
        news: NotificationKind::Recurring,
        about: "risk",
        problem: format!("{}/{}", first.host, first.risk.id),
        title,
        text,
        lines,
        explain: "hearten doctor".to_owned(),
    };
    let story = |same: &[&'b HostRisk]| RiskStory {
        headline: headline(same),
        risk: &same[0].risk,
        host: &same[0].host,
    };
    let groups = groups(risks);
    if groups.len() > MESSAGES_MAX {
        let all = Vec::from_iter(groups.into_iter().map(story));
        return vec![(content(risks[0], RiskStory::list(&all), None), risks)];
    }
    let single = |same: &'a [&'b HostRisk]| {
        let lines = story(same).lines();
        (content(same[0], (lines.title.clone(), lines.text()), Some(lines)), same)
    };
    groups.into_iter().map(single).collect()
}
