//! The list of checks, and the page of one check: its availability, its verdicts on each host, and its metrics.

use super::{
    forms,
    history_charts::Window,
    incident_lists::past_list,
    view::View,
    widgets::{Mark, counted, duration, sentence},
};
use crate::{
    error::ApiError,
    web::{
        from_hosts::{self, HOSTS_PER_PAGE, ShownHosts},
        resource::not_found,
    },
};
use maud::{Markup, html};
use node_api::views::check_history::{
    ailing_checks, hosts_running, is_recorded, is_reported, repairs, totals, verdict_of,
};
use protocol::{
    document::Check,
    history::{Excerpt, Period, Times},
    types::{
        id::{Name, PeerId},
        verdict::Verdict,
    },
};

/// For one host. The command line shows all.
const CHARTS_MAX: usize = 8;
const ITEMS_MAX: usize = 5;

pub(super) const fn mark(verdict: Option<Verdict>) -> Mark {
    match verdict {
        Some(Verdict::Pass) => Mark::Healthy,
        Some(Verdict::Fail) => Mark::Down,
        Some(Verdict::Warn | Verdict::Unknown) => Mark::Unreported,
        None => Mark::Off,
    }
}

pub(super) fn percent(times: Times) -> String {
    times.percent().map_or_else(|| "no data".to_owned(), |text| text.replace(' ', "\u{a0}"))
}

/// A check with `each` is only in use where it has found something.
pub(super) fn is_used_on(view: &View<'_>, check: &Check, peer: PeerId) -> bool {
    !check.is_unbound() || !is_recorded(check) || is_reported(view.agent, peer, &check.name)
}

pub(super) fn is_used(view: &View<'_>, check: &Check) -> bool {
    !is_recorded(check)
        || check.is_judged_by_leader()
        || view
            .ledger
            .roster()
            .selected(&check.selector)
            .any(|(peer, _)| is_used_on(view, check, peer))
}

pub(super) fn list(view: &View<'_>) -> Markup {
    let ailing = ailing_checks(view.agent);
    let mut all: Vec<&Check> = view.ledger.documents().checks().collect();
    let unused = view.hide_unused(&mut all, |check| is_used(view, check));
    let head = view.live(html! { h1 id="head" { (counted(all.len(), "check")) } });
    all.sort_by_key(|check| !ailing.contains_key(&check.name));
    let (checks, more) =
        view.paginate(all.into_iter().filter(|check| view.is_wanted([check.name.as_str()])));
    let table = view.live(html! {
        section id="checks" {
            table {
                thead { tr { th { "Check" } th.num { "Hosts" } th.num { "Not passing" } } }
                tbody { @for check in checks { tr {
                    @let (worst, bad) = ailing.get(&check.name).copied().unwrap_or((Verdict::Pass, 0));
                    th scope="row" {
                        (mark((bad > 0 || is_used(view, check)).then_some(worst))) a href={ "/checks/" (check.name) } { (check.name) }
                        span.sum.plain { (check.probe.kind()) @if is_recorded(check) { ", every " (duration(check.every)) } }
                    }
                    td.num { (if check.is_unbound() { hosts_running(view.agent, check).len() } else { view.ledger.roster().selected(&check.selector).count() }) }
                    td.num { (bad) }
                } } }
            }
            (more) (unused)
        }
    });
    html! { (head) (forms::search(view, "Name of a check")) (table) }
}

pub(super) fn page(view: &View<'_>, name: &str) -> Result<Markup, ApiError> {
    let check = Name::parse(name).ok().and_then(|name| view.ledger.documents().check(&name));
    let check = check.ok_or_else(|| not_found("check", name))?;
    let (shown, window) = (from_hosts::shown_hosts(view.agent, check, &view.query), view.window());
    let is_own = |name: &Name| {
        name.as_str()
            .strip_prefix(check.name.as_str())
            .is_some_and(|rest| rest.is_empty() || rest.starts_with(':'))
    };
    let incidents = view
        .ledger
        .incidents()
        .values()
        .rev()
        .filter(|one| one.trigger.check().is_some_and(is_own));
    let incidents: Vec<_> = incidents.take(10).collect();
    let incidents = view.live(html! {
        div id="incidents" { @if !incidents.is_empty() { h2 { "Latest incidents" } (past_list(view, incidents)) } }
    });
    if !is_recorded(check) {
        return Ok(html! {
            h1 { (name) }
            p.lead { "No host runs this check, so its incidents are its only history." }
            (incidents)
        });
    }
    let hosts = shown.rows.iter().map(|peer| view.ledger.roster().name(*peer));
    let charted = shown.charted.map(|peer| view.ledger.roster().name(peer)).unwrap_or_default();
    Ok(html! {
        div.two.even {
            (view.live(head(view, check, &shown)))
            section {
                h2 { "Verdicts" }
                (view.period_tabs())
                @if shown.matching > HOSTS_PER_PAGE || !view.query.text("q").is_empty() {
                    (forms::search(view, "Name or label, such as role=db"))
                }
                (view.live(strips(view, check, &shown, window)))
                div.stop { @if !shown.rows.is_empty() { (forms::run_check(&[name.to_owned()], &hosts.collect::<Vec<_>>(), &charted)) } }
            }
            section {
                (view.live(charts(view, shown.charted, window))) (incidents)
                div.stop { (view.live(super::coverage::section(view, shown.charted, Some(&check.name)))) }
            }
        }
    })
}

fn head(view: &View<'_>, check: &Check, shown: &ShownHosts) -> Markup {
    let verdicts = hosts_running(view.agent, check)
        .into_iter()
        .map(|(peer, _)| verdict_of(view.agent, peer, &check.name));
    let verdicts: Vec<_> = verdicts.collect();
    let count = |verdict| verdicts.iter().filter(|own| **own == Some(verdict)).count();
    let answered: Vec<&[Excerpt]> =
        shown.rows.iter().filter_map(|peer| view.history(*peer).ok()).collect();
    // The history of a host that is down is missing, and so is its outage.
    let lacks_host = shown
        .rows
        .iter()
        .any(|peer| !view.is_up(*peer) && !view.ledger.roster().is_agentless(*peer));
    let (all, (fails, passes)) =
        (counted(verdicts.len(), "host"), (count(Verdict::Fail), count(Verdict::Pass)));
    html! {
        header id="head" {
            p.crumb { a href="/checks" { "Checks" } }
            h1 {
                (check.name)
                @if fails > 0 { " fails on " (fails) " of " (all) } @else { " passes on " (passes) " of " (all) }
            }
            dl.figures {
                @for (period, times) in [Period::Day, Period::Week, Period::Month].into_iter().zip(totals(answered.iter().copied().flatten())) {
                    div { dt { (period.in_words()) } dd { @if lacks_host && times.fail_ms == 0 { "unknown" } @else { (percent(times)) } } }
                }
            }
            p.lead {
                "Availability: the share of time without a failure"
                @if answered.len() < verdicts.len() { ", on the " (counted(answered.len(), "host")) " with data below" } "."
            }
        }
    }
}

fn strips(view: &View<'_>, check: &Check, shown: &ShownHosts, window: Window) -> Markup {
    let skipped: usize = view.query.text("from").parse().unwrap_or(0);
    html! {
        div id="strips" {
            ol.strips { @for peer in &shown.rows { li {
                @let (host, history) = (view.ledger.roster().name(*peer), view.history(*peer));
                @let verdict = verdict_of(view.agent, *peer, &check.name);
                span { (mark(verdict)) a href=(view.query.link_with(&[("host", &host)])) { (host) } " " span.soft { (verdict.map_or("no verdict", Verdict::as_str)) } }
                span.num { (percent(history.iter().copied().flatten().flat_map(|one| &one.verdicts).map(|slot| slot.value).sum())) }
                @if let Some(state) = view.agent.view().check(*peer, &check.name).filter(|it| it.verdict != Verdict::Pass) {
                    span.sum { (state.summary) }
                }
                @match history {
                    Err(why) => p.soft { (sentence(why)) },
                    Ok(results) => {
                        @for result in worst_first(results).into_iter().take(ITEMS_MAX) {
                            @if let Some(item) = result.name.item() { span.sum { (item) } }
                            (window.strip(&result.verdicts))
                        }
                        @if results.len() > ITEMS_MAX { p.soft { "And " (results.len() - ITEMS_MAX) " more." } }
                    }
                }
            } } }
            @if shown.rows.is_empty() { p.soft { "No host matches." } } @else { (window.axis()) }
            p.key { @for (class, word) in [("pass", "pass"), ("warn", "warn"), ("bad", "fail"), ("unknown", "unknown")] { span { i.tick.(class) {} (word) } } span { i.tick.usual {} "no data" } }
            @if skipped.saturating_add(HOSTS_PER_PAGE) < shown.matching {
                p { a href=(view.query.link_with(&[("from", &(skipped + HOSTS_PER_PAGE).to_string()), ("host", "")])) { "Next page" } }
            }
        }
    }
}

fn worst_first(results: &[Excerpt]) -> Vec<&Excerpt> {
    let mut all = Vec::from_iter(results);
    all.sort_by_key(|one| std::cmp::Reverse((one.day.fail_ms, one.day.warn_ms)));
    all
}

fn charts(view: &View<'_>, peer: Option<PeerId>, window: Window) -> Markup {
    let results = worst_first(peer.and_then(|peer| view.history(peer).ok()).unwrap_or_default());
    let metrics: Vec<_> = results
        .iter()
        .flat_map(|result| result.metrics.iter().map(|metric| (&result.name, metric)))
        .collect();
    let host = peer.map(|peer| view.ledger.roster().name(peer)).unwrap_or_default();
    let repairs = peer
        .filter(|_| !metrics.is_empty())
        .map(|peer| repairs(view.ledger, peer, window.period, window.now))
        .unwrap_or_default();
    html! {
        div id="charts" {
            @if let Some((first, _)) = metrics.first() {
                h2 { "Metrics of " a href={ "/hosts/" (host) } { (host) } }
                @for (name, metric) in metrics.iter().take(CHARTS_MAX) {
                    @let title = name.item().map_or(metric.latest.label.clone(), |item| format!("{item} {}", metric.latest.label));
                    (window.chart(&title, metric, &Vec::from_iter(repairs.iter().filter(|repair| repair.check == **name))))
                }
                p.key { span { i.tick.repair {} "repair" } span { i.tick.usual {} "learned range" } span { "dashed: threshold" } }
                @if metrics.len() > CHARTS_MAX {
                    p.soft { "For all " (metrics.len()) " metrics, run " code { "hearten check show " (first.base()) " --host " (host) } }
                }
            }
        }
    }
}
