//! Metrics with a real Prometheus, traces, and the log as JSON.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs;
use tests::{
    Hook,
    monitoring::Program,
    parts::{free_port, program},
    shop::Shop,
    until,
    web::{get, pipe},
};

const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../node/packaging/prometheus-rules.yml");
const DASHBOARD: &str = include_str!("../../../node/packaging/grafana-dashboard.json");

#[test]
#[ignore = "needs Prometheus"]
fn prometheus_has_data_for_every_panel_and_every_rule() -> Result<()> {
    let prometheus = program("prometheus", "prometheus")?;
    pipe("promtool", &["check", "rules", RULES], "")?;
    let mut shop = Shop::start(3)?;
    let (folder, port) = (shop.mesh.folder(), free_port()?);
    let targets = [0, 1, 2].map(|host| format!("127.0.0.1:{}", shop.port(host)));
    fs::write(
        folder.join("prometheus.yml"),
        format!(
            "global: {{ scrape_interval: 1s, evaluation_interval: 1s }}\nrule_files: [{RULES:?}]\n\
             scrape_configs: [{{ job_name: hearten, static_configs: [{{ targets: {targets:?} }}] }}]"
        ),
    )?;
    let arguments = [
        format!("--config.file={}/prometheus.yml", folder.display()),
        format!("--storage.tsdb.path={}/tsdb", folder.display()),
        format!("--web.listen-address=127.0.0.1:{port}"),
    ];
    let _server = Program::start(&prometheus, &folder.join("prometheus.log"), &arguments)?;
    let has_data = |query: &str| {
        until(&format!("{query} has a result"), || {
            let answer = pipe(
                "promtool",
                &["query", "instant", &format!("http://127.0.0.1:{port}"), query],
                "",
            );
            answer.ok()?.contains("=>").then_some(())
        })
    };
    shop.open()?;
    shop.fail("web-1", "web", "down", "resolved")?;
    let asked = shop.fail("db-1", "replica", "behind", "waiting")?;
    shop.mesh[0].ok(&["incident", "close", &asked, "--reason", "test"])?;
    shop.mesh[0].ok(&["freeze", "--reason", "test"])?;
    shop.fail("web-2", "web", "down", "waiting")?;

    for panel in serde_json::from_str::<Value>(DASHBOARD)?["panels"].as_array().context("panels")? {
        let query = panel["targets"][0]["expr"].as_str().context("a query")?;
        has_data(
            &query
                .replace("$job", "hearten")
                .replace("$__range", "1h")
                .replace(" or vector(0)", ""),
        )?;
    }
    for metric in regex::Regex::new(r"hearten_\w+")?.find_iter(&fs::read_to_string(RULES)?) {
        has_data(metric.as_str())?;
    }
    has_data("count(hearten_pages_avoided_total == 1) == 3")?;
    has_data("hearten_repairs_on_hold{reason='frozen'} == 1")?;
    ensure!(get(shop.port(0), "/metrics", "")?.body.ends_with("# EOF\n"));
    for host in [1, 2] {
        shop.mesh.hosts[host].kill()?;
    }
    has_data("ALERTS{alertname='HeartenNoQuorum'}")
}

#[test]
fn incident_is_one_trace_and_the_log_can_be_json() -> Result<()> {
    let (mut shop, collector) = (Shop::start(1)?, Hook::listen()?);
    let host = &mut shop.mesh.hosts[0];
    host.stop()?;
    fs::remove_file(host.log())?;
    host.start_with(
        &["run", "--log-format", "json"],
        &[("OTEL_EXPORTER_OTLP_ENDPOINT", &collector.url())],
    )?;
    shop.open()?;
    let id = shop.fail("db-1", "web", "down", "resolved")?;
    let sent = until("a trace arrives", || collector.taken().pop())?;
    let spans = sent["resourceSpans"][0]["scopeSpans"][0]["spans"].as_array().context("spans")?;
    ensure!(spans.iter().map(|span| &span["name"]).eq([
        "incident web",
        "reload nginx",
        "restart nginx"
    ]));
    for step in &spans[1..] {
        ensure!(
            step["traceId"] == spans[0]["traceId"] && step["parentSpanId"] == spans[0]["spanId"]
        );
    }
    shop.mesh.hosts[0].stop()?;
    let log = fs::read_to_string(shop.mesh[0].log())?;
    let lines = log.lines().map(serde_json::from_str).collect::<Result<Vec<Value>, _>>()?;
    ensure!(lines.iter().any(|line| line["incident"] == id), "{log}");
    Ok(())
}
