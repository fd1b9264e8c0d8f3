//! The list of hosts, and the page of one host.

use super::{
    checks, forms,
    history_charts::with_unit,
    incident_lists::{mark_of, open_list, past_list, problem},
    view::{ROWS_MAX, View},
    widgets::{Mark, counted, day_strip, phrase, sentence, word},
};
use crate::{error::ApiError, web::resource::not_found};
use maud::{Markup, html};
use node_api::views::{Health, PeerRow, PeerState, check_history::is_recorded, find_peer};
use protocol::{
    history::Period,
    ledger::incident::Incident,
    types::{
        health_report::CheckState,
        id::{Name, PeerId},
        verdict::Verdict,
    },
};
use std::collections::BTreeMap;

/// A host with more passing checks shows them folded.
const UNFOLDED_MAX: usize = 6;

pub(super) struct MarkedHost<'a> {
    pub(super) row: &'a PeerRow,
    pub(super) mark: Mark,
    /// The meaning of the mark in words.
    pub(super) state: String,
}

fn by_host<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
) -> BTreeMap<PeerId, Vec<&'a Incident>> {
    let mut hosts: BTreeMap<_, Vec<_>> = BTreeMap::new();
    incidents.for_each(|incident| hosts.entry(incident.peer).or_default().push(incident));
    hosts
}

/// All hosts, with the most urgent problems first.
pub(super) fn marked_hosts<'a>(view: &'a View<'_>) -> Vec<MarkedHost<'a>> {
    let open = by_host(view.ledger.open_incidents().filter(|one| !one.trigger.is_storm()));
    let marked = view.status.hosts.iter().map(|row| {
        let worst = open.get(&row.id).into_iter().flatten().min_by_key(|one| mark_of(one));
        let has_checks =
            view.agent.view().report(row.id).is_some_and(|report| !report.checks.is_empty());
        let (mark, state) = match (row.state, worst) {
            (PeerState::AgentDown | PeerState::Unreachable, _) => (Mark::Down, word(row.state)),
            (_, Some(incident)) => (mark_of(incident), problem(view, incident).what),
            (PeerState::Stopped | PeerState::Invited, None) => (Mark::Off, word(row.state)),
            (PeerState::Suspect, None) => (Mark::Unreported, word(row.state)),
            (PeerState::Up, None) if has_checks && row.health != Health::Passing => {
                (Mark::Unreported, word(row.health))
            }
            (PeerState::Up, None) => (Mark::Healthy, "healthy".to_owned()),
        };
        MarkedHost { row, mark, state }
    });
    let mut hosts: Vec<_> = marked.collect();
    hosts.sort_by_key(|host| host.mark);
    hosts
}

/// The incidents of the last 24 hours, and older ones that are still open.
fn of_last_day<'a>(view: &View<'a>) -> BTreeMap<PeerId, Vec<&'a Incident>> {
    let ended = view.ledger.recent_incidents(view.at, 1).filter(|one| one.state.is_over());
    by_host(ended.chain(view.ledger.open_incidents()))
}

pub(super) fn list(view: &View<'_>) -> Markup {
    let (all, incidents) = (marked_hosts(view), of_last_day(view));
    let (hosts, more) = view.paginate(all.iter().filter(|host| {
        let labels = host.row.labels.iter().map(|(key, value)| format!("{key}={value}"));
        view.is_wanted([&host.row.name]) || view.is_wanted(labels)
    }));
    let head = view.live(html! {
        header id="head" {
            h1 { (counted(all.len(), "host")) }
            p.lead {
                (all.iter().filter(|host| host.mark == Mark::Healthy).count()) " healthy. "
                "Leader: " (view.status.leader.as_deref().unwrap_or("none")) "."
            }
        }
    });
    let table = view.live(html! {
        section id="hosts" {
            table {
                thead { tr {
                    th { "Host" } th { "Last 24 hours" }
                    th.wide { "Zone" } th.wide { "Role" } th.wide { "Agent" }
                } }
                tbody { @for MarkedHost { row, mark, state } in hosts { tr {
                    th scope="row" {
                        (mark) a href={ "/hosts/" (row.name) } { (row.name) }
                        span.sum.plain { (phrase(state)) }
                    }
                    td.strip { (day_strip(view.at, incidents.get(&row.id).into_iter().flatten().copied())) }
                    td.wide { (row.zone) } td.wide { (word(row.role)) } td.wide { (row.version) }
                } } }
            }
            (more)
        }
    });
    html! { (head) (forms::search(view, "Name or label, such as role=db")) (table) }
}

pub(super) fn page(view: &View<'_>, name: &str) -> Result<Markup, ApiError> {
    let (peer, member) = find_peer(view.agent, name).ok_or_else(|| not_found("host", name))?;
    let row = view.status.hosts.iter().find(|row| row.id == peer);
    let open: Vec<_> = view.ledger.open_incidents().filter(|one| one.peer == peer).collect();
    let head = view.live(html! {
        header id="head" {
            p.crumb { a href="/hosts" { "Hosts" } }
            h1 { (member.info().name) }
            p.lead {
                @if let Some(row) = row { (sentence(&word(row.state))) " for " (view.age(row.since)) "." }
                @else { "This host has no agent." }
            }
            (open_list(view, &open))
        }
    });
    let facts = view.live(html! {
        dl.facts id="facts" {
            dt { "Labels" }
            dd { @for (key, value) in &member.labels { code { (key) "=" (value) } " " } }
            @if let Some(row) = row {
                dt { "Address" } dd { code { (row.address) } }
                dt { "Role" } dd { (word(row.role)) }
                dt { "Agent" } dd { (row.version) }
            }
            @for (fact, value) in view.agent.view().report(peer).into_iter().flat_map(|it| &it.facts) {
                dt { (sentence(&fact.replace('_', " "))) } dd { (value) }
            }
        }
    });
    let documents = view.ledger.documents();
    let reported =
        view.agent.view().report(peer).into_iter().flat_map(|report| report.checks.keys());
    let runnable = reported.filter(|name| documents.check(name).is_some_and(is_recorded));
    let runnable: Vec<String> = runnable.map(ToString::to_string).collect();
    let runbooks = documents.runbooks().filter(|runbook| {
        let check = runbook.on.check().and_then(|check| documents.check(check));
        runbook.selector.fits(&member.labels)
            && check.is_none_or(|it| {
                it.selector.fits(&member.labels) && checks::is_used_on(view, it, peer)
            })
    });
    Ok(html! {
        div.two {
            (head) (view.live(checks(view, peer)))
            div {
                (view.live(super::board::surveys(view, false)))
                (view.live(super::changes::timeline(view)))
                div.stop {
                    (view.live(super::coverage::section(view, Some(peer), None)))
                    details { summary { "Labels and facts" } (facts) }
                    details name="stop" {
                        summary { "Run a runbook…" }
                        ul.plain { @for runbook in runbooks.take(ROWS_MAX) {
                            li { a href={ "/runbooks/" (runbook.name) "?host=" (name) "&run=now#run" } { (runbook.name) "…" } }
                        } }
                    }
                    @if !runnable.is_empty() { (forms::run_check(&runnable, &[name.to_owned()], name)) }
                    (forms::pause(name)) (forms::maintenance(name))
                }
            }
        }
    })
}

pub(super) const fn unfolded(all: usize, passing: usize) -> usize {
    if passing > UNFOLDED_MAX { all - passing } else { all }
}

fn checks(view: &View<'_>, peer: PeerId) -> Markup {
    let recent = of_last_day(view).remove(&peer).unwrap_or_default();
    let checks = view.agent.view().report(peer).into_iter().flat_map(|report| &report.checks);
    let mut checks: Vec<_> = checks.collect();
    let passes = |name: &Name, state: &CheckState| {
        state.verdict == Verdict::Pass && !view.agent.view().details(peer, name).is_confirming
    };
    checks
        .sort_by_cached_key(|(name, state)| (passes(name, state), state.verdict != Verdict::Fail));
    let passing = checks.iter().filter(|(name, state)| passes(name, state)).count();
    let shown = unfolded(checks.len(), passing);
    let is_up = view.is_up(peer) || view.ledger.roster().is_agentless(peer);
    let (window, history) = (view.window(), view.history(peer).unwrap_or_default());
    let host = view.ledger.roster().name(peer);
    let earlier = view
        .ledger
        .incidents()
        .values()
        .rev()
        .filter(|one| one.peer == peer && one.state.is_over());
    let table = |skipped: usize, count: usize| {
        html! {
            table {
                thead { tr { th { "Check" } th { "Last " (window.in_words()) } th.num.wide { "Unchanged for" } } }
                tbody { @for (name, state) in checks.iter().copied().skip(skipped).take(count) { tr {
                    th scope="row" {
                        @let subject = view.subject(peer, name);
                        (checks::mark(view.agent.context().shown_verdict(peer, name).filter(|_| is_up)))
                        a href={ "/checks/" (name.base()) "?host=" (host) } { (subject) }
                        em {
                            (state.verdict.as_str())
                            @let details = view.agent.view().details(peer, name);
                            @if details.is_confirming { ", confirming a failure" }
                            @else if let Some(status) = details.status { ", " (status.as_str().replace('-', " ")) }
                            @if subject.split(' ').next() != Some(name.base().as_str()) { " (" (name.base()) ")" }
                        }
                        span.sum { (state.summary) }
                    }
                    td.strip {
                        @if let Some(result) = history.iter().find(|result| result.name == *name) {
                            (window.strip(&result.verdicts))
                            @if let Some(metric) = result.metrics.first() {
                                (window.small_chart(metric))
                                span.sum { (metric.latest.label) " " (with_unit(metric.latest.value, &metric.latest.unit)) }
                            }
                        } @else if history.is_empty() && window.period == Period::Day {
                            (day_strip(view.at, recent.iter().filter(|one| one.trigger.check() == Some(name)).copied()))
                        }
                    }
                    td.num.wide { (view.age(state.since)) }
                } } }
            }
        }
    };
    html! {
        section id="checks" {
            h2 { @if is_up { "Latest results" } @else { "Last known results" } }
            (view.period_tabs())
            @if shown > 0 { (table(0, shown)) }
            @if shown < checks.len() {
                details.fresh id="passing" open[!view.query.text("period").is_empty()] {
                    summary { (checks::mark(is_up.then_some(Verdict::Pass))) " " (passing) @if is_up { " checks pass" } @else { " checks passed" } }
                    (table(shown, passing))
                }
            }
            @let earlier: Vec<_> = earlier.take(10).collect();
            @if !earlier.is_empty() { h2 { "Earlier incidents" } (past_list(view, earlier)) }
        }
    }
}
