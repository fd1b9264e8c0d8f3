//! The overview. Its heading says whether a person has to act.

use super::{
    board, forms,
    hosts::{MarkedHost, marked_hosts},
    incident_lists::{mark_of, open_list, past_row, row},
    risks,
    view::{ROWS_MAX, View},
    widgets::{Mark, counted, date, day_strip, legend, sentence},
};
use maud::{Markup, html};
use node_api::views::{Health, PeerRow, PeerState, risks::RiskRow};
use protocol::{
    agent::leader::outages::leading_incident,
    explain::why_not::Reason,
    ledger::incident::Incident,
    types::{
        id::{Name, PeerId},
        service_health::ServiceHealth,
    },
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// In a larger mesh, healthy hosts are small squares without names.
const SMALL_MESH: usize = 60;

/// How many hosts of a zone keep their names in a large mesh.
const NAMED_MAX: usize = 12;

/// So many fill the screen of a phone.
const PAST_ROWS_MAX: usize = 8;
const DAY: Duration = Duration::from_hours(24);

pub(super) fn page(view: &View<'_>) -> Markup {
    let hosts = marked_hosts(view);
    html! {
        div.over.large[hosts.len() > SMALL_MESH] {
            div {
                (view.live(problems(view, &hosts)))
                (view.live(risks::section(&RiskRow::all(view.agent), true)))
                (forms::search(view, board::SEARCH_HINT))
                (view.live(board::services(view)))
            }
            section.hosts {
                h2 { a href="/hosts" { "Hosts" } }
                (view.live(map(view, &hosts)))
                (view.live(board::surveys(view, true)))
                div.stop { (forms::freeze()) (forms::maintenance("")) }
            }
            (view.live(last_day(view)))
        }
    }
}

fn problems(view: &View<'_>, hosts: &[MarkedHost<'_>]) -> Markup {
    // The incident of a storm stands for all silent hosts.
    let is_storm = view.status.brake.as_ref().is_some_and(|brake| brake.incident.is_some());
    let open = view
        .ledger
        .open_incidents()
        .filter(|one| !(is_storm && one.trigger.is_silence() && mark_of(one) == Mark::OnHold))
        .filter(|one| leading_incident(view.agent.context(), one).is_none());
    let (urgent, others): (Vec<&Incident>, Vec<_>) =
        open.partition(|one| mark_of(one) == Mark::NeedsAction);
    let healthy = hosts.iter().filter(|host| host.mark == Mark::Healthy).count();
    let unreported = unreported(view);
    html! {
        section.now id="now" {
            h1 {
                @match urgent.len() {
                    _ if !view.status.quorum => { (Mark::NeedsAction) "Repairs have stopped" }
                    0 => { @let (mark, words) = calm_state(view); (mark) (words) }
                    1 => { (Mark::NeedsAction) "1 incident needs action" }
                    count => { (Mark::NeedsAction) (count) " incidents need action" }
                }
            }
            p.lead { (healthy) " of " (counted(hosts.len(), "host")) " healthy." }
            (open_list(view, &urgent))
            @if !others.is_empty() { h2 { "In progress" } (open_list(view, &others)) }
            @if !unreported.is_empty() {
                h2 { "Without an incident" }
                ol.rows { @for row in unreported { (row) } }
            }
        }
    }
}

/// The state of a mesh in which no incident needs a person. It is green only if nothing is broken.
pub(super) fn calm_state(view: &View<'_>) -> (Mark, String) {
    let count = |mark| view.ledger.open_incidents().filter(|one| mark_of(one) == mark).count();
    let marks = [
        (Mark::OnHold, "on hold"),
        (Mark::Acknowledged, "acknowledged"),
        (Mark::Running, "in progress"),
    ];
    if let Some((mark, words)) = marks.into_iter().find(|(mark, _)| count(*mark) > 0) {
        return (mark, format!("{} {words}", counted(count(mark), "incident")));
    }
    let is_broken = |host: &&PeerRow| {
        matches!(host.state, PeerState::AgentDown | PeerState::Unreachable | PeerState::Suspect)
            || (host.state == PeerState::Up && host.health == Health::Failing)
    };
    let broken = view.status.hosts.iter().filter(is_broken).count();
    let words = match worst_health(view) {
        _ if broken > 0 => {
            return (Mark::Unreported, format!("{} not healthy", counted(broken, "host")));
        }
        Some(ServiceHealth::Down | ServiceHealth::Unreachable) => "A service doesn't work",
        Some(ServiceHealth::Stopped) => "A service is stopped",
        Some(ServiceHealth::Confirming) => "Confirming a failure",
        _ if !view.agent.context().weaknesses(view.at).is_empty() => {
            "All hosts work, with less protection"
        }
        _ => return (Mark::Good, "No action needed".to_owned()),
    };
    (Mark::Unreported, words.to_owned())
}

/// The checks of running hosts that don't pass, or whose failure is being confirmed.
fn ailing_checks<'a>(view: &'a View<'_>) -> impl Iterator<Item = (PeerId, &'a Name)> {
    let failing = view.agent.view().failing_peers();
    let failing = failing.filter(|(peer, ..)| view.ledger.roster().is_running(*peer));
    let failing =
        failing.flat_map(|(peer, _, checks)| checks.iter().map(move |check| (peer, check)));
    failing.chain(view.agent.view().confirming().filter(|(peer, _)| view.is_up(*peer)))
}

fn worst_health(view: &View<'_>) -> Option<ServiceHealth> {
    ailing_checks(view)
        .filter_map(|(peer, check)| view.agent.context().health_of(peer, check))
        .max()
}

/// The checks that do not pass and have no open incident, with the reason.
fn unreported(view: &View<'_>) -> Vec<Markup> {
    let covered: BTreeSet<_> =
        view.ledger.open_incidents().flat_map(|one| one.trigger.checks(one.peer)).collect();
    let checks = BTreeSet::from_iter(ailing_checks(view)).into_iter();
    let rows = checks.filter(|one| !covered.contains(one)).filter_map(|(peer, check)| {
        let (state, host) =
            (view.agent.view().check(peer, check)?, view.ledger.roster().name(peer));
        if state.muted_by.is_some() && view.agent.view().details(peer, check).is_stopped() {
            return None;
        }
        let why = view.agent.why_not(view.now, check, peer);
        if why.reason == Reason::OpenIncident
            && view.agent.view().details(peer, check).outage.is_some()
        {
            return None;
        }
        let (why, is_confirming) = (sentence(&why.text), view.agent.view().details(peer, check).is_confirming);
        let texts = [
            html! { (view.subject(peer, check)) ": " (if is_confirming { "confirming" } else { state.verdict.as_str() }) },
            view.age(state.since),
            why,
        ];
        Some(row(Mark::Unreported, &format!("/hosts/{host}"), &host, texts))
    });
    rows.take(ROWS_MAX).collect()
}

fn map(view: &View<'_>, hosts: &[MarkedHost<'_>]) -> Markup {
    let is_search = !view.query.text("q").is_empty();
    let hosts =
        Vec::from_iter(hosts.iter().filter(|it| !is_search || view.is_wanted([&it.row.name])));
    let is_small = hosts.len() <= SMALL_MESH;
    let mut zones: BTreeMap<&str, Vec<&MarkedHost<'_>>> = BTreeMap::new();
    for host in hosts {
        zones.entry(&host.row.zone).or_default().push(host);
    }
    let has_zones = zones.keys().any(|zone| !zone.is_empty());
    html! {
        div.map id="map" {
            @for (zone, hosts) in zones {
                @let unhealthy = hosts.iter().filter(|host| host.mark != Mark::Healthy).count();
                @let named = if is_small { hosts.len() } else { unhealthy.min(NAMED_MAX) };
                section {
                    @if has_zones { h3 {
                        @if zone.is_empty() { "No zone " } @else { "Zone " (zone) " " }
                        span { (hosts.len() - unhealthy) " of " (hosts.len()) " healthy" }
                    } }
                    div {
                        @for host in &hosts[..named] {
                            a.(host.mark.class()) href={ "/hosts/" (host.row.name) } {
                                (host.mark) (host.row.name) span.sr { " " (host.state) }
                            }
                        }
                        span.cells aria-hidden="true" {
                            @for host in &hosts[named..] {
                                a.(host.mark.class()) href={ "/hosts/" (host.row.name) }
                                    title=(host.row.name) tabindex="-1" {}
                            }
                        }
                    }
                }
            }
        }
    }
}

/// The outages that are over, with the changes and crashes among them. Outages get the room first.
fn past_rows<'a>(view: &View<'_>, incidents: impl Iterator<Item = &'a Incident>) -> Markup {
    let over =
        incidents.filter(|it| it.state.is_over()).map(|it| (it.opened_at, past_row(view, it)));
    let surveys = view.from_hosts.surveys.iter();
    let events = surveys.flat_map(|(peer, it)| it.changes.iter().map(move |event| (*peer, event)));
    let mut events = Vec::from_iter(events.filter(|(_, it)| view.at.since(it.at) < DAY));
    events.sort_by_key(|(_, it)| Reverse(it.at));
    let events = events.into_iter().map(|(peer, it)| {
        let host = view.ledger.roster().name(peer);
        (it.at, html! { li { a href={ "/hosts/" (host) } { (date(it.at)) strong { (host) } span { (it.title) } } } })
    });
    let mut rows = Vec::from_iter(over.chain(events).take(PAST_ROWS_MAX));
    rows.sort_by_key(|(at, _)| Reverse(*at));
    html! { @if !rows.is_empty() { ol.fixed { @for (_, row) in rows { (row) } } } }
}

fn last_day(view: &View<'_>) -> Markup {
    let incidents = || view.ledger.recent_incidents(view.at, 1).filter(|it| !it.is_run_by_hand());
    let repaired: Vec<&Incident> = incidents().filter(|one| one.was_repaired()).collect();
    let unnoticed = repaired.iter().filter(|one| !one.has_notified()).count();
    html! {
        section.past id="past" {
            h2 { "Last 24 hours" }
            @if incidents().next().is_none() { p.soft { "There were no incidents." } } @else {
                p {
                    @let all = counted(incidents().count(), "incident");
                    strong { "Hearten repaired " (repaired.len()) " of " (all) "." }
                    " This avoided " (counted(unnoticed, "notification")) "."
                }
                (legend())
                (day_strip(view.at, incidents()))
                p.axis.soft { span { "24 hours ago" } span { "now" } }
            }
            (past_rows(view, incidents()))
            p { a href="/incidents" { "All incidents" } }
        }
    }
}
