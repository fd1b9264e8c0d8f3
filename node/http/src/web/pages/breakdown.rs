//! The repairs of 30 days by runbook and by zone. Each choice narrows the history page, down to one host.

use super::{
    view::View,
    widgets::{duration, share},
};
use maud::{Markup, html};
use protocol::ledger::{
    incident::Incident,
    statistics::{DAYS_MAX, Tally},
};
use std::{cmp::Reverse, collections::BTreeMap};

const ROWS_MAX: usize = 12;

/// Stands for incidents without a runbook, and for hosts without a zone. No name can begin like this.
const NONE: &str = "(none)";

/// The parameter in the query, and the heading.
const LEVELS: [(&str, &str); 3] = [("runbook", "Runbook"), ("zone", "Zone"), ("host", "Host")];

fn groups<'a>(view: &View<'a>, incident: &'a Incident) -> [&'a str; 3] {
    let host = view.ledger.roster().current_or_former(incident.peer);
    let runbook = incident.plan.as_ref().map(|plan| plan.name.as_str());
    [runbook, host.map(|it| it.zone()), host.map(|it| it.info().name.as_str())]
        .map(|name| name.filter(|name| !name.is_empty()).unwrap_or(NONE))
}

/// The test for incidents that belong to the chosen runbook, zone and host.
pub(super) fn filter<'a>(view: &'a View<'a>) -> impl Fn(&&'a Incident) -> bool + Copy {
    let chosen = LEVELS.map(|(name, _)| view.query.text(name));
    move |incident| {
        chosen == [""; 3]
            || chosen
                .iter()
                .zip(groups(view, incident))
                .all(|(chosen, own)| chosen.is_empty() || *chosen == own)
    }
}

/// Names the choices, each with a link that takes it back.
pub(super) fn choices(view: &View<'_>) -> Markup {
    let chosen: Vec<_> =
        LEVELS.into_iter().filter(|(name, _)| !view.query.text(name).is_empty()).collect();
    html! {
        @if !chosen.is_empty() {
            nav.tabs aria-label="Filters" { @for (name, title) in chosen {
                a href={ "/incidents" (view.query.link_with(&[(name, ""), ("from", "")])) } aria-current="true" {
                    (title) " " (view.query.text(name)) " ✕"
                }
            } }
        }
    }
}

pub(super) fn tables<'a>(view: &'a View<'a>) -> Markup {
    let is_open = LEVELS.map(|(name, _)| view.query.text(name).is_empty());
    // A large mesh has too many hosts for the first view.
    let is_shown = [is_open[0], is_open[1], is_open[2] && !(is_open[0] && is_open[1])];
    let mut tables: [BTreeMap<&str, Tally>; 3] = Default::default();
    let recent = view.ledger.recent_incidents(view.at, DAYS_MAX).filter(filter(view));
    for incident in recent.filter(|it| !it.is_run_by_hand()) {
        for ((table, name), _) in tables
            .iter_mut()
            .zip(groups(view, incident))
            .zip(is_shown)
            .filter(|(_, is_shown)| *is_shown)
        {
            table.entry(name).or_default().count_incident(incident);
        }
    }
    html! {
        @for ((level, title), rows) in LEVELS.into_iter().zip(tables).filter(|(_, rows)| !rows.is_empty()) {
            h2 { "By " (level) }
            (table(view, (level, title), rows))
        }
        @if !is_open[2] { p { a href={ "/hosts/" (view.query.text("host")) } { "The page of " (view.query.text("host")) } } }
    }
}

fn table(view: &View<'_>, (level, title): (&str, &str), rows: BTreeMap<&str, Tally>) -> Markup {
    let mut rows = Vec::from_iter(rows);
    rows.sort_by_key(|(_, count)| Reverse(count.count));
    let shown = if view.query.text("all") == level { 20 * ROWS_MAX } else { ROWS_MAX };
    html! {
        table {
            thead { tr { th { (title) } th { "Repaired" } th.num { "Average length" } } }
            tbody { @for (name, count) in rows.iter().take(shown) { tr {
                th scope="row" { a href=(view.query.link_with(&[(level, name), ("from", ""), ("all", "")])) { (name) } }
                td.share { (share(count.helped, count.count)) }
                td.num { (count.mean().map(duration).unwrap_or_default()) }
            } } }
        }
        @if rows.len() > shown && shown == ROWS_MAX { p { a href=(view.query.link_with(&[("all", level)])) { "Show more" } } }
    }
}
