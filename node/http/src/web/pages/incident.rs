//! The page of an incident: the problem, why nothing runs now, what a person can do, and what happened.

use super::{
    forms::{form, with_reason},
    incident_chart::chart,
    incident_lists::{mark_of, progress},
    runbooks::describe_step,
    service::link_to,
    view::View,
    widgets::{Mark, clock, date, duration, sentence},
};
use crate::{error::ApiError, web::resource::not_found};
use maud::{Markup, html};
use node_api::views::{
    IncidentRow,
    cause::CauseView,
    service_names::{service_of, short_name},
};
use protocol::{
    document::Step,
    explain::{
        self,
        account::{is_step_for_another_fault, plain_line},
    },
    ledger::incident::{ApprovalRequest, Attempt, Fact, Incident, TimelineEntry},
    story::Story,
    types::{
        id::IncidentId,
        outcome::{Outcome, Part},
        refusal::Refusal,
    },
};

/// A step that polls can have thousands of attempts. Only the latest entries are shown.
const ENTRIES_MAX: usize = 200;

/// So much of a title fits one line on a phone.
const WORD_BYTES_MAX: usize = 20;

const LIVE_LINES_MAX: usize = 30;
const LIVE_BYTES_MAX: usize = 8 << 10;

pub(super) fn page(view: &View<'_>, id: &str) -> Result<Markup, ApiError> {
    let incident = IncidentId::parse(id).ok().and_then(|id| view.ledger.incidents().get(&id));
    let incident = incident.ok_or_else(|| not_found("incident", id))?;
    let (row, mark) = (IncidentRow::of(view.agent, incident, view.at), mark_of(incident));
    let mut story = view.agent.context().story_of(incident, view.at);
    let diagnosis = view.from_hosts.diagnosis.clone().filter(|it| !it.findings.is_empty());
    if let Some(found) = diagnosis.clone() {
        story.add_findings(found.findings, &found.change, found.edit);
    }
    let (cause, lines) = (diagnosis.and_then(|it| CauseView::of(incident, it)), story.lines());
    let is_open = !incident.state.is_over();
    let head = view.live(html! {
        header id="head" {
            p.crumb {
                (row.id) " on " a href={ "/hosts/" (row.host) } { (row.host) }
                ", " (view.age(row.opened_at)) " ago"
            }
            h1 { (title(&story.brief().title)) }
            @if !lines.reach.is_empty() { p { (lines.reach) } }
            @if !lines.cause.is_empty() { pre.cause { (lines.cause) } }
            @if let Some(cause) = &cause { (differences(cause)) }
            @if incident.open_request().is_none() {
                p.verdict.(mark.class()) {
                    (mark)
                    span {
                        (progress(view, incident))
                        @if let Some(end) = row.closed_at { " after " (duration(end.since(row.opened_at))) }
                    }
                }
                @if is_open { p.lead { (lines.tried) " " (with_code(&lines.next)) } }
            } @else if !lines.tried.is_empty() { p { (lines.tried) } }
        }
    });
    let omitted = incident.timeline.len().saturating_sub(ENTRIES_MAX);
    let scenario = view.live(html! {
        section.what id="what" {
            h2 { "What happened" }
            @if is_open && !lines.remarks.is_empty() { p { (with_code(&lines.remarks)) } }
            @if !story.findings.is_empty() {
                details id="findings" { summary { "All findings" } p { (with_code(&story.findings.text())) } }
            }
            (chart(view, incident))
            @if omitted > 0 { p.soft { (omitted) " earlier entries are not shown." } }
            ol.scenario { @for line in &incident.timeline[omitted..] { (entry(view, incident, line)) } }
            @if incident.evidence.as_ref().is_some_and(|evidence| evidence.bytes > 0) { (evidence(incident)) }
        }
    });
    Ok(html! {
        article.incident {
            (head) (view.live(actions(view, incident, &story, cause.as_ref().and_then(|it| it.change.as_deref())))) (scenario)
            div.about {
                h2 { "About" }
                dl.facts {
                    @if let Some(name) = &row.runbook {
                        dt { "Runbook" }
                        dd {
                            @if view.ledger.documents().runbook(name).is_some() {
                                a href={ "/runbooks/" (name) } { (name) }
                            } @else { (name) }
                            ", revision " (incident.revision)
                        }
                    }
                    @if let Some(service) = service_of(view.agent, incident) {
                        dt { "Service" } dd { a href=(link_to(&service, &row.host)) { (short_name(&service)) } }
                    } @else if let Some(check) = incident.trigger.check() { dt { "Check" } dd { (check) } }
                    dt { "Severity" } dd { (incident.severity.as_str()) }
                    @if let Some(owner) = &incident.owner { dt { "Owner" } dd { (owner) } }
                    dt { "Opened" } dd { (date(row.opened_at)) }
                    dt { "In a terminal" } dd { code { "hearten incident explain " (row.id) } }
                }
            }
        }
    })
}

fn differences(cause: &CauseView) -> Markup {
    html! {
        @for difference in cause.differences.iter().filter(|it| cause.differences.len() > 1 || !it.lines.is_empty()) {
            @if !cause.is_about(difference) { p.soft { (difference.title) } }
            pre.difference { @for line in &difference.lines { span.added[line.starts_with('+')].removed[line.starts_with('-')] { (line) "\n" } } }
        }
    }
}

/// A message has its commands between backticks.
fn with_code(text: &str) -> Markup {
    html! { @for (place, part) in text.split('`').enumerate() { @if place % 2 == 1 { code { (part) } } @else { (part) } } }
}

/// A long address wraps at its punctuation, not inside a word.
fn title(text: &str) -> Markup {
    html! {
        @for word in text.split_inclusive(' ') {
            @if word.len() <= WORD_BYTES_MAX { (word) } @else {
                @for part in word.split_inclusive(['.', '/', ':', '_', '@']) { (part) wbr; }
            }
        }
    }
}

fn evidence(incident: &Incident) -> Markup {
    let effect = html! { p { "Evidence can contain private data. Your browser signs the request, and the audit log records it." } };
    html! {
        details.stop id="evidence" open {
            summary { "Evidence from before the repair" }
            (form("evidence", &[("incident", &incident.id.to_string())], &effect, "Show the evidence"))
        }
    }
}

/// The end of what a running step has printed.
fn live_output(view: &View<'_>, attempt: &Attempt) -> Markup {
    let Some(live) = view.from_hosts.output.as_ref().filter(|live| live.attempt == attempt.number)
    else {
        return html! { p.soft { "Its host has not sent the output yet." } };
    };
    let start = live
        .output
        .trim_end()
        .rmatch_indices('\n')
        .nth(LIVE_LINES_MAX - 1)
        .map_or(0, |(at, _)| at + 1);
    let start =
        live.output.ceil_char_boundary(start.max(live.output.len().saturating_sub(LIVE_BYTES_MAX)));
    html! { @if !live.output.is_empty() { pre { @if start > 0 { "…\n" } (live.output[start..]) } } }
}

/// `change` is the digest of the difference on the page.
fn actions(view: &View<'_>, incident: &Incident, story: &Story, change: Option<&str>) -> Markup {
    let id = incident.id.to_string();
    let action = |name: &str, title: &str, effect: &str, fields: Markup| {
        html! {
            details id=(name) {
                summary { strong { (title) } " " span { (effect) } }
                (form(name, &[("incident", &id)], &fields, title))
            }
        }
    };
    let resolves = incident.trigger.wording().resolved_when;
    html! {
        section.acts id="acts" {
            @if !incident.state.is_over() {
                h2.sr { "What you can do" }
                @if let Some((request, step)) = incident.open_request().zip(incident.next_step()) {
                    @if step.names_offer() && change.is_none() {
                        p.soft { "Its host has not said what it would do, so this step can't be approved now." }
                    } @else {
                        @if let Some(form) = shared_approval(view, incident) { (form) }
                        (approval(view, incident, (request, step), story, change.unwrap_or_default()))
                    }
                    (action("deny", "Deny", "no more steps run",
                        with_reason(&format!("The incident stays open until {resolves}."))))
                }
                @if !incident.is_acknowledged() {
                    (action("acknowledge", "Acknowledge", "no more reminders",
                        html! { p { "Others see that you are working on it." } }))
                }
                (action("close", "Close", "Hearten stops handling it",
                    with_reason("No more steps run. Hearten reacts again only to a new failure.")))
            }
        }
    }
}

fn approval(
    view: &View<'_>,
    incident: &Incident,
    (request, step): (ApprovalRequest, &Step),
    story: &Story,
    change: &str,
) -> Markup {
    let host = view.ledger.roster().name(incident.target_of(step));
    let [id, number, until] =
        [incident.id.to_string(), request.step.to_string(), request.until.to_string()];
    let effect = html! {
        @for risk in story.risks() { p { strong { (with_code(&risk)) "." } } }
        @if step.approve.as_ref().is_some_and(|rule| rule.command_line) {
            p { "A browser is not enough for this step. An operator must also run " code { (approve_command(&id, change)) } }
        } @else if step.approve.is_none() {
            p { "If it does not help, the next steps run without another question." }
        }
    };
    html! {
        // A new request has a new id. So the browser replaces this form, and keeps the others.
        details.approve id={ "approve-" (number) "-" (request.until.millis()) (change) } open {
            summary { strong { (title(&story.question().unwrap_or_default())) } }
            (form("approve", &[("incident", &id), ("step", &number), ("until", &until), ("change", change)], &effect,
                &format!("Approve for {host}")))
            p.soft {
                @if step.is_undo() { "If that doesn't help, the change is put back. " }
                "Without an answer by " (date(request.until)) ", the step does not run."
            }
            @if protocol::agent::standing_approvals::repair_claim(view.agent.context(), incident).is_some() {
                p.soft { "If you may sign documents, you can approve it for good: " code { (approve_command(&id, change)) " --always" } }
            }
            @if !step.names_offer() { (describe_step(step)) }
        }
    }
}

/// The approval of an undo must name its change. `change` is empty for other steps.
pub(super) fn approve_command(id: &str, change: &str) -> String {
    let option = if change.is_empty() { "" } else { " --change " };
    format!("hearten approve {id}{option}{change}")
}

/// The undo on all hosts with the same change. It covers exactly those that it lists.
fn shared_approval(view: &View<'_>, incident: &Incident) -> Option<Markup> {
    let shown = view.from_hosts.diagnosis.as_ref()?.edit;
    let shared = view
        .ledger
        .undo_everywhere(incident.id, shown, view.at)
        .filter(|it| !it.earlier.is_empty())?;
    let (request, count) = (shared.last.asked?, shared.incidents().count());
    let hosts = Vec::from_iter(shared.incidents().map(|it| view.ledger.roster().name(it.peer)));
    let [id, step, until, change] = [
        shared.last.id.to_string(),
        request.step.to_string(),
        request.until.to_string(),
        shared.edit.to_string(),
    ];
    let effect = html! {
        p { "The same change has broken " (hosts.join(", ")) ". The undo goes to one host first, and stops if it doesn't help there." }
    };
    Some(html! {
        details.approve id={ "approve-" (id) "-" (request.until.millis()) "-" (count) } open {
            summary { strong { "Approve" } " " span { "the undo on " (count) " hosts" } }
            (form("approve", &[("incident", &id), ("step", &step), ("until", &until), ("change", &change)], &effect,
                &format!("Approve for {count} hosts")))
        }
    })
}

fn entry(view: &View<'_>, incident: &Incident, line: &TimelineEntry) -> Markup {
    let text = || html! { p { (sentence(&plain_line(view.agent.context(), incident, line))) } };
    let (mark, content) = if let Fact::Assigned(number) | Fact::StartedLocally(number) = line.fact {
        let found = incident.attempts.iter().find(|attempt| attempt.number == number);
        found.map_or_else(|| (Mark::Off, text()), |one| attempt(view, incident, one))
    } else if let Fact::Reported(_) | Fact::Called(_) = line.fact {
        // The attempt and the result of the notification say the same.
        return html! {};
    } else if is_step_for_another_fault(incident, line) {
        return html! {};
    } else if let Fact::Held(Refusal::AwaitingApproval { step, .. }) = line.fact
        && let Some(step) = incident.step(step)
    {
        (Mark::OnHold, html! { p { "Asked whether to run “" (step.name) "”" } })
    } else if line.fact == Fact::EvidenceTaken {
        (Mark::Off, html! { p { "Evidence saved" } })
    } else {
        let mark = match explain::fact_name(&line.fact) {
            "opened" | "handed-over" => Mark::NeedsAction,
            "held" => Mark::OnHold,
            "resolved" => Mark::Good,
            _ => Mark::Acknowledged,
        };
        (mark, text())
    };
    html! {
        li {
            span.at {
                @if line.fact == Fact::Opened { (clock(line.at)) }
                @else { "+" (duration(line.at.since(incident.opened_at))) }
            }
            (mark) div { (content) }
        }
    }
}

fn attempt(view: &View<'_>, incident: &Incident, attempt: &Attempt) -> (Mark, Markup) {
    let output = attempt.report.as_ref().filter(|_| attempt.outcome() == Some(Outcome::Failed));
    if let Some(why) = output.and_then(explain::cause::why_declined) {
        return (Mark::Off, html! { p { "Left alone, because " (why) } });
    }
    let (mark, result) = match attempt.outcome() {
        None => (Mark::Running, "is running"),
        Some(_) if incident.was_helped_by(attempt) => (Mark::Good, "helped"),
        Some(Outcome::Succeeded) => (Mark::Off, "ran"),
        Some(Outcome::Failed | Outcome::Declined) => (Mark::Down, "failed"),
        Some(Outcome::TimedOut) => (Mark::Down, "timed out"),
        Some(Outcome::Refused) => (Mark::OnHold, "was refused"),
        Some(Outcome::Unknown) => (Mark::NeedsAction, "has an unknown outcome"),
    };
    let report = attempt.report.as_ref();
    let content = html! {
        p {
            b.num { (attempt.number) } " "
            @if attempt.part != Part::Act { (attempt.part.as_str()) " of " }
            strong { (incident.step(attempt.step).map_or("", |step| &step.name)) } " " (result)
        }
        p.soft {
            (duration(attempt.ended_at.unwrap_or(view.at).since(attempt.assigned_at)))
            " on " (view.ledger.roster().name(attempt.worker))
            @if let Some(code) = report.and_then(|report| report.exit_code) { ", exit code " (code) }
        }
        @if attempt.ended_at.is_none() && !view.ledger.roster().is_agentless(attempt.worker) { (live_output(view, attempt)) }
        @if let Some(report) = report.filter(|report| !report.output.is_empty()) {
            details id={ "output-" (attempt.number) } open[report.output.len() < 300] {
                summary { "Output" } pre { (report.output) }
            }
        }
    };
    (mark, content)
}
