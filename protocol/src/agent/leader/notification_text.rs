//! The text of notifications, for a person who reads it on a phone at night.
//!
//! It begins with the effect, the host and the cause. Then it says what was tried and why it did not
//! help, or what holds the repair back.

use super::message::Message;
use crate::{
    agent::{
        context::AgentContext,
        output::{Notification, OtherNotice},
    },
    document::Notifier,
    explain::{self, cause},
    ledger::{
        incident::{Fact, Incident, Notice, NotificationKind},
        shared_check::spec_of_others,
    },
    record::{Trigger, Unhandled},
    trigger::{Problem, description::shortened},
    types::{
        time::{Timestamp, format_span},
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Notifications within this time belong to the same alarm.
const A_WHILE: Duration = Duration::from_secs(30);

/// The maximum length of the quoted output of a check or step, in characters.
const OUTPUT_MAX: usize = 160;

/// The beginning of a message. Its title consists of `who` and `what`.
struct Words {
    /// The affected host or hosts. Empty if the problem belongs to no host.
    who: String,
    what: String,
    /// Begins with a punctuation mark or a space.
    rest: String,
}

impl Words {
    fn title(&self) -> String {
        if self.who.is_empty() { self.what.clone() } else { format!("{}: {}", self.who, self.what) }
    }

    /// What is left to say if the title is the effect.
    fn rest_after(&self, effect: &str, incident: &Incident, news: NotificationKind) -> String {
        let Self { what, rest, .. } = self;
        let without_job = |text: String| {
            let after = incident
                .trigger
                .job()
                .and_then(|job| text.strip_prefix(&format!(": job \"{job}\"")));
            after.map(|it| format!(": it{it}")).unwrap_or(text)
        };
        if matches!(news, NotificationKind::Resolved | NotificationKind::Repaired) {
            let how = what.strip_prefix(&incident.trigger.wording().resolved_when);
            return how.map_or_else(
                || without_job(format!(": {what}{rest}")),
                |how| format!("{how}{rest}"),
            );
        }
        let new = rest.strip_prefix(": ").and_then(|it| it.strip_prefix(effect));
        let goes_on =
            |it: &&str| it.starts_with([':', '.']) || (self.who.is_empty() && it.starts_with(' '));
        new.filter(goes_on).map_or_else(|| without_job(rest.clone()), str::to_owned)
    }
}

impl AgentContext {
    /// The message for one notification, or for several about the same problem.
    pub(super) fn message(
        &self,
        (incident, notice): (&Incident, &Notice),
        others: &[(&Incident, &Notice)],
        notifier: &Notifier,
        at: Timestamp,
    ) -> Option<Notification> {
        let mesh = self.ledger.mesh()?.name().clone();
        let peer = self.ledger.roster().name(incident.peer);
        let mut facts = self.facts_of(incident, notice, &mesh, at);
        let (mut words, mut parts) = self.words(incident, notice, at);
        let quotes = self.ledger.documents().quotes(&notice.notifier);
        let problem = self.problem(incident, quotes);
        facts.insert("why".to_owned(), format!("{}{}", problem.title(), problem.rest));
        let effect_of = |incident: &Incident| match notice.news {
            _ if explain::power::left_off(incident).is_some() => None,
            NotificationKind::Called | NotificationKind::Asked => self
                .effect_of(incident)
                .or_else(|| self.other_effect_of(incident, quotes))
                .or_else(|| self.failure_of_item(incident)),
            NotificationKind::Resolved | NotificationKind::Repaired => self
                .recovery_of(incident)
                .or_else(|| self.end_of_job_problem(incident))
                .or_else(|| self.other_recovery_of(incident, quotes))
                .or_else(|| self.end_of_item(incident)),
            NotificationKind::Recurring => {
                self.service_of(incident).map(|(name, _)| format!("{name} fails again and again"))
            }
            NotificationKind::Closed => None,
        };
        // A title with several hosts must be true for each of them.
        let effect = effect_of(incident).filter(|own| {
            others.iter().all(|(it, _)| {
                (it.peer == incident.peer && it.trigger.job().is_none())
                    || effect_of(it).as_ref() == Some(own)
            })
        });
        if let Some(effect) = &effect {
            words.rest = words.rest_after(effect, incident, notice.news);
        }
        let has_link = !self.ledger.settings().web_urls.is_empty();
        let is_problem = matches!(notice.news, NotificationKind::Called | NotificationKind::Asked);
        if is_problem
            && effect.is_some()
            && others.is_empty()
            && self.details_of(incident).left_down.is_none()
            && (has_link || self.is_simply_down(incident))
        {
            ".".clone_into(&mut parts.short_details);
        }
        if !others.is_empty() {
            // The items of one check can fail together on one host.
            let all = || others.iter().map(|(other, _)| *other);
            let with_items = all().any(|other| other.trigger.check() != incident.trigger.check());
            let (_, example) = self.place_of(incident);
            let list = self.by_zone(all(), with_items);
            let hosts: BTreeSet<String> = all().map(|other| self.place_of(other).1).collect();
            let more = hosts.iter().filter(|host| **host != example).count();
            if with_items && more == 0 {
                parts.closing += &format!(" The same goes for {list}.");
            } else {
                let more = if with_items { more } else { others.len() };
                words.who = format!("{example} and {more} more");
                let example = match words.rest.chars().next() {
                    Some('.') => String::new(),
                    Some(':') => format!(". {example}"),
                    _ if effect.is_some() && !notice.news.is_call() => {
                        format!(". {example} has recovered")
                    }
                    _ => format!(". {example}"),
                };
                words.rest = format!(". The others: {list}{example}{}", words.rest);
            }
            // The story of the first host says nothing about those that a rule holds back.
            let mut held = others.iter().filter(|(other, _)| other.is_on_hold());
            if let Some((other, notice)) = held.next().filter(|_| !incident.is_on_hold()) {
                let more = match held.count() {
                    0 => String::new(),
                    more => format!(" and {more} more"),
                };
                let (Words { rest: details, .. }, of_other) = self.words(other, notice, at);
                let (host, rest) =
                    (self.place_of(other).1, Message { details, ..of_other }.text(other.id));
                parts.closing += &format!(" {host}{more}{rest}");
            }
            if notice.news == NotificationKind::Asked {
                let ids = shortened(others.iter().map(|(other, _)| other.id.to_string()));
                let before = std::mem::take(&mut parts.closing);
                parts.other_questions =
                    format!("{before} The others need their own approvals: {ids}.");
            }
            facts.insert("host".to_owned(), words.who.clone());
        }
        let title = match effect {
            Some(effect) if words.who.is_empty() => effect,
            Some(effect) => format!("{effect} on {}", words.who),
            None => words.title(),
        };
        (parts.title, parts.details) = (title, words.rest);
        if let Some(owner) = &incident.owner {
            parts.closing += &format!(" Owner: {owner}.");
        }
        if let Some(url) = self.ledger.settings().web_urls.first() {
            parts.link = format!("{url}/incidents/{}", incident.id);
        }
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
            peer,
            runbook: incident.plan.as_ref().map(|plan| plan.name.clone()),
            title: String::new(),
            text: String::new(),
            facts,
            others: others.iter().map(other).collect(),
            job_addresses: incident.job_addresses().to_owned(),
        };
        parts.rewrite(|text| self.with_clock_times(text, at));
        if quotes
            && notice.news.is_call()
            && let Some((_, cause)) = cause::of_failed_step(incident)
        {
            parts.cause = cause;
        }
        parts.render(&mut message, notifier);
        Some(message)
    }

    fn words(&self, incident: &Incident, notice: &Notice, at: Timestamp) -> (Words, Message) {
        let (id, mut parts) = (incident.id, Message::default());
        let quotes = self.ledger.documents().quotes(&notice.notifier);
        let Words { who, what, rest: details } = self.problem(incident, quotes);
        let words = match notice.news {
            NotificationKind::Called => {
                (parts.reach, parts.attempts) =
                    (self.reach_of(incident), self.state_of_repair(incident, quotes, at));
                parts.look = self.command_to_look(incident).unwrap_or_default();
                let earlier = self.earlier_outages_of(incident);
                parts.closing = format!("{earlier}{} ({id})", called_before(incident, notice));
                Words { who, what, rest: format!("{details}.") }
            }
            NotificationKind::Asked => {
                (parts.reach, parts.attempts) =
                    (self.reach_of(incident), self.tried(incident, quotes));
                parts.attempts.extend(self.useless_undos_of(incident));
                parts.attempts += &self.earlier_outages_of(incident);
                parts.attempts.extend(self.target_of_question(incident));
                parts.closing = self.approval_advice(incident, at);
                if let Some((edit, text)) = self.shared_question(incident, at) {
                    (parts.shared_change, parts.shared_question) = (edit.to_string(), text);
                }
                parts.asked_step =
                    incident.next_step().map(|step| step.name.clone()).unwrap_or_default();
                Words { who, what, rest: format!("{details}.") }
            }
            NotificationKind::Resolved if incident.trigger.is_storm() => {
                let reason = ended_because(incident);
                if let Some(next) =
                    self.ledger.cut_off().map(|it| it.storm).filter(|next| *next != id)
                {
                    let rest = format!(": see {next} ({id})");
                    return (
                        Words { who, what: "further hosts are silent".to_owned(), rest },
                        parts,
                    );
                }
                let rest = format!(
                    ": {reason}. Neighbors repair silent hosts again{} ({id})",
                    self.lasted(incident)
                );
                Words { who, what: "the outage no longer spreads".to_owned(), rest }
            }
            NotificationKind::Resolved | NotificationKind::Repaired => Words {
                who,
                what: ended_because(incident),
                rest: format!(
                    "{}{}{} ({id})",
                    self.lasted(incident),
                    self.approval_use_of(incident, at),
                    self.holds_of(incident)
                ),
            },
            NotificationKind::Recurring => {
                let step = incident.repaired_by().and_then(|by| incident.step(by.step));
                let step = step.map_or("", |step| &step.name);
                let repairs = self.recurring_repairs_of(incident);
                let rest = format!(
                    "{details}. Step \"{step}\" has repaired it again: that is {repairs}. The repairs continue without further warnings, so look for the cause. ({id})"
                );
                Words { who, what: format!("{what} again and again"), rest }
            }
            NotificationKind::Closed => {
                let subject = self
                    .service_of(incident)
                    .map(|(name, _)| name)
                    .or_else(|| incident.trigger.check().map(|check| format!("check \"{check}\"")));
                let what = self
                    .service_of(incident)
                    .map_or(what, |(name, _)| format!("{name} still has a problem"));
                let what = if self.persists(incident) {
                    format!("{what}, but an operator closed the incident")
                } else {
                    format!("{}: an operator closed the incident", subject.unwrap_or(what))
                };
                Words { who, what, rest: format!(": {} ({id})", ended_because(incident)) }
            }
        };
        (words, parts)
    }

    /// Describes the problem of an incident. `rest` contains details, if there are any.
    fn problem(&self, incident: &Incident, quotes: bool) -> Words {
        let roster = self.ledger.roster();
        // A group or a job that runs elsewhere is not the problem of this host.
        let is_removed = |check| self.ledger.documents().check(check).is_none();
        let stands_in = spec_of_others(&self.ledger, incident).is_some()
            || matches!(&incident.trigger, Trigger::Job { check, .. } if is_removed(check));
        let elsewhere = || incident.source_labels.get("host").cloned().unwrap_or_default();
        let host = if stands_in { elsewhere() } else { roster.name(incident.peer) };
        let Problem { who, what, details } =
            incident.trigger.problem(&host, |peer| roster.name(peer));
        let what = match explain::power::left_off(incident) {
            Some(off) if incident.trigger.is_silence() => off.to_owned(),
            Some(off) => format!("{off}; {what}"),
            None => what,
        };
        // This text is our own, and ends with what to do.
        let is_own = matches!(incident.trigger, Trigger::Unhandled { .. });
        let is_printed = matches!(
            incident.trigger,
            Trigger::Check { .. } | Trigger::Job { .. } | Trigger::Ladder { .. }
        );
        let details = if is_own {
            details
        } else if is_printed && !quotes {
            String::new()
        } else {
            one_line(&cause::redacted(incident, &details))
        };
        let rest = if details.is_empty() { details } else { format!(": {details}") };
        Words { who, what, rest }
    }

    /// Whether the problem of an incident is still there, as far as this host knows.
    pub(super) fn persists(&self, incident: &Incident) -> bool {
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

    /// Ends a sentence, and adds one with the duration of the problem.
    fn lasted(&self, incident: &Incident) -> String {
        let is_problem = !matches!(incident.trigger, Trigger::Operator { .. });
        // The log learns late of a repair without a quorum.
        let is_merged = incident.timeline.iter().any(|line| line.fact == Fact::Merged);
        let repaired_at =
            incident.attempts.last().and_then(|last| last.ended_at).filter(|_| is_merged);
        let Some(end) = repaired_at.or(incident.closed_at).filter(|_| is_problem) else {
            return String::new();
        };
        let span = whole_seconds(end.since(incident.trigger.since()));
        // A service with few clients can fail for minutes before that is certain.
        let from = self.service_of(incident).map_or("", |_| " from when it was noticed");
        format!(". The incident lasted {span}{from}.")
    }
}

/// Rounds up, because nothing lasts no time.
pub(in crate::agent) fn whole_seconds(span: Duration) -> String {
    format_span(
        Duration::from_secs(span.as_secs() + u64::from(span.subsec_nanos() > 0))
            .max(Duration::from_secs(1)),
    )
}

/// What ended an incident.
fn ended_because(incident: &Incident) -> String {
    let mut facts = incident.timeline.iter().rev().map(|line| &line.fact);
    let reason = facts.find_map(|fact| {
        if let Fact::Resolved(reason) | Fact::Closed(reason) = fact { Some(reason) } else { None }
    });
    reason.cloned().unwrap_or_default()
}

/// The first line of a text with content, without a final period.
pub(super) fn one_line(text: &str) -> String {
    let line = text.lines().map(str::trim).find(|line| !line.is_empty()).unwrap_or_default();
    let line = line.trim_end_matches('.');
    let short: String = line.chars().take(OUTPUT_MAX).collect();
    if short.len() < line.len() { format!("{short}…") } else { short }
}

/// A sentence that says that an earlier notification was not acknowledged. It is empty if there is
/// none, or if that notification was sent only a moment ago.
fn called_before(incident: &Incident, notice: &Notice) -> String {
    let calls = incident.notices.iter().filter(|one| one.news == NotificationKind::Called);
    let mut earlier = calls.filter(|one| notice.due_at.since(one.due_at) >= A_WHILE);
    match earlier.next() {
        Some(first) if !incident.is_acknowledged() => format!(
            " Not acknowledged since {}: `hearten incident ack {}`.",
            first.due_at, incident.id
        ),
        Some(_) | None => String::new(),
    }
}
