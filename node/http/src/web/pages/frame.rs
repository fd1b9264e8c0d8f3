//! What surrounds every page: the navigation, the number of incidents that need action, and banners.

use super::{
    forms::form,
    incident_lists::mark_of,
    view::View,
    widgets::{Mark, clock, date, sentence},
};
use crate::{error::ApiError, web::resource::Resource};
use axum::http::StatusCode;
use maud::{DOCTYPE, Markup, Render, html};
use node_api::{
    concern::Level,
    views::{PeerState, Role, full_status::PauseRow},
};
use protocol::types::text_order::in_order;

const SECTIONS: [(&str, &str); 6] = [
    ("", "Overview"),
    ("hosts", "Hosts"),
    ("checks", "Checks"),
    ("runbooks", "Runbooks"),
    ("jobs", "Jobs"),
    ("incidents", "History"),
];

fn icon(is_urgent: bool) -> String {
    let shape = if is_urgent {
        "fill='%23c43b10' d='M8 0l8 8-8 8-8-8z'"
    } else {
        "fill='%2386b3a8' d='M2 2h12v12H2z'"
    };
    format!(
        "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'%3E%3Cpath {shape}/%3E%3C/svg%3E"
    )
}

fn document(title: &str, icon: &str, body: &Markup, parts: Vec<String>) -> Resource {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) }
                link rel="icon" href=(icon);
                link rel="stylesheet" href="/style.css";
                script type="module" src="/live.js" {}
                script type="module" src="/sign.js" {}
            }
            body { (body) }
        }
    };
    // Escaping for HTML leaves control characters, which a terminal would obey.
    let shown =
        |html: &str| in_order(&protocol::types::text::printable(&html.replace("\r\n", "\n")));
    Resource::new(
        "text/html; charset=utf-8",
        shown(&page.0),
        parts.iter().map(|part| shown(part)).collect(),
    )
}

pub(super) fn page(view: View<'_>, section: &str, title: &str, main: &Markup) -> Resource {
    let status = &view.status;
    let urgent =
        view.ledger.open_incidents().filter(|one| mark_of(one) == Mark::NeedsAction).count();
    let (mark, count, state) = match urgent {
        _ if !status.quorum => (Mark::NeedsAction, "(!) ".to_owned(), "No quorum".to_owned()),
        0 => {
            let (mark, words) = super::overview::calm_state(&view);
            (mark, String::new(), words)
        }
        1 => (Mark::NeedsAction, "(1) ".to_owned(), "1 needs action".to_owned()),
        _ => (Mark::NeedsAction, format!("({urgent}) "), format!("{urgent} need action")),
    };
    let (title, icon) = (format!("{count}{title} · {}", status.mesh), icon(mark != Mark::Good));
    let state = view.live(html! {
        a.state.(mark.class()) id="state" href="/" data-title=(title) data-icon=(icon) {
            (mark) (state)
        }
    });
    let body = html! {
        a.skip href="#main" { "Skip to content" }
        header.top {
            a.brand href="/" { "Hearten " span { (status.mesh) } }
            div role="status" { (state) }
            nav aria-label="Pages" {
                @for (path, name) in SECTIONS {
                    a href={ "/" (path) } aria-current=[(path == section).then_some("page")] { (name) }
                }
            }
        }
        main id="main" { (view.live(banners(&view))) (main) }
        footer.foot {
            p {
                "Served by " (status.own) ". Times in " span data-zone { "UTC" } ". "
                span data-link { "As of " (clock(view.at)) ". " a href="" { "Reload" } }
            }
        }
    };
    document(&title, &icon, &body, view.parts.into_inner())
}

/// An error page. It shows nothing of the mesh, because the reader may have no token.
/// A page that says nothing about the mesh.
pub(super) fn plain(status: StatusCode, title: &str, main: &Markup) -> Resource {
    let body = html! { header.top { a.brand href="/" { "Hearten" } } main { (main) } };
    let mut page = document(title, &icon(false), &body, Vec::new());
    page.status = status;
    page
}

pub(in crate::web) fn error(error: &ApiError) -> Resource {
    let title = error.status.canonical_reason().unwrap_or("Error");
    let main = html! {
        h1 { (title) }
        p.lead { (sentence(&error.message)) "." }
        p.lead { a href="/" { "Go to the overview" } }
    };
    plain(error.status, title, &main)
}

fn banner(mark: Mark, title: impl Render, text: &Markup, action: Option<Markup>) -> Markup {
    html! {
        div.notice.(mark.class()) {
            (mark) p { strong { (title) } br; (text) } (action.unwrap_or_default())
        }
    }
}

/// A fault on many hosts must not push the page out of sight.
const CONCERNS_MAX: usize = 4;

fn banners(view: &View<'_>) -> Markup {
    let status = &view.status;
    // One command ends the freeze and releases the brake.
    let both = (status.frozen.is_some() && status.brake.is_some())
        .then_some("End the freeze and the storm brake");
    let unfreeze = |button| Some(form("unfreeze", &[], &html! {}, both.unwrap_or(button)));
    let voters = status.hosts.iter().filter(|host| matches!(host.role, Role::Voter | Role::Leader));
    let missing: Vec<&str> =
        voters.filter(|host| host.state != PeerState::Up).map(|host| host.name.as_str()).collect();
    let unnotified = status.notifier_problem.as_ref().filter(|_| status.revision > 0);
    let mut concerns = status.concerns();
    let more = concerns.drain(CONCERNS_MAX.min(concerns.len())..).count();
    html! {
        div id="notices" {
            @if !status.quorum {
                (banner(Mark::NeedsAction, "The mesh has no quorum", &html! {
                    "Most repairs have stopped, and incidents may be out of date. Checks continue. "
                    @if !missing.is_empty() { "Start or reconnect " (missing.join(", ")) "." }
                }, None))
            }
            @if let Some(frozen) = &status.frozen {
                @let text = html! { "Since " (date(frozen.since)) ": " (frozen.reason) };
                (banner(Mark::OnHold, "Repairs are frozen", &text, unfreeze("End the freeze")))
            }
            @if let Some(brake) = &status.brake {
                (banner(Mark::OnHold, "The storm brake is on", &html! {
                    (brake.silent) " hosts are silent at once, so the network may be the cause. "
                    "Neighbors do not act on them before " (clock(brake.until)) "."
                }, unfreeze("Let neighbors act now")))
            }
            @for window in &status.maintenances {
                @let end = form("end-maintenance", &[("name", &window.name)], &html! {}, "End it now");
                (banner(Mark::OnHold, format!("Maintenance on {}", window.covers), &html! {
                    "Until " (date(window.until.unwrap_or(view.at))) ": " (window.reason)
                }, (window.from != "document").then_some(end)))
            }
            @for pause in PauseRow::all(view.agent, view.now) {
                @let end = form("unpause", &[("host", &pause.host)], &html! {}, "End the pause");
                (banner(Mark::OnHold, format!("Repairs of {} are paused", pause.host), &html! {
                    "Until " (date(pause.until)) ": " (pause.reason)
                }, pause.is_ordered().then_some(end)))
            }
            @for it in concerns {
                @let mark = if it.level == Level::Problem { Mark::NeedsAction } else { Mark::Unreported };
                (banner(mark, sentence(&it.summary), &sentence(&it.detail), None))
            }
            @if more > 0 {
                (banner(Mark::Unreported, format!("And {more} more"), &sentence("`hearten status` lists all"), None))
            }
            @if let Some(text) = unnotified {
                (banner(Mark::NeedsAction, "No one can be notified", &sentence(text), None))
            }
        }
    }
}
