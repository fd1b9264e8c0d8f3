//! The board of the overview: services and sites, the load of hosts, and what no check sees.

use super::{
    checks,
    history_charts::{Window, with_unit},
    view::{ROWS_MAX, View},
    widgets::{counted, percent},
};
use maud::{Markup, html};
use node_api::views::{discovery::UnwatchedRow, find_peer, services::ServiceRow};
use protocol::history::{Excerpt, Times};

pub(super) fn services(view: &View<'_>, all: &[ServiceRow]) -> Markup {
    let histories = all.iter().take(ROWS_MAX).filter_map(|service| history_of(view, service));
    let window = Window::fitting(view.period(), view.at, histories);
    html! {
        section.board id="board" { @if !all.is_empty() {
            h2 { a href="/checks" { "Services" } }
            table {
                thead { tr { th { "Service" } th { "Last " (window.in_words()) } th.num { "Response" } } }
                tbody { @for service in all.iter().take(ROWS_MAX) { (row(view, service, window)) } }
            }
            @if all.len() > ROWS_MAX { p.soft { "And " (counted(all.len() - ROWS_MAX, "other service")) "." } }
        } }
    }
}

/// The bar and the time are those of its worst host.
fn history_of<'a>(view: &View<'a>, service: &ServiceRow) -> Option<&'a Excerpt> {
    let worst = service.hosts.first()?;
    let (peer, _) = find_peer(view.agent, &worst.host)?;
    view.history(peer).ok()?.iter().find(|one| one.name == worst.check)
}

fn row(view: &View<'_>, service: &ServiceRow, window: Window) -> Markup {
    let Some(worst) = service.hosts.first() else { return html! {} };
    let history = history_of(view, service);
    // A stopped service only warns, but it is not available. A plain check warns if it is slow.
    let availability = |day: Times| {
        let is_plain = service.name == worst.check.as_str();
        checks::percent(if is_plain {
            day
        } else {
            Times { warn_ms: 0, fail_ms: day.fail_ms.saturating_add(day.warn_ms), ..day }
        })
    };
    let latest = history.and_then(|one| one.metrics.first()).map(|metric| &metric.latest);
    let time = latest.filter(|it| it.label == "time" && it.unit == "s" && !service.is_down());
    let serving = service.states.get("serving").filter(|count| **count < service.host_count());
    html! { tr {
        th scope="row" {
            (checks::mark(service.verdict()))
            a href={ "/checks/" (worst.check.base()) "?host=" (worst.host) } { (service.name.trim_end_matches(".service")) }
            span.sum.plain { (service.summary()) @if let Some(count) = serving { "; serving on " (count) } }
        }
        td.strip { @if let Some(history) = history { (window.strip(&history.verdicts)) span.sum.plain { (availability(history.day)) } } }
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
