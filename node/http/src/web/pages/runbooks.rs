//! The list of runbooks, and the page of one runbook with its steps, a dry run and its source.

use super::{
    forms::{form, search, with_reason},
    view::View,
    widgets::{Mark, counted, date, sentence, share},
};
use crate::{error::ApiError, web::resource::not_found};
use maud::{Markup, html};
use node_api::views::{self, RunbookRow, find_peer};
use protocol::ledger::track_record::TrackRecord;
use protocol::{
    document::{By, Runbook, Step},
    explain::dry_run::planned,
    ledger::statistics::{DAYS_MAX, Grouping},
    types::document_key::{DocumentKey, DocumentKind},
};

pub(super) fn list(view: &View<'_>) -> Markup {
    let tallies = view.ledger.statistics(Grouping::Runbook, view.at, DAYS_MAX);
    let documents = view.ledger.documents();
    let mut all: Vec<_> = documents.runbooks().collect();
    let unused = view.hide_unused(&mut all, |runbook| {
        let check = runbook.on.check().and_then(|check| documents.check(check));
        let has_hosts = view.ledger.roster().selected(&runbook.selector).next().is_some();
        tallies.contains_key(runbook.name.as_str())
            || (has_hosts && check.is_none_or(|check| super::checks::is_used(view, check)))
    });
    let count = all.len();
    let (runbooks, more) =
        view.paginate(all.into_iter().filter(|one| view.is_wanted([one.name.as_str()])));
    let table = view.live(html! {
        section id="runbooks" {
            table {
                thead { tr {
                    th { "Runbook" } th { "Repaired in 30 days" }
                    th.num.wide { "Notified on-call" } th.num.wide { "Last incident" }
                } }
                tbody { @for runbook in runbooks { tr {
                    @let row = RunbookRow::of(view.agent, runbook);
                    @let tally = tallies.get(row.name.as_str()).copied().unwrap_or_default();
                    th scope="row" {
                        a href={ "/runbooks/" (row.name) } { (row.name) }
                        span.sum.plain { "On " (row.on) ": " (row.steps.join(", ")) }
                    }
                    td.share { (share(tally.helped, tally.count)) }
                    td.num.wide { (tally.notified) }
                    td.num.wide { @if tally.count > 0 { (date(tally.last)) } @else { "none" } }
                } } }
            }
            (more) (unused)
        }
    });
    let head = view.live(html! { h1 id="head" { (counted(count, "runbook")) } });
    html! {
        (head) p.soft { "The latest " a href="/drill" { "drill" } " shows which faults they would miss." }
        (search(view, "Name of a runbook")) (table)
    }
}

/// What a step does, where, and for how long. A command is shown completely.
pub(super) fn describe_step(step: &Step) -> Markup {
    let plan = planned(step);
    let place = match step.by {
        By::Affected => "the affected host",
        By::Neighbor => "a neighbor",
        By::Leader => "the leader",
    };
    html! {
        @if let Some(command) = step.action.command() {
            pre { @for text in command.texts() { (text.trim()) " " } }
        } @else { p { (sentence(&plan.does)) "." } }
        @if step.tells().is_none() { p.soft { "On " (place) ", " (plan.notes.join(", ")) "." } }
    }
}

pub(super) fn page(view: &View<'_>, name: &str) -> Result<Markup, ApiError> {
    let runbook = view.ledger.documents().runbooks().find(|one| one.name.as_str() == name);
    let runbook = runbook.ok_or_else(|| not_found("runbook", name))?;
    let row = RunbookRow::of(view.agent, runbook);
    let record = TrackRecord::of(view.ledger, runbook, view.at);
    let steps = view.live(html! {
        ol.steps id="steps" {
            @for (place, step) in runbook.steps.iter().enumerate() {
                li {
                    b.num { (place + 1) }
                    div { h3 { (step.name) } (describe_step(step)) }
                    @if let Some(own) = record.steps.iter().find(|own| own.name == step.name && own.helped.of > 0) {
                        p { b { "Helped" } (share(own.helped.times, own.helped.of)) }
                    }
                }
            }
        }
    });
    Ok(html! {
        div.two {
            header {
                p.crumb { a href="/runbooks" { "Runbooks" } }
                h1 { (name) }
                p.lead { "Trigger: " (row.on) ". It applies to " (counted(row.hosts, "host")) "." }
            }
            section {
                h2 { "Steps" }
                p.soft {
                    @if runbook.sequence { "All steps run in this order." }
                    @else { "Each step runs only if the previous one did not help." }
                }
                (steps) (view.live(track_record(&record))) (dry_run(view, runbook))
            }
            (view.live(source(view, runbook)))
        }
    })
}

fn track_record(record: &TrackRecord) -> Markup {
    let rows = [
        ("Repaired by its steps", record.repaired),
        ("Ended by itself while it waited", record.ended_by_itself),
        ("Denied by a person", record.denied),
    ];
    html! {
        div id="record" {
            h2 { "Record of " (record.days) " days, in mode " (record.mode) }
            table { tbody { @for (title, count) in rows.into_iter().filter(|(_, count)| count.of > 0) { tr {
                th scope="row" { (title) @if !count.is_enough() { span.sum.plain { "Too few to judge" } } }
                td.share { (share(count.times, count.of)) }
            } } } }
            @for advice in &record.advice { p { (sentence(advice)) "." } }
            @if record.recommended_mode.is_some() { p.soft { "An author signs that with " code { "hearten runbook promote " (record.runbook) } "." } }
        }
    }
}

fn dry_run(view: &View<'_>, runbook: &Runbook) -> Markup {
    let chosen = view.query.text("host");
    let hosts = view.status.hosts.iter().filter(|host| runbook.selector.fits(&host.labels));
    let plan = find_peer(view.agent, chosen).map(|(peer, _)| {
        protocol::explain::dry_run::plan(view.ledger, &runbook.name, peer, view.at)
    });
    html! {
        h2 { "Dry run" }
        form.find {
            label {
                "What would it do now on"
                select name="host" {
                    @for host in hosts { option selected[host.name == chosen] { (host.name) } }
                }
            }
            button.quiet { "Show" }
        }
        @match plan {
            None => {}
            Some(Err(refusal)) => p.dry { (sentence(&refusal.to_string())) "." },
            Some(Ok(plan)) => {
                @let refusals: Vec<_> = plan.answers.into_iter().filter_map(|it| it.refusal).collect();
                ul.dry {
                    @if refusals.is_empty() { li { (Mark::Good) "No rule holds back the first step." } }
                    @for rule in refusals { li { (Mark::OnHold) span { (sentence(&rule.to_string())) } } }
                }
                details.stop id="run" open[!view.query.text("run").is_empty()] {
                    summary { "Run it on " (chosen) "…" }
                    (form("run", &[("runbook", runbook.name.as_str()), ("host", chosen)],
                        &with_reason(&format!("This opens an incident, and runs the steps above for {chosen}.")), "Run now"))
                }
            }
        }
    }
}

fn source(view: &View<'_>, runbook: &Runbook) -> Markup {
    let key = DocumentKey { kind: DocumentKind::Runbook, name: runbook.name.clone() };
    let document = views::document(view.agent, &key).unwrap_or_default();
    let [text, file] = ["text", "file"].map(|field| document[field].as_str().unwrap_or_default());
    let revisions = view.ledger.documents().revisions().iter().rev();
    let changes = revisions
        .filter_map(|one| Some((one, one.changes.iter().find(|change| change.key == key)?)));
    html! {
        div id="source" {
            h2 { "Source" }
            pre { (text) }
            p.soft { "From " code { (file) } ". Change it with " code { "hearten apply" } "." }
            h2 { "Changes" }
            ol.revs { @for (revision, change) in changes.take(10) { li {
                b { "Revision " (revision.number) } ", " (change.kind.as_str()) " " (date(revision.at))
                p.soft { (revision.bundle.bundle.message) }
                code { "hearten document diff " (revision.number - 1) " " (revision.number) }
            } } }
        }
    }
}
