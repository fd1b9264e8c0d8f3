//! The weekly letter: what has healed, what keeps failing, what will break, and which approval would spare pages.

use super::{
    notification_facts::Content,
    risk_messages::{groups, headline, recipients},
};
use crate::{
    agent::{Agent, Output, Proposal, context::AgentContext, risks::known_risks},
    document::repair::{is_for_backend, repair_kind},
    explain::subject_of,
    ledger::{
        announcements::week_began_at,
        incident::{Incident, NotificationKind},
        standing_approvals::rules::standing_approvals_of,
    },
    record::{Record, Trigger, announcement::Announcement},
    story::short_name,
    text::counted,
    types::{
        healing::RepairKind,
        id::Labels,
        incident_state::IncidentState,
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

const HOUR_MILLIS: u64 = 3_600_000;
const WEEK_MILLIS: u64 = 7 * 24 * HOUR_MILLIS;
/// Monday at 08:00 UTC. Time begins on a Thursday.
const SENT_AT_MILLIS: u64 = (4 * 24 + 8) * HOUR_MILLIS;
const WEEK_MIN: Duration = Duration::from_secs(3 * 86_400);

/// A new leader has the reports of the hosts by then.
const LOOK_EVERY: Duration = Duration::from_secs(30);
const NAMED_MAX: usize = 3;
const KEEPS_FAILING_FROM: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Letter {
    pub title: String,
    pub text: String,
}

fn end_of_week(began_at: Timestamp) -> Timestamp {
    let weeks =
        began_at.plus(WEEK_MIN).millis().saturating_sub(SENT_AT_MILLIS).div_ceil(WEEK_MILLIS);
    Timestamp::from_millis(weeks * WEEK_MILLIS + SENT_AT_MILLIS)
}

impl Agent {
    /// A mesh that watches no service gets none.
    pub(super) fn send_letter(&mut self, now: Now, out: &mut Vec<Output>) {
        let (context, timer) = (&self.context, &mut self.leader.letter);
        if now.mono < *timer.due.get_or_insert(now.mono + LOOK_EVERY) {
            return;
        }
        timer.due = Some(now.mono + LOOK_EVERY);
        let (at, began_at) = (context.clock.now(now), week_began_at(&context.ledger));
        if began_at.is_some_and(|it| at < end_of_week(it))
            || context.ledger.documents().settings().no_letter
            || context.view.peers().all(|peer| context.view.risks(peer).is_none())
        {
            return;
        }
        let problem = format!("letter/{}", began_at.unwrap_or_default().millis());
        if std::mem::replace(&mut timer.written_for, began_at) != began_at {
            let Letter { title, text } = weekly_letter(context, at);
            let (news, explain) =
                (NotificationKind::Recurring, "hearten stats --letter".to_owned());
            let content = Content {
                lines: None,
                number: 0,
                news,
                about: "letter",
                problem,
                title,
                text,
                explain,
            };
            let people = recipients(context, &Labels::new(), false);
            self.notes.add_with(people, context, now, &content.problem, &content);
            timer.due = Some(now.mono + Duration::from_secs(1));
        } else if !self.notes.is_unsent(&problem) {
            let told = Announcement { begins_week: true, ..Announcement::default() };
            let record = Record::Announced(told.into());
            self.leader.proposals.propose(context, now, Proposal::Week, record, out);
        }
    }
}

/// How often each thing has happened.
#[derive(Default)]
struct Tally(BTreeMap<String, usize>);

impl Tally {
    fn add(&mut self, name: String) {
        *self.0.entry(name).or_default() += 1;
    }

    fn total(&self) -> usize {
        self.0.values().sum()
    }

    fn most_frequent(&self) -> Vec<(&String, &usize)> {
        let mut all = Vec::from_iter(&self.0);
        all.sort_by_key(|(_, count)| Reverse(**count));
        all
    }

    fn lines(&self) -> Vec<String> {
        let line = |(name, count): (&String, &usize)| match count {
            1 => name.clone(),
            _ => format!("{name}, {count} times"),
        };
        self.most_frequent().into_iter().map(line).collect()
    }
}

fn section(title: &str, lines: &[String]) -> Option<String> {
    let named = lines.iter().take(NAMED_MAX).map(|it| format!("\n- {it}"));
    let rest = lines.len().saturating_sub(NAMED_MAX);
    let rest = if rest > 0 { format!(" (and {rest} more)") } else { String::new() };
    (!lines.is_empty()).then(|| format!("{title}:{}{rest}", String::from_iter(named)))
}

/// Covers the seven days before this time.
pub fn weekly_letter(context: &AgentContext, at: Timestamp) -> Letter {
    let [mut healed, mut paged, mut ended, mut failed, mut spared]: [Tally; 5] = Default::default();
    for incident in context.ledger.recent_incidents(at, 7) {
        let Some(name) = name_of(context, incident) else { continue };
        if incident.has_notified() {
            paged.add(name.clone());
            sparing_command(context, incident).into_iter().for_each(|it| spared.add(it));
        } else if incident.was_repaired() {
            healed.add(name.clone());
        } else if incident.state == IncidentState::Resolved {
            ended.add(name.clone());
        } else {
            continue;
        }
        failed.add(name);
    }
    failed.0.retain(|_, count| *count >= KEEPS_FAILING_FROM);
    let risks = known_risks(context);
    let risks = Vec::from_iter(groups(&Vec::from_iter(&risks)).into_iter().map(headline));
    let (found, outages) = (counted(risks.len(), "risk"), [healed.total(), paged.total()]);
    let title = format!("Your week: {} healed, {} needed you, {found}", outages[0], outages[1]);
    let crashed = crashes(context);
    let is_calm = outages == [0, 0] && ended.total() == 0 && crashed.total() == 0;
    for tally in [&mut healed, &mut paged, &mut ended] {
        tally.0.retain(|name, _| !failed.0.contains_key(name));
    }
    let advice = spared.most_frequent().first().map(|(command, count)| {
        format!("A standing approval would have spared {}: {command}", counted(**count, "page"))
    });
    let parts = [
        is_calm.then(|| "Nothing has failed.".to_owned()),
        section("Healed without you", &healed.lines()),
        section("Needed you", &paged.lines()),
        section("Ended by itself", &ended.lines()),
        section("Crashed, and was restarted by its manager", &crashed.lines()),
        section("Keeps failing", &failed.lines()),
        section("Changed, see `hearten changes`", &changed_hosts(context, at)),
        section("Will break, see `hearten doctor`", &risks),
        advice,
    ];
    let parts = [title.clone() + "."].into_iter().chain(parts.into_iter().flatten());
    Letter { text: Vec::from_iter(parts).join("\n"), title }
}

/// These have no incident. Each host counts them for a week.
fn crashes(context: &AgentContext) -> Tally {
    let all = context.ledger.roster().running().flat_map(|(peer, member)| {
        let crashed = context.view.all_details(peer).filter(|(_, it)| it.crashes > 0);
        crashed.map(|(_, it)| {
            let count = usize::try_from(it.crashes).unwrap_or(usize::MAX);
            (format!("{} on {}", short_name(&it.service), member.info().name), count)
        })
    });
    Tally(all.collect())
}

fn changed_hosts(context: &AgentContext, at: Timestamp) -> Vec<String> {
    let changed = context.ledger.roster().running().filter(|(peer, _)| {
        let latest = context.view.report(*peer).and_then(|it| it.details.changed_at);
        latest.is_some_and(|it| at.since(it) < Duration::from_millis(WEEK_MILLIS))
    });
    changed.map(|(_, member)| member.info().name.to_string()).collect()
}

/// The unit or the container of its check.
fn service_of(context: &AgentContext, incident: &Incident) -> Option<String> {
    let check = incident.trigger.check()?;
    let named = context.ledger.check_for(incident.peer, check)?.watched_service();
    let item = check.item().filter(|it| !it.contains("://") && !it.starts_with('/'));
    let name = item.map(str::to_owned).or(named.map(|it| it.as_str().to_owned()))?;
    Some(name.trim_start_matches("container:").to_owned())
}

/// `None` for what an operator has ordered.
fn name_of(context: &AgentContext, incident: &Incident) -> Option<String> {
    let (host, trigger) = (context.ledger.roster().name(incident.peer), &incident.trigger);
    if let Some(job) = trigger.job() {
        return Some(format!("the job {job}"));
    } else if let Trigger::Operator { .. } = trigger {
        return None;
    }
    let of_check = || trigger.check().map(|it| subject_of(it).to_owned());
    Some(match service_of(context, incident).or_else(of_check) {
        Some(name) => format!("{} on {host}", name.trim_end_matches(".service")),
        None if trigger.is_silence() => format!("the host {host}"),
        None => "the mesh".to_owned(),
    })
}

/// `None` unless a person has approved a restart, and that has helped. No standing approval covers a job or a stop.
fn sparing_command(context: &AgentContext, incident: &Incident) -> Option<String> {
    let Trigger::Check { verdict: Verdict::Fail, .. } = incident.trigger else { return None };
    let attempt = incident.repaired_by().filter(|it| incident.approved.contains_key(&it.step))?;
    let step = incident.step(attempt.step).filter(|_| incident.was_repaired())?;
    repair_kind(step).filter(|kind| *kind == RepairKind::Restart)?;
    let host = context.ledger.roster().name(incident.peer);
    let is_plain =
        |it: &String| it.chars().all(|c| c.is_ascii_alphanumeric() || "@._-/:".contains(c));
    // The log doesn't say which backend of a site was restarted.
    let Some(service) =
        service_of(context, incident).filter(|it| is_plain(it) && !is_for_backend(step))
    else {
        return Some(format!(
            "add `--always` to the next approval for {}",
            name_of(context, incident)?
        ));
    };
    let mut given = standing_approvals_of(&context.ledger, incident.peer);
    given
        .all(|it| (&it.service, it.repair) != (&service, RepairKind::Restart))
        .then(|| format!("`hearten approve --always --service {service} --host {host}`"))
}
