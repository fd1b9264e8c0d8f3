//! `hearten status SERVICE`: the page of a service in the terminal.

use super::{
    arguments::{ServicePageOptions, common::Shown},
    check_history::{Columns, EIGHTHS},
    format::{self, Color, Text, age, table},
    risks,
    session::Session,
    signing::ORDER_HOLDS,
};
use node_api::{
    Exit, Failure, Query, client,
    host_requests::HostRequest,
    views::{
        PeerView,
        check_history::{Scale, short},
        envelope::read,
        risks::RisksView,
        service::{LinkedService, LogEnd, ServiceView},
        service_names::short_name,
    },
};
use protocol::{
    history::{MetricExcerpt, Period, Times},
    record::log_request::{LogRequest, SignedLogRequest},
    types::time::{Timestamp, format_span},
};
use serde_json::json;
use std::time::Duration;

const MARGIN: usize = 11;

/// With this margin, the lanes fit into 80 columns.
const TITLE: usize = 10;
const EVENTS_MAX: usize = 5;

pub(super) fn show(
    session: &Session,
    name: &str,
    options: &ServicePageOptions,
    shown: Shown,
) -> Result<(), Failure> {
    if session.is_remote() {
        let advice =
            "this needs a host of the mesh: run it there, or open the service in the web interface";
        return Err(Failure::new(Exit::Usage, advice));
    }
    let (name, host, period) =
        (name.to_owned(), options.host.clone(), options.period.unwrap_or(Period::Day));
    let mut answer =
        client::call_host(session.data(), &HostRequest::Service { name, host, period })?;
    let view: ServiceView = read(&answer)?;
    let logs = options.log.then(|| logs(session, &view, options)).transpose()?;
    if let Some(logs) = &logs {
        answer["logs"] = json!(logs);
    }
    format::show(shown, &answer, || {
        let mut text = text(&view, Columns { period, now: view.until });
        if let Some(logs) = &logs {
            text.push_str(&format!("\n{}", LogEnd::joined(logs)));
        }
        text
    })
}

fn logs(
    session: &Session,
    view: &ServiceView,
    options: &ServicePageOptions,
) -> Result<Vec<LogEnd>, Failure> {
    let service = view.row.name.clone();
    if view.row.is_site {
        let others = names(&view.uses);
        let advice =
            format!("a site has no log of its own: ask for one of its services ({others})");
        return Err(Failure::new(Exit::Usage, advice));
    }
    if view.host == session.own_name()? {
        match client::call_host(session.data(), &HostRequest::OwnLog { service: service.clone() }) {
            Err(Failure { exit_code: Exit::NotAllowed, .. }) => {}
            answer => return read(&answer?),
        }
    }
    let operator = session.operator(options.key.clone())?;
    let host = session.ask_for::<PeerView>(Query::Peer { name: view.host.clone() })?.row.id;
    let (mesh, reader, expires) =
        (operator.mesh_id, operator.mesh.host, operator.now().plus(ORDER_HOLDS));
    let request = LogRequest { mesh, host, service, reader, expires };
    let signature = operator.key.sign(&request.signed_bytes())?;
    let signed = SignedLogRequest { request, signature };
    read(&client::call_host(session.data(), &HostRequest::ReadLog(signed))?)
}

/// Only those that don't serve get their state.
fn names(all: &[LinkedService]) -> String {
    let one = |it: &LinkedService| match it.state.as_deref().filter(|it| *it != "serving") {
        Some(state) => format!("{} ({})", short_name(&it.name), state.replace('-', " ")),
        None => short_name(&it.name).to_owned(),
    };
    Vec::from_iter(all.iter().map(one)).join(", ")
}

fn line(title: &str, value: &str) -> String {
    match value {
        "" => String::new(),
        value => table::wrapped(value, &format!("{title:MARGIN$}"), &" ".repeat(MARGIN)),
    }
}

fn text(view: &ServiceView, columns: Columns) -> Text {
    let mut text = Text::default();
    let color = if view.state == "serving" { Color::Green } else { Color::Red };
    text.push_colored(color, &table::wrapped(&view.headline(), "", "  "));
    view.findings.iter().for_each(|it| text.push_str(&table::wrapped(it, "  ", "  ")));
    let others = view.row.hosts.iter().filter(|it| it.host != view.host);
    let others =
        Vec::from_iter(others.map(|it| format!("{} ({})", it.host, it.state.replace('-', " "))));
    let gaps = view.gaps.iter().flatten().map(|gap| format!("none for {gap}"));
    let gaps = Vec::from_iter(gaps).join("; ");
    let way_back =
        if gaps.is_empty() && view.gaps.is_some() { "its changes can be undone" } else { &gaps };
    let facts = [
        line("missing", view.problem.as_deref().unwrap_or_default()),
        line("project", &view.row.project),
        line("version", &view.version),
        line("also on", &others.join(", ")),
        line("sites", &names(&view.sites)),
        line("used by", &names(&view.used_by)),
        line("depends on", &names(&view.uses)),
        line("way back", way_back),
        risks::text(&RisksView { risks: view.risks.clone(), unchecked: Vec::new() }),
    ];
    text.push_str(&format!("\n{}", facts.concat()));
    if !view.answers.is_empty() {
        text.push_str("\n");
        lanes(&mut text, view, columns);
    }
    let events = events(view);
    if !events.is_empty() {
        text.push_str(&format!("\n{events}"));
    }
    text
}

fn lanes(text: &mut Text, view: &ServiceView, columns: Columns) {
    text.push_str(&format!("{:TITLE$}", "answers"));
    columns.draw_verdicts(text, &view.answers);
    let all: Times = view.answers.iter().map(|it| it.value).sum();
    text.push_str(&format!(" {}\n", all.percent().unwrap_or_default()));
    for (title, metric, factor, unit) in view.metrics() {
        let (title, last) = (title.to_lowercase(), short(metric.latest.value * factor));
        text.push_str(&format!("{title:TITLE$}{} {last} {unit}\n", bars(metric, columns)));
    }
    let outages = view.outages.iter().map(|it| (it.began, it.ended.unwrap_or(view.until)));
    for (title, spans) in [
        ("starts", Vec::from_iter(view.loads.iter().map(|at| (*at, *at)))),
        ("changes", view.changes.iter().map(|it| (it.at, it.at)).collect()),
        ("outages", outages.collect()),
    ] {
        text.push_str(&format!("{title:TITLE$}{} {}\n", marks(&spans, columns), spans.len()));
    }
    text.push_str(&columns.axis(TITLE - 1));
}

/// A bar is the highest value of its column.
fn bars(metric: &MetricExcerpt, columns: Columns) -> String {
    let scale = Scale::of(metric);
    let bar = |samples: Vec<protocol::history::Sample>| {
        let Some(top) = samples.iter().map(|it| scale.share(it.max)).reduce(f64::max) else {
            return '·';
        };
        EIGHTHS[(1..8).filter(|eighth| top * 8.0 > f64::from(*eighth)).count()]
    };
    columns.group(&metric.samples).into_iter().map(bar).collect()
}

fn marks(spans: &[(Timestamp, Timestamp)], columns: Columns) -> String {
    let has_one = |column: usize| {
        spans.iter().any(|(from, until)| {
            columns.of_time(*from).unwrap_or(0) <= column
                && columns.of_time(*until).is_some_and(|last| column <= last)
        })
    };
    (0..columns.count()).map(|column| if has_one(column) { '▲' } else { '·' }).collect()
}

/// The latest changes and outages, newest first.
fn events(view: &ServiceView) -> String {
    let changes = view.changes.iter().map(|it| (it.at, it.title.clone()));
    let outages = view.outages.iter().map(|it| {
        let lasted =
            |end: Timestamp| format_span(Duration::from_secs(end.since(it.began).as_secs().max(1)));
        let text = match it.ended {
            None => format!("an outage has begun: `hearten incident explain {}`", it.incident),
            Some(end) if it.was_repaired => {
                format!("repaired after {} ({})", lasted(end), it.incident)
            }
            Some(end) => format!("an outage of {} ({})", lasted(end), it.incident),
        };
        (it.began, text)
    });
    let mut all = Vec::from_iter(changes.chain(outages));
    all.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
    all.iter()
        .take(EVENTS_MAX)
        .map(|(at, text)| line(&format!("{} ago", age::ago(*at, view.until)), text))
        .collect()
}
