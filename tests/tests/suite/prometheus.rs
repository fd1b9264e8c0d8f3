//! Prometheus, Alertmanager and the node exporter, as users run them. The exporter is killed, an
//! alert fires, the runbook restarts the exporter, and the resolved alert closes the incident.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tests::{
    PATIENCE,
    monitoring::Monitored,
    parts::{free_port, get},
};

/// Kills the exporter and waits until the mesh has restarted it and the alert is resolved.
fn heals(scene: &Monitored) -> Result<Value> {
    let before = scene.mesh.incidents(0)?.len();
    scene.exporter.kill()?;
    let healed = scene.mesh.incident(0, "the exporter is started again", |incident| {
        incident["trigger"]["check"] == "exporter-down" && incident["state"] == "resolved"
    })?;
    assert_eq!(get(scene.exporter.port, PATIENCE)?, 200);
    assert_eq!(scene.mesh.incidents(0)?.len(), before + 1, "one alert is one incident");
    let steps = healed["attempts"].as_array().context("it has attempts")?;
    assert_eq!((steps.len(), &healed["host"]), (1, &Value::from("h1")), "{healed:#}");
    let why = healed["trigger"]["summary"].as_str().unwrap_or_default();
    ensure!(why.contains("the exporter of h1 is gone"), "{healed:#}");
    Ok(healed)
}

/// Returns the URL at which a host receives messages from an Alertmanager.
fn hook(scene: &Monitored, host: usize) -> String {
    format!("http://127.0.0.1:{}/v1/alertmanager", scene.http(host))
}

#[test]
#[ignore = "needs prometheus"]
fn exporter_reported_by_two_alertmanagers_is_repaired_once() -> Result<()> {
    let scene = Monitored::with(3)?;
    let gossip = (free_port()?, free_port()?);
    let (_first, one) = scene.alertmanager("am1", &[hook(&scene, 1)], "1s", gossip)?;
    let (_second, other) =
        scene.alertmanager("am2", &[hook(&scene, 2)], "1s", (gossip.1, gossip.0))?;
    let _prometheus = scene.prometheus(&[one, other])?;
    heals(&scene).map(drop)
}

#[test]
#[ignore = "needs prometheus"]
fn prometheus_can_send_alerts_without_an_alertmanager() -> Result<()> {
    let scene = Monitored::with(3)?;
    let _prometheus = scene.prometheus(&[scene.http(2), scene.http(1)])?;
    heals(&scene).map(drop)
}
