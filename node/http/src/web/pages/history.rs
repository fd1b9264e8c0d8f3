//! The last 30 days: statistics, recurring problems, incidents, and the changes by operators.

use super::{
    breakdown,
    forms::search,
    incident_lists::past_list,
    view::View,
    widgets::{counted, date, duration, legend, percent, share},
};
use maud::{Markup, html};
use protocol::ledger::{
    changes::ChangeKind,
    incident::Subject,
    statistics::{DAY, DAYS_MAX, Grouping, Tally},
};
use protocol::types::id::Name;
use std::{cmp::Reverse, collections::BTreeMap};

/// Replaces the check in `HOST/CHECK` with what it watches.
pub(super) fn problem(view: &View<'_>, key: &str) -> String {
    let Some((host, check)) = key.split_once('/') else { return key.to_owned() };
    let Ok(check) = Name::parse_derived(check) else { return key.to_owned() };
    // For a removed host, the name on this one is the best guess.
    let peer = view.ledger.roster().by_name(host).map_or(view.agent.info().id, |(peer, _)| peer);
    format!("{host}/{}", view.subject(peer, &check))
}

fn patterns(view: &View<'_>) -> Markup {
    let tallies = |by| view.ledger.statistics(by, view.at, DAYS_MAX).into_iter();
    let mut recurring: Vec<_> = tallies(Grouping::Problem).filter(|(_, it)| it.count > 1).collect();
    recurring.sort_by_key(|(_, tally)| Reverse(tally.count));
    for (name, _) in &mut recurring {
        *name = problem(view, name);
    }
    let mut weak: Vec<_> = tallies(Grouping::Step).filter(|(_, it)| it.helped < it.count).collect();
    weak.sort_by_key(|(_, tally)| (tally.helped * 100 / tally.count, Reverse(tally.count)));
    html! {
        h2 { "Recurring problems" } (table(["Host and problem", "Repaired", "Average length"], &recurring))
        h2 { "Least effective steps" } (table(["Runbook and step", "Helped", "Run time"], &weak))
        h2 { "Changes by operators" } (changes(view))
    }
}

pub(super) fn page(view: &View<'_>) -> Markup {
    let choices = breakdown::choices(view);
    let is_split = !choices.0.is_empty() || !view.query.text("by").is_empty();
    let statistics = view.live(html! {
        section id="statistics" {
            nav.tabs aria-label="Statistics" {
                a href="/incidents" aria-current=[(!is_split).then_some("true")] { "Patterns" }
                a href="/incidents?by=runbook" aria-current=[is_split.then_some("true")] { "By runbook and zone" }
            }
            @if is_split { (breakdown::tables(view)) } @else { (patterns(view)) }
        }
    });
    let chosen = view.ledger.incidents().values().rev().filter(breakdown::filter(view));
    let (incidents, more) = view.paginate(chosen.filter(|one| {
        let runbook = one.plan.as_ref().map_or("", |plan| plan.name.as_str());
        view.is_wanted([
            &view.ledger.roster().name(one.peer),
            Subject::of(&one.trigger).name(),
            runbook,
            &one.id.to_string(),
        ])
    }));
    html! {
        (choices) (view.live(days(view)))
        div.two.even {
            section {
                h2 { "Incidents" }
                (search(view, "Host, check or runbook"))
                (view.live(html! { div id="incidents" { (past_list(view, incidents)) (more) } }))
            }
            (statistics)
        }
    }
}

fn days(view: &View<'_>) -> Markup {
    // The number of all incidents and of the repaired ones, by their age in days.
    let mut days: BTreeMap<u64, [u32; 2]> = BTreeMap::new();
    let (mut all, mut repaired, mut notified) = (0_usize, 0, 0);
    let mut approved = 0_usize;
    let recent = view.ledger.recent_incidents(view.at, DAYS_MAX).filter(breakdown::filter(view));
    for incident in recent.filter(|it| !it.is_run_by_hand()) {
        let day =
            days.entry(view.at.since(incident.opened_at).as_secs() / DAY.as_secs()).or_default();
        let is_repaired = incident.was_repaired();
        *day = [day[0] + 1, day[1] + u32::from(is_repaired)];
        all += 1;
        repaired += usize::from(incident.was_repaired_automatically());
        approved += usize::from(is_repaired && !incident.was_repaired_automatically());
        notified += usize::from(incident.has_notified());
    }
    let most = days.values().map(|day| day[0]).max().unwrap_or(0);
    html! {
        header id="head" {
            @if let Some(share) = (repaired * 100).checked_div(all) {
                h1 { (share) " % repaired automatically" }
                p.lead {
                    (counted(all, "incident")) " in 30 days. On-call was notified for " (notified) "."
                    @if approved > 0 { " " (counted(approved, "repair")) " needed approval." }
                }
                (legend())
                svg height="56" role="img" aria-label={ "Up to " (most) " incidents per day" } {
                    @for age in 0..DAYS_MAX {
                        @let x = percent(1.0 - f64::from(age + 1) / f64::from(DAYS_MAX));
                        rect.calm x=(x) width="2.6%" y="54" height="2" {}
                        @let counts = days.get(&age.into()).into_iter().flatten();
                        @for (count, class) in counts.zip(["bad", "good"]) {
                            @let height = f64::from(*count) / f64::from(most);
                            rect.(class) x=(x) width="2.6%" y=(percent(1.0 - height))
                                height=(percent(height)) {}
                        }
                    }
                }
                p.axis.soft { span { "30 days ago" } span { "today" } }
            } @else { h1 { "No incidents in 30 days" } }
        }
    }
}

fn table([name, result, time]: [&str; 3], rows: &[(String, Tally)]) -> Markup {
    html! {
        @if rows.is_empty() { p.soft { "None in the last 30 days." } } @else {
            table {
                thead { tr { th { (name) } th { (result) } th.num { (time) } } }
                tbody { @for (name, tally) in rows.iter().take(8) { tr {
                    th scope="row" { (name.replacen('/', ": ", 1)) }
                    td.share { (share(tally.helped, tally.count)) }
                    td.num { (tally.mean().map(duration).unwrap_or_default()) }
                } } }
            }
        }
    }
}

fn changes(view: &View<'_>) -> Markup {
    html! {
        ol.audit { @for change in view.ledger.changes().newest_first().take(20) { li {
            (date(change.at))
            span {
                b { (change.operators()) } " " (verb(change.kind)) " " (change.subject)
                em { (change.reason) }
            }
        } } }
    }
}

const fn verb(kind: ChangeKind) -> &'static str {
    match kind {
        ChangeKind::Found => "founded the mesh",
        ChangeKind::ExtendHold => "extended",
        ChangeKind::LiftHold => "lifted",
        ChangeKind::Apply => "applied revision",
        ChangeKind::Answer => "passed on an answer to",
        ChangeKind::Approve => "approved a step of",
        ChangeKind::Deny => "denied a step of",
        ChangeKind::Acknowledge => "acknowledged",
        ChangeKind::Close => "closed",
        ChangeKind::Freeze => "froze all repairs",
        ChangeKind::Unfreeze => "allowed repairs again",
        ChangeKind::StartMaintenance => "started maintenance",
        ChangeKind::EndMaintenance => "ended maintenance",
        ChangeKind::CreateSilence => "created silence",
        ChangeKind::ExpireSilence => "ended silence",
        ChangeKind::Pause | ChangeKind::PauseRepairs => "paused the repairs of",
        ChangeKind::Unpause | ChangeKind::UnpauseRepairs => "ended the pause of",
        ChangeKind::AllowRemote => "gave remote access to",
        ChangeKind::ForbidRemote => "ended the remote access of",
        ChangeKind::RenameHost => "renamed a host to",
        ChangeKind::ReadEvidence => "read the evidence of",
        ChangeKind::ReplaceHost => "replaced host",
        ChangeKind::CorrectClock => "corrected the time of the log",
        ChangeKind::RunRunbook => "started runbook",
        ChangeKind::EndAlert => "ended alert",
        ChangeKind::CreateToken => "created a join token",
        ChangeKind::RemoveHost => "removed host",
        ChangeKind::ChangeTrust => "changed voters or browsers, version",
        ChangeKind::ChangeOperators => "changed the operators, version",
        ChangeKind::Propose => "signed proposal",
        ChangeKind::Upgrade => "approved an upgrade to",
        ChangeKind::Reject => "rejected proposal",
        ChangeKind::Recover => "recovered the mesh in epoch",
    }
}
