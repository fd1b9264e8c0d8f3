//! Checks as JSON: the list of all checks, and the result of a single run.

use crate::views::envelope::{Row, SCHEMA, list};
use node_probes::{checks::CheckRun, plugins::output::Finding};
use node_system::{environment::Environment, process::ExitReason};
use protocol::{
    agent::Agent,
    anomaly::{
        Metric,
        metric_model::{Expected, Seen, Side},
    },
    document::Check,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
        perfdata::{Datum, Range},
        time::{Timestamp, format_span},
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct CheckRow {
    #[schemars(with = "String")]
    pub name: Name,
    pub kind: String,
    pub every: String,
    pub service_hours: Option<String>,
    #[serde(rename = "where")]
    pub selector: String,
    /// Whether it runs on the host that answers.
    pub here: bool,
    /// The `where` of the override that this host uses. The row shows the values of the override.
    pub overridden_for: Option<String>,
    pub severity: Option<String>,
    pub owner: Option<String>,
    pub depends_on: Vec<String>,
    pub revision: u64,
}

impl Row for CheckRow {
    const LIST: &str = "checks";
}

/// One run of a check.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TrialView {
    pub schema: u32,
    pub check: Name,
    pub kind: String,
    pub host: String,
    pub verdict: String,
    pub summary: String,
    pub command: Vec<String>,
    /// The names of the variables.
    pub environment: Vec<String>,
    pub end: Option<String>,
    pub exit_code: Option<i32>,
    pub took_ms: u64,
    pub stdout: String,
    pub stderr: String,
    pub long_output: String,
    pub perfdata: Vec<MetricRow>,
    pub findings: Vec<Finding>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MetricRow {
    pub label: String,
    pub value: Option<f64>,
    pub unit: String,
    /// The ranges have the syntax of monitoring plugins.
    pub warn: Option<String>,
    pub crit: Option<String>,
    pub min: Option<f64>,
    pub max: Option<f64>,
    /// `ok`, `unusual`, `warn` or `crit`.
    pub within: String,
    pub expected: Option<ExpectedView>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ExpectedView {
    #[serde(flatten)]
    pub now: Expected,
    pub seen: u64,
    pub since: Timestamp,
    pub history: Vec<Seen>,
}

pub fn checks(agent: &Agent) -> Value {
    let (documents, labels) = (agent.ledger().documents(), agent.context().labels());
    let row = |check: &Check| {
        let key = DocumentKey { kind: DocumentKind::Check, name: check.name.clone() };
        let here = check.selector.fits(&labels);
        let used = check.override_for(&labels).filter(|_| here);
        let check = used.map_or(check, |used| &used.check);
        CheckRow {
            name: check.name.clone(),
            kind: check.probe.kind().to_owned(),
            every: format_span(check.every),
            service_hours: check.service_hours.as_ref().map(ToString::to_string),
            selector: check.selector.to_string(),
            here,
            overridden_for: used.map(|used| used.selector.to_string()),
            severity: check.severity.map(|severity| severity.as_str().to_owned()),
            owner: check.owner.clone(),
            depends_on: check.depends_on.iter().map(ToString::to_string).collect(),
            revision: documents.origin(&key).unwrap_or(0),
        }
    };
    list(documents.checks().map(row))
}

/// One run of a check, with all details that help to write it. `expected` contains the models of
/// its metrics and the values that they predict.
pub fn of_run(
    check: &Check,
    host: &str,
    environment: &Environment,
    run: &CheckRun,
    expected: &BTreeMap<&str, (&Metric, Option<Expected>)>,
) -> Value {
    let exit_code = if let Some(ExitReason::Exited(code)) = run.end { Some(code) } else { None };
    let side = check.unusual.as_ref().map_or(Side::Both, |unusual| unusual.side);
    let metrics = run.data.iter().map(|datum| {
        let expected = expected.get(datum.label.as_str());
        metric(datum, expected.and_then(|(model, now)| Some((*model, (*now)?))), side)
    });
    json!(TrialView {
        schema: SCHEMA,
        check: check.name.clone(),
        kind: check.probe.kind().to_owned(),
        host: host.to_owned(),
        verdict: run.verdict.as_str().to_owned(),
        summary: run.summary.clone(),
        command: run.command.clone(),
        environment: if run.command.is_empty() {
            Vec::new()
        } else {
            environment.names().iter().map(ToString::to_string).collect()
        },
        end: run.end.as_ref().map(ToString::to_string),
        exit_code,
        took_ms: u64::try_from(run.took.as_millis()).unwrap_or(u64::MAX),
        stdout: run.output.clone(),
        stderr: run.errors.clone(),
        long_output: run.long.clone(),
        perfdata: metrics.collect(),
        findings: run.findings.clone()
    })
}

fn metric(datum: &Datum, expected: Option<(&Metric, Expected)>, side: Side) -> MetricRow {
    let alerts = |range: Option<Range>| {
        range.zip(datum.value).is_some_and(|(range, value)| range.alerts(value))
    };
    let unusual = expected.zip(datum.value).is_some_and(|((_, now), v)| now.is_broken_by(v, side));
    let within = match (alerts(datum.crit), alerts(datum.warn), unusual) {
        (true, _, _) => "crit",
        (_, true, _) => "warn",
        (_, _, true) => "unusual",
        (false, false, false) => "ok",
    };
    let expected = expected.map(|(model, now)| {
        let (seen, since) = model.seen();
        ExpectedView { now, seen, since, history: model.kept().copied().collect() }
    });
    MetricRow {
        label: datum.label.clone(),
        value: datum.value,
        unit: datum.unit.clone(),
        warn: datum.warn.map(|range| range.to_string()),
        crit: datum.crit.map(|range| range.to_string()),
        min: datum.min,
        max: datum.max,
        within: within.to_owned(),
        expected,
    }
}
