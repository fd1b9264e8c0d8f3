//! The page of a service or a site, on one of its hosts.

use super::{
    checks::mark,
    forms::form,
    incident_lists::{open_list, past_list},
    risks, service_chart,
    view::View,
    widgets::{Mark, date, sentence},
};
use crate::{error::ApiError, web::from_hosts::chosen_service};
use maud::{Markup, html};
use node_api::views::{
    service::{LinkedService, ServiceAnswers, ServiceView},
    service_names::short_name,
};
use protocol::{ledger::incident::Incident, types::service_health::ServiceHealth};

const INCIDENTS_MAX: usize = 10;

/// Without a host, the page shows the one on which the service does worst.
pub(super) fn link_to(service: &str, host: &str) -> String {
    let fields = [("name", service), ("host", host)].into_iter().filter(|it| !it.1.is_empty());
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
    format!("/services?{query}")
}

/// Gray says that nothing is known.
pub(super) fn mark_of(health: ServiceHealth) -> Mark {
    let is_known = !matches!(health, ServiceHealth::Unknown | ServiceHealth::Unproven);
    mark(is_known.then_some(health.verdict()))
}

pub(super) fn page(view: &View<'_>) -> Result<Markup, ApiError> {
    let chosen = chosen_service(view.agent, &view.query)?;
    let waiting =
        ServiceAnswers { problem: Some("asking its host…".to_owned()), ..Default::default() };
    let answers = view.from_hosts.service.as_ref().filter(|(peer, _)| *peer == chosen.peer);
    let answers = answers.map_or(&waiting, |(_, answers)| answers);
    let service = ServiceView::of(view.agent, &chosen, answers, (view.period(), view.at));
    let incidents = chosen.incidents(view.agent, &answers.description, view.at);
    let (past, open): (Vec<&Incident>, Vec<_>) =
        incidents.into_iter().partition(|it| it.state.is_over());
    let history = html! {
        div id="history" {
            @if !past.is_empty() { h2 { "Latest outages" } (past_list(view, past.into_iter().take(INCIDENTS_MAX))) }
            @if !service.changes.is_empty() {
                h2 { "Changes" }
                ol.scenario.dated { @for change in &service.changes {
                    li { span.at { (date(change.at)) } (Mark::Off) p { (change.title) } }
                } }
            }
        }
    };
    Ok(html! {
        div.two.service {
            (view.live(head(&service, &open_list(view, &open))))
            section {
                (view.live(risks::section(&service.risks, false)))
                (view.period_tabs())
                (view.live(service_chart::lanes(&service, view.period(), &answers.histories)))
                (view.live(history))
            }
            section { (view.live(about(&service))) @if !service.row.is_site { (log(&service)) } }
        }
    })
}

fn head(service: &ServiceView, incidents: &Markup) -> Markup {
    let row = &service.row;
    html! {
        header id="head" {
            p.crumb { a href="/services" { "Services" } @if !row.project.is_empty() { " · project " (row.project) } }
            h1 { (mark_of(service.health)) (service.headline()) }
            @if service.effect.is_none() { @for finding in &service.findings { p.out { (finding) } } }
            (incidents)
            @if row.host_count() > 1 {
                nav.chips aria-label="Hosts" {
                    @for one in &row.hosts {
                        a href=(link_to(&row.name, &one.host)) aria-current=[(one.host == service.host).then_some("true")] {
                            (mark_of(one.health)) (one.host) span.sr { " " (one.state) }
                        }
                    }
                    @if row.host_count() > row.hosts.len() { span.soft { "and " (row.host_count() - row.hosts.len()) " more" } }
                }
            }
            @if let Some(problem) = &service.problem { p.lead { (sentence(problem)) } }
        }
    }
}

/// Requests go from the top to the bottom.
fn picture(service: &ServiceView) -> Markup {
    let tier = |title: &str, all: &[LinkedService]| {
        html! { @if !all.is_empty() { li.chips {
            span.sr { (title) }
            @for LinkedService { name, state, health } in all {
                @if let Some(word) = state {
                    a href=(link_to(name, &service.host)) { (mark_of(*health)) (short_name(name)) span.sr { " " (word) } }
                } @else { span { (mark(None)) (short_name(name)) } }
            }
        } } }
    };
    html! {
        ol.flow {
            (tier("Sites:", &service.sites)) (tier("Used by:", &service.used_by))
            li.chips { b { (mark_of(service.health)) (short_name(&service.row.name)) } }
            (tier("Depends on:", &service.uses))
        }
    }
}

fn about(service: &ServiceView) -> Markup {
    let has_links =
        [&service.sites, &service.used_by, &service.uses].iter().any(|it| !it.is_empty());
    html! {
        div id="about" {
            @if has_links { h2 { "Dependencies" } (picture(service)) }
            h2 { "About" }
            dl.facts {
                @if !service.version.is_empty() { dt { "Version" } dd { (service.version) } }
                dt { "Host" } dd { a href={ "/hosts/" (service.host) } { (service.host) } }
                @if let Some(gaps) = &service.gaps {
                    dt { "Way back" }
                    dd {
                        @if gaps.is_empty() { "Its changes can be undone." }
                        @for gap in gaps { p { "None for " (gap) "." } }
                    }
                }
                dt { "In a terminal" } dd { code { "hearten status " (quoted(&service.row.name)) } }
            }
        }
    }
}

/// People paste the command, and another host has chosen the name.
fn quoted(name: &str) -> &str {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:/@".contains(c);
    Some(name.trim_end_matches(".service")).filter(|it| it.chars().all(is_plain)).unwrap_or("NAME")
}

/// It stays outside of the live parts, so that an update keeps the lines. Its host is that of the first view.
fn log(service: &ServiceView) -> Markup {
    let effect =
        html! { p.soft { "A log can contain private data, so your browser signs the request." } };
    let fields = [("service", service.row.name.as_str()), ("host", &service.host)];
    html! { h2 { "Log on " (service.host) } (form("log", &fields, &effect, "Show the last lines")) }
}
