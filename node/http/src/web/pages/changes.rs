//! The timeline of changes, with the incidents that have opened among them.

use super::{
    incident_lists::{mark_of, problem},
    view::View,
    widgets::{Mark, date},
};
use maud::{Markup, html};
use node_changes::loads_text;
use std::cmp::Reverse;

const ENTRIES_MAX: usize = 16;

/// Shows one host, newest first.
pub(super) fn timeline(view: &View<'_>) -> Markup {
    let surveys = &view.from_hosts.surveys;
    let events = surveys.values().flat_map(|it| &it.changes);
    let mut entries = Vec::from_iter(events.map(|one| {
        let loads = loads_text(one.at, &one.loads);
        let text = html! { p { (one.title) } @if !loads.is_empty() { p.soft { (loads) } } };
        (one.at, Mark::Off, text)
    }));
    let oldest = entries.iter().map(|(at, ..)| *at).min();
    let incidents = view.ledger.incidents().values().rev().take(4 * ENTRIES_MAX);
    let later = incidents
        .filter(|it| surveys.contains_key(&it.peer) && oldest.is_some_and(|at| at <= it.opened_at));
    entries.extend(later.filter(|it| it.trigger.check().is_some()).map(|it| {
        let link = html! { p { a href={ "/incidents/" (it.id) } { (problem(view, it).what) } } };
        (it.opened_at, mark_of(it), link)
    }));
    entries.sort_by_key(|(at, ..)| Reverse(*at));
    html! {
        div id="changes" { @if let Some((latest, ..)) = entries.first() { details.fresh.fold id="timeline" open {
            summary { "Changes and crashes, the latest at " (date(*latest)) }
            ol.scenario.dated { @for (at, mark, text) in entries.iter().take(ENTRIES_MAX) {
                li { span.at { (date(*at)) } (mark) div { (text) } }
            } }
        } } }
    }
}
