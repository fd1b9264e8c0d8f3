//! The result of the latest `hearten drill`.

use super::{
    view::View,
    widgets::{Mark, counted, sentence, share},
};
use maud::{Markup, html};
use protocol::drill_report::{DrillReport, Surprise};

pub(super) fn page(view: &View<'_>) -> Markup {
    let content = match &view.from_hosts.drill {
        Some(Ok(report)) => result(view, report),
        Some(Err(failure)) => {
            html! { h1 { "The latest drill is lost" } p.lead { (sentence(&failure.message)) "." } }
        }
        None => html! {
            h1 { "No drill yet" }
            p.lead { "A drill tries faults on a copy of this mesh, and executes nothing. Start one with " code { "hearten drill" } "." }
        },
    };
    view.live(html! { div id="drill" { p.crumb { a href="/runbooks" { "Runbooks" } } (content) } })
}

fn result(view: &View<'_>, report: &DrillReport) -> Markup {
    let (revision, whole) =
        (view.ledger.documents().revision(), u32::try_from(report.faults).unwrap_or(u32::MAX));
    let rows = [
        ("Repaired", report.repaired),
        ("Notify a person", report.notified),
        ("End in a surprise", report.surprising),
    ];
    let counts = [(report.surprises.len(), "surprise"), (report.warnings.len(), "warning")];
    let counts = counts.into_iter().filter(|it| it.0 > 0).map(|(count, what)| counted(count, what));
    let found = Vec::from_iter(counts).join(" and ");
    html! {
        div.two {
            header {
                h1 { "The drill found " (if found.is_empty() { "no surprise" } else { &found }) }
                p.lead {
                    (counted(report.faults, "fault")) " on " (counted(report.hosts, "host")) ", " (view.age(report.at)) " ago. "
                    @if report.revision != Some(revision) { "The documents have changed since: run " code { "hearten drill" } " again." }
                }
            }
            section {
                @for surprise in &report.surprises { (one(surprise)) }
                @for it in &report.warnings {
                    h2 { (if it.is_mistake() { Mark::NeedsAction } else { Mark::Unreported }) " Warning" }
                    p { (sentence(&it.effect)) "." }
                    (remedy(&it.remedy))
                }
            }
            aside {
                h2 { "How the faults end" }
                table { tbody { @for (title, count) in rows { tr {
                    th scope="row" { (title) } td.share { (share(u32::try_from(count).unwrap_or(whole), whole)) }
                } } } }
                @if !report.skipped.is_empty() { h2 { "Not tried" } @for line in &report.skipped { p.soft { (sentence(line)) "." } } }
            }
        }
    }
}

fn remedy(text: &str) -> Markup {
    html! { p { b { "Remedy: " } @if text.starts_with("hearten ") { code { (text) } } @else { (sentence(text)) "." } } }
}

fn one(surprise: &Surprise) -> Markup {
    html! {
        h2 { (Mark::NeedsAction) " " (surprise.fault) }
        p { (sentence(&surprise.effect)) "." }
        (remedy(&surprise.remedy))
        @if !surprise.other_checks.is_empty() { p.soft { "Also for " (surprise.other_checks.join(", ")) "." } }
        details { summary { "A test that reproduces it" } pre { (surprise.test) } }
    }
}
