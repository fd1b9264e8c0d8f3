//! OpenTelemetry traces: one trace for each incident, with one span for each attempt.
//!
//! An incident passes through several hosts and can outlive its leader. So the leader builds the trace
//! from the ledger when the incident has ended, and sends it as OTLP/JSON.

use super::metrics::Finished;
use crate::backend::Backend;
use node_api::views::IncidentRow;
use node_system::http_client::{HttpClient, parse_url};
use protocol::{
    agent::Agent,
    explain,
    ledger::incident::{Incident, Subject},
    types::time::Timestamp,
};
use reqwest::{Method, Response, Url};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::{sync::Arc, time::Duration};

const VARIABLE: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
const EVERY: Duration = Duration::from_secs(2);
const SEND_WITHIN: Duration = Duration::from_secs(10);

/// The address of the collector, if traces are turned on.
pub fn endpoint() -> anyhow::Result<Option<Url>> {
    let base = std::env::var(VARIABLE).ok().filter(|base| !base.is_empty());
    let url = base.map(|base| parse_url(&format!("{}/v1/traces", base.trim_end_matches('/'))));
    url.transpose()
        .map_err(|why| anyhow::anyhow!("{VARIABLE} must look like http://collector:4318: {why}"))
}

/// Sends each trace once. Never returns.
pub async fn export(backend: Arc<dyn Backend>, http: HttpClient, url: Url) {
    let (mut finished, started) = (Finished::default(), backend.log_now());
    loop {
        tokio::time::sleep(EVERY).await;
        let spans: Vec<Value> = {
            let agent = backend.agent();
            let is_due =
                |one: &&Incident| agent.raft_status().leads && one.closed_at > Some(started);
            finished
                .since_last_call(&agent)
                .into_iter()
                .filter(is_due)
                .flat_map(|one| spans(&agent, one))
                .collect()
        };
        if spans.is_empty() {
            continue;
        }
        let resource = json!({ "attributes": [attribute("service.name", "hearten")] });
        let scope = json!({ "scope": { "name": "hearten" }, "spans": spans });
        let body = json!({ "resourceSpans": [{ "resource": resource, "scopeSpans": [scope] }] });
        let request = http.request(Method::POST, url.clone()).timeout(SEND_WITHIN).json(&body);
        if let Err(error) = request.send().await.and_then(Response::error_for_status) {
            tracing::warn!(%error, "traces were lost; check {VARIABLE}");
        }
    }
}

fn attribute(key: &str, value: &str) -> Value {
    json!({ "key": key, "value": { "stringValue": value } })
}

fn spans(agent: &Agent, incident: &Incident) -> Vec<Value> {
    let ledger = agent.ledger();
    let row = IncidentRow::of(agent, incident, ledger.last_at());
    let mesh = ledger.mesh().map(|mesh| mesh.id).unwrap_or_default();
    // Attempts are numbered from 1, so 0 stands for the incident.
    let id = |attempt: u32, bytes: usize| {
        let hash = Sha256::new().chain_update(mesh).chain_update(format!("{}/{attempt}", row.id));
        data_encoding::HEXLOWER.encode(&hash.finalize()[..bytes])
    };
    let nanos = |at: Timestamp| format!("{}000000", at.millis());
    let span = |number, name: &str, from, to: Option<Timestamp>, is_ok: bool| {
        json!({
            "traceId": id(0, 16), "spanId": id(number, 8), "name": name, "kind": 1,
            "startTimeUnixNano": nanos(from), "endTimeUnixNano": nanos(to.unwrap_or(from)),
            "status": { "code": if is_ok { 1 } else { 2 } },
        })
    };
    let name = format!("incident {}", Subject::of(&incident.trigger).name());
    let mut root = span(0, &name, row.opened_at, row.closed_at, row.state == "resolved");
    root["attributes"] =
        vec![attribute("hearten.incident", &row.id.to_string()), attribute("host.name", &row.host)]
            .into();
    let events = incident
        .timeline
        .iter()
        .map(|line| (nanos(line.at), explain::line(ledger, incident, line)));
    root["events"] = events.map(|(at, text)| json!({ "timeUnixNano": at, "name": text })).collect();
    let attempts = row.attempts.iter().map(|one| {
        let outcome = one.outcome.as_deref().unwrap_or("unknown");
        let mut span =
            span(one.number, &one.step, one.assigned_at, one.finished_at, outcome == "succeeded");
        span["parentSpanId"] = id(0, 8).into();
        span["attributes"] =
            vec![attribute("host.name", &one.worker), attribute("hearten.outcome", outcome)].into();
        span
    });
    [root].into_iter().chain(attempts).collect()
}
