//! The board of the overview: services and sites, the load of hosts, and what no check sees.

use super::{
    checks, forms,
    history_charts::{Window, with_unit},
    service::{link_to, mark_of},
    view::{ROWS_MAX, View},
    widgets::{Mark, counted, percent},
};
use maud::{Markup, html};
use node_api::views::{
    check_history::outages, discovery::UnwatchedRow, find_peer, service_names::short_name,
    services::ServiceRow,
};
use protocol::{
    document::Probe,
    explain::subject_of,
    history::{CheckHistory, Excerpt, Slot, Times},
    types::{time::Timestamp, verdict::Verdict},
};
use std::collections::BTreeMap;

pub(super) const SEARCH_HINT: &str = "Service, site, project or host";

/// The list of all services, for a mesh with more than the overview has room for.
pub(super) fn page(view: &View<'_>) -> Markup {
    let (all, more) = view.paginate(wanted(view));
    let table = html! { section.board id="board" { (table(view, &all, &all)) (more) } };
    html! { h1 { "Services" } (forms::search(view, SEARCH_HINT)) (view.live(table)) }
}

fn wanted(view: &View<'_>) -> Vec<ServiceRow> {
    let mut all = ServiceRow::all(view.agent);
    all.retain(|one| {
        let hosts = one.hosts.iter().map(|it| &it.host);
        view.is_wanted([&one.name, &one.project].into_iter().chain(hosts))
    });
    // Problems keep the order of their severity.
    all.sort_by_cached_key(|one| match Group::of(one) {
        Group::Problems => (Group::Problems, String::new()),
        group @ (Group::Sites | Group::Project(_) | Group::Own | Group::System) => {
            (group, short_name(&one.name).to_owned())
        }
    });
    all
}

/// In the order of the board.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    Problems,
    Sites,
    Project(String),
    Own,
    System,
}

impl Group {
    fn of(service: &ServiceRow) -> Self {
        match service {
            _ if service.verdict() != Some(Verdict::Pass) => Self::Problems,
            ServiceRow { is_site: true, .. } => Self::Sites,
            ServiceRow { project, .. } if !project.is_empty() => Self::Project(project.clone()),
            ServiceRow { is_system: true, .. } => Self::System,
            _ => Self::Own,
        }
    }

    fn title(&self) -> String {
        match self {
            Self::Problems => "With problems".to_owned(),
            Self::Sites => "Sites".to_owned(),
            Self::Project(name) => format!("Project {name}"),
            Self::Own => "Services".to_owned(),
            Self::System => "System".to_owned(),
        }
    }
}

/// A search also opens what is folded.
pub(super) fn services(view: &View<'_>) -> Markup {
    let (all, is_search) = (wanted(view), !view.query.text("q").is_empty());
    let (open, folded) =
        all.split_at(all.partition_point(|one| is_search || Group::of(one) != Group::System));
    let shown = &open[..open.len().min(ROWS_MAX)];
    html! {
        section.board id="board" {
            (table(view, shown, &all))
            @if open.len() > shown.len() {
                p { a href={ "/services" (view.query.link_with(&[])) } { (counted(open.len() - shown.len(), "other service")) } }
            }
            @if !folded.is_empty() { details.fresh id="system" {
                summary { (Mark::Healthy) (counted(folded.len(), "system service")) ", all healthy" }
                p.chips { @for one in folded.iter().take(ROWS_MAX) {
                    a href=(link_to(&one.name, "")) { (name_of(one, &all)) }
                } }
            } }
            @if is_search && all.is_empty() { p.soft { "No service matches your search." } }
        }
    }
}

fn table(view: &View<'_>, shown: &[ServiceRow], all: &[ServiceRow]) -> Markup {
    let rows = Vec::from_iter(shown.iter().map(|one| (one, histories_of(view, one))));
    let window = Window::fitting(view.period(), view.at, rows.iter().flat_map(|it| &it.1).copied());
    html! { @if !rows.is_empty() { table {
        @for (place, rows) in rows.chunk_by(|a, b| Group::of(a.0) == Group::of(b.0)).enumerate() {
            @let group = Group::of(rows[0].0);
            tbody.calm[!matches!(group, Group::Problems | Group::Sites)] {
                tr.group {
                    th scope="rowgroup" { h2 { (group.title()) } }
                    td { @if place == 0 { "Last " (window.in_words()) } } td.num { @if place == 0 { "Response" } }
                }
                @for (service, own) in rows { (row(view, (service, name_of(service, all)), own, window)) }
            }
        }
    } } }
}

/// One history for each host that has answered: that of the check that saw most of an outage.
fn histories_of<'a>(view: &View<'a>, service: &ServiceRow) -> Vec<&'a Excerpt> {
    let trouble = |one: &Excerpt| one.day.fail_ms.saturating_add(one.day.warn_ms);
    let of_hosts = view.from_hosts.histories.keys().filter_map(|peer| {
        let is_about_it = |one: &Excerpt| {
            let details = view.agent.view().details(*peer, &one.name);
            let probe = view.ledger.documents().check(&one.name.base()).map(|it| &it.probe);
            // A site names its web server, but has its own row. `work` only has a state while it fails.
            let has_state = details.status.is_some() || matches!(probe, Some(Probe::Work(_)));
            !service.is_site
                && !matches!(probe, Some(Probe::Site(_)))
                && has_state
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
    // The history may not have the current outage yet.
    day.fail_ms = day.fail_ms.max(u64::from(service.is_down()));
    let (share, known, all) = (checks::percent(day), histories.len(), service.host_count());
    let silent: usize =
        ["unknown", "unreachable"].iter().filter_map(|it| service.states.get(*it)).sum();
    match silent {
        _ if known >= all => share,
        // A figure of the other hosts would hide the outage.
        1.. => format!("no data from {silent} of {all} hosts"),
        0 => format!("{share} on {known} of {all} hosts"),
    }
}

/// A host that is down can't send its history, but its incidents say when it was unreachable.
fn missing_outages(view: &View<'_>, service: &ServiceRow, window: Window) -> Vec<Slot<Times>> {
    let of_hosts = service.hosts.iter().filter_map(|host| {
        let (peer, _) = find_peer(view.agent, &host.host).filter(|(peer, _)| !view.is_up(*peer))?;
        let mut history = CheckHistory::new(host.check.clone());
        for (from, until) in outages(view.ledger, peer, view.at) {
            history.add_verdict(Verdict::Fail, from, until);
        }
        Some(history.excerpt(window.period, view.at, &[], false).verdicts)
    });
    of_hosts.flatten().collect()
}

/// A site keeps its scheme if it also has a row with the other one.
fn name_of<'a>(service: &'a ServiceRow, all: &'a [ServiceRow]) -> &'a str {
    let site = |one: &'a ServiceRow| {
        one.hosts.first().filter(|_| one.is_site).map(|it| subject_of(&it.check))
    };
    match site(service) {
        Some(name) if all.iter().filter(|one| site(one) == Some(name)).count() == 1 => name,
        Some(_) | None => service.name.trim_end_matches(".service"),
    }
}

fn row(
    view: &View<'_>,
    (service, name): (&ServiceRow, &str),
    histories: &[&Excerpt],
    window: Window,
) -> Markup {
    let missing = missing_outages(view, service, window);
    let verdicts = merged(histories.iter().flat_map(|one| &one.verdicts).chain(&missing));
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
            (mark_of(service.hosts.first().map(|it| it.health).unwrap_or_default()))
            a href=(link_to(&service.name, "")) title=(service.name) { (name) }
            span.sum.plain { (service.summary()) @if let Some(count) = serving { "; serving on " (count) } }
        }
        td.strip {
            @if !verdicts.is_empty() { (window.strip(&verdicts)) }
            span.sum.plain { @if histories.is_empty() { "no data" } @else { (availability(service, histories)) } }
        }
        td.num { @if let Some(time) = time { (with_unit(time.value * 1_000.0, "ms")) } }
    } }
}

/// The load of the hosts that have answered, and what is not watched there.
pub(super) fn surveys(view: &View<'_>, is_overview: bool) -> Markup {
    let all =
        view.from_hosts.surveys.iter().map(|(peer, one)| (view.ledger.roster().name(*peer), one));
    let mut all: Vec<_> = all.collect();
    all.sort_by(|one, other| one.0.cmp(&other.0));
    let mut unwatched = BTreeMap::<_, Vec<String>>::new();
    for one in all.iter().flat_map(|(host, one)| UnwatchedRow::all(host, one)) {
        unwatched.entry((one.what, one.command)).or_default().push(one.host);
    }
    html! {
        div id="surveys" {
            @if !all.is_empty() { table.load {
                thead { tr { th { "Host" } th { "Processor" } th { "Memory" } th { "Disk" } } }
                tbody { @for (host, survey) in &all { tr {
                    td { (host) }
                    @for share in [survey.processor, survey.memory, survey.disk] { td.share { (share.map(gauge).unwrap_or_default()) } }
                } } }
            } }
            @if !unwatched.is_empty() { details.fresh.fold id="unwatched" open[!is_overview] {
                summary { (counted(unwatched.len(), "thing")) " not watched" }
                ul.unwatched { @for ((what, command), hosts) in unwatched.iter().take(ROWS_MAX) {
                    li { b { (hosts.join(", ")) } ": " (what) @if !command.is_empty() { code { (command) } } }
                } }
            } }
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
    use crate::web::from_hosts::FromHosts;
    use axum::http::Uri;
    use node_api::views::test_fixtures::{Sample, at, name, now};
    use serde_json::{Value, json};

    /// Its worst state is on web-2.
    fn shop(state: &str, verdict: &str, states: Value) -> ServiceRow {
        let worst = json!({ "host": "web-2", "check": "web", "state": state, "verdict": verdict, "since": at(0) });
        let row = json!({ "name": "shop", "is_site": false, "states": states, "hosts": [worst] });
        serde_json::from_value(row).unwrap()
    }

    fn history(pass_ms: u64, fail_ms: u64) -> Excerpt {
        let day = Times { pass_ms, fail_ms, ..Times::default() };
        Excerpt {
            name: name("web"),
            day,
            week: day,
            month: day,
            verdicts: Vec::new(),
            metrics: Vec::new(),
        }
    }

    #[test]
    fn figure_adds_up_the_hosts_that_have_answered() {
        let shop = shop("serving", "pass", json!({ "serving": 2 }));
        assert_eq!(availability(&shop, &[&history(100, 0), &history(50, 50)]), "75.00\u{a0}%");
        assert_eq!(availability(&shop, &[&history(50, 50)]), "50.00\u{a0}% on 1 of 2 hosts");
    }

    #[test]
    fn figure_is_never_perfect_during_an_outage() {
        let crashed = shop("crashed", "fail", json!({ "crashed": 1 }));
        assert_eq!(availability(&crashed, &[&history(60_000, 0)]), "99.99\u{a0}%");
        let silent = shop("unknown", "unknown", json!({ "serving": 1, "unknown": 1 }));
        assert_eq!(availability(&silent, &[&history(100, 0)]), "no data from 1 of 2 hosts");
    }

    #[test]
    fn unreachable_host_is_red_in_the_bar() {
        let (mut sample, from_hosts) = (Sample::with_silence(), FromHosts::default());
        sample.hear(3, false);
        let view = View::new(&sample.agent, now(90), &Uri::from_static("/"), &from_hosts);
        let silent = shop("unknown", "unknown", json!({ "unknown": 1 }));
        let html = row(
            &view,
            (&silent, name_of(&silent, std::slice::from_ref(&silent))),
            &[],
            view.window(),
        )
        .into_string();
        assert!(html.contains("class=\"fail\""), "{html}");
    }

    #[test]
    fn outage_of_one_host_stays_in_the_bar() {
        let slot = |pass_ms, fail_ms| Slot {
            at: Timestamp::default(),
            value: Times { pass_ms, fail_ms, ..Times::default() },
        };
        assert_eq!(merged(&[slot(60, 0), slot(50, 10)]), [slot(110, 10)]);
    }
}
