//! Turns the notifications that share a message into one story, and renders that.

use super::notification_facts::{fill_templates, parts_of};
use crate::{
    agent::{
        context::AgentContext,
        narrator::Narrator,
        output::{Notification, OtherNotice},
    },
    document::{
        Notifier, PHONE_PORT,
        template::{CAUSE, STORY},
    },
    ledger::incident::{Incident, Notice, NotificationKind},
    record::{Trigger, Unhandled},
    story::{Group, Next, Remark, Story},
    trigger::description::shortened,
    types::{clock_times::clock_time, time::Timestamp, verdict::Verdict},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Notifications within this time belong to the same alarm.
const A_WHILE: Duration = Duration::from_secs(30);

impl Notification {
    /// Changes its story, and writes the title and the text anew.
    pub fn retell(&mut self, notifier: &Notifier, change: impl FnOnce(&mut Story)) {
        let Some(story) = &mut self.story else { return };
        change(story);
        let lines = story.lines();
        let link = self.facts.get("link").map(|it| format!("\n{it}")).unwrap_or_default();
        let text = lines.text() + &link;
        self.facts.retain(|key, _| key != CAUSE && !key.starts_with(STORY));
        let cause = Some(story.whole_cause()).filter(|it| !it.is_empty());
        self.facts.extend(parts_of(&lines).chain(cause.map(|it| (CAUSE.to_owned(), it))));
        (self.title, self.text) = fill_templates(notifier, &mut self.facts, lines.title, text);
    }

    /// Links to the page of its incident at this address.
    pub fn link_to(&mut self, web_url: &str, notifier: &Notifier) {
        if self.story.is_some() {
            self.facts.insert("link".to_owned(), format!("{web_url}/incidents/{}", self.incident));
            self.retell(notifier, |_| ());
        }
    }
}

impl AgentContext {
    /// The addresses in `web_url` that a link can lead to. Those for phones are closed while no browser is invited.
    pub fn link_addresses(&self) -> Vec<String> {
        let has_browsers =
            self.ledger.mesh().is_some_and(|it| !it.trust.newest().browsers.is_empty());
        let for_phones = format!(":{PHONE_PORT}");
        let all = self.ledger.settings().web_urls.iter();
        all.filter(|url| has_browsers || !url.ends_with(&for_phones)).cloned().collect()
    }

    /// The message for one notification, or for several about the same problem.
    pub(super) fn message(
        &self,
        (incident, notice): (&Incident, &Notice),
        others: &[(&Incident, &Notice)],
        notifier: &Notifier,
        at: Timestamp,
    ) -> Option<Notification> {
        let mesh = self.ledger.mesh()?.name().clone();
        let quotes = self.ledger.documents().quotes(&notice.notifier);
        let narrator = Narrator { context: self, incident, news: notice.news, quotes, at };
        let (mut story, mut facts) = (narrator.story(), self.facts_of(incident, notice, &mesh, at));
        facts.insert("why".to_owned(), narrator.why());
        let mut calls = incident
            .notices
            .iter()
            .filter(|it| it.news.is_call() && it.notifier == notice.notifier);
        if notice.news.is_end()
            && calls.all(|it| it.done.as_ref().is_some_and(|(_, status, _)| !status.may_be()))
        {
            story = narrator.looking_back(story);
            let began = clock_time(incident.trigger.since(), at, self.time_zone());
            story.remarks.push(Remark::AlarmNotDelivered { began });
        }
        if !others.is_empty() {
            self.add_others(&mut story, narrator, &Vec::from_iter(others.iter().map(|it| it.0)));
            facts.insert("host".to_owned(), story.effect.who());
        }
        let since =
            unacknowledged_since(incident, notice).map(|it| clock_time(it, at, self.time_zone()));
        story.remarks.extend(since.map(|since| Remark::Unacknowledged { since }));
        story.remarks.extend(incident.owner.clone().map(Remark::Owner));
        let other = |(incident, notice): &(&Incident, &Notice)| OtherNotice {
            incident: incident.id,
            notice: notice.number,
            peer: self.ledger.roster().name(incident.peer),
        };
        let mut message = Notification {
            incident: incident.id,
            notice: notice.number,
            news: notice.news,
            notifier: notice.notifier.clone(),
            mesh,
            peer: self.ledger.roster().name(incident.peer),
            runbook: incident.plan.as_ref().map(|plan| plan.name.clone()),
            title: String::new(),
            text: String::new(),
            story: Some(story.into()),
            facts,
            others: others.iter().map(other).collect(),
            job_addresses: incident.job_addresses().to_owned(),
        };
        match self.link_addresses().first() {
            Some(url) => message.link_to(url, notifier),
            None => message.retell(notifier, |_| ()),
        }
        Some(message)
    }

    fn add_others(&self, story: &mut Story, first: Narrator<'_>, others: &[&Incident]) {
        let incident = first.incident;
        // A title with several hosts must be true for each of them.
        let own = story.stage.words(&story.effect.problem);
        let is_true_for = |other: &&Incident| {
            let (problem, stage) = Narrator { incident: other, ..first }.outline();
            (other.peer == incident.peer && other.trigger.job().is_none())
                || stage.words(&problem) == own
        };
        if !others.iter().all(is_true_for) {
            story.effect.problem = first.general_problem();
            story.stage = first.stage(&story.effect.problem);
            story.observed.extend(first.statement_as_cause());
        }
        // The items of one check can fail together on one host.
        let with_items =
            others.iter().any(|other| other.trigger.check() != incident.trigger.check());
        let (_, example) = self.place_of(incident);
        let places = BTreeSet::from_iter(others.iter().map(|other| self.place_of(other).1));
        let hosts = if with_items {
            places.iter().filter(|it| **it != example).count()
        } else {
            others.len()
        };
        if hosts > 0 {
            story.effect.host = example;
        }
        story.effect.group =
            Some(Group { hosts, list: self.by_zone(others.iter().copied(), with_items) });
        let held =
            Vec::from_iter(others.iter().filter(|it| it.is_on_hold() && !incident.is_on_hold()));
        if let Some(reason) =
            held.first().and_then(|it| Narrator { incident: it, ..first }.reason_of_hold())
        {
            let hosts = held.iter().map(|it| self.place_of(it).1).collect();
            story.remarks.push(Remark::OthersOnHold { hosts, reason });
        }
        if let Next::Question(question) = &mut story.next {
            question.others = others.iter().map(|it| it.id.to_string()).collect();
        }
    }

    /// Whether the problem of an incident is still there, as far as this host knows.
    pub(in crate::agent) fn persists(&self, incident: &Incident) -> bool {
        if incident.trigger.is_silence() {
            return self.view.is_alive(incident.peer) == Some(false);
        }
        let state =
            incident.trigger.check().and_then(|check| self.view.check(incident.peer, check));
        state.is_some_and(|state| state.verdict != Verdict::Pass)
    }

    /// The zone and the name of the affected host, or the name of the affected job.
    fn place_of(&self, incident: &Incident) -> (&str, String) {
        if let Some(job) = incident.trigger.job() {
            return ("", format!("job \"{job}\""));
        }
        if let Trigger::Unhandled { problem: Unhandled::Alert(id), .. } = &incident.trigger {
            return ("", format!("alert {id}"));
        }
        let roster = self.ledger.roster();
        let zone = roster.current_or_former(incident.peer).map_or("", |member| member.zone());
        (zone, roster.name(incident.peer))
    }

    /// Names a few hosts of each zone, and counts the others.
    fn by_zone<'a>(
        &self,
        incidents: impl Iterator<Item = &'a Incident>,
        with_items: bool,
    ) -> String {
        let mut zones: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for incident in incidents {
            let (zone, name) = self.place_of(incident);
            let item =
                incident.trigger.check().and_then(|check| check.item()).filter(|_| with_items);
            let name = item.map_or_else(|| name.clone(), |item| format!("{item} on {name}"));
            zones.entry(zone).or_default().push(name);
        }
        let hosts = zones.into_iter().map(|(zone, names)| {
            let named = shortened(names.into_iter());
            if zone.is_empty() { named } else { format!("{named} (zone {zone})") }
        });
        hosts.collect::<Vec<_>>().join(", ")
    }
}

/// When people were first notified, if that was more than a moment ago and no one has answered.
fn unacknowledged_since(incident: &Incident, notice: &Notice) -> Option<Timestamp> {
    let calls = incident.notices.iter().filter(|one| one.news == NotificationKind::Called);
    let first = calls.map(|it| it.due_at).find(|at| notice.due_at.since(*at) >= A_WHILE);
    first.filter(|_| notice.news == NotificationKind::Called && !incident.is_acknowledged())
}
