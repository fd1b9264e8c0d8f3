//! Incidents in a few words, and lists of them.

use super::{
    view::{ROWS_MAX, View},
    widgets::{Mark, date, duration, phrase, sentence},
};
use maud::{Markup, html};
use node_api::views::IncidentRow;
use protocol::{
    ledger::incident::{Fact, Incident},
    story::Brief,
    types::incident_state::IncidentState,
};

pub(super) fn mark_of(incident: &Incident) -> Mark {
    let needs_person = incident.state == IncidentState::HandedOver
        || incident.stuck().is_some()
        || incident.trigger.is_storm();
    match incident.state {
        IncidentState::Resolved => Mark::Good,
        IncidentState::Closed => Mark::Off,
        _ if incident.open_request().is_some() => Mark::NeedsAction,
        _ if needs_person && incident.is_acknowledged() => Mark::Acknowledged,
        _ if needs_person => Mark::NeedsAction,
        IncidentState::Waiting => Mark::OnHold,
        IncidentState::Open
        | IncidentState::Acting
        | IncidentState::Verifying
        | IncidentState::HandedOver => Mark::Running,
    }
}

pub(super) fn problem(view: &View<'_>, incident: &Incident) -> Brief {
    view.agent.context().brief_of(incident, view.at)
}

/// What happens to an incident now, or how it ended.
pub(super) fn progress(view: &View<'_>, incident: &Incident) -> Markup {
    let row = IncidentRow::of(view.agent, incident, view.at);
    let last = row.attempts.last().map_or("", |attempt| &attempt.step);
    let next = row.next.as_ref().map_or("", |next| &next.step);
    let mut lines =
        incident.timeline.iter().rev().take_while(|it| !matches!(it.fact, Fact::Assigned(_)));
    let denier =
        lines.find_map(|it| if let Fact::Denied(_, by, _) = &it.fact { Some(by) } else { None });
    html! {
        @match mark_of(incident) {
            Mark::Good => (sentence(&problem(view, incident).cure.unwrap_or_default())),
            Mark::Off => "Closed by an operator",
            Mark::Acknowledged => { "Acknowledged by " (row.acknowledged_by.unwrap_or_default()) }
            Mark::NeedsAction if incident.open_request().is_some() => { "Approve “" (next) "”?" }
            Mark::NeedsAction if denier.is_some() => { "Denied by " (denier.map_or("", String::as_str)) "; needs a person" }
            Mark::NeedsAction if incident.has_notified() => "On-call notified, no response yet",
            Mark::NeedsAction => "Needs a person, but no one was notified",
            Mark::OnHold => {
                "On hold"
                @if let Some(until) = row.waiting.and_then(|it| it.until) { " until " (date(until)) }
            }
            _ if incident.in_flight().is_some() => { "Running “" (last) "”" }
            _ if last.is_empty() => "Starting",
            _ => { "Checking whether “" (last) "” helped" }
        }
    }
}

/// One line of the list of current problems.
pub(super) fn row(mark: Mark, link: &str, who: &str, [state, age, why]: [Markup; 3]) -> Markup {
    html! {
        li.(mark.class()) {
            a href=(link) {
                (mark) span { strong { (who) } " " span.ask { (state) } }
                span.age { (age) } span.why { (why) }
            }
        }
    }
}

pub(super) fn open_list(view: &View<'_>, incidents: &[&Incident]) -> Markup {
    html! {
        @if !incidents.is_empty() {
            ol.rows {
                @for incident in incidents.iter().take(ROWS_MAX) {
                    @let Brief { who, what, cause, .. } = problem(view, incident);
                    @let why = html! { (cause) b { (progress(view, incident)) } };
                    @let texts = [phrase(&what), view.age(incident.opened_at), why];
                    (row(mark_of(incident), &format!("/incidents/{}", incident.id), &who, texts))
                }
            }
        }
        @if incidents.len() > ROWS_MAX {
            p { a href="/incidents" { (incidents.len() - ROWS_MAX) " more" } }
        }
    }
}

pub(super) fn past_list<'a>(
    view: &View<'_>,
    incidents: impl IntoIterator<Item = &'a Incident>,
) -> Markup {
    html! { ol.fixed { @for incident in incidents { (past_row(view, incident)) } } }
}

pub(super) fn past_row(view: &View<'_>, incident: &Incident) -> Markup {
    let Brief { what, cause, .. } = problem(view, incident);
    html! {
        li {
            a href={ "/incidents/" (incident.id) } {
                (date(incident.opened_at))
                strong { (view.ledger.roster().name(incident.peer)) }
                span { (phrase(&what)) }
                em { (progress(view, incident)) @if !cause.is_empty() { ". " (cause) } }
                @if let Some(end) = incident.closed_at {
                    b { (duration(end.since(incident.opened_at))) }
                }
            }
        }
    }
}
