//! GoTel's HTML pages: all jobs, the jobs that fail most often, the hosts, and a form for
//! reservations.
//!
//! The pages have no scripts. The server only accepts the form from its own pages, which it
//! recognizes by the origin that the browser sends. If the address requires a token, the browser
//! asks for a user and a password: any user works, and the password is the token. With `Accept:
//! application/json`, each page returns JSON.

use super::api::{as_gotel, last_check_in, make, relative};
use crate::{
    backend::whole,
    client::Caller,
    error::ApiError,
    integrations::{gotel::format, healthchecks::format::new_uuid},
    request::said,
    state::Shared,
};
use axum::{
    Json,
    body::Body,
    extract::State,
    http::{HeaderMap, header},
    response::{Html, IntoResponse, Redirect, Response},
};
use protocol::{
    ledger::jobs::{FAILURE_DAYS, Job},
    types::{
        text_order::in_order,
        time::{Timestamp, format_span},
    },
};
use serde_json::{Value, json};
use std::{cmp::Reverse, sync::Arc};

const STYLE: &str = "body{font:15px sans-serif;margin:2em}table{border-collapse:collapse}\
    td,th{text-align:left;padding:.3em 1em .3em 0;border-bottom:1px solid #ccc}\
    .bad{color:#b00;font-weight:bold}nav a{margin-right:1em}form input,form select{margin:0 .6em .6em 0}";

const FORM: &str = r#"<h2>Reserve</h2><form method="post" action="/status">
<input name="app" placeholder="app" required> <input name="component" placeholder="component" required>
<input name="frequency" type="number" min="1" placeholder="frequency" required>
<select name="time_units"><option>seconds<option selected>minutes<option>hours</select><br>
<input name="owner" placeholder="owner"> <input name="notify" placeholder="notify">
<input name="level" placeholder="level"> <input name="alerters" placeholder="alerters">
<input name="host" placeholder="host"> <input name="alert_msg" placeholder="alert text" size="40"><br>
<button>Reserve</button></form>"#;

/// HTML or JSON.
type Page = Result<Response, ApiError>;

/// `GET /status`
pub(crate) async fn status(State(shared): State<Arc<Shared>>, caller: Caller) -> Page {
    let seen = shared.authenticator.open_to_browser(&caller)?.jobs;
    let at = shared.backend.log_now();
    let agent = shared.backend.agent();
    let jobs = whole(&agent)?.job_store().jobs();
    let mut jobs: Vec<&Job> = jobs.filter(|job| seen.covers(job)).collect();
    jobs.sort_by_key(|job| (job.trouble.is_none(), Reverse(last_check_in(job))));
    if wants_json(&caller.headers) {
        let result: Vec<Value> = jobs.into_iter().map(|job| as_gotel(job, at)).collect();
        return Ok(Json(json!({ "schema": 1, "success": true, "result": result })).into_response());
    }
    let headings = "App|Component|State|Last check-in|Every|Check-ins|Misses|Failures|Last run|Level|Owner|Notify|Said";
    let rows = jobs.into_iter().map(|job| row(job, at));
    Ok(page("Jobs", &table(headings, rows), FORM))
}

fn row(job: &Job, at: Timestamp) -> Vec<String> {
    let told = as_gotel(job, at);
    let text = |key: &str| told[key].as_str().unwrap_or_default().to_owned();
    let said = job.body.lines().next().unwrap_or_default();
    vec![
        text("app"),
        text("component"),
        text("state"),
        job.last.map_or_else(|| "never".to_owned(), |last| relative(last, at)),
        text("schedule"),
        job.checkins.to_string(),
        job.misses.to_string(),
        job.failures.to_string(),
        job.ran_for.map(format_span).unwrap_or_default(),
        text("level"),
        text("owner"),
        text("notify"),
        said.chars().take(80).collect(),
    ]
}

/// `POST /status`: the form.
pub(crate) async fn reserve(State(shared): State<Arc<Shared>>, caller: Caller, body: Body) -> Page {
    let who = shared.authenticator.open_to_browser(&caller)?;
    let uuid = new_uuid(rand::random());
    let read = move |body: &[u8], _now| format::form(body, uuid);
    let told = said(&shared, &who.sender, body, read).await?;
    make(&shared, &who, told).await?;
    Ok(Redirect::to("/status").into_response())
}

/// `GET /badguests`: the jobs that missed their deadline or failed most often within a month, worst
/// first. GoTel uses the same period.
pub(crate) async fn bad_guests(State(shared): State<Arc<Shared>>, caller: Caller) -> Page {
    let seen = shared.authenticator.open_to_browser(&caller)?.jobs;
    let at = shared.backend.log_now();
    let agent = shared.backend.agent();
    let recent_failures = |job: &Job| job.recent_failures().recent(at);
    let ever = |job: &Job| u64::from(job.misses) + u64::from(job.failures);
    let guests = whole(&agent)?.job_store().jobs().filter(|job| seen.covers(job));
    let mut guests: Vec<&Job> = guests.filter(|job| recent_failures(job) > 0).collect();
    guests.sort_by_key(|job| (Reverse(recent_failures(job)), Reverse(ever(job)), job.name.clone()));
    let label = |job: &Job, key: &str| job.labels.get(key).cloned();
    let app = |job: &Job| label(job, "app").unwrap_or_else(|| job.name.clone());
    let component = |job: &Job| label(job, "component").unwrap_or_default();
    if wants_json(&caller.headers) {
        let guest = |job: &&Job| {
            json!({
                "app": app(job), "component": component(job), "num_fails": recent_failures(job),
                "num_fails_ever": ever(job), "misses": job.misses, "failures": job.failures,
            })
        };
        let result: Vec<Value> = guests.iter().map(guest).collect();
        let said = json!({
            "schema": 1, "success": true, "days": FAILURE_DAYS, "result": result,
        });
        return Ok(Json(said).into_response());
    }
    let rows = guests.into_iter().map(|job| {
        vec![app(job), component(job), recent_failures(job).to_string(), ever(job).to_string()]
    });
    let headings = format!("App|Component|Fails in {FAILURE_DAYS} days|Ever");
    Ok(page("Failing jobs", &table(&headings, rows), ""))
}

/// `GET /nodes`: the hosts and their leader.
pub(crate) async fn nodes(State(shared): State<Arc<Shared>>, caller: Caller) -> Page {
    shared.authenticator.open_to_browser(&caller)?;
    let leader = shared.backend.raft_status().leader;
    let agent = shared.backend.agent();
    let mut nodes: Vec<Value> = Vec::new();
    for (peer, member) in agent.ledger().roster().members() {
        nodes.push(json!({
            "node_id": peer.to_string(), "name": member.info().name.as_str(),
            "ip_address": member.info().address.ip().to_string(),
            "is_coordinator": leader == Some(peer),
        }));
    }
    if wants_json(&caller.headers) {
        return Ok(Json(json!({ "schema": 1, "success": true, "result": nodes })).into_response());
    }
    let rows = nodes.iter().map(|node| {
        let text = |key: &str| node[key].as_str().unwrap_or_default().to_owned();
        let leads = if node["is_coordinator"] == true { "leads" } else { "" };
        vec![text("name"), text("node_id"), text("ip_address"), leads.to_owned()]
    });
    Ok(page("Nodes", &table("Name|Id|Address|Coordinator", rows), ""))
}

/// `GET /is-coordinator`: whether this host is the leader.
pub(crate) async fn is_coordinator(State(shared): State<Arc<Shared>>) -> Json<bool> {
    Json(shared.backend.raft_status().leads)
}

fn wants_json(headers: &HeaderMap) -> bool {
    let accepts = headers.get(header::ACCEPT).and_then(|accepts| accepts.to_str().ok());
    accepts.is_some_and(|accepts| accepts.contains("application/json"))
}

/// A table with these headings, separated by `|`.
fn table(headings: &str, rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut text = format!("<table><tr><th>{}", headings.replace('|', "<th>"));
    for row in rows {
        text.push_str("<tr>");
        for cell in row {
            let bad = ["missed", "overran", "irregular", "failed"].contains(&cell.as_str());
            let class = if bad { " class=bad" } else { "" };
            text.push_str(&format!("<td{class}>{}", escaped(&cell)));
        }
    }
    text + "</table>"
}

fn page(title: &str, content: &str, below: &str) -> Response {
    let html = format!(
        "<!doctype html><html lang=en><meta charset=utf-8><title>{title}</title>\
         <style>{STYLE}</style><nav><a href=/status>Jobs</a><a href=/badguests>Failing jobs</a>\
         <a href=/nodes>Nodes</a></nav><h1>{title}</h1>{content}{below}</html>"
    );
    // Prevents that texts of jobs run as scripts, even if their escaping has a bug.
    let policy = [(
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'",
    )];
    (policy, Html(html)).into_response()
}

fn escaped(text: &str) -> String {
    let text = in_order(&protocol::types::text::printable(text))
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;");
    text.replace('"', "&quot;").replace('\'', "&#39;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn job_text_is_escaped_in_html() {
        let hostile = "<script>alert('x & \"y\"')</script>".to_owned();
        let text = table("A", std::iter::once(vec![hostile]));
        let safe = "&lt;script&gt;alert(&#39;x &amp; &quot;y&quot;&#39;)&lt;/script&gt;";
        assert!(text.ends_with(&format!("<td>{safe}</table>")), "{text}");
    }
}
