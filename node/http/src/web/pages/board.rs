//! The board of the overview: services and sites, the load of hosts, and what no check sees.

use super::{
    checks,
    history_charts::{Window, with_unit},
    view::{ROWS_MAX, View},
    widgets::{counted, percent},
};
use maud::{Markup, html};
use node_api::views::{discovery::UnwatchedRow, find_peer, services::ServiceRow};
use protocol::{
    document::spec::ProbeSpec,
    history::{Excerpt, Slot, Times},
    types::time::Timestamp,
};
use std::collections::BTreeMap;

pub(super) fn services(view: &View<'_>, all: &[ServiceRow]) -> Markup {
    let histories: Vec<_> =
        all.iter().take(ROWS_MAX).map(|service| histories_of(view, service)).collect();
    let window = Window::fitting(view.period(), view.at, histories.iter().flatten().copied());
    html! {
        section.board id="board" { @if !all.is_empty() {
            h2 { a href="/checks" { "Services" } }
            table {
                thead { tr { th { "Service" } th { "Last " (window.in_words()) } th.num { "Response" } } }
                tbody { @for (service, own) in all.iter().zip(&histories) { (row(view, service, own, window)) } }
            }
            @if all.len() > ROWS_MAX { p.soft { "And " (counted(all.len() - ROWS_MAX, "other service")) "." } }
        } }
    }
}

/// One history for each host that has answered: that of the check that saw most of an outage.
fn histories_of<'a>(view: &View<'a>, service: &ServiceRow) -> Vec<&'a Excerpt> {
    let trouble = |one: &Excerpt| one.day.fail_ms.saturating_add(one.day.warn_ms);
    let of_hosts = view.from_hosts.histories.keys().filter_map(|peer| {
        let is_about_it = |one: &Excerpt| {
            let details = view.agent.view().details(*peer, &one.name);
            // A site names its web server, but has its own row.
            let is_of_site = view
                .ledger
                .documents()
                .check_spec(&one.name)
                .is_some_and(|it| matches!(it.probe, ProbeSpec::Site(_)));
            !service.is_site
                && !is_of_site
                && details.status.is_some()
                && details.service == service.name
        };
        let own = view.history(*peer).ok()?.iter().filter(|one| {
            service.hosts.iter().any(|host| host.check == one.name)
                || (trouble(one) > 0 && is_about_it(one))
        });
        own.max_by_key(|one| trouble(one))
    });
    of_hosts.collect()
}

/// Adds up the slots of several hosts.
fn merged<'a>(slots: impl IntoIterator<Item = &'a Slot<Times>>) -> Vec<Slot<Times>> {
    let mut all: BTreeMap<Timestamp, Times> = BTreeMap::new();
    for slot in slots {
        let sum = all.entry(slot.at).or_default();
        *sum = [*sum, slot.value].into_iter().sum();
    }
    all.into_iter().map(|(at, value)| Slot { at, value }).collect()
}

fn availability(service: &ServiceRow, histories: &[&Excerpt]) -> String {
    let mut day: Times = histories.iter().map(|one| one.day).sum();
    // A stopped service only warns, but it is not available. A plain check warns if it is slow.
    if !service.hosts.iter().any(|one| service.name == one.check.as_str()) {
        day = Times { warn_ms: 0, fail_ms: day.fail_ms.saturating_add(day.warn_ms), ..day };
    }
    // The history may not have the current outage yet.
    day.fail_ms = day.fail_ms.max(u64::from(service.is_down()));
    let (share, known, all) = (checks::percent(day), histories.len(), service.host_count());
    if known < all { format!("{share} on {known} of {all} hosts") } else { share }
}

fn row(view: &View<'_>, service: &ServiceRow, histories: &[&Excerpt], window: Window) -> Markup {
    let Some(worst) = service.hosts.first() else { return html! {} };
    let verdicts = merged(histories.iter().flat_map(|one| &one.verdicts));
    // The time is that of the worst host that has answered.
    let history = service.hosts.iter().find_map(|host| {
        let (peer, _) = find_peer(view.agent, &host.host)?;
        view.history(peer).ok()?.iter().find(|one| one.name == host.check)
    });
    let latest = history.and_then(|one| one.metrics.first()).map(|metric| &metric.latest);
    let time = latest.filter(|it| it.label == "time" && it.unit == "s" && !service.is_down());
    let serving = service.states.get("serving").filter(|count| **count < service.host_count());
    html! { tr {
        th scope="row" {
            (checks::mark(service.verdict()))
            a href={ "/checks/" (worst.check.base()) "?host=" (worst.host) } { (service.name.trim_end_matches(".service")) }
            span.sum.plain { (service.summary()) @if let Some(count) = serving { "; serving on " (count) } }
        }
        td.strip {
            @if histories.is_empty() { span.sum.plain { "no data" } }
            @else { (window.strip(&verdicts)) span.sum.plain { (availability(service, histories)) } }
        }
        td.num { @if let Some(time) = time { (with_unit(time.value * 1_000.0, "ms")) } }
    } }
}

/// The load of the hosts that have answered, and what is not watched there.
pub(super) fn surveys(view: &View<'_>) -> Markup {
    let all =
        view.from_hosts.surveys.iter().map(|(peer, one)| (view.ledger.roster().name(*peer), one));
    let mut all: Vec<_> = all.collect();
    all.sort_by(|one, other| one.0.cmp(&other.0));
    let unwatched: Vec<_> =
        all.iter().flat_map(|(host, one)| UnwatchedRow::all(host, one)).collect();
    html! {
        div id="surveys" {
            @if !all.is_empty() { table.load {
                thead { tr { th { "Host" } th { "Processor" } th { "Memory" } th { "Disk" } } }
                tbody { @for (host, survey) in &all { tr {
                    td { (host) }
                    @for share in [survey.processor, survey.memory, survey.disk] { td.share { (share.map(gauge).unwrap_or_default()) } }
                } } }
            } }
            @if !unwatched.is_empty() {
                h2 { "Not watched" }
                ul.unwatched { @for one in unwatched.iter().take(ROWS_MAX) {
                    li { b { (one.host) } ": " (one.what) @if !one.command.is_empty() { code { (one.command) } } }
                } }
            }
        }
    }
}

fn gauge(used: u32) -> Markup {
    html! {
        svg height="6" aria-hidden="true" {
            rect.rest width="100%" height="6" rx="3" {}
            rect.(if used < 90 { "good" } else { "bad" }) width=(percent(f64::from(used) / 100.0)) height="6" rx="3" {}
        }
        span { (used) "\u{a0}%" }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outage_of_one_host_stays_in_the_bar() {
        let slot = |pass_ms, fail_ms| Slot {
            at: Timestamp::default(),
            value: Times { pass_ms, fail_ms, ..Times::default() },
        };
        assert_eq!(merged(&[slot(60, 0), slot(50, 10)]), [slot(110, 10)]);
    }
}
