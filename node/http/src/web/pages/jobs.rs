//! The jobs that have to check in, and the alerts of other systems.

use super::{
    forms::search,
    view::{ROWS_MAX, View},
    widgets::{Mark, counted, date, percent},
};
use maud::{Markup, html};
use node_api::views::{alert_rows, job_row};
use protocol::{
    ledger::jobs::Job,
    types::{job::Signal, time::Timestamp},
};

pub(super) fn page(view: &View<'_>) -> Markup {
    let whole = view.ledger.whole();
    let mut all: Vec<&Job> = whole.into_iter().flat_map(|it| it.job_store().jobs()).collect();
    all.sort_by_key(|job| (job.trouble.is_none(), &job.name));
    let resting = all.iter().filter(|job| rests(job, view.at)).count();
    let head = view.live(html! {
        h1 id="head" {
            @match all.iter().filter(|job| job.trouble.is_some()).count() {
                _ if all.is_empty() => "No job checks in",
                0 if resting > 0 => { (counted(resting, "job")) " paused, and no other one is late" }
                0 => "All jobs are on time",
                late => { (Mark::NeedsAction) (counted(late, "job")) " late or failed" }
            }
        }
    });
    let (jobs, more) = view.paginate(all.iter().filter(|job| view.is_wanted([&job.name])));
    let table = view.live(html! {
        section id="jobs" {
            @if all.is_empty() {
                p.soft { code { "hearten help jobs" } " shows how to watch cron jobs and backups." }
            } @else {
                p.key { span { i.tick.came {} "run" } span { i.tick.due {} "deadline" } }
                table {
                    thead { tr {
                        th { "Job" } th { "Latest runs" } th.num { "Due" } th.wide { "Last message" }
                    } }
                    tbody { @for job in jobs { (row(view, job)) } }
                }
            }
            (more)
        }
    });
    html! { (head) (search(view, "Name of a job")) (table) (view.live(alerts(view))) }
}

/// No deadline applies to it.
fn rests(job: &Job, at: Timestamp) -> bool {
    job.paused || job.snoozed_until > at
}

/// Green needs a run.
fn mark_of(job: &Job, at: Timestamp) -> Mark {
    match job.trouble {
        Some(_) => Mark::Down,
        None if rests(job, at) || job.last.is_none() => Mark::Off,
        None => Mark::Healthy,
    }
}

fn row(view: &View<'_>, job: &Job) -> Markup {
    let row = job_row(view.agent, job, view.at);
    let start = job.recent.iter().map(|event| event.at).min().unwrap_or(job.made_at);
    let length = row.deadline.unwrap_or(view.at).max(view.at).since(start).as_secs_f64().max(1.0);
    let x = |time: Timestamp| percent(time.since(start).as_secs_f64() / length * 0.95);
    html! {
        tr {
            th scope="row" {
                (mark_of(job, view.at))
                (row.name) em { (row.state) }
                span.sum.plain {
                    "Schedule: " (row.schedule) "."
                    @if row.checks.is_empty() { " No check covers it, so no one is notified." }
                }
            }
            td.strip {
                svg height="20" role="img"
                    aria-label={ (row.checkins) " check-ins, " (row.misses) " missed" } {
                    rect.calm width=(x(view.at)) y="9" height="2" {}
                    @for event in &job.recent {
                        @let failed = matches!(event.signal, Signal::Fail(_));
                        rect.bad[failed].came[!failed] x=(x(event.at)) width="4" y="3" height="14" {}
                    }
                    @if let Some(due) = row.deadline { rect.due x=(x(due)) width="8" y="3" height="14" {} }
                }
            }
            td.num { @if let Some(due) = row.deadline { (date(due)) } }
            td.wide.out { (job.last_message().chars().take(120).collect::<String>()) }
        }
    }
}

fn alerts(view: &View<'_>) -> Markup {
    let count = view.ledger.alerts().firing(view.at).count();
    html! {
        section id="alerts" {
            h2 { (counted(count, "alert")) " from other systems" }
            ul.alerts { @for alert in alert_rows(view.agent, view.at).take(ROWS_MAX) { li {
                @let name = alert.name.unwrap_or_default();
                p { strong { (name) } span.age { (view.age(alert.since)) } }
                p { (alert.summary) }
                p.out.soft { @for (key, value) in &alert.labels { (key) "=" (value) " " } }
                @if alert.checks.is_empty() {
                    details id={ "alert-" (alert.id) } {
                        summary { "No check covers it. Add one…" }
                        pre {
                            "[[check]]\nname  = \"my-alert\"\n"
                            "alert = { alertname = " (toml::Value::String(name)) " }"
                        }
                    }
                } @else { p { "Makes " (alert.checks.join(", ")) " fail." } }
            } } }
            @if count > ROWS_MAX { p { code { "hearten alert list" } " shows all of them." } }
        }
    }
}
